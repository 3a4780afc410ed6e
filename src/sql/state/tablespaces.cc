#include "sql/state/tablespaces.h"

#include <fmt/format.h>

#include <utility>

#include "base/knob.h"
#include "keyspace/placement_rules.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/tablespaces.h"
#include "sql/state/database.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kReservationTimeout = 30s;
constexpr Duration kPlacementTimeout = 120s;
constexpr Knob kStoragesAtOnce("sql.storages", 32);

struct StorageReservation {
  keyspace::Placement placement;
  bool may_create = false;
  std::uint32_t count = 0;
  std::optional<std::uint32_t> first{};
};

Task<Status> CommitReservation(node::RangeTransaction* transaction, StorageReservation* wanted) {
  const std::string key = StoragesKey();
  transaction->AllowWhenFull(key);  // TRUNCATE needs a new storage
  COT_CO_ASSIGN(const auto items, co_await transaction->Scan(key, key + '\0', 1));
  catalog::Storages storages;
  if (!items.empty() && !storages.ParseFromString(items.front().value())) {
    co_return Fail(ErrorCode::kMalformed, "how many storages the database has");
  }
  wanted->first = TakeStorages(storages, wanted->placement, wanted->count);
  if (!wanted->first && wanted->may_create && !keyspace::IsDefault(wanted->placement) &&
      AddTablespace(storages, wanted->placement)) {
    wanted->first = TakeStorages(storages, wanted->placement, wanted->count);
  }
  if (!wanted->first) co_return Ok();
  co_return transaction->Put(key, storages.SerializeAsString());
}

SqlError ErrorOfPlacement(const Error& error) {
  if (error.code == ErrorCode::kPromiseContradiction || error.code == ErrorCode::kTooFewNodes) {
    SqlError out{.state = "22023", .message = "the table's placement cannot be met"};
    out.detail = error.message;
    return out;
  }
  if (error.code == ErrorCode::kTimedOut || error.outcome == Outcome::kUnknown) {
    SqlError out{.state = "55000", .message = "the table's shards are not in place yet"};
    out.detail = Describe(error);
    out.hint = "Retry the statement when \"coterie status\" shows that all nodes are up.";
    return out;
  }
  return ErrorOf(error);
}

}  // namespace

Task<SqlResult<std::vector<std::uint32_t>>> ReserveStorages(Database* database,
                                                            keyspace::Placement placement,
                                                            bool may_create) {
  // A tablespace may be retired, so none of its numbers is kept for later.
  const std::size_t count = keyspace::IsDefault(placement) ? kStoragesAtOnce.value() : 1;
  StorageReservation wanted{.placement = std::move(placement),
                            .may_create = may_create,
                            .count = static_cast<std::uint32_t>(count)};
  const auto done = co_await database->ranges().Run(
      database->keyspace(),
      [&wanted](node::RangeTransaction& t) { return CommitReservation(&t, &wanted); },
      database->world().Now() + kReservationTimeout);
  if (!done) co_return std::unexpected(ErrorOf(done.error()));
  std::vector<std::uint32_t> storages;
  if (wanted.first) {
    for (std::uint32_t i = wanted.count; i > 0; --i) storages.push_back(*wanted.first + i - 1);
  } else if (may_create && keyspace::IsDefault(wanted.placement)) {
    co_return Refuse("54000", "all storage numbers of the database are used up");
  } else if (may_create) {
    co_return Refuse("54000", fmt::format("a database can have at most {} different placements",
                                          kTablespacesMax));
  }
  co_return storages;
}

Task<SqlResult<std::uint32_t>> Tablespaces::NewStorage(keyspace::Placement placement) {
  COT_CO_ASSIGN(std::vector<std::uint32_t> storages,
                co_await ReserveStorages(&database_, placement, /*may_create=*/false));
  if (storages.empty()) {
    // A tablespace is never reused, so a mistyped name must not get one.
    COT_CO_TRY(co_await Place(std::nullopt, placement));
    COT_CO_ASSIGN(storages, co_await ReserveStorages(&database_, placement, /*may_create=*/true));
  }
  const std::uint32_t storage = storages.front();
  // Each time, since the creator of the tablespace may have failed, or an operator has reset it.
  COT_CO_TRY(co_await Place(storage, std::move(placement)));
  co_return storage;
}

Task<SqlStatus> Tablespaces::Place(std::optional<std::uint32_t> storage,
                                   keyspace::Placement placement) {
  std::vector<txn::Span> spans;
  if (storage) spans = SpansOfTablespace(*storage);
  const Status placed = co_await database_.ranges().PlaceSpans(
      database_.keyspace(), std::move(spans), std::move(placement),
      database_.world().Now() + kPlacementTimeout);
  if (!placed) co_return std::unexpected(ErrorOfPlacement(placed.error()));
  co_return SqlStatus();
}

}  // namespace coterie::sql
