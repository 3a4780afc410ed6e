#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "door/redis/wire/namespace.h"
#include "runtime/world.h"
#include "service/redis/executor.h"

namespace coterie::door::redis {

/// What was counted of commands in some time.
struct CommandCounts {
  std::vector<std::pair<CommandId, Histogram>> durations;
  std::vector<std::pair<CommandId, std::uint64_t>> failures;
  std::map<std::string, std::uint64_t, std::less<>> errors;
  std::uint64_t hits = 0, misses = 0;
};

/// What operators see of one door's commands: how long they took, by name; errors, by their first
/// word; and which were slow.
class CommandRecords {
 public:
  using NoteSlow = std::function<void(runtime::SlowOperation)>;
  /// `note_slow`: of a lane beside the first, of which operators are told there: what is slow goes
  /// to it, and what is counted is for who Takes it. Empty: this is the first lane's.
  explicit CommandRecords(runtime::World& world, NoteSlow note_slow = {})
      : world_(world),
        note_slow_(std::move(note_slow)),
        durations_(AllCommands().size()),
        failures_(AllCommands().size()) {}

  /// `command` was answered `took` after it came.
  void Answered(const Command& command, Duration took) {
    Histogram*& duration = durations_[static_cast<std::size_t>(command.id)];
    if (duration == nullptr) duration = &First(command);
    duration->Observe(took);
  }
  /// The same for one that had to wait: it is noted if it was slow.
  struct Waited {
    const Command* command;
    std::string key = {};  ///< its first; "": it has none, or it is not known any more
  };
  static std::vector<Waited> Of(const std::vector<Request>& requests);
  void Answered(const Waited& waited, Duration took, const runtime::Waits& waits,
                std::string_view reply, std::string_view client);
  /// The same for a command of a Pipeline, which has a key at a fixed position.
  void Answered(const Command& command, Words words, Duration took, const runtime::Waits& waits,
                std::string_view reply, std::string_view client);
  /// The same for one that had nothing to wait for, since it came at `since`, but other replicas.
  void Acknowledged(const Command& command, Instant since, std::string_view reply,
                    std::string_view client) {
    const Duration took = world_.Now() - since;
    Answered(command, took);
    if (world_.slow().IsSlow(took)) NoteAcknowledged(command, took, reply, client);
  }
  /// An error reply was given; null: to what is no command.
  void Error(const Command* command, std::string_view reply);
  /// A command that reads keys has found something, or not.
  void Found(const Command& command, std::string_view reply) {
    if ((command.flags & kRead) == 0 || command.first == 0) return;
    const bool missed = reply.starts_with("$-1") || reply.starts_with('_');
    ++(missed ? misses_ : hits_);
  }

  /// What was counted since this was called last.
  CommandCounts Take();
  /// The same of another lane.
  void Add(const CommandCounts& counts);

  // What INFO and LATENCY tell.
  std::uint64_t hits() const { return hits_; }
  std::uint64_t misses() const { return misses_; }
  /// Null: it has not come yet.
  const Histogram* DurationOf(CommandId id) const {
    return durations_[static_cast<std::size_t>(id)];
  }
  std::uint64_t FailuresOf(CommandId id) const { return failures_[static_cast<std::size_t>(id)]; }
  /// By the first word of the reply.
  const std::map<std::string, std::uint64_t, std::less<>>& errors() const { return errors_; }
  static std::uint64_t CallsIn(const Histogram& durations);
  /// An upper bound of what `part` of the calls took at most, in microseconds.
  static std::int64_t MicrosecondsOf(const Histogram& durations, double part);

 private:
  Histogram& First(const Command& command);
  void Note(const Waited& waited, Duration took, const runtime::Waits& waits,
            std::string_view reply, std::string_view client);
  void NoteAcknowledged(const Command& command, Duration took, std::string_view reply,
                        std::string_view client);

  runtime::World& world_;
  const NoteSlow note_slow_;
  Metrics untold_;                     // of a lane beside the first
  std::vector<Histogram*> durations_;  // by command; null: it has not come yet
  std::vector<std::uint64_t> failures_;
  std::map<std::string, std::uint64_t, std::less<>> errors_;
  std::uint64_t hits_ = 0, misses_ = 0;
};

}  // namespace coterie::door::redis
