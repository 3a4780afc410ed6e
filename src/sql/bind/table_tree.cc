#include "sql/plan/table_tree.h"

#include <utility>

#include "sql/bind/binder.h"
#include "sql/bind/collations.h"
#include "sql/catalog/collations.h"
#include "sql/state/binding_scope.h"

namespace coterie::sql {

TableTreePtr TableTree::Of(const CatalogPtr& catalog, const TablePtr& root) {
  if (!root->is_partitioned() && !root->is_partition() && !catalog->HasChildren(root->oid()))
    return nullptr;
  return std::make_shared<const TableTree>(catalog, root);
}

const TableTree::Member& TableTree::MemberOf(Oid oid) const {
  if (const auto known = members_.find(oid); known != members_.end()) return known->second;
  TablePtr table = oid == root_->oid() ? root_ : catalog_->Find(oid);
  COT_ASSERT(table != nullptr);
  ColumnMap columns(*root_, *table);
  return members_.emplace(oid, Member{std::move(table), std::move(columns)}).first->second;
}

// All tables of a partition tree have the same column names, so any key can be bound over the root.
SqlResult<const TableTree::Partitioning*> TableTree::PartitioningOf(SessionState& session,
                                                                    const Table& table) const {
  if (const auto known = partitionings_.find(table.oid()); known != partitionings_.end())
    return &known->second;
  const catalog::PartitionKey& key = table.stored.partition_key();
  COT_TRY(CheckCollatorVersions(table));
  Partitioning out{.map = PartitionMap::Of(*catalog_, table), .key = {}};
  for (const catalog::IndexPart& part : key.parts()) {
    if (part.column() != 0) {
      const int at = static_cast<int>(MapColumn(table.stored, part.column(), root_->stored)) - 1;
      out.key.push_back(KeyExpressionOf(part, ColumnSlot(at, root_->stored.columns(at))));
      continue;
    }
    const BindingScope scope(session, BindingsOf(key));
    Binder binder(session, part.expression(), {});
    COT_ASSIGN(ExprPtr value, binder.BindOver(root_, part.expression(), 0));
    out.key.push_back(KeyExpressionOf(part, std::move(value)));
  }
  return &partitionings_.emplace(table.oid(), std::move(out)).first->second;
}

}  // namespace coterie::sql
