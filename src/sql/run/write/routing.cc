#include "sql/run/write/routing.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "sql/bind/outdated.h"
#include "sql/bind/partitioning.h"
#include "sql/state/rights.h"
#include "sql/state/session_state.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

SqlError NoPartition(const Table& table, const Row& key, const TableTree& tree, Execution& x) {
  SqlError error{.state = "23514", .table = table.name()};
  error.schema = tree.catalog().SchemaName(table.stored.schema());
  error.message = fmt::format("no partition of relation \"{}\" found for row", table.name());
  // An UPDATE may have taken a part of the key from a column that its user cannot read.
  if (!HasAnyPrivilege(x.session, *tree.root(), privilege::kSelect) ||
      IsRowSecurityActive(x.session, *tree.root())) {
    return error;
  }
  const catalog::PartitionKey& definition = table.stored.partition_key();
  if (std::ranges::any_of(definition.parts(), &catalog::IndexPart::has_sort_key)) return error;
  std::vector<std::string> names, values;
  for (int i = 0; i < definition.parts_size(); ++i) {
    const catalog::IndexPart& part = definition.parts(i);
    names.push_back(part.column() == 0
                        ? part.expression()
                        : table.stored.columns(static_cast<int>(part.column()) - 1).name());
    const Datum& value = key[static_cast<std::size_t>(i)];
    values.push_back(value.is_null() ? "null" : ToText(definition.types(i), value, x.call.style));
  }
  error.detail = fmt::format("Partition key of the failing row contains ({}) = ({}).",
                             fmt::join(names, ", "), fmt::join(values, ", "));
  return error;
}

}  // namespace

Task<SqlResult<const TableTree::Member*>> RouteRow(Execution* x, const TableTree* tree,
                                                   const Row* row) {
  const Table* table = tree->root().get();
  if (table->is_partition()) {
    COT_CO_ASSIGN(const bool fits, co_await FitsPartition(x, tree, row));
    if (!fits) co_return std::unexpected(OutsidePartition(*table, tree->catalog()));
  }
  const Frame frame{.row = row};
  Row key;
  while (table->is_partitioned()) {
    COT_CO_ASSIGN(const auto* const level, PartitioningOf(x->session, *tree, *table));
    if (level->is_outdated) COT_CO_TRY(RefuseOutdatedKey(x->session, *table));
    if (!x->TryCompute(level->key, frame, &key))
      COT_CO_TRY(co_await x->Compute(&level->key, frame, &key));
    const int found = level->map->Find(key);
    if (found < 0) co_return std::unexpected(NoPartition(*table, key, *tree, *x));
    table = level->map->partitions()[static_cast<std::size_t>(found)].get();
  }
  co_return &tree->MemberOf(table->oid());
}

Task<SqlResult<bool>> FitsPartition(Execution* x, const TableTree* tree, const Row* row) {
  const Frame frame{.row = row};
  Row key;
  for (TablePtr table = tree->root(); table->is_partition();) {
    TablePtr parent = tree->catalog().Find(table->stored.parents(0));
    if (parent == nullptr) break;
    COT_CO_ASSIGN(const auto* const level, PartitioningOf(x->session, *tree, *parent));
    if (level->is_outdated) COT_CO_TRY(RefuseOutdatedKey(x->session, *parent));
    if (!x->TryCompute(level->key, frame, &key))
      COT_CO_TRY(co_await x->Compute(&level->key, frame, &key));
    const int found = level->map->Find(key);
    if (found < 0 ||
        level->map->partitions()[static_cast<std::size_t>(found)]->oid() != table->oid()) {
      co_return false;
    }
    table = std::move(parent);
  }
  co_return true;
}

SqlError OutsidePartition(const Table& partition, const Catalog& catalog) {
  SqlError error{.state = "23514", .table = partition.name()};
  error.schema = catalog.SchemaName(partition.stored.schema());
  error.message =
      fmt::format("new row for relation \"{}\" violates partition constraint", partition.name());
  return error;
}

}  // namespace coterie::sql
