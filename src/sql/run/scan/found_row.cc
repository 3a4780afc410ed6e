#include "sql/run/scan/found_row.h"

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

}  // namespace coterie::sql
