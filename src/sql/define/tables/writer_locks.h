#pragma once

#include "sql/catalog/catalog.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

/// ALTER TABLE's change of one table.
struct TableChange {
  const catalog::Relation& old;
  const catalog::Relation& now;
  bool rebuilds;  ///< it rewrites all rows
  bool verifies;  ///< it checks or indexes them
};

/// Keeps new writers out of the tables whose rows the change reads, until the transaction ends, and
/// waits for earlier writers. Errors: 55P03, 57014, 40P01, 40001.
runtime::Task<SqlStatus> KeepWritersOut(SessionState* session, Work* work, TableChange change);

}  // namespace coterie::sql
