#pragma once

#include <functional>
#include <string_view>

#include "sql/serve/sql_session.h"

namespace coterie::sql {

class Definer;

/// Takes the locks that `list` finds in the session's catalog, until it finds no more. The names
/// may mean other relations after each wait. It does not begin the transaction's snapshot. Errors:
/// those of `list` and of SchemaLocks::Take; 55P03 for a lock that is not free, unless it `waits`.
runtime::Task<SqlStatus> LockByName(SqlSession* session, std::function<SqlResult<LockList>()> list,
                                    bool waits = true);

/// Locks the relations that a schema change names, and enters its transaction. `statement` may be
/// null. Errors: as LockByName and SqlSession::Enter.
runtime::Task<SqlResult<Work*>> EnterSchemaChange(SqlSession* session, const Node* statement);

struct SchemaChange {
  std::string_view text{};
  /// It may read whole tables, and so reserves its OIDs instead of starting over for them.
  bool is_costly = false;
  std::function<runtime::Task<SqlStatus>(Definer*)> run;
};

/// Runs a change after EnterSchemaChange, and then takes the locks that its effect needs. If
/// another transaction was first with one of those, the change is undone and runs again.
runtime::Task<SqlStatus> RunSchemaChange(SqlSession* session, SchemaChange change);

/// The same for a statement, whose tag it returns. `before`: the catalog that it has changed.
runtime::Task<SqlResult<std::string>> RunSchemaStatement(SqlSession* session,
                                                         const Statement* statement,
                                                         CatalogPtr* before);

}  // namespace coterie::sql
