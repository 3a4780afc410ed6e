#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coterie/streams.pb.h"
#include "model/state_machine.h"
#include "model/streams/applier.h"
#include "model/streams/opened.h"
#include "model/streams/tail.h"

namespace coterie::streams {

struct Answer final : model::StateMachine::Answer {
  explicit Answer(Reply said) : reply(std::move(said)) {}
  Reply reply;
};

/// One read looks at about so many bytes of batches at most.
inline constexpr std::size_t kReadBytesMax = 4u << 20;

/// The transactions that ended in a shard's partitions during some time.
struct TransactionEnds {
  struct End {
    std::string partition;  ///< a layout::PartitionName
    std::int64_t producer;
    std::uint64_t decision;  ///< as in EndTransaction
    std::int64_t first;      ///< the offset of its first record there
  };
  std::vector<End> all;
  bool complete = true;  ///< false: a snapshot replaced the state meanwhile
};

/// What one stream shard holds: partitions of streams, each with its batches, the producers that
/// wrote them and the transactions under way; in the first shard of the default keyspace the list
/// of all streams, too; in any shard of that, rows and positions of groups. Commands are Requests
/// with the time of the leader that took them. Single reactor.
class Store final : public model::StateMachine {
 public:
  // StateMachine
  Status Load(storage::Engine& engine) override;
  LogIndex applied() const override { return LogIndex(state_.shard.index()); }
  bool watched() const override { return false; }
  bool Adds(std::string_view command) const override;
  Result<std::vector<std::unique_ptr<model::StateMachine::Answer>>> Apply(
      std::span<const Command> commands, LogIndex upto, Term upto_term) override;

  /// Answers a request that is no command, as things stand. Errors: kCorruptState, kIo;
  /// kUnimplemented (it is one).
  Result<Reply> Read(const Request& request) const;
  /// Answers a fetch, with its batches in `batches` and not in the reply. Large ones are shared and
  /// not copied. Requires: `batches` is empty. Errors: kCorruptState, kIo.
  Result<Reply> ReadFrom(const Partition& partition, const Fetch& fetch,
                         BufferChain& batches) const;
  static bool IsRead(const Request& request) { return request.ask_case() >= Request::kFetch; }

  /// When a queue may have something to give of a partition, by the date of its leader.
  struct Givable {
    std::uint64_t at_ms = kNever;         ///< 0: now
    std::uint64_t postponed_ms = kNever;  ///< of what was postponed
    std::uint64_t fresh = 0;              ///< records that nobody was given yet
  };
  static constexpr std::uint64_t kNever = ~0ull;  ///< not before it changes
  Givable NextToGive(const Partition& partition, const std::string& queue) const;
  /// Adds to what was given, or is dead, the records themselves, by offset and until they are about
  /// kReadBytesMax; answers how many of them it has looked for. Those of aborted transactions and
  /// what is no client's have none.
  Result<int> FillRecords(const Partition& partition, Reply& reply) const;
  /// The offsets of some of a queue's dead letters that precede the start of the partition.
  Result<std::vector<std::int64_t>> TrimmedDeadLetters(const Partition& partition,
                                                       const std::string& queue) const;

  const State& state() const { return state_; }
  /// Of all batches that are there.
  std::uint64_t bytes() const;
  /// Of batches that were trimmed or dropped since it was loaded, about.
  std::uint64_t removed_bytes() const { return state_.removed_bytes; }
  /// Where a partition is to begin, so that what came before `since_ms` is gone, and no more than
  /// `bytes` are left; about, and rather later than earlier.
  Result<std::int64_t> OffsetToKeep(const PartitionRecord& partition, std::uint64_t since_ms,
                                    std::uint64_t bytes) const;
  /// Whether the partition knows the producer, which has been silent since `before_ms`.
  Result<bool> IsSilent(const Partition& partition, std::int64_t producer,
                        std::uint64_t before_ms) const;
  /// Some producers of a partition that have been silent since `before_ms`, behind `after`, which
  /// it moves on; -1: those were all.
  Result<std::vector<std::int64_t>> SilentProducers(const PartitionRecord& partition,
                                                    std::uint64_t before_ms,
                                                    std::int64_t& after) const;

  /// Up to `count` of a partition's Kafka producers, by id, beginning with `from`.
  Result<std::vector<std::pair<std::int64_t, ProducerRecord>>> Producers(
      const PartitionRecord& partition, std::int64_t from, std::size_t count) const;

  /// Every transaction that ends from now on is added to the result, for as long as that is held.
  std::shared_ptr<const TransactionEnds> RecordEnds() const;

  /// Keeps so much of the newest batches in memory, from now on; 0: nothing.
  void KeepTail(std::size_t bytes_max) {
    tail_.SetBytesMax(bytes_max);
    opened_.Clear();
  }
  Tail& tail() { return tail_; }
  /// Called for each partition that has more than before, by layout::PartitionName.
  void OnChanged(std::function<void(const std::string& partition)> changed) {
    changed_ = std::move(changed);
  }
  /// Called when the list of streams has changed.
  void OnStreams(std::function<void()> changed) { streams_changed_ = std::move(changed); }

 private:
  // reading.cc
  Result<Reply> ReadFrom(const Partition& partition, const Fetch& fetch) const;
  Result<Reply> Find(const Partition& partition, const FindTime& find) const;
  /// Returns the offset after the last batch that it has appended to `out`.
  Result<std::int64_t> ReadBatches(const PartitionRecord& partition, std::int64_t from,
                                   std::int64_t end, std::size_t bytes_max, BufferChain& out) const;
  Status AddAborted(const PartitionRecord& partition, std::int64_t from, std::int64_t end,
                    Reply& reply) const;
  /// The last mark that `before` is true for: it is so for all before that, and for none after.
  Result<std::optional<std::pair<std::int64_t, Mark>>> LastMark(
      const PartitionRecord& partition, const std::function<bool(const Mark&)>& before) const;
  // queue_reading.cc
  /// The batch with a record that a queue gives; null: it is there no more. Until the next call.
  Result<const OpenedBatch*> Open(const Partition& partition, std::int64_t offset) const;
  Result<Reply> ReadDeadOf(const Partition& partition, const ReadDead& read) const;
  Reply ReadQueuesOf(const Partition& partition) const;
  // listing.cc
  Result<Reply> ReadPositionsOf(const std::string& group) const;
  Result<Reply> PageOfGroups(const std::string& after) const;
  Reply PageOfStreams(const ListStreams& list) const;

  const PartitionRecord* FindPartition(const Partition& partition) const;
  /// Before the command is applied.
  void RecordEnd(const Request& command);

  storage::Engine* engine_ = nullptr;
  State state_;
  Tail tail_;
  mutable OpenedBatches opened_;
  mutable std::vector<std::weak_ptr<TransactionEnds>> recorded_ends_;
  std::function<void(const std::string&)> changed_;
  std::function<void()> streams_changed_;
};

}  // namespace coterie::streams
