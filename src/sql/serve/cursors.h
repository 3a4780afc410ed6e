#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include <optional>
#include <utility>
#include "sql/serve/commands.h"
#include "sql/state/nested.h"

namespace coterie::sql {

// Cursors that SQL and routines open, read and close by name.

runtime::Task<SqlResult<CommandAnswer>> RunDeclare(SqlSession* session, StatementPtr statement,
                                                   Row parameters);
/// FETCH and MOVE.
runtime::Task<SqlResult<CommandAnswer>> RunFetch(SqlSession* session, StatementPtr statement);
/// `name` "": all.
SqlResult<CommandAnswer> RunClose(SessionState& session, std::string_view name);

// See NestedStatements.

runtime::Task<SqlStatus> OpenRoutineCursor(SqlSession* session, std::string name,
                                           StatementPtr query, Row parameters,
                                           CursorOptions options);
runtime::Task<SqlResult<NestedResult>> MoveCursor(SessionState* session, std::string name,
                                                  CursorMove move, bool keeps_rows);
SqlStatus CloseCursor(SessionState& session, std::string_view name, bool unpins);
/// Before a routine ends the transaction. Errors: 55000, a loop's query writes; those of the
/// queries.
runtime::Task<SqlStatus> HoldPinnedCursors(SessionState* session);

/// Before a commit: computes the remaining rows of the WITH HOLD cursors that have not failed.
/// False: there were none. Errors: those of the queries.
runtime::Task<SqlResult<bool>> HoldDeclaredCursors(SessionState* session);
bool OutlivesTransaction(const SessionState::Cursor& cursor);

/// Error: 55006, `definition` has removed or rewritten a table of `before` that an open cursor or a
/// running statement uses, or has altered one of the latter or one of its partitions.
SqlStatus CheckTablesInUse(const SessionState& session, const Catalog& before,
                           const Node& definition);

/// Error: 0A000, a FETCH or an EXECUTE was prepared when its name meant rows of other types.
SqlStatus CheckResultTypes(const Statement& statement, const std::vector<Column>& now);
/// All rows of a portal, and its tag. Error: 53200.
runtime::Task<SqlResult<CommandAnswer>> RunWhole(SessionState* session, Portal* portal,
                                                 const Statement* statement);

/// For WHERE CURRENT OF: the table that has the row on which the cursor stands, which is `table` or
/// one of its partitions, and the row's origin, whose key lacks that table's prefix. Nullopt: an
/// outer join found no row. Errors: 34000, 24000.
SqlResult<std::optional<std::pair<Oid, txn::RowOrigin>>> CurrentRowKey(const SessionState& session,
                                                                       std::string_view cursor,
                                                                       const Table& table);

}  // namespace coterie::sql
