#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/buffer.h"
#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "runtime/task.h"

namespace coterie::node {

class PartitionAdmin;
class StreamLag;
class StreamPlaces;
class StreamWatch;

/// A UUID.
using StreamId = std::array<std::uint8_t, 16>;

/// A stream: partitions whose records have dense offsets, and the settings that Kafka's clients
/// know by name ("retention.ms"). It lives in a stream keyspace and has its promise.
struct StreamInfo {
  std::string name;
  StreamId id{};  ///< of no other stream, also of none of its name later
  std::uint32_t partitions = 1;
  std::map<std::string, std::string> settings{};  ///< those that were set; the rest are defaults
};

/// Where a partition is.
struct StreamPlace {
  NodeId leader;  ///< 0: none is known
  Term epoch;     ///< grows with every leader
  std::vector<NodeId> replicas;
};

struct StreamPartition {
  std::string stream;
  std::uint32_t number = 0;
  friend auto operator<=>(const StreamPartition&, const StreamPartition&) = default;
};

/// The streams of all stream keyspaces, from any node. A name is found in all of them; one that is
/// made without a keyspace is in the default one, which begins to exist with it.
///
/// Records are Kafka's record batches (magic 2), whole and checked (CRC-32C): stored as they came,
/// but for the base offset and the leader's epoch. Errors everywhere: kNoLeader, kNotLeader,
/// kOverloaded, kDiskFull (not applied), kTimedOut, kLeaderChanged (perhaps unknown).
class Streams {
 public:
  virtual ~Streams() = default;

  // For backups and administration (stream_admin.h). Null: not offered.
  virtual StreamPlaces* stream_places() { return nullptr; }
  virtual StreamLag* stream_lag() { return nullptr; }
  virtual PartitionAdmin* partition_admin() { return nullptr; }

  // Streams.

  /// Answers when it may be used. `keyspace` "": the default one. Errors: kInvalidArgument (name,
  /// number, setting), ErrorCode::kStreamExists.
  virtual runtime::Task<Result<StreamInfo>> Create(StreamInfo wanted, std::string keyspace,
                                                   Instant deadline) = 0;
  /// Errors: ErrorCode::kNoStream.
  virtual runtime::Task<Status> Remove(std::string name, Instant deadline) = 0;
  /// More partitions, or other settings; those it does not name stay. Errors: ErrorCode::kNoStream,
  /// kInvalidArgument.
  virtual runtime::Task<Status> Change(StreamInfo wanted, Instant deadline) = 0;
  /// As this node knows them; of one that was just made elsewhere it may have yet to hear: see
  /// CatchUp.
  virtual std::vector<StreamInfo> All() const = 0;
  virtual const StreamInfo* Find(std::string_view name) const = 0;
  /// Also of a keyspace's changes (change_topics.h). "": none that is known here has the id.
  virtual std::string NameOf(const StreamId& id) const = 0;
  /// Changes whenever the result of Find or NameOf does, unless a whole keyspace was dropped.
  virtual std::uint64_t catalog_version() const = 0;
  /// Answers when this node knows all streams that were made before. Errors: kNoLeader, kTimedOut.
  virtual runtime::Task<Status> CatchUp(Instant deadline) = 0;
  virtual StreamPlace PlaceOf(const StreamPartition& partition) const = 0;
  /// What this node's replica has of its records. Errors: kNoStream, kNotReplica.
  virtual runtime::Task<Result<std::uint64_t>> BytesOf(StreamPartition partition,
                                                       Instant deadline) = 0;

  // Records.

  struct Appended {
    std::int64_t first = 0;      ///< offset
    std::int64_t log_start = 0;  ///< the first that is still there
    std::int64_t time_ms = -1;   ///< if the stream stamps records itself
  };
  /// Appends one batch, durable on a quorum. A producer's batch that came before is answered as it
  /// was, and not stored again. Batches that are given to their leader one after the other, without
  /// awaiting the answers, are stored in that order; elsewhere they are passed on, once, or fail
  /// with kNotLeader if leadership has just moved. Errors: ErrorCode::kNoStream, kTooLarge,
  /// ErrorCode::kBadBatch, ErrorCode::kOutOfSequence, ErrorCode::kProducerFenced.
  virtual runtime::Task<Result<Appended>> AppendShared(StreamPartition partition, Buffer batch,
                                                       Instant deadline) = 0;
  runtime::Task<Result<Appended>> Append(StreamPartition partition, std::string batch,
                                         Instant deadline) {
    return AppendShared(std::move(partition), Buffer(std::move(batch)), deadline);
  }

