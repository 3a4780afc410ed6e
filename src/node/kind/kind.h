#pragma once

#include <algorithm>
#include <map>
#include <string_view>

#include "base/ids.h"
#include "base/time.h"
#include "keyspace/traits.h"
#include "node/kind/appointed.h"
#include "placement/cluster_map.h"
#include "runtime/task.h"

namespace coterie::node {

class Cells;
class EventReplica;
class KvKeyspace;
class RangeReplica;
class Ranges;
class Registers;
class Replica;
class StreamReplica;

/// One kind of replication as it stands on a node: its replicas here, and the way to those
/// elsewhere. What the rest of the house asks of any kind is here; what only some can tell is asked
/// through the model that they hold. Single reactor.
class Kind {
 public:
  virtual ~Kind() = default;

  /// Whether this node may run what is asked of the shard; if not, one with a replica is asked.
  virtual bool Serves(const placement::Shard& shard) const = 0;
  /// Whether what this kind keeps of a shard, which may be another kind's, has moved as the shard's
  /// present epoch wants it. Whoever reports the shard's replica asks all kinds before.
  virtual bool HasFollowed(const placement::Shard&) const { return true; }
  /// Makes the next start quick. When no door asks any more; ends at `deadline` at the latest.
  virtual runtime::Task<void> PrepareToStop(Instant /*deadline*/) { co_return; }

  // How its keyspaces are read and written: by their model. Null: it holds no such.

  /// This node's replica; null also if there is none.
  virtual KvKeyspace* kv(ShardId) { return nullptr; }
  /// The same replica, if the cluster map names who leads it; null: it does not, or there is none.
  virtual AppointedReplica* appointed(ShardId) { return nullptr; }
  virtual RangeReplica* range(ShardId) { return nullptr; }
  virtual StreamReplica* stream(ShardId) { return nullptr; }
  virtual EventReplica* events(ShardId) { return nullptr; }
  /// The replica of a shard that has a log, whatever it holds.
  virtual Replica* log_replica(ShardId) { return nullptr; }
  /// What this node knows to be lost with primaries. Error kUnimplemented: its kind loses nothing
  /// so.
  virtual runtime::Task<Result<LostWrites>> Lost(placement::Keyspace) {
    co_return Fail(ErrorCode::kUnimplemented);
  }
  /// From any node. Lives as long as the kind.
  virtual Registers* registers(std::string_view /*keyspace*/) { return nullptr; }
  virtual Cells* cells() { return nullptr; }
};

/// The kinds that are open on a node. All outlive it.
class Kinds {
 public:
  void Add(keyspace::Replication replication, Kind& kind) { all_[replication] = &kind; }
  const std::map<keyspace::Replication, Kind*>& all() const { return all_; }
  void Add(Ranges& ranges) { ranges_ = &ranges; }
  /// Transactions over keyspaces partitioned by range; null: not open here.
  Ranges* ranges() const { return ranges_; }
  /// Null: not open here.
  Kind* Of(const keyspace::Promise& promise) const {
    const auto found = all_.find(promise.replication);
    return found == all_.end() ? nullptr : found->second;
  }

  /// Kind::HasFollowed of every kind there is: false until all are open.
  bool HaveFollowed(const placement::Shard& shard) const {
    return all_.size() == keyspace::AllTraits().size() &&
           std::ranges::all_of(all_,
                               [&](const auto& kind) { return kind.second->HasFollowed(shard); });
  }
  /// This node's replica of a shard, by one of Kind's accessors; null: there is none.
  template <class T>
  T* Local(T* (Kind::*find)(ShardId), ShardId shard) const {
    for (const auto& [replication, kind] : all_) {
      if (T* const found = (kind->*find)(shard)) return found;
    }
    return nullptr;
  }
  /// Who offers them: for conditional writes that is another kind than the keyspace's.
  Registers* registers(std::string_view keyspace) const {
    for (const auto& [replication, kind] : all_) {
      if (Registers* const found = kind->registers(keyspace)) return found;
    }
    return nullptr;
  }
  Cells* cells() const {
    for (const auto& [replication, kind] : all_) {
      if (Cells* const found = kind->cells()) return found;
    }
    return nullptr;
  }

 private:
  std::map<keyspace::Replication, Kind*> all_;
  Ranges* ranges_ = nullptr;
};

}  // namespace coterie::node
