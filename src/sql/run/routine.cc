#include "sql/run/routine.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "sql/catalog/routines.h"
#include "sql/run/hooks.h"
#include "sql/run/sql_function.h"
#include "sql/state/rights.h"
#include "sql/state/routine_settings.h"

namespace coterie::sql {

using runtime::Task;

namespace {

Task<SqlResult<Datum>> ResultOfStrictRoutine() { co_return Datum(); }

}  // namespace

Task<SqlResult<Datum>> RunAsRoutine(SessionState* session, const catalog::Function* function,
                                    Task<SqlResult<Datum>> body) {
  std::optional<UserSwitch> as_owner;
  if (function->security_definer()) as_owner.emplace(*session, function->security());
  RoutineSettings settings(session->settings);
  COT_CO_TRY(settings.Apply(*function));
  co_return co_await std::move(body);
}

// This is no coroutine, so that a plain call has no frame here.
Task<SqlResult<Datum>> CallRoutine(Invocation invocation) {
  const catalog::Function& function = *invocation.call->function;
  if (function.strict() && std::ranges::any_of(invocation.arguments, &Datum::is_null))
    return ResultOfStrictRoutine();
  SessionState* const session = invocation.session;
  const bool own_environment = HasOwnEnvironment(function);
  // The end of a transaction would undo its settings and its user.
  invocation.atomic = invocation.atomic || own_environment;
  Task<SqlResult<Datum>> body = IsPlpgsql(function)
                                    ? Hooks<RunHooks>().call_plpgsql(std::move(invocation))
                                    : CallSqlFunction(std::move(invocation));
  if (!own_environment) return body;
  return RunAsRoutine(session, &function, std::move(body));
}

Task<SqlResult<Datum>> CallForElements(const RoutineCall* call, Row arguments, Execution* caller) {
  if (arguments[1].is_null()) co_return Datum();
  const bool decides = arguments[2].boolean();
  bool unknown = false;
  for (const Datum& element : arguments[1].array().elements) {
    if (caller->Count(1)) COT_CO_TRY(co_await caller->Rest());
    Invocation invocation{.call = call, .session = &caller->session, .caller = caller};
    invocation.arguments = {arguments[0], element};
    COT_CO_ASSIGN(const Datum holds, co_await CallRoutine(std::move(invocation)));
    if (!holds.is_null() && holds.boolean() == decides) co_return Datum(decides);
    unknown = unknown || holds.is_null();
  }
  co_return unknown ? Datum() : Datum(!decides);
}

Datum RecordOfResult(const RoutineCall& call, Row fields) {
  if (call.shape == nullptr) {
    std::vector<Field> all;
    all.reserve(call.columns.size());
    for (const Column& column : call.columns)
      all.push_back({.name = column.name, .type = column.type, .modifier = column.modifier});
    call.shape = std::make_shared<const RowShape>(std::move(all));
  }
  Datum out = call.shape->Record(std::move(fields));
  if (IsRowType(call.result)) out.OwnArray().row_type = call.result;
  return out;
}

}  // namespace coterie::sql
