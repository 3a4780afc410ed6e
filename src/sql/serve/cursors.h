#pragma once

#include <cstddef>
#include <string_view>

#include "sql/serve/commands.h"

namespace coterie::sql {

// Cursors that SQL declares, reads and closes by name.

runtime::Task<SqlResult<CommandAnswer>> RunDeclare(SqlSession* session, StatementPtr statement,
                                                   Row parameters);
/// FETCH and MOVE.
runtime::Task<SqlResult<CommandAnswer>> RunFetch(SqlSession* session, StatementPtr statement);
/// `name` "": all.
SqlResult<CommandAnswer> RunClose(SqlSession& session, std::string_view name);

/// To be called before a statement writes: open cursors read their remaining rows, up to 64 MiB
/// each, so that they do not see its effect.
runtime::Task<SqlStatus> ReadCursorsAhead(SqlSession* session);
/// Error: 55006, the session's catalog has lost or rewritten a table of `before` that an open
/// cursor reads.
SqlStatus CheckCursorTables(const SessionState& session, const Catalog& before);

/// Error: 0A000, a FETCH or an EXECUTE was prepared when its name meant rows of other types.
SqlStatus CheckResultTypes(const Statement& statement, const std::vector<Column>& now);
/// Up to `most` rows of a portal, and its tag once there are no more. Error: 53200.
runtime::Task<SqlResult<CommandAnswer>> RunWhole(SessionState* session, Portal* portal,
                                                 const Statement* statement, std::size_t most);

}  // namespace coterie::sql
