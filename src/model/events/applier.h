#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "coterie/events.pb.h"
#include "model/events/id_rows.h"
#include "model/events/names.h"
#include "model/events/rows.h"
#include "model/events/runs.h"
#include "model/streams/applier.h"
#include "storage/engine.h"

namespace coterie::events {

/// One command removes so many events at most.
inline constexpr std::uint64_t kRemovedMax = 200;

/// Applies commands one after the other; each sees what those before it have done, the engine only
/// the batch that comes of all. The same everywhere: time is what the commands say.
class Applier {
 public:
  /// All outlive it.
  Applier(const storage::Engine& engine, ShardRecord& shard, streams::State& delivered)
      : engine_(engine),
        shard_(shard),
        rows_(engine),
        ids_(engine),
        delivered_(delivered),
        delivery_(engine, delivered_, tail_) {}

  /// `command` is used up. Errors: kNewerCommand, kCorruptState, kIo.
  Result<Reply> Run(Request& command, LogIndex index, Term term);
  /// It looks at what is in the engine, so it must be the first that an Applier runs.
  static bool IsFirst(const Request& command);
  storage::Batch Finish();
  std::vector<std::string> ChangedStreams() const;
  std::uint64_t removed_events() const { return removed_events_; }

 private:
  struct Kept {
    StreamRecord record;
    bool changed = false;
    std::vector<Place> run;  ///< its newest entries, until EndRun
  };

  // appending.cc
  Result<Reply> Run(Append& append, std::uint64_t at_ms);
  /// Where a write was applied before, if all of it was; -1: some of it was.
  Result<std::optional<std::int64_t>> FindRepeated(const StreamRecord& stream, const Write& write);
  Result<Reply> Repeated(const Append& append, const std::vector<std::int64_t>& at);
  /// Advances the producer's sequence past the append, or returns the reply to a repeated one.
  Result<std::optional<Reply>> AdvanceProducer(const Append& append);
  Result<std::uint64_t> PositionOf(std::uint64_t slot, std::uint64_t revision) const;
  /// Stores the events [begin, end) of `write`, which are used up, as one run.
  Status AddRun(Write& write, int begin, int end, const Append& append);
  /// Adds the newest event to a stream or an index, and returns its number there.
  std::uint64_t AddPlace(Kept& stream);
  /// The index that the previous event of the run was added to.
  struct LastIndex {
    std::string_view prefix;
    std::string name{};
    Kept* kept = nullptr;
  };
  Status AddToIndex(LastIndex& index, std::string_view name, EventRecord& record);
  void EndPack(PackBuilder& pack, std::uint64_t last);
  void EndRun();
  Status Rule(const Write& write);
  Result<Reply> KeepSnapshot(Append& snapshot, std::uint64_t at_ms);
  /// None: all that has to be sealed is.
  Result<std::optional<Reply>> FindUnsealed(const Append& append);

  // streams.cc
  /// The stream as it is by now; one that never was has nothing in it. The pointer stays valid.
  Result<Kept*> StreamOf(const std::string& name);
  void GiveSlot(Kept& stream);
  /// Lets go of what is not to be kept any more.
  void Bound(const std::string& name, Kept& stream);
  Result<Reply> Run(const Trim& trim);
  Result<Reply> Run(const Encrypt& encrypt);
  /// Removes the first `count` events of a stream's `run`.
  Status Remove(std::uint64_t slot, std::span<const Place> run, std::size_t count);
  /// For each slot, the greatest number that was removed from it.
  using LastRemoved = std::map<std::uint64_t, std::uint64_t>;
  Status RemoveFromPack(std::uint64_t slot, Place first, std::uint64_t last, LastRemoved& removed);
  Status RemoveEvent(std::uint64_t slot, EventRecord& record, LastRemoved& removed);

  // subscriptions.cc
  Result<Reply> Run(PutSubscription& put);
  Result<Reply> Drop(const Group& group, LogIndex index, Term term, std::uint64_t at_ms);
  /// The same by the queues of model/streams: a subscription is one on a log as long as its stream.
  Result<Reply> Deliver(Request& command, LogIndex index, Term term);

  const storage::Engine& engine_;
  ShardRecord& shard_;
  Rows rows_;
  IdRows ids_;
  storage::Batch batch_;  // events
  std::map<std::string, Kept, std::less<>> streams_;
  std::vector<Kept*> in_run_;         // the stream and the indexes of the current run
  std::vector<std::uint64_t> packs_;  // the last position of each of its packs
  std::uint64_t removed_events_ = 0;
  streams::State& delivered_;
  streams::Tail tail_;
  streams::Applier delivery_;
};

/// Whether a stream is as an append expects it.
bool IsAsExpected(const StreamRecord& stream, std::int64_t expected);
/// "order" of "order-17"; "": it has none.
std::string_view CategoryOf(std::string_view stream);

/// The request was refused, and had no effect: the same on every replica.
Reply Refused(ErrorCode code, std::string message = {});

}  // namespace coterie::events
