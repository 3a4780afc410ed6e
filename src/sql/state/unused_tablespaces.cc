#include "sql/state/unused_tablespaces.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/catalog/tablespaces.h"
#include "sql/state/database.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kRetirementTimeout = 4s;
constexpr Duration kTablespaceRequestTimeout = 10s;

/// Requires: the storage is in a tablespace.
int TablespaceOf(std::uint32_t storage) {
  return static_cast<int>((storage - kFirstTablespaceStorage) / kTablespaceStorages);
}

std::uint32_t FirstStorageOf(int tablespace) {
  return kFirstTablespaceStorage + (static_cast<std::uint32_t>(tablespace) * kTablespaceStorages);
}

/// The tablespaces with a span that only some data centers may hold.
std::set<int> RestrictedTablespaces(const placement::Keyspace& keyspace) {
  std::set<int> found;
  if (keyspace.promise.partition != keyspace::Partition::kRange) return found;
  for (int tablespace = 0; std::cmp_less(tablespace, kTablespacesMax); ++tablespace) {
    for (const txn::Span& span : SpansOfTablespace(FirstStorageOf(tablespace))) {
      const placement::Shard& shard = keyspace.ShardOf(span.begin());
      if (shard.placement &&
          (!shard.placement->confined_to.empty() || !shard.placement->non_voters.empty())) {
        found.insert(tablespace);
      }
    }
  }
  return found;
}

Task<Status> ReadStorages(node::RangeTransaction* transaction, catalog::Storages* storages) {
  COT_CO_ASSIGN(const std::optional<std::string> record, co_await transaction->Get(StoragesKey()));
  if (storages->ParseFromString(record.value_or(""))) co_return Ok();
  co_return Fail(ErrorCode::kMalformed, "how many storages the database has");
}

void EraseUsed(const Catalog& catalog, std::set<int>& tablespaces) {
  for (const auto& [oid, table] : catalog.tables()) {
    std::set<std::uint32_t> storages = table->Storages();
    storages.insert(table->stored.group_storage());
    for (const std::uint32_t storage : storages) {
      if (storage >= kFirstTablespaceStorage) tablespaces.erase(TablespaceOf(storage));
    }
  }
}

/// Whether its shards have no row, old version or intent.
Task<Result<bool>> IsTablespaceEmpty(Database* database, int tablespace) {
  for (const txn::Span& span : SpansOfTablespace(FirstStorageOf(tablespace))) {
    const Instant deadline = database->world().Now() + kTablespaceRequestTimeout;
    COT_CO_ASSIGN(const std::uint64_t bytes,
                  co_await database->ranges().SizeOf(database->keyspace(), span.begin(), span.end(),
                                                     deadline));
    if (bytes > 0) co_return false;
  }
  co_return true;
}

struct Retirement {
  int tablespace = 0;
  std::uint64_t catalog_version = 0;  ///< that has no table in it
  bool retired = false;
};

// The turn excludes schema changes that have taken a storage and have yet to fill it. One that runs
// without its turn either commits first, and changes the version, or fails CheckTablespacesKept.
Task<Status> CommitRetirement(node::RangeTransaction* transaction, Retirement* retirement) {
  retirement->retired = false;
  std::vector<std::string> turn(1, TurnKey());
  COT_CO_TRY(
      co_await transaction->Lock(std::move(turn), txn::LockMode::kExclusive, txn::IfLocked::kWait));
  std::vector<std::string> key(1, VersionKey());
  COT_CO_ASSIGN(
      const std::vector<txn::LockedKey> locked,
      co_await transaction->Lock(std::move(key), txn::LockMode::kShared, txn::IfLocked::kWait));
  catalog::Version version;
  if (locked.size() != 1 || !version.ParseFromString(locked.front().value.value_or("")) ||
      version.number() != retirement->catalog_version) {
    co_return Ok();
  }
  // Temporary tables, and tables that are being restored or removed, have only such a record.
  COT_CO_ASSIGN(const auto noted, co_await transaction->Scan(
                                      GarbageKey(FirstStorageOf(retirement->tablespace)),
                                      GarbageKey(FirstStorageOf(retirement->tablespace + 1)), 1));
  catalog::Storages storages;
  COT_CO_TRY(co_await ReadStorages(transaction, &storages));
  if (!noted.empty() || retirement->tablespace >= storages.tablespaces_size()) co_return Ok();
  storages.mutable_tablespaces(retirement->tablespace)->clear_placement();
  transaction->AllowWhenFull(StoragesKey());
  retirement->retired = true;
  co_return transaction->Put(StoragesKey(), storages.SerializeAsString());
}

