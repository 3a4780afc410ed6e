#include "sql/serve/nested_statements.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "sql/expr/routine_call.h"
#include "sql/scoped_assign.h"
#include "sql/serve/cursors.h"
#include "sql/serve/databases.h"
#include "sql/serve/portal.h"
#include "sql/state/offloader.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// The words for a statement that needs a transaction of its own; "": it does not.
std::string_view NeedsOwnTransaction(const Node& statement) {
  switch (statement.node_case) {
    case COT_NODE(VACUUM_STMT):
      return statement.vacuum_stmt->is_vacuumcmd != 0 ? "VACUUM" : "";
    case COT_NODE(CREATEDB_STMT):
      return "CREATE DATABASE";
    case COT_NODE(DROPDB_STMT):
      return "DROP DATABASE";
    case COT_NODE(RENAME_STMT):
      return RenamesDatabase(statement) ? "ALTER DATABASE ... RENAME" : "";
    case COT_NODE(INDEX_STMT):
      return statement.index_stmt->concurrent != 0 ? "CREATE INDEX CONCURRENTLY" : "";
    case COT_NODE(DROP_STMT):
      return statement.drop_stmt->concurrent != 0 ? "DROP INDEX CONCURRENTLY" : "";
    case COT_NODE(DISCARD_STMT):
      return statement.discard_stmt->target == PG_QUERY__DISCARD_MODE__DISCARD_ALL ? "DISCARD ALL"
                                                                                   : "";
    default:
      return "";
  }
}

SqlStatus CheckMayBeNested(const Node& statement) {
  if (statement.node_case == COT_NODE(TRANSACTION_STMT))
    return Refuse("0A000", "this transaction command is not supported in a function");
  if (statement.node_case == COT_NODE(COPY_STMT))
    return Refuse("0A000", "COPY is not supported in a function");
  const std::string_view words = NeedsOwnTransaction(statement);
  if (words.empty()) return {};
  return Refuse("25001", fmt::format("{} cannot be executed from a function", words));
}

/// Whether it calls a stable function, which reads with its caller's snapshot.
bool CallsStableRoutine(const Expr& expression) {
  std::vector<const Expr*> left = {&expression};
  while (!left.empty()) {
    const Expr& one = *left.back();
    left.pop_back();
    if (one.routine != nullptr && one.routine->function->volatility() == "s") return true;
    for (const ExprPtr& argument : one.arguments) left.push_back(argument.get());
  }
  return false;
}

StatementPtr AsStatement(PreparedPtr prepared) {
  return std::static_pointer_cast<const Statement>(std::move(prepared));
}

class SessionNestedStatements final : public NestedStatements {
 public:
  explicit SessionNestedStatements(SqlSession& session)
      : session_(session), state_(session.state()) {}

  Work& work() override { return *session_.work(); }
  Task<SqlResult<Work*>> Enter(bool read_only) override { return session_.EnterNested(read_only); }

  Task<SqlResult<PreparedPtr>> Prepare(NestedSource source) override {
    auto statement = std::make_shared<Statement>();
    statement->text = source.text;
    statement->variables = source.variables;
    statement->bindings = source.bindings;
    statement->for_cursor = source.for_cursor;
    state_.CountSteps(SessionState::kCallSteps + source.text.size());
    if (source.parsed != nullptr) {
      statement->parsed = *source.parsed;
    } else if (source.text.size() < kLargeStatementBytes.value()) {
      COT_CO_ASSIGN(statement->parsed, Parse(statement->text));
    } else {
      auto parse = [text = statement->text] { return Parse(text); };
      COT_CO_ASSIGN(statement->parsed, co_await state_.database.offloader->Run(std::move(parse)));
    }
    if (statement->node() != nullptr) COT_CO_TRY(CheckMayBeNested(*statement->node()));
    COT_CO_TRY(co_await session_.PlanAndLock(statement.get(), std::move(source.parameters)));
    co_return statement;
  }

