#include "sql/run/scan/point_read.h"

#include <string>
#include <utility>
#include <vector>

#include "sql/catalog/large_row.h"
#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/run/key_spans.h"
#include "sql/run/scan/scan_counts.h"
#include "sql/state/catalog_lease.h"
#include "sql/state/rights.h"
#include "sql/state/session_state.h"
#include "sql/types/stored_row.h"

namespace coterie::sql {

using runtime::Task;

namespace {

const Datum& ConstantOrParameter(const Expr& e, const Row& parameters) {
  if (e.kind == Expr::Kind::kConstant) return e.value;
  return parameters[static_cast<std::size_t>(e.place.slot)];
}

std::optional<std::string> KeyOfPointRead(const SessionState& session, const PointRead& plan,
                                          const Row& parameters) {
  if (plan.limit != nullptr) {
    const Datum& limit = ConstantOrParameter(*plan.limit, parameters);
    if (!limit.is_null() && limit.integer() <= 0) return std::nullopt;
  }
  Row values;
  values.reserve(plan.scan->bounds.values.size());
  for (const ExprPtr& value : plan.scan->bounds.values)
    values.push_back(ConstantOrParameter(*value, parameters));
  std::vector<KeySpan> spans = SpansFor(*plan.scan, values, session.settings.frequent().time_zone);
  if (spans.size() != 1 || !spans[0].single) return std::nullopt;
  return std::move(spans[0].begin);
}

std::optional<Row> RowOfPointRead(const PointRead& plan, const Row& parameters,
                                  std::string_view stored) {
  const Table& table = *plan.scan->table;
  StoredValues values;
  if (IsLargeRow(stored) || !OpenStored(table.types.size(), stored, &values)) return std::nullopt;
  Row wide(static_cast<std::size_t>(plan.width));
  for (std::size_t i = 0; i < plan.scan->places.size(); ++i) {
    const int place = plan.scan->places[i];
    const Oid type = table.types[i];
    if (i >= values.count) {
      if (place >= 0) wide[static_cast<std::size_t>(place)] = table.missing[i];
    } else if (values.IsNull(i)) {
      continue;
    } else if (place < 0) {
      if (!PassOverStored(type, FormOf(type), values.bytes)) return std::nullopt;
    } else {
      SqlResult<Datum> value = TakeValue(type, values.bytes);
      if (!value) return std::nullopt;
      wide[static_cast<std::size_t>(place)] = std::move(*value);
    }
  }
  Row row;
  row.reserve(plan.targets->size());
  for (const ExprPtr& target : *plan.targets) {
    row.push_back(target->kind == Expr::Kind::kSlot
                      ? wide[static_cast<std::size_t>(target->place.slot)]
                      : ConstantOrParameter(*target, parameters));
  }
  return row;
}

}  // namespace

bool HasLeasedCatalog(SessionState& session) {
  CatalogLease& lease = session.database.lease();
  // Without a lease the statement's transaction calls Use, which must count it only once.
  if (!lease.Covers(session.database.catalog()->version(), clock::HybridTime())) return false;
  CatalogPtr leased = lease.Use();
  return leased != nullptr && session.WithTemporary(std::move(leased)) == session.catalog;
}

Task<std::optional<Batch>> TryPointRead(SessionState* session, const PointRead* plan,
                                        const Row* parameters, runtime::Reservation* memory) {
  Database& database = session->database;
  std::optional<std::string> key = KeyOfPointRead(*session, *plan, *parameters);
  if (!key) co_return std::nullopt;
  const std::uint64_t version = database.catalog()->version();
  const std::uint64_t rights = RightsRevision(*session);
  const auto read = co_await database.ranges().ReadSingle(&database.keyspace(), std::move(*key));
  if (!read) co_return std::nullopt;
  if (!COT_SQL_MUTANT(kPointReadOutlivesLease) &&
      (!database.lease().Covers(version, read->at) || RightsRevision(*session) != rights)) {
    co_return std::nullopt;
  }
  if (AreRightsStale(*session)) co_return std::nullopt;
  Batch rows;
  std::size_t bytes = sizeof(Row);
  if (read->value) {
    std::optional<Row> row = RowOfPointRead(*plan, *parameters, *read->value);
    if (!row) co_return std::nullopt;
    for (const Datum& value : *row) bytes += sizeof(Datum) + BytesOf(value);
    rows.push_back(std::move(*row));
  }
  if (!memory->TryGrow(bytes)) co_return std::nullopt;
  CountScan(*session, *plan->scan, /*scans=*/1, rows.size());
  database.world().metrics().counter(Metric::kSqlRowsRead).Add(rows.size());
  database.world().metrics().counter(Metric::kSqlRowsSent).Add(rows.size());
  co_return rows;
}

}  // namespace coterie::sql
