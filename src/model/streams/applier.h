#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "coterie/streams.pb.h"
#include "model/streams/batch.h"
#include "model/streams/command.h"
#include "model/streams/deliveries.h"
#include "model/streams/tail.h"
#include "storage/engine.h"

namespace coterie::streams {

/// So many bytes of a partition lie between two marks, about: whoever looks for a time, or for what
/// is too old, reads no more than that.
inline constexpr std::uint64_t kBytesBetweenMarks = 256u << 10;
/// Of one that little is written to there is a mark this often: what is older than a stream keeps
/// its records goes so much late.
inline constexpr std::uint64_t kMsBetweenMarks = 10'000;
inline constexpr std::size_t kStreamsMax = 100'000;
inline constexpr std::uint32_t kPartitionsMax = 10'000;  ///< of one stream

struct ContentRow;
struct ImportCommand;

/// What a shard's state has in memory.
struct State {
  ShardRecord shard;
  std::map<std::string, PartitionRecord, std::less<>> partitions;  ///< by layout::PartitionName
  std::map<std::string, Stream, std::less<>> streams;              ///< by name
  std::map<std::uint64_t, std::string> changes;  ///< streams by the version that changed them last
  /// Streams that were removed since `removals_from`, with the version of the list that did it.
  std::deque<std::pair<std::uint64_t, std::string>> removals;
  std::uint64_t removals_from = 0;
  std::map<std::string, Deliveries, std::less<>> queues;  ///< by layout::QueueKey of kQueues
  std::size_t given = 0;                                  ///< by all of them
  std::uint64_t removed_bytes = 0;                        ///< of batches
};

/// What `engine` holds of queues. Error: kCorruptState.
Status LoadQueues(const storage::Engine& engine, State& state);

/// What open transactions have written begins here.
std::int64_t StableOf(const PartitionRecord& partition);

/// The offsets from one mark to the next. Their batches were appended within kMsBetweenMarks.
struct MarkedSpan {
  Mark mark;
  std::int64_t begin = 0;
  std::optional<std::int64_t> end;  ///< nullopt: it is the last mark
};
/// The span that includes `offset`; nullopt: no mark precedes it. Errors: kCorruptState, kIo.
Result<std::optional<MarkedSpan>> MarkedSpanAt(const storage::Engine& engine, std::uint64_t slot,
                                               std::int64_t offset);

/// Applies commands one after the other; each sees what those before it have done, the engine only
/// the batch that comes of all. The same everywhere: time is what the commands say.
class Applier {
 public:
  /// All outlive it.
  Applier(const storage::Engine& engine, State& state, Tail& tail)
      : engine_(engine), state_(state), tail_(tail) {}

  /// `command` is used up, and no append. Errors: kNewerCommand, kCorruptState, kIo.
  Result<Reply> Run(Request& command, LogIndex index, Term term);
  /// `batch` has the bytes of `append.batch`, and is kept without a copy.
  Result<Reply> Run(const AppendCommand& append, const Buffer& batch, Term term);
  Result<Reply> Run(const ImportCommand& import, Term term);
  /// It looks at what is in the engine, so it must be the first that an Applier runs.
  static bool IsFirst(const Request& command);

  storage::Batch Finish();
  /// What continues the values of that batch.
  std::vector<storage::ValueRest> TakeRests() { return std::move(rests_); }
  /// Partitions that have more, or less, than before, by name.
  const std::set<std::string>& changed() const { return changed_; }

 private:
  // partitions.cc
  Result<Reply> Run(const Trim& trim, const std::string& name);
  Result<Reply> Run(const EndTransaction& end, const std::string& name, Term term,
                    std::uint64_t at_ms);
  Result<Reply> Run(const Drop& drop);
  Result<Reply> Run(const ForgetProducers& forget, const std::string& name);
  Result<Reply> Run(ReplaceBatch& replace, const std::string& name);
  Result<Reply> Run(CompactBatches& compact, const std::string& name);
  /// Returns the head of the batch that it has replaced, if it has.
  Result<std::optional<BatchHead>> Replace(ReplaceBatch& replace, PartitionRecord& partition,
                                           Reply& reply);
  /// Removes the marks that no batch follows before the next one, once those at `removed` are gone.
  Status RemoveUnusedMarks(std::uint64_t slot, const std::set<std::int64_t>& removed);
  PartitionRecord& PartitionOf(const std::string& name);
  /// Answers the offset that it has from now on.
  std::int64_t Add(const std::string& name, PartitionRecord& partition, const Buffer& batch,
                   const BatchHead& head, Term term, std::uint64_t at_ms);

