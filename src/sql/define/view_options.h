#pragma once

#include "sql/catalog/catalog.h"
#include "sql/error.h"
#include "sql/parse/tree.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

// The options of a view, as pg_class.reloptions shows them. Each function also sets
// Relation.mergeable, if the statement tells whether the view is a security barrier.

/// ALTER VIEW ... SET. Requires: CheckStorageOptions accepts them. Errors: 22023, a value is not
/// Boolean.
SqlStatus SetViewOptions(Nodes options, catalog::Relation* view);
/// CREATE [OR REPLACE] VIEW: the same, and it has no others.
SqlStatus ReplaceViewOptions(Nodes options, catalog::Relation* view);
/// ALTER VIEW ... RESET.
void ResetViewOptions(Nodes options, catalog::Relation* view);

/// Adds the WITH CHECK OPTION of CREATE VIEW to its options, and calls CheckCheckOption.
SqlStatus SetCheckOption(PgQuery__ViewCheckOption option, SessionState& session,
                         catalog::Relation* view);
/// Error: 0A000, the view has a CHECK OPTION and is not automatically updatable.
SqlStatus CheckCheckOption(SessionState& session, const catalog::Relation& view);

}  // namespace coterie::sql