  bool IsCurrent(const Prepared& prepared) const override {
    const auto& statement = static_cast<const Statement&>(prepared);
    return (statement.has_plan() || statement.call != nullptr) && session_.IsCurrent(statement) &&
           session_.TryTableLocks(statement);
  }

  std::unique_ptr<Portal> Open(PreparedPtr statement, Row parameters,
                               NestedOptions options) override {
    return std::make_unique<StatementPortal>(session_, AsStatement(std::move(statement)),
                                             std::move(parameters), options);
  }

  Task<SqlResult<NestedResult>> Run(PreparedPtr prepared, Row parameters, NestedOptions options,
                                    std::size_t keep) override {
    const StatementPtr statement = AsStatement(std::move(prepared));
    StatementPortal portal(session_, statement, std::move(parameters), options);
    const bool stops = keep > 0 && !options.to_the_end && !statement->writes;
    NestedResult out;
    for (bool done = false; !done && !(stops && out.rows.size() == keep);) {
      COT_CO_ASSIGN(Portal::Rows some, co_await portal.Fetch(stops ? keep - out.rows.size() : 0));
      some.rows.resize(std::min(some.rows.size(), keep - out.rows.size()));
      if (out.rows.empty()) out.rows.swap(some.rows);
      std::ranges::move(some.rows, std::back_inserter(out.rows));
      done = some.done;
    }
    out.count = portal.Count();
    co_return out;
  }

  Task<SqlStatus> Compute(Execution* execution, const std::vector<ExprPtr>* expressions,
                          NestedOptions options, Row* out) override {
    const Row nothing;
    const Frame frame{.row = &nothing};
    const auto is_stable = [](const ExprPtr& one) { return CallsStableRoutine(*one); };
    if (options.read_only || std::ranges::none_of(*expressions, is_stable))
      co_return co_await execution->Compute(expressions, frame, out);
    COT_CO_ASSIGN(Work* const entered, co_await Enter(false));
    const Snapshot snapshot(*entered);
    const SessionState::Running statement{.outer = state_.running, .snapshot = &snapshot};
    const ScopedAssign running(state_.running, &statement);
    co_return co_await execution->Compute(expressions, frame, out);
  }

  Task<SqlResult<std::string>> OpenCursor(std::string name, PreparedPtr query, Row parameters,
                                          CursorOptions options) override {
    for (bool chooses = name.empty(); chooses; chooses = state_.cursors.contains(name))
      name = fmt::format("<unnamed portal {}>", ++unnamed_cursors_);
    COT_CO_TRY(co_await OpenRoutineCursor(&session_, name, AsStatement(std::move(query)),
                                          std::move(parameters), options));
    co_return name;
  }
  Task<SqlResult<NestedResult>> FetchCursor(std::string name, CursorMove move,
                                            bool keeps_rows) override {
    return MoveCursor(&state_, std::move(name), move, keeps_rows);
  }
  SqlStatus CloseCursor(std::string_view name, bool unpins) override {
    return sql::CloseCursor(state_, name, unpins);
  }

  Task<SqlStatus> BeginSubtransaction() override { return session_.BeginSubtransaction(); }
  SqlStatus ReleaseSubtransaction() override { return session_.ReleaseSubtransaction(); }
  Task<SqlStatus> RollBackSubtransaction() override { return session_.RollBackSubtransaction(); }

  Task<SqlStatus> EndTransaction(bool commits, bool chains) override {
    COT_CO_TRY(co_await HoldPinnedCursors(&state_));
    co_return co_await session_.EndNestedTransaction(commits, chains);
  }

 private:
  SqlSession& session_;
  SessionState& state_;
  std::uint64_t unnamed_cursors_ = 0;
};

}  // namespace

std::unique_ptr<NestedStatements> MakeNestedStatements(SqlSession& session) {
  return std::make_unique<SessionNestedStatements>(session);
}

}  // namespace coterie::sql
