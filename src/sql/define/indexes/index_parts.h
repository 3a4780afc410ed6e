#pragma once

#include <string_view>
#include <vector>

#include "sql/define/definer.h"
#include "sql/types/inverted/operator_classes.h"

// The access method, columns, operator classes and options of an index.

namespace coterie::sql {

/// An index without a name. `method` "": btree. Errors: 42704, 42703, 42804, 22023, 54011, 0A000.
SqlResult<catalog::Index> ReadIndexDefinition(
    Definer& definer, const catalog::Relation& table, std::string_view method,
    const std::vector<const PgQuery__IndexElem*>& elements, Nodes options);
/// Checks WITH (...) or SET (...), and stores it. Error: 22023.
SqlStatus SetIndexOptions(Nodes options, catalog::Index* index);
/// Finds the classes again after columns have changed their types. Errors: 42704, 42804.
SqlStatus RenewOperatorClasses(Definer& definer, catalog::Relation* table);
/// An index that the user owns. Errors: 42P01, 42809, 42501.
SqlResult<Catalog::Index> FindOwnIndex(Definer& definer, const PgQuery__RangeVar& name);
/// Error: 0A000. `ability`: "unique indexes".
std::unexpected<SqlError> RefuseForMethod(const AccessMethod& method, std::string_view ability);

}  // namespace coterie::sql
