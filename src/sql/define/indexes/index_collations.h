#pragma once

#include "sql/define/definer.h"

// The collations of the parts of indexes and partition keys.

namespace coterie::sql {

/// Notes the part's COLLATE clause, which is `clause` or the outermost one of `expression`. Returns
/// the expression without it; null for null. Errors: 42704, 0A000.
SqlResult<const Node*> ReadPartCollation(Definer& definer, Nodes clause, const Node* expression,
                                         catalog::IndexPart* part);
/// 42804, for a part that names a collation and has a type without one.
std::unexpected<SqlError> RefusePartCollation(const Definer& definer, Oid type);
/// Gives the part the collation of `value`, unless it names one, and has its keys hold sort keys
/// where the collation decides equality or, if the keys are `ordered`, order. Errors: 42804, 42P22.
SqlStatus CollatePart(const Definer& definer, const Expr& value, bool ordered,
                      catalog::IndexPart* part);
/// Does that for the indexes that have no entries yet; with `rebuilds`, for all. Requires: their
/// expressions have their bindings. Errors: also 0A000.
SqlStatus CollateIndexes(Definer& definer, bool rebuilds, catalog::Relation* table);

}  // namespace coterie::sql
