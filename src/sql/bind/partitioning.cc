#include "sql/bind/partitioning.h"

#include <utility>

#include "sql/bind/binder.h"
#include "sql/catalog/collations.h"
#include "sql/catalog/old_definitions.h"
#include "sql/expr/collations.h"
#include "sql/state/binding_scope.h"

namespace coterie::sql {

// All tables of a partition tree have the same column names, so any key can be bound over the root.
SqlResult<const TableTree::Partitioning*> PartitioningOf(SessionState& session,
                                                         const TableTree& tree,
                                                         const Table& table) {
  if (const auto* const known = tree.FindPartitioning(table.oid())) return known;
  const TablePtr& root = tree.root();
  const catalog::PartitionKey& key = table.stored.partition_key();
  COT_TRY(CheckCollatorVersions(table));
  TableTree::Partitioning out{.map = PartitionMap::Of(tree.catalog(), table), .key = {}};
  out.is_outdated = HasOutdatedPartitionKey(table);
  for (const catalog::IndexPart& part : key.parts()) {
    if (part.column() != 0) {
      const int at = static_cast<int>(MapColumn(table.stored, part.column(), root->stored)) - 1;
      out.key.push_back(KeyExpressionOf(part, ColumnSlot(at, root->stored.columns(at))));
      continue;
    }
    const BindingScope scope(session, BindingsOf(key));
    Binder binder(session, part.expression(), {});
    COT_ASSIGN(ExprPtr value, binder.BindOver(root, part.expression(), 0));
    out.key.push_back(KeyExpressionOf(part, std::move(value)));
  }
  return tree.AddPartitioning(table.oid(), std::move(out));
}

}  // namespace coterie::sql
