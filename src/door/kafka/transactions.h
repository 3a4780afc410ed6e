#pragma once

#include <cstdint>
#include <deque>
#include <expected>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "door/kafka/protocol/errors.h"
#include "door/kafka/transaction.h"
#include "node/host/per_reactor.h"
#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "runtime/world.h"

namespace coterie::door::kafka {

/// Coordinates transactions over partitions and positions of groups, those whose rows this node
/// leads. Each step reads the row and replaces it, so that whoever leads it next goes on, and two
/// at once cannot both succeed. What was decided happens, however long it takes.
///
/// Clients of the first transaction protocol may have requests on their way that are older than
/// what they have done since (KIP-890). So an end is taken only from the connection that has named
/// a partition last, or a later one; and records only for partitions of a transaction that is under
/// way.
class Transactions {
 public:
  static constexpr Duration kSweep = 30s;  ///< for what its producer or coordinator has left
  using Producer = node::Streams::Producer;
  template <class T>
  using Answer = std::expected<T, KafkaError>;

  /// `streams` outlives it. Begin, Add and End are called only for the IDs in `share`.
  Transactions(runtime::World& world, node::Streams& streams, NodeId self,
               node::ReactorShare share);

  /// A producer takes the id over: whoever had it is fenced, and what it left under way aborted.
  /// `before`: what the producer was so far; {-1, -1}: nothing.
  runtime::Task<Answer<Producer>> Begin(std::string id, std::int32_t timeout_ms, Producer before,
                                        Instant deadline);
  /// Makes these part of the producer's transaction, which begins with the first. `connection`: a
  /// number that grows with every client's.
  runtime::Task<KafkaError> Add(std::string id, Producer producer,
                                std::set<node::StreamPartition> partitions,
                                std::set<std::string> groups, std::uint64_t connection,
                                Instant deadline);
  enum class Verdict : std::uint8_t {
    kCommit,
    kAbort,
    /// From a client that never aborts a transaction that it has asked to commit. After a commit it
    /// means the next transaction, whose first Add never took effect.
    kAbortUncommitted,
  };
  /// Answers when it is decided, as a rule when all is done. Asking again changes nothing.
  runtime::Task<KafkaError> End(std::string id, Producer producer, Verdict verdict,
                                std::uint64_t connection, Instant deadline);

  // At any node and reactor:

  /// The newest transaction of that id, in whatever state. Error besides: there is no such id.
  runtime::Task<Answer<Transaction>> Find(std::string id, Instant deadline);
  /// Holds positions back until the producer's transaction has ended. Its commit leaves out those
  /// for which a later offset has been committed meanwhile.
  runtime::Task<KafkaError> Keep(std::string group, Producer producer,
                                 node::Streams::Positions positions, Instant deadline);

 private:
  struct Row {
    std::string id;
    std::uint64_t version = 0;
    Transaction transaction;
  };
  runtime::Task<Answer<Row>> Read(std::string id, Instant deadline);
  runtime::Task<KafkaError> Write(Row* row, Instant deadline);
  bool Coordinates(const std::string& id) const;
  /// One call at a time for each ID. If it fails, it is retried in the background.
  runtime::Task<KafkaError> Finish(Row* row, Instant deadline);
  runtime::Task<KafkaError> FinishOnce(Row* row, Instant deadline);
  runtime::Task<void> RetryFinish(std::string id);
  runtime::Task<KafkaError> EndOnPartitions(const Row* row, Instant deadline);
  runtime::Task<KafkaError> Abort(Row* row, Producer by, Instant deadline);
  runtime::Task<KafkaError> Release(std::string group, const Row* decided, Instant deadline);
  runtime::Task<Result<runtime::JobStep>> Sweep();
  runtime::Task<void> SweepOne(std::string id);
  std::int64_t NowMs() { return world_.DateNow().latest_ns / 1'000'000; }

  runtime::World& world_;
  node::Streams& streams_;
  const NodeId self_;
  const node::ReactorShare share_;
  std::map<std::string, std::uint64_t, std::less<>> connections_;  // of who was added to last
  std::set<std::string> finishing_;                                // IDs for which Finish runs
  std::set<std::string> retrying_;                                 // IDs for which RetryFinish runs
  std::deque<std::string> unswept_;  // transactional IDs, of the pass under way
  runtime::Scope scope_;             // last
};

/// The partitions for which open transactions have sent offsets of the group.
runtime::Task<Transactions::Answer<std::set<node::StreamPartition>>> PendingPartitions(
    node::Streams* streams, std::string group, Instant deadline);
/// Commits offsets outside a transaction. A negative one also removes what is pending for its
/// partition.
runtime::Task<KafkaError> CommitOffsets(node::Streams* streams, std::string group,
                                        node::Streams::Positions offsets, Instant deadline);

}  // namespace coterie::door::kafka