  struct Extent {
    std::int64_t start = 0;   ///< the first offset that is there
    std::int64_t stable = 0;  ///< what open transactions wrote begins here; else as `end`
    std::int64_t end = 0;     ///< the next offset to be given
    Term epoch;
    friend bool operator==(const Extent&, const Extent&) = default;
  };
  /// Of this node's replica if it leads: as new as every acknowledged append. Errors: kNotLeader
  /// with who leads in its text.
  virtual runtime::Task<Result<Extent>> ExtentOf(StreamPartition partition, Instant deadline) = 0;
  struct Aborted {
    std::int64_t producer;
    std::int64_t first;  ///< offset
  };
  template <class Bytes>
  struct BasicRead {
    Bytes batches;  ///< whole ones; the first may begin before what was asked for
    Extent extent;
    std::vector<Aborted> aborted;  ///< by `first`; if only what is committed was asked for
  };
  using Read = BasicRead<std::string>;
  using SharedRead = BasicRead<BufferChain>;
  /// Up to `bytes` of batches, but at least one if there is one. Errors: kNotLeader,
  /// ErrorCode::kOffsetOutOfRange.
  virtual runtime::Task<Result<SharedRead>> FetchShared(StreamPartition partition,
                                                        std::int64_t from, std::size_t bytes,
                                                        bool committed_only, Instant deadline) = 0;
  /// The same as a contiguous copy, for a caller that parses the batches.
  runtime::Task<Result<Read>> Fetch(StreamPartition partition, std::int64_t from, std::size_t bytes,
                                    bool committed_only, Instant deadline) {
    auto read = co_await FetchShared(std::move(partition), from, bytes, committed_only, deadline);
    if (!read) co_return std::unexpected(std::move(read.error()));
    co_return Read{std::move(read->batches).ToString(), read->extent, std::move(read->aborted)};
  }
  /// Answers when one of them has more than it had at the call, or `until` comes: for fetches that
  /// wait. `from`: what each waits for.
  virtual runtime::Task<void> AwaitMore(std::vector<std::pair<StreamPartition, std::int64_t>> from,
                                        Instant until) = 0;
  /// For a consumer that follows many partitions across its requests. It must not outlive this.
  virtual std::unique_ptr<StreamWatch> NewWatch(std::function<void(std::uint64_t key)> changed) = 0;
  struct Timed {
    std::int64_t offset = -1;  ///< -1: none is that late
    std::int64_t time_ms = -1;
  };
  /// The first record with this time or a later one.
  virtual runtime::Task<Result<Timed>> FindTime(StreamPartition partition, std::int64_t time_ms,
                                                Instant deadline) = 0;
  /// Drops all before `offset` (-1: everything there is) and answers the new start.
  virtual runtime::Task<Result<std::int64_t>> Trim(StreamPartition partition, std::int64_t offset,
                                                   Instant deadline) = 0;
  /// A producer's number and epoch; with a name, the same number as ever and a newer epoch, and who
  /// had it before is fenced.
  struct Producer {
    std::int64_t id;
    std::int16_t epoch;
  };
  virtual runtime::Task<Result<Producer>> NewProducer(std::string name, Instant deadline) = 0;
  /// How a transaction ends.
  struct Decision {
    std::uint64_t number = 0;  ///< grows with each of its producer's
    bool commits = false;
  };
  /// Ends what a producer has written to the partition in a transaction: a control batch there says
  /// how. Until then readers of what is committed wait before it. From now on `producer.epoch` is
  /// the least that is taken. Asking again changes nothing more, however late that comes. Errors:
  /// ErrorCode::kNoStream, ErrorCode::kProducerFenced (a later epoch has been there).
  virtual runtime::Task<Status> EndTransaction(StreamPartition partition, Producer producer,
                                               Decision decision, Instant deadline) = 0;

  // Groups of consumers. What a group is, its coordinator keeps here: rows in a log that one node
  // leads, and that node coordinates.

  virtual StreamPlace PlaceOfGroup(std::string_view group) const = 0;
  struct GroupRow {
    std::uint64_t version = 0;  ///< 0: there is none
    std::string value;          ///< the coordinator's own
  };
  virtual runtime::Task<Result<GroupRow>> ReadGroup(std::string group, Instant deadline) = 0;
  /// Replaces what has this version, and answers the new one; an empty value removes it. Error:
  /// kContended, somebody was faster.
  virtual runtime::Task<Result<std::uint64_t>> WriteGroup(std::string group, GroupRow row,
                                                          Instant deadline) = 0;
  struct Position {
    static constexpr std::uint64_t kNewest = ~std::uint64_t{0};

    std::int64_t offset = -1;
    std::int32_t epoch = -1;  ///< of the leader that wrote what was read last
    std::string metadata;
    std::int64_t committed_ms = 0;
    /// Orders the offsets of a partition by when they were sent. A commit
    /// skips one whose sequence is not above the stored one. kNewest is given the next sequence,
    /// with a gap for pending offsets. 0 stands for an unknown order, and is never skipped.
    std::uint64_t sequence = kNewest;
  };
  using Positions = std::map<StreamPartition, Position>;
  /// Durable on a quorum before the answer. An offset of -1 removes.
  virtual runtime::Task<Status> CommitPositions(std::string group, Positions positions,
                                                Instant deadline) = 0;
  /// All that the group has committed.
  virtual runtime::Task<Result<Positions>> PositionsOf(std::string group, Instant deadline) = 0;
  /// Of the groups that this node coordinates.
  virtual runtime::Task<Result<std::vector<std::string>>> Groups(Instant deadline) = 0;
};

/// Reports which partitions have changed. One that does not change costs no work.
class StreamWatch {
 public:
  using OnChange = std::function<void(std::uint64_t key)>;
  struct Entry {
    std::uint64_t key = 0;  ///< the caller's
    StreamPartition partition;
    Streams::Extent seen;
  };
  virtual ~StreamWatch() = default;

  /// Reports each key once, when its partition may differ from `seen` or is not led by this node.
  /// That can be within this call. An entry replaces an earlier one with its key.
  virtual void Add(std::vector<Entry> entries) = 0;
  /// A report that is under way may still arrive.
  virtual void Remove(std::vector<std::uint64_t> keys) = 0;
  /// Returns when every change that preceded the call has been reported.
  virtual runtime::Task<void> Flush() = 0;
};

}  // namespace coterie::node
