#pragma once

#include <memory>
#include <optional>
#include <string>

#include "model/kv/store.h"
#include "node/ordered/raft_replica.h"
#include "node/shards/quota_count.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::node {

/// Keeps a keyspace to its quota, at the replica that leads it: counts its state once, in steps,
/// follows its changes, and has `replica` refuse what adds to it when it is full. Nothing is
/// refused while it counts: for seconds after a change of leaders, with millions of keys. Condition
/// `quota` holds while it is full.
class QuotaWatch {
 public:
  /// All outlive it.
  QuotaWatch(runtime::World& world, std::string keyspace, kv::Store& store, RaftReplica& replica);
  ~QuotaWatch();
  QuotaWatch(const QuotaWatch&) = delete;

  void Set(const Quota& quota);
  /// nullopt: it is not counted here, or not yet.
  std::optional<QuotaUse> use() const;

 private:
  runtime::Task<void> Loop();
  runtime::Task<Status> CountWhileLeading();
  /// For the Redis model, whose store keeps totals but no earlier values.
  runtime::Task<void> ReadTotalsWhileLeading();
  void ReadTotals();
  runtime::Task<Status> CountAll(QuotaCount* count, kv::Revision revision);
  bool leading() const { return replica_.status().leading; }
  void Judge();

  runtime::World& world_;
  const std::string keyspace_;
  kv::Store& store_;
  RaftReplica& replica_;
  Quota quota_;
  std::optional<QuotaCount> count_;  // once all is counted
  std::uint64_t puts_ = 0;           // kv::AppliedPuts, as last read
  runtime::Notification changed_;    // told by the store
  const std::shared_ptr<const Metrics::Source> told_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
