#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "clock/hybrid.h"
#include "clock/hybrid_source.h"
#include "node/control/control.h"
#include "node/host/peer_endpoint.h"
#include "node/kind/ranges.h"
#include "node/kind/two_steps.h"
#include "node/route/shard_client.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"
#include "service/txn/request_counters.h"
#include "txn/transaction.h"

namespace coterie::node {

class BlockSender;
class NodeClock;
class Session;
class SnapshotClock;

/// Coordinates transactions over keyspaces that are partitioned by range, on the node that was
/// asked for them. If it dies, whoever meets what it left behind ends it.
class Transactions final : public Ranges, public TwoSteps {
 public:
  /// All outlive it.
  struct Host {
    runtime::World& world;
    NodeId self;
    Control& control;
    PeerEndpoint& transport;  ///< on which it serves other coordinators
    ShardClient& shards;
    NodeClock& clock;
    /// Whether a keyspace's transactions are ordered as in time; null: none's are.
    std::function<bool(const std::string& keyspace)> is_strict{};
  };
  /// One for each reactor at a time: it answers those of others that ask whom a transaction waits
  /// for.
  explicit Transactions(Host host);
  ~Transactions() override;

  using Ranges::Run;
  runtime::Task<Result<clock::HybridTime>> Run(std::string keyspace, Body body, Instant deadline,
                                               txn::Isolation isolation) override;
  Result<std::unique_ptr<OpenTransaction>> Begin(const std::string& keyspace,
                                                 TransactionOptions options,
                                                 Instant deadline) override;
  // ingesting.cc
  bool CanIngest() const override { return true; }
  runtime::Task<Result<std::vector<std::string>>> Ingest(std::string keyspace,
                                                         std::vector<std::string> blocks,
                                                         Instant deadline) override;
  runtime::Task<Result<std::uint64_t>> SplitBytesOf(std::string keyspace,
                                                    Instant deadline) override;
  runtime::Task<Status> SplitBeforeLoad(std::string keyspace, std::string at,
                                        Instant deadline) override;
  // single_read.cc
  runtime::Task<Result<SingleRead>> ReadSingle(const std::string* keyspace,
                                               std::string key) override;
  // shards.cc
  runtime::Task<Status> ChangeBorder(std::string keyspace, std::string at, bool merge,
                                     Instant deadline) override;
  runtime::Task<Status> SetLimits(std::string keyspace, RangeLimits limits,
                                  Instant deadline) override;
  runtime::Task<Result<Heat>> HeatOf(std::string keyspace, Instant deadline) override;
  runtime::Task<Status> Scatter(std::string keyspace, Instant deadline) override;
  runtime::Task<Result<std::uint64_t>> SizeOf(std::string keyspace, std::string begin,
                                              std::string end, Instant deadline) override;
  // placing.cc
  runtime::Task<Status> PlaceSpans(std::string keyspace, std::vector<txn::Span> spans,
                                   keyspace::Placement placement, Instant deadline) override;
  // deleting.cc
  runtime::Task<Status> DeleteRange(std::string keyspace, std::string begin, std::string end,
                                    Instant deadline) override;
  // two_steps.cc
  TwoSteps* two_steps() override { return this; }
  runtime::Task<Status> Prepare(OpenTransaction* transaction, std::string name, std::string note,
                                Instant deadline) override;
  runtime::Task<Result<clock::HybridTime>> CommitPrepared(std::string keyspace, std::string key,
                                                          Instant deadline) override;
  runtime::Task<Status> RollBackPrepared(std::string keyspace, std::string key,
                                         Instant deadline) override;
  void PassPrepared(OpenTransaction* transaction, bool passes) override;

