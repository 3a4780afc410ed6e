#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/feature.h"
#include "node/kind/ranges.h"
#include "runtime/memory_pool.h"
#include "runtime/scope.h"
#include "runtime/world.h"
#include "sql/catalog/catalog.h"
#include "sql/state/activity/counters.h"
#include "sql/state/channels.h"

namespace coterie::node {
class AccessControl;
class KeyCommands;
}  // namespace coterie::node

namespace coterie::sql {

class AdvisoryLocks;
class CatalogLease;
class LockManager;
class Monitor;
class Offloader;
class StatisticsCache;
class StatisticsRefresher;
class Sweeper;
class Tablespaces;
class TransactionIds;
class VectorIndexes;
class Work;
struct ClusterServices;

/// A storage failure as a client is told of it: 40001 others were faster, 40003 it may have
/// happened, 54000 it is too large for a transaction, 58000 whatever else.
SqlError ErrorOf(const Error& error);

struct NewDatabase {
  std::string name;
  std::string source{};  ///< its template; "": it begins empty
  catalog::Locale locale{};
  std::function<SqlStatus()> check_running{};  ///< an error stops the copy
};

/// One database on one reactor: its keyspace, and what all sessions here share.
class Database {
 public:
  /// Both outlive it. The databases of a reactor share a `monitor`; null: it has its own.
  Database(runtime::World& world, node::Ranges& ranges, std::string keyspace,
           std::shared_ptr<Monitor> monitor = nullptr);
  ~Database();

  runtime::World& world() const { return world_; }
  node::Ranges& ranges() const { return ranges_; }
  /// "" once it is dropped: nothing of this database may reach a later keyspace of the same name.
  const std::string& keyspace() const;
  /// Error: 57P01, its keyspace was dropped.
  SqlStatus CheckExists() const;
  Channels& channels() { return channels_; }
  AdvisoryLocks& locks() { return *locks_; }
  CatalogLease& lease() { return *lease_; }
  LockManager& lock_manager() { return *lock_manager_; }
  StatisticsCache& statistics() { return *statistics_; }
  StatisticsRefresher& refresher() { return *refresher_; }
  Monitor& monitor() { return *monitor_; }
  UsageCounters& usage() { return usage_; }
  VectorIndexes& vector_indexes() { return *vector_indexes_; }
  TransactionIds& transaction_ids() { return *transaction_ids_; }

  /// What the node has beside the keyspace; as it is, it has none of that.
  struct Host {
    node::AccessControl* access = nullptr;  ///< users, and what they may do
    /// Whether the cluster's active format version has it.
    std::function<bool(Feature)> has_feature = [](Feature) { return true; };
    /// Has a pass of the migration job begin soon. It does not suspend.
    std::function<void()> request_migration = [] {};
    /// Whether its keyspace is gone, whether or not another one has the name by now.
    std::function<bool()> dropped = [] { return false; };
    /// Whether its keyspace is being restored from a backup.
    std::function<bool()> being_restored = [] { return false; };
    node::KeyCommands* key_commands = nullptr;  ///< what redis() does
    const ClusterServices* services = nullptr;  ///< null: there are only tables
    /// The names of the cluster's databases.
    std::function<std::vector<std::string>()> databases = [] { return std::vector<std::string>(); };
    /// Empty: the node has no cluster. Errors: 42P04, 42602, 57P03.
    std::function<runtime::Task<SqlStatus>(NewDatabase wanted)> create_database{};
    /// Errors: the same; 3D000, 0A000; 55006, it has sessions or prepared transactions.
    std::function<runtime::Task<SqlStatus>(std::string from, std::string to)> rename_database{};
    /// Tries to learn of all databases that have been created so far, on any node.
    std::function<runtime::Task<Status>()> refresh_databases{};
    /// `force`: also if it has sessions on this node. Errors: 3D000, 55006, 57P03.
    std::function<runtime::Task<SqlStatus>(std::string name, bool force)> drop_database{};
    std::string temp_dir{};  ///< for spill files; "": statements do not spill
    /// Runs work on the same database on the node's other reactors; empty: there are none.
    std::function<void(std::function<void(Database&)>)> tell_siblings{};
    /// Returns once the work that they have sent so far has run here; empty: as above.
    std::function<runtime::Task<void>()> await_siblings{};
    /// Returns once they have run the work that this one has sent so far; empty: as above.
    std::function<runtime::Task<void>()> flush_siblings{};
    bool stores_statistics = false;     ///< false: they stay in memory
    bool refreshes_statistics = false;  ///< in the background
    /// Has the other nodes read a table's statistics again; empty: there are none.
    std::function<void(Oid table, std::uint32_t storage)> announce_statistics{};
    /// The latest catalog of another database; empty: there is none. Errors: 3D000, 57P03.
    std::function<runtime::Task<SqlResult<CatalogPtr>>(std::string name)> catalog_of{};

