#include "sql/plpgsql/plpgsql.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/routines.h"
#include "sql/plpgsql/compiler.h"
#include "sql/plpgsql/interpreter.h"
#include "sql/state/binding_scope.h"
#include "sql/state/node_memory.h"
#include "sql/state/offloader.h"
#include "sql/state/trigger_data.h"
#include "sql/types/coercion.h"
#include "sql/types/names.h"

namespace coterie::sql::plpgsql {

using runtime::Task;

namespace {

bool IsPseudoType(Oid type) {
  const Type* const known = FindType(type);
  return known != nullptr && known->category == 'P' && type != type_oid::kRecord &&
         type != type_oid::kRecordArray;
}

/// A type that may stand for a polymorphic one while a definition is checked.
Oid ExampleOf(Oid type) {
  if (type == type_oid::kAnyarray || type == type_oid::kAnycompatiblearray)
    return type_oid::kInt4Array;
  if (type == type_oid::kAnyrange || type == type_oid::kAnycompatiblerange)
    return kBuiltInRanges[0].range;
  if (type == type_oid::kAnymultirange || type == type_oid::kAnycompatiblemultirange)
    return kBuiltInRanges[0].multirange;
  return IsPolymorphic(type) ? Oid{type_oid::kInt4} : type;
}

/// `call` null: for a check of the definition, or for a trigger.
SqlResult<Signature> SignatureOf(SessionState& session, const catalog::Function& function,
                                 const RoutineCall* call) {
  const bool procedure = KindOf(function) == RoutineKind::kProcedure;
  Signature out{
      .kind = procedure ? Signature::Kind::kProcedure : Signature::Kind::kFunction,
      .name = function.name(),
      .shown = session.MakeContext()->names->NameOf(type_oid::kRegprocedure, function.oid()),
      .result = call != nullptr ? call->result : ExampleOf(function.result()),
      .polymorphic_result = IsPolymorphic(function.result()),
      .returns_set = function.set(),
      .read_only = function.volatility() == "s" || function.volatility() == "i",
      .collation = call != nullptr ? call->collation : 0};
  const std::vector<catalog::Argument> parameters = ParametersOf(function);
  const bool has_columns = procedure || std::ranges::count_if(parameters, IsOutput) > 1;
  std::size_t inputs = 0;
  std::size_t outputs = 0;
  for (const catalog::Argument& parameter : parameters) {
    Oid type = ExampleOf(parameter.type());
    if (call != nullptr && IsInput(parameter)) {
      type = call->types[inputs++];
    } else if (call != nullptr) {
      type = has_columns ? call->columns[outputs].type : call->result;
    }
    if (IsOutput(parameter)) ++outputs;
    if (IsPseudoType(type)) {
      return Refuse("0A000",
                    fmt::format("PL/pgSQL functions cannot accept type {}", FormatType(type, -1)));
    }
    out.parameters.push_back({parameter.name(), type, IsInput(parameter), IsOutput(parameter)});
  }
  if (procedure) out.result = type_oid::kVoid;
  if (out.result == type_oid::kTrigger) {
    if (!parameters.empty())
      return Refuse("42P13", "trigger functions cannot have declared arguments");
    out.kind = Signature::Kind::kTrigger;
    out.returns_set = false;
  } else if (out.result == type_oid::kEventTrigger) {
    return Refuse("0A000", "event triggers are not supported");
  } else if (out.result != type_oid::kVoid && IsPseudoType(out.result)) {
    return Refuse("0A000", fmt::format("PL/pgSQL functions cannot return type {}",
                                       FormatType(out.result, -1)));
  }
  return out;
}

/// Reserves the memory of a source's tokens, parse trees and plans.
Task<SqlStatus> ReserveForSource(SessionState* session, const std::string* source,
                                 runtime::Reservation* memory) {
  if (source->size() < kLargeStatementBytes.value()) co_return SqlStatus();
  co_return co_await AwaitMemory(session, memory, EstimatePlanBytes(*source));
}

Task<SqlResult<CompiledRoutinePtr>> CompileAndKeep(SessionState* session, FunctionPtr function,
                                                   const RoutineCall* call, SessionCache::Key key) {
  COT_CO_ASSIGN(Signature signature, SignatureOf(*session, *function, call));
  if ((signature.kind == Signature::Kind::kTrigger) != (call == nullptr))
    co_return Refuse("0A000", "trigger functions can only be called as triggers");
  runtime::Reservation memory(session->memory);
  COT_CO_TRY(co_await ReserveForSource(session, &function->body(), &memory));
  session->CountSteps(function->body().size());
  const auto routine = std::make_shared<CompiledRoutine>();
  COT_CO_ASSIGN(routine->program, co_await CompileInTurns(session, std::move(signature),
                                                          &function->body(), CompileMode::kRun));
  routine->function = std::move(function);
  if (routine->program->uses_catalog) routine->catalog = session->catalog;
  SessionCache::Of(*session).Keep(*session, std::move(key), routine);
  co_return routine;
}

Value TriggerRow(SessionState& session, const Table& table, const Row* row) {
  Value out{.datum = row == nullptr ? Datum() : RecordOfRow(table, *row),
            .type = {.type = table.stored.row_type()}};
  if (out.type.type == 0)
    out.type = {type_oid::kRecord, session.record_types.ModifierOf(table.shape->fields())};
  return out;
}

Datum TriggerArguments(const catalog::Trigger& trigger) {
  if (trigger.arguments().empty()) return {};
  Array out{.element = type_oid::kText,
            .dimensions = {{.length = trigger.arguments_size(), .lower = 0}}};
  for (const std::string& argument : trigger.arguments()) out.elements.emplace_back(argument);
  return Datum(std::move(out));
}

Value TriggerValue(SessionState& session, const TriggerData& data, TriggerVariable variable) {
  const catalog::Trigger& trigger = *data.trigger;
  const Table& table = *data.table;
  switch (variable) {
    case TriggerVariable::kNew:
      return TriggerRow(session, table, data.new_row);
    case TriggerVariable::kOld:
      return TriggerRow(session, table, data.old_row);
    case TriggerVariable::kName:
      return {Datum(trigger.name())};
    case TriggerVariable::kWhen:
      return {Datum::Text(TimingName(trigger))};
    case TriggerVariable::kLevel:
      return {Datum::Text(IsForRows(trigger) ? "ROW" : "STATEMENT")};
    case TriggerVariable::kOperation:
      return {Datum::Text(EventName(data.event))};
    case TriggerVariable::kRelationOid:
      return {Datum(std::int64_t{table.oid()})};
    case TriggerVariable::kRelationName:
    case TriggerVariable::kTableName:
      return {Datum(table.name())};
    case TriggerVariable::kTableSchema:
      return {Datum::Text(session.catalog->SchemaName(table.stored.schema()))};
    case TriggerVariable::kArgumentCount:
      return {Datum(std::int64_t{trigger.arguments_size()})};
    case TriggerVariable::kArguments:
      break;
  }
  return {TriggerArguments(trigger)};
}

Task<SqlResult<Datum>> RunTriggerBody(SessionState* session, FunctionPtr function,
                                      const TriggerData* trigger) {
  COT_CO_ASSIGN(NestedStatements* const nested, NestedStatementsOf(*session));
  SessionCache::Key key = {function->oid(), trigger->trigger->oid(), trigger->table->oid()};
  CompiledRoutinePtr routine = SessionCache::Of(*session).Find(*session, key, function);
  if (routine == nullptr) {
    COT_CO_ASSIGN(routine, co_await CompileAndKeep(session, function, nullptr, std::move(key)));
  }
  const Program& program = *routine->program;
  Interpreter interpreter(
      {.session = *session, .nested = *nested, .program = program, .trigger = trigger});
  for (const auto& [which, variable] : program.trigger_variables)
    COT_CO_TRY(interpreter.Initialize(variable, TriggerValue(*session, *trigger, which)));
  COT_CO_ASSIGN(Datum result, co_await interpreter.Run());
  const std::uint32_t early = trigger_type::kBefore | trigger_type::kInstead;
  if ((trigger->trigger->type() & early) == 0 || !IsForRows(*trigger->trigger)) co_return Datum();
  co_return result;
}

bool RunsStatements(const Instruction& instruction) {
  const auto has_query = [](const auto& operation) {
    return requires { operation.query; } || requires { operation.cursor; };
  };
  return std::visit(has_query, instruction.operation);
}

}  // namespace

Task<SqlStatus> Validate(SessionState* session, const catalog::Function* function) {
  COT_CO_ASSIGN(Signature signature, SignatureOf(*session, *function, nullptr));
  if (!session->settings.IsOn("check_function_bodies")) co_return SqlStatus();
  runtime::Reservation memory(session->memory);
  COT_CO_TRY(co_await ReserveForSource(session, &function->body(), &memory));
  COT_CO_TRY(co_await CompileInTurns(session, std::move(signature), &function->body(),
                                     CompileMode::kValidate));
  co_return SqlStatus();
}

Task<SqlResult<Datum>> Call(Invocation invocation) {
  SessionState& session = *invocation.session;
  const RoutineCall& call = *invocation.call;
  COT_CO_ASSIGN(NestedStatements* const nested, NestedStatementsOf(session));
  auto routine = std::static_pointer_cast<CompiledRoutine>(call.compiled.lock());
  if (routine == nullptr || !routine->IsCurrent(session, call.function)) {
    SessionCache::Key key = {call.function->oid(), call.result, call.collation};
    key.insert(key.end(), call.types.begin(), call.types.end());
    routine = SessionCache::Of(session).Find(session, key, call.function);
    if (routine == nullptr) {
      COT_CO_ASSIGN(routine, co_await CompileAndKeep(&session, call.function, &call, key));
    }
    call.compiled = routine;
  }
  const Program& program = *routine->program;
  Interpreter interpreter({.session = session,
                           .nested = *nested,
                           .program = program,
                           .invocation = &invocation,
                           .atomic = invocation.atomic});
  for (std::size_t i = 0; i < program.inputs.size(); ++i) {
    COT_CO_TRY(interpreter.Initialize(program.inputs[i],
                                      {std::move(invocation.arguments[i]), {call.types[i]}}));
  }
  co_return co_await interpreter.Run();
}

Task<SqlResult<Datum>> CallTrigger(Execution* caller, FunctionPtr function,
                                   const TriggerData* trigger) {
  const catalog::Function* const definition = function.get();  // the body keeps it
  Task<SqlResult<Datum>> body = RunTriggerBody(&caller->session, std::move(function), trigger);
  if (!HasOwnEnvironment(*definition)) return body;
  return RunAsRoutine(&caller->session, definition, std::move(body));
}

bool MayUseTables(SessionState& session, const catalog::Function& function) {
  constexpr std::string_view kWords[] = {"select", "table", "currval", "lastval", "redis"};
  if (!IsPlpgsql(function) || function.body().size() >= kLargeStatementBytes.value()) return true;
  const SqlResult<std::vector<Token>> tokens = Tokenize(function.body());
  if (!tokens) return true;
  int depth = 0;
  for (std::size_t i = 0; i + 1 < tokens->size(); ++i) {
    const Token& token = (*tokens)[i];
    depth += static_cast<int>(token.Is("(")) - static_cast<int>(token.Is(")"));
    // An expression may have a FROM clause without the word SELECT.
    if (token.Is("from") && depth == 0 && (i == 0 || !(*tokens)[i - 1].Is("distinct"))) return true;
    if (std::ranges::count(kWords, token.text) > 0 || session.catalog->HasFunctionNamed(token.text))
      return true;
  }
  const BindingScope own_names(session, nullptr);  // the caller may be binding a stored definition
  SqlResult<Signature> signature = SignatureOf(session, function, nullptr);
  if (!signature) return true;
  const auto program = Compile(session, std::move(*signature), function.body(), CompileMode::kRun);
  return !program || std::ranges::any_of((*program)->code, RunsStatements);
}

Task<SqlStatus> RunBlock(SessionState* session, std::string source, bool atomic) {
  COT_CO_ASSIGN(NestedStatements* const nested, NestedStatementsOf(*session));
  runtime::Reservation memory(session->memory);
  COT_CO_TRY(co_await ReserveForSource(session, &source, &memory));
  session->CountSteps(source.size());
  COT_CO_ASSIGN(const std::shared_ptr<Program> program,
                co_await CompileInTurns(session, {}, &source, CompileMode::kBlock));
  Interpreter interpreter(
      {.session = *session, .nested = *nested, .program = *program, .atomic = atomic});
  COT_CO_TRY(co_await interpreter.Run());
  co_return SqlStatus();
}

}  // namespace coterie::sql::plpgsql