 private:
  friend class BlockSender;
  friend class Session;
  friend class SnapshotClock;
  friend class Held;
  using RoutesPtr = std::shared_ptr<const txn::Routes>;
  std::shared_ptr<Session> NewSession(std::string keyspace, std::uint64_t began, RoutesPtr routes,
                                      txn::Options options, Instant deadline);
  Result<std::shared_ptr<Session>> SessionOf(const std::string& keyspace, std::string_view key,
                                             Instant deadline);
  /// One try to ask whoever may lead the shard; what it does not have any more, those that do
  /// (moved.cc). `*keyspace` outlives the answer. Error kNoKeyspace: `first_shard` is not 0, and
  /// a keyspace that begins with another has the name by now.
  runtime::Task<Result<txn::Reply>> Ask(const std::string* keyspace, ShardId first_shard,
                                        ShardId shard, txn::Request request, Instant deadline);
  runtime::Task<Result<txn::Reply>> AskElsewhere(const std::string* keyspace, ShardId first_shard,
                                                 txn::Request request, std::uint64_t map,
                                                 Instant deadline);
  /// Whether a request did nothing because its shard was split or merged.
  bool HasMoved(ShardId shard, const Result<txn::Reply>& reply) const;
  /// Asks all that have keys of `span` by now.
  runtime::Task<Result<txn::Reply>> Unlock(const std::string* keyspace, txn::Span span,
                                           txn::Request request, Instant deadline);
  runtime::Task<Result<txn::Reply>> AskLeader(ShardId shard, txn::Request request,
                                              Instant deadline);
  // cleanup_batches.cc
  struct CleanupCall {
    explicit CleanupCall(runtime::Executor& executor) : reply(executor) {}
    txn::Request request;
    runtime::Slot<Result<txn::Reply>> reply;
  };
  /// As AskLeader, of a Commit, a Resolve or a Forget, in one log entry with those of other
  /// transactions.
  runtime::Task<Result<txn::Reply>> AskInBatch(ShardId shard, txn::Request request);
  std::vector<std::shared_ptr<CleanupCall>> TakeBatch(ShardId shard);
  runtime::Task<void> SendBatches(ShardId shard);
  // coordinators.cc
  /// Asks about a transaction. Who has not answered for some time coordinates none any more.
  runtime::Task<Result<txn::Reply>> AskCoordinator(NodeId node, txn::Request request,
                                                   Instant deadline);
  /// Releases the locks of `holder` in a shard if it no longer has a coordinator. For NOWAIT and
  /// SKIP LOCKED: a transaction that waits for a lock makes this check itself.
  runtime::Task<void> ReleaseIfOrphaned(ShardId shard, txn::Owner holder);
  /// Asks the reactor of this node that coordinates the transaction.
  runtime::Task<Result<txn::Reply>> AskOwnCoordinator(txn::Waits ask, Instant deadline);
  txn::Reply OnWaits(const txn::Waits& ask);
  /// A random number for a transaction, which names this reactor.
  std::uint64_t NewNumber();

  /// As the newest map has them.
  Result<RoutesPtr> RoutesOf(const std::string& keyspace);
  clock::HybridTime Tick();
  // snapshots.cc
  std::shared_ptr<SnapshotClock> SnapshotClockOf(const std::string& keyspace);
  // strict_order.cc
  /// In a strict keyspace, a time later than all that have been answered by now, on any machine;
  /// 0: it is not strict. Error ErrorCode::kClockUnsure: nobody here can tell.
  Result<clock::HybridTime> NotBefore(const std::string& keyspace);
  /// What time it is, as the machines of the cluster can differ about it.
  WallInterval WallOfAll() const;
  /// Until all that begin are later than `at`.
  runtime::Task<void> WaitOut(clock::HybridTime at);
  void LetGo(std::shared_ptr<Session> session);
  /// Ends what a transaction has left in its shards, as far as that goes.
  runtime::Task<void> CleanUp(std::shared_ptr<Session> session);

  const Host host_;
  RequestCounters counters_{host_.world.metrics()};
  clock::HybridClock clock_{std::chrono::years(100)};
  clock::HybridSource source_;
  placement::ClusterMapPtr map_;  // that routes_ are made of, by keyspace
  std::map<std::string, RoutesPtr> routes_;
  std::map<std::uint64_t, Session*> sessions_;  // by the number of the transaction
  struct Silence {
    Instant since;
    Instant last;  // that it was asked
  };
  std::map<NodeId, Silence> silent_;
  /// Those for which ReleaseIfOrphaned is running, by shard and transaction number.
  std::set<std::pair<ShardId, std::uint64_t>> checked_holders_;
  /// Somebody waits for what transactions leave to be done together.
  runtime::Notification settle_;
  /// A shard is listed while SendBatches runs for it. A session has at most eight calls here.
  std::map<ShardId, std::deque<std::weak_ptr<CleanupCall>>> cleanup_calls_;
  std::map<std::string, std::shared_ptr<SnapshotClock>> snapshot_clocks_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
