#include "sql/serve/routine_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "sql/plpgsql/plpgsql.h"
#include "sql/run/routine.h"
#include "sql/state/nested.h"
#include "sql/state/object_rights.h"
#include "sql/state/rights.h"

namespace coterie::sql {

using runtime::Task;

namespace {

SqlResult<std::string> SourceOfBlock(const PgQuery__DoStmt& statement) {
  std::optional<std::string_view> source;
  std::optional<std::string_view> language;
  for (const Node* node : COT_NODES(&statement, args)) {
    auto& option = std::string_view(node->def_elem->defname) == "as" ? source : language;
    if (option) return Refuse("42601", "conflicting or redundant options");
    option = WordOf(node->def_elem->arg);
  }
  if (!source) return Refuse("42601", "no inline code specified");
  if (language.value_or("plpgsql") == "plpgsql") return std::string(*source);
  if (language == "sql" || language == "c" || language == "internal") {
    return Refuse("0A000",
                  fmt::format("language \"{}\" does not support inline code execution", *language));
  }
  return Refuse("42704", fmt::format("language \"{}\" does not exist", *language));
}

/// The client's statement begins its transaction, so the two have one timestamp.
Task<SqlStatus> EnterForRoutine(SqlSession* session) {
  SessionState& state = session->state();
  COT_CO_TRY(co_await session->Enter());
  if (AreRightsStale(state)) COT_CO_TRY(co_await RefreshRights(&state));
  state.statement_time =
      session->is_alone() ? state.transaction_time : TimestampNow(state.database.world());
  co_return SqlStatus();
}

Task<SqlResult<Row>> ArgumentsOfCall(SqlSession* session, const ProcedureCall* call,
                                     const Row* parameters) {
  SessionState& state = session->state();
  Execution x({.world = state.database.world(), .work = *session->work(), .session = state},
              *parameters, state.NestedContext());
  const Row nothing;
  const Frame frame{.row = &nothing};
  Row arguments;
  const auto may_read = [](const ExprPtr& one) { return one != nullptr && HasRoutineCall(*one); };
  if (x.work.isolation() == txn::Isolation::kReadCommitted &&
      std::ranges::any_of(call->arguments, may_read))
    COT_CO_TRY(co_await x.work.FixSnapshot(&x.snapshot, {}));
  if (!x.TryInTurn(call->arguments, frame, &arguments))
    COT_CO_TRY(co_await x.Compute(&call->arguments, frame, &arguments));
  co_return arguments;
}

}  // namespace

Task<SqlResult<CommandAnswer>> RunDo(SqlSession* session, StatementPtr statement, bool atomic) {
  SessionState& state = session->state();
  COT_CO_ASSIGN(std::string source, SourceOfBlock(*statement->node()->do_stmt));
  if (state.depth == 0) COT_CO_TRY(co_await EnterForRoutine(session));
  const NestingLevel level(state);  // so that contexts keep the statement's timestamp
  COT_CO_TRY(CheckLanguageUsage(state, "plpgsql"));
  COT_CO_TRY(co_await plpgsql::RunBlock(&state, std::move(source), atomic));
  co_return CommandAnswer{.tag = "DO"};
}

Task<SqlResult<CommandAnswer>> RunCall(SqlSession* session, StatementPtr statement, Row parameters,
                                       bool atomic) {
  SessionState& state = session->state();
  if (state.depth == 0) {
    COT_CO_TRY(co_await EnterForRoutine(session));
    COT_CO_ASSIGN(statement, co_await session->Renew(statement));
  }
  const NestingLevel level(state);  // so that contexts keep the statement's timestamp
  COT_CO_TRY(CheckRights(state, statement->uses, statement->locks));
  const ProcedureCall& call = *statement->call;
  Invocation invocation{.call = call.routine.get(), .session = &state, .atomic = atomic};
  COT_CO_ASSIGN(invocation.arguments, co_await ArgumentsOfCall(session, &call, &parameters));
  COT_CO_ASSIGN(const Datum result, co_await CallRoutine(std::move(invocation)));
  CommandAnswer out{.tag = "CALL"};
  if (statement->columns.empty()) co_return out;
  out.rows.push_back(result.is_null() ? Row(statement->columns.size()) : result.array().elements);
  co_return out;
}

}  // namespace coterie::sql