/// False: it is in use, or still has data.
Task<Result<bool>> ReleaseTablespace(Database* database, Retirement retirement) {
  COT_CO_ASSIGN(const bool empty, co_await IsTablespaceEmpty(database, retirement.tablespace));
  if (!empty) co_return false;
  COT_CO_TRY(co_await database->ranges().Run(
      database->keyspace(),
      [&retirement](node::RangeTransaction& t) { return CommitRetirement(&t, &retirement); },
      database->world().Now() + kRetirementTimeout));
  if (!retirement.retired) co_return false;
  // A transaction may have written to it, and rolled back, while this one waited for the turn.
  COT_CO_ASSIGN(const bool still_empty,
                co_await IsTablespaceEmpty(database, retirement.tablespace));
  if (!still_empty) co_return false;
  COT_CO_TRY(co_await database->ranges().PlaceSpans(
      database->keyspace(), SpansOfTablespace(FirstStorageOf(retirement.tablespace)),
      keyspace::Placement(), database->world().Now() + kTablespaceRequestTimeout));
  co_return true;
}

}  // namespace

Task<Result<ReleasedTablespaces>> ReleaseUnusedTablespaces(runtime::World* world,
                                                           node::Ranges* ranges,
                                                           placement::Keyspace keyspace) {
  ReleasedTablespaces result;
  std::set<int> unused = RestrictedTablespaces(keyspace);
  if (unused.empty()) co_return result;
  catalog::Storages storages;
  const auto read = co_await ranges->Run(
      keyspace.promise.name,
      [&storages](node::RangeTransaction& t) { return ReadStorages(&t, &storages); },
      world->Now() + kTablespaceRequestTimeout);
  if (!read && read.error().code == ErrorCode::kMalformed) co_return result;
  if (!read) co_return std::unexpected(read.error());
  unused.erase(unused.lower_bound(storages.tablespaces_size()), unused.end());
  if (unused.empty()) co_return result;
  Database database(*world, *ranges, keyspace.promise.name);
  const SqlResult<CatalogPtr> catalog = co_await database.LatestCatalog();
  if (!catalog) co_return Fail(ErrorCode::kContended, catalog.error().message);
  EraseUsed(**catalog, unused);
  for (const int tablespace : unused) {
    const Retirement retirement{.tablespace = tablespace, .catalog_version = (*catalog)->version()};
    COT_CO_ASSIGN(const bool released, co_await ReleaseTablespace(&database, retirement));
    ++(released ? result.released : result.waiting);
  }
  co_return result;
}

Task<SqlStatus> CheckTablespacesKept(Database* database, std::vector<std::uint32_t> storages) {
  std::erase_if(storages, [](std::uint32_t storage) { return storage < kFirstTablespaceStorage; });
  if (storages.empty()) co_return SqlStatus();
  catalog::Storages stored;
  const auto read = co_await database->ranges().Run(
      database->keyspace(),
      [&stored](node::RangeTransaction& t) { return ReadStorages(&t, &stored); },
      database->world().Now() + kTablespaceRequestTimeout);
  if (!read) co_return std::unexpected(ErrorOf(read.error()));
  const auto is_retired = [&stored](std::uint32_t storage) {
    const int tablespace = TablespaceOf(storage);
    return tablespace < stored.tablespaces_size() &&
           stored.tablespaces(tablespace).placement().empty();
  };
  if (std::ranges::none_of(storages, is_retired)) co_return SqlStatus();
  co_return Refuse("40001", "the table's placement was released by the drain of a node");
}

}  // namespace coterie::sql
