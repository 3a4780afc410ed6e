#include "sql/logical/table_tree.h"
#include <utility>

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

}  // namespace coterie::sql