  // import.cc
  void ImportRow(std::uint64_t slot, const ContentRow& row);

  // queues.cc
  struct QueueChange;
  Result<Reply> Run(const Receive& receive, const std::string& name, LogIndex index,
                    std::uint64_t at_ms);
  Result<Reply> Run(const Settle& settle, const std::string& name, std::uint64_t at_ms);
  Result<Reply> Run(const Redrive& redrive, const std::string& name);
  Result<Reply> Run(const MoveQueue& move, const std::string& name);
  void GiveAgain(const Receive& receive, const Delivery& first, std::uint64_t at_ms,
                 QueueChange& queue, Reply& reply);
  Status GivePostponed(const Receive& receive, const Delivery& first, std::uint64_t at_ms,
                       QueueChange& queue, Reply& reply);
  void SettleOne(const Settle::One& one, std::uint64_t at_ms, QueueChange& queue, Reply& reply);
  void Deliver(QueueChange& queue, std::int64_t offset, const Delivery& delivery);
  void Withdraw(QueueChange& queue, std::int64_t offset);
  void Bury(QueueChange& queue, std::int64_t offset, const Delivery& delivery, std::string reason);
  void PutGiven();

  // groups.cc
  Result<Reply> Run(CreateStream& create, LogIndex index);
  Result<Reply> Run(const ChangeStream& change, LogIndex index);
  Result<Reply> Run(const RemoveStream& remove, LogIndex index);
  Result<Reply> Run(const NewProducer& producer, LogIndex index);
  Result<Reply> Run(WriteGroup& write, LogIndex index);
  Result<Reply> Run(CommitPositions& commit, LogIndex index, std::uint64_t at_ms);
  Result<Reply> Run(const ExpirePositions& expire, std::uint64_t at_ms);
  Result<Reply> Run(const ForgetProducerName& forget);
  void PutStream(Stream stream, LogIndex index);

  template <class Record>
  Result<std::optional<Record>> Get(const std::string& key);
  template <class Record>
  void Put(std::string key, const Record& record) {
    rows_[std::move(key)] = record.SerializeAsString();
  }
  void Delete(std::string key) { rows_[std::move(key)] = std::nullopt; }

  const storage::Engine& engine_;
  State& state_;
  Tail& tail_;
  /// Somebody has a record of a queue since this batch, or has it no more.
  struct Touched {
    std::int64_t offset;
    std::size_t order;
    bool had_row;  // before that
  };
  std::map<std::string, std::vector<Touched>> touched_;  // by the queue's key
  // Batches of records, what is removed in one go, and who has what of a queue: nobody looks for
  // that in the engine.
  storage::Batch batch_;
  std::vector<storage::ValueRest> rests_;
  std::map<std::string, std::optional<std::string>> rows_;  // over the engine's
  std::set<std::string> changed_;
};

/// The request was refused, and had no effect: the same on every replica.
Reply Refused(const Error& error);
Reply Refused(ErrorCode code, std::string message = {});

template <class Record>
Result<std::optional<Record>> Applier::Get(const std::string& key) {
  const auto changed = rows_.find(key);
  std::optional<std::string> bytes;
  if (changed != rows_.end()) {
    bytes = changed->second;
  } else {
    COT_ASSIGN(bytes, engine_.Get(key));
  }
  std::optional<Record> record;
  if (bytes && !record.emplace().ParseFromString(*bytes)) {
    return Fail(ErrorCode::kCorruptState, "streams: record");
  }
  return record;
}

}  // namespace coterie::streams
