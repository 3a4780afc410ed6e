#include "sql/run/scan/found_row.h"

#include <algorithm>
#include <span>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/run/large_rows.h"
#include "sql/run/locking.h"

namespace coterie::sql {

const Table& TableOfRow(const Modify& plan, const Row& wide) {
  if (plan.tree == nullptr) return *plan.rules->table;
  return *plan.tree->MemberOf(wide[static_cast<std::size_t>(plan.key_place) + 1]).table;
}

std::string WholeKeyOf(const Modify& plan, const Row& wide) {
  return TableOfRow(plan, wide).prefix + wide[static_cast<std::size_t>(plan.key_place)].text();
}

RowChanger::Found FoundRowOf(const Modify& plan, const Row& wide) {
  const auto own = wide.begin() + plan.places.first;
  return {.table = TableOfRow(plan, wide).oid(),
          .key = wide[static_cast<std::size_t>(plan.key_place)].text(),
          .row = Row(own, own + plan.places.count)};
}

RowChanger::Checks ChecksOf(const Modify& plan, const Frame& frame) {
  return {.conditions = &plan.check_conditions,
          .frame = frame,
          .first_place = plan.places.first,
          .table_oid_place = plan.tree != nullptr ? plan.key_place + 1 : -1};
}

runtime::Task<SqlResult<LatestRow>> TakeLatestRow(Execution* execution, const Modify* plan,
                                                  std::optional<std::string> stored, Row* wide) {
  if (stored && IsLargeRow(*stored)) {
    COT_CO_ASSIGN(const bool exists, co_await LoadLargeRow(execution, &*stored));
    if (!exists) stored.reset();
  }
  if (!stored) co_return LatestRow::kGone;
  const Table& root = *plan->rules->table;
  const Table& table = TableOfRow(*plan, *wide);
  const std::span<Datum> own = std::span(*wide).subspan(
      static_cast<std::size_t>(plan->places.first), static_cast<std::size_t>(plan->places.count));
  const std::string found = EncodeValues(root.types, own);
  if (&table == &root && found == *stored) co_return LatestRow::kSame;
  Row now(table.types.size());
  COT_CO_TRY(ReadRow(table, *stored, now));
  if (&table != &root) now = plan->tree->MemberOf(table.oid()).columns.ToAncestor(std::move(now));
  // The stored row may only be older than a column.
  if (found == EncodeValues(root.types, now)) co_return LatestRow::kSame;
  std::ranges::move(now, own.begin());
  co_return LatestRow::kChanged;
}

}  // namespace coterie::sql
