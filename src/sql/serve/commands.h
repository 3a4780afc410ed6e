#pragma once

#include <string>

#include "sql/serve/sql_session.h"

namespace coterie::sql {

/// What a command answers.
struct CommandAnswer {
  Batch rows{};
  std::string tag{};
  runtime::Reservation memory{};  ///< of the rows, where they can be many
};

/// Binds a statement of any kind: see SqlSession::Plan.
SqlStatus BindStatement(SqlSession& session, Statement* statement, std::vector<Oid> parameters);
/// See SqlSession::IsCurrent.
bool IsCurrent(const SessionState& session, const Statement& statement);

/// Notes whether a command writes, and the parameters of the query within EXPLAIN or DECLARE.
SqlStatus PrepareCommand(SqlSession& session, Statement* statement);
/// The columns of a command's rows; none: it has none.
SqlResult<std::vector<Column>> ColumnsOfCommand(SqlSession& session, const Node* statement);
/// Runs a statement that is no query and does not change rows. Errors: 0A000 by name, what there is
/// not. `atomic` false: a CALL or DO may end the transaction.
runtime::Task<SqlResult<CommandAnswer>> RunCommand(SqlSession* session, StatementPtr statement,
                                                   Row parameters, bool atomic = true);
/// What PREPARE has given that name. Error: 26000.
SqlResult<StatementPtr> FindPrepared(const SqlSession& session, std::string_view name);
/// Enters the transaction, and computes the parameters that `execute`, a part of `statement`, gives
/// to the prepared statement `inner`. Errors: 42601, and those of the expressions.
runtime::Task<SqlResult<Row>> ArgumentsOfExecute(SqlSession* session, StatementPtr statement,
                                                 const PgQuery__ExecuteStmt* execute,
                                                 StatementPtr inner);
/// Whether it needs no transaction, and runs in a failed one, too.
bool EndsTransaction(const Node* statement);

/// A Boolean option of COPY, EXPLAIN or VACUUM; without a value it is on. Error: 42601.
SqlResult<bool> IsOptionOn(const PgQuery__DefElem& option);
/// COPY's options, and what it reads or writes. Errors: 42601, 0A000 ...
SqlStatus PrepareCopy(SqlSession& session, Statement* statement);

}  // namespace coterie::sql
