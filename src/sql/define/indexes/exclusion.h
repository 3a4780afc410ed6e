#pragma once

#include "sql/define/definer.h"

// The definition of EXCLUDE constraints. run/constraints/exclusion.h enforces them.

namespace coterie::sql {

/// Errors: 42809, 42883, 42703, 0A000, and those of an index.
SqlStatus AddExclusion(Definer& definer, const PgQuery__Constraint& written,
                       catalog::Relation* table, Definer::Todo* todo);
/// Finds the operators again after columns have changed their types. Errors: 42809, 42883.
SqlStatus RenewExclusionOperators(const Definer& definer, catalog::Relation* table);

}  // namespace coterie::sql
