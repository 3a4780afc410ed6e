#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "coterie/table_locks.pb.h"
#include "runtime/memory_pool.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "sql/state/locks/catalog_change.h"
#include "sql/state/locks/lock_request.h"

namespace coterie::sql {

class Database;
class LockOwner;

/// Adds the response of one reactor or node to those of others.
void CombineLockResponses(const table_locks::Response& part, table_locks::Response* all);

/// The table locks of one database as one reactor knows them: the weak locks of its own sessions,
/// and the strong locks of all sessions of the cluster (README.md).
class LockManager {
 public:
  /// Strong locks that are not renewed for so long are dropped.
  static constexpr Duration kTerm = 8s;

  /// The database outlives it.
  explicit LockManager(Database& database);

  /// Applies an update on all reactors of all nodes, within seconds. Empty: there is only this one.
  std::function<runtime::Task<table_locks::Response>(table_locks::Update)> broadcast;
  table_locks::Response Apply(const table_locks::Update& update);

  /// The newest committed version of the catalog that it has heard of.
  std::uint64_t catalog_version() const;
  /// Grows whenever a lock that excludes writers is released.
  std::uint64_t releases() const { return releases_; }
  bool has_strong_requests() const { return !granted_.empty() || !queue_.empty(); }
  /// Whether some session waits for a strong lock on it.
  bool IsAwaited(const LockTag& tag) const;
  /// The highest OID that some transaction is giving out; 0: none.
  Oid LastReservedOid() const;
  /// CompareCatalogs of two committed catalogs. Sessions share the last result.
  std::shared_ptr<const CatalogChange> ChangeBetween(const Catalog& before, const Catalog& after);

 private:
  friend class LockOwner;

  struct Waiter {
    LockRequest lock;
    std::int64_t position = 0;
  };
  struct Grant {
    std::uint64_t owner;
    TableLockMode mode;
  };
  /// It stays until its expiry even without locks, so that a late update is recognized.
  struct Holder {
    std::uint64_t sequence = 0;
    Instant expiry{};
    LockList locks{};
  };

  /// Whether another session's strong lock, or its earlier request for one, conflicts.
  bool IsBlockedByStrong(std::uint64_t owner, const Waiter& request) const;
  /// The same for weak locks, whose holders it adds to the response.
  bool IsBlockedByWeak(std::uint64_t owner, const Waiter& request,
                       table_locks::Response* response) const;
  void Add(std::uint64_t owner, Holder& holder, const LockRequest& lock);
  void Truncate(std::uint64_t owner, Holder& holder, std::size_t keep);
  void DropExpired();

  Database& database_;
  std::map<std::uint64_t, Holder> holders_;  // by owner
  std::multimap<LockTag, Grant> granted_;
  std::map<std::uint64_t, Waiter> queue_;      // for strong locks, by owner
  std::map<std::uint64_t, LockOwner*> local_;  // by their serial number
  std::uint64_t serials_ = 0;
  std::int64_t last_position_ = 0;
  std::uint64_t catalog_version_ = 0;
  std::uint64_t releases_ = 0;
  std::shared_ptr<const CatalogChange> last_change_;
  runtime::MemoryCharge charge_;
  runtime::Notification released_;
  runtime::Scope publishing_;
};

}  // namespace coterie::sql