    std::uint64_t node = 0;
    /// Whether the reactor may take a lease on the catalog now.
    std::function<bool()> may_lease = [] { return false; };
    /// Whether some table has been given a placement of its own.
    std::function<bool()> has_tablespaces = [] { return false; };
    /// CatalogLease::GiveUp on all reactors of a node, which may be this one. Also nullopt if it
    /// has not answered by the deadline. Empty: there are no leases.
    std::function<runtime::Task<std::optional<clock::HybridTime>>(std::uint64_t node,
                                                                  Instant deadline)>
        revoke_leases{};
  };
  Host host;
  std::uint32_t row_versions_drawn = 0;  ///< see run/row_version.h
  /// Never null. The databases of a reactor share one.
  std::shared_ptr<Offloader> offloader;
  std::size_t message_bytes = 0;       ///< of logical messages, since old ones were last removed
  std::uint64_t revocations_seen = 0;  ///< see AreRightsStale

  /// As last seen by anybody here; it may be old.
  const CatalogPtr& catalog() const { return catalog_; }
  /// What a transaction made of it that is committed.
  void NoteCatalog(const CatalogPtr& catalog);
  /// The catalog that a transaction sees, which has read its version then: should that change, the
  /// transaction cannot be committed.
  runtime::Task<SqlResult<CatalogPtr>> CatalogOf(Work* work);
  /// The committed catalog, read outside any client's transaction. A concurrent schema change makes
  /// it read again instead of failing.
  /// The timeouts of `session` apply, if there is one.
  runtime::Task<SqlResult<CatalogPtr>> LatestCatalog(SessionState* session = nullptr);

  /// The number of a storage that has never been used. Its keys are in shards with that placement.
  /// Errors: as ErrorOf; those of Tablespaces::NewStorage.
  runtime::Task<SqlResult<std::uint32_t>> NewStorage(keyspace::Placement placement = {});
  /// Removes, in the background, what is in storages that no object has any more.
  void Sweep(std::vector<std::uint32_t> storages);

  /// A session's own table has it, for as long as it wants: it is noted as begun again before it
  /// would be taken for lost. Until it is swept.
  void Keep(std::uint32_t storage);

 private:
  /// What others left behind: see GarbageKey.
  runtime::Task<void> SweepLost();
  runtime::Task<void> AwaitRestore();
  /// Unless a newer one is known.
  void AdoptCatalog(const CatalogPtr& catalog);
  runtime::Task<void> NoteKept();

  runtime::World& world_;
  node::Ranges& ranges_;
  const std::string keyspace_;
  CatalogPtr catalog_ = std::make_shared<Catalog>();
  runtime::MemoryCharge catalog_charge_;
  const std::shared_ptr<Monitor> monitor_;
  UsageCounters usage_;
  std::vector<std::uint32_t> storages_;  // reserved, and not used yet
  std::set<std::uint32_t> kept_;
  bool keeps_ = false;
  bool swept_ = false;
  Channels channels_;
  std::unique_ptr<AdvisoryLocks> locks_;
  std::unique_ptr<StatisticsCache> statistics_;
  std::unique_ptr<StatisticsRefresher> refresher_;
  std::unique_ptr<Sweeper> sweeper_;
  std::unique_ptr<CatalogLease> lease_;
  std::unique_ptr<LockManager> lock_manager_;
  std::unique_ptr<TransactionIds> transaction_ids_;
  std::unique_ptr<VectorIndexes> vector_indexes_;
  std::shared_ptr<Tablespaces> tablespaces_;  // null until a table has a placement
  runtime::Scope scope_;
};

}  // namespace coterie::sql
