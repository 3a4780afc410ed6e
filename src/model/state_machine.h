#pragma once

#include <memory>
#include <span>
#include <string_view>
#include <vector>

#include "base/buffer.h"
#include "base/ids.h"
#include "base/status.h"
#include "storage/engine.h"

namespace coterie::model {

/// What an ordered keyspace holds: a deterministic fold over committed commands, with all its state
/// in an Engine. Two replicas that applied the same commands hold the same state and gave the same
/// results.
class StateMachine {
 public:
  /// The answer to one command, for the node where somebody waits for it.
  struct Answer {
    virtual ~Answer() = default;
  };
  struct Command {
    LogIndex index;
    Term term;
    std::string_view payload;  ///< valid during Apply
    bool answer_wanted = false;
    const Buffer* buffer = nullptr;  ///< holds `payload`, and pins at most about twice its size

    /// A part of `payload` that stays valid after Apply. It is a copy only without a `buffer`.
    Buffer Share(std::string_view part) const {
      return buffer == nullptr ? Buffer::Copy(part) : buffer->SliceOrCopy(part);
    }
  };

  virtual ~StateMachine() = default;
  /// Takes over the state in `engine`, at start and after a snapshot was installed. Watchers and
  /// the like survive the change. `engine` must outlive its use here.
  virtual Status Load(storage::Engine& engine) = 0;
  /// The index of the last command in the loaded state: in the same batch as its effects.
  virtual LogIndex applied() const = 0;
  /// Whether somebody wants to hear of changes as soon as they are applied. Where nobody does, a
  /// replica may apply a little later.
  virtual bool watched() const = 0;
  /// Whether `command` may store something, and not only remove: it is not taken on a full disk.
  virtual bool Adds(std::string_view command) const {
    static_cast<void>(command);
    return false;
  }
  /// Applies commands with ascending indexes > applied() in one engine batch, and moves applied()
  /// to `upto`
  /// (>= the last command's index; entries without a command move it too). Answers: one per
  /// command, nullptr where none is wanted. A command that is refused (a bad lease, say) is an
  /// Answer, the same on every replica; a Status error here means the disk or the state is broken:
  /// nothing more may be asked of it. It may stop after some of them, which took long enough for
  /// one turn: there are as many answers as commands were applied, and applied() is at the last of
  /// those. None at all: it is in the middle of the first, and goes on when it is given again.
  virtual Result<std::vector<std::unique_ptr<Answer>>> Apply(std::span<const Command> commands,
                                                             LogIndex upto, Term upto_term) = 0;
  /// Whether the command that it is in the middle of waits for work off the reactor, so that giving
  /// it again at once would be in vain.
  virtual bool waiting() const { return false; }

  // A state machine may keep changes in memory, and write them to the engine at checkpoints.

  /// The index that Load would find in the engine now. The log must keep all later entries.
  virtual LogIndex checkpointed() const { return applied(); }
  /// Writes all that is kept in memory, so that checkpointed() equals applied(). An error means
  /// that the disk is broken.
  virtual Status Checkpoint() { return Ok(); }
  /// Whether its checkpoints are large, so that the log should ask for few.
  virtual bool checkpoints_rarely() const { return false; }
  /// Has checkpoints written in the background, until checkpointed() reaches the present applied().
  virtual void RequestCheckpoint() {}
  /// Whether a checkpoint is being added to the engine off the reactor. Meanwhile the engine's
  /// state is unknown, and Checkpoint must not be called.
  virtual bool checkpoint_in_flight() const { return false; }
};

}  // namespace coterie::model
