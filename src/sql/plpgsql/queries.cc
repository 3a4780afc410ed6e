// The interpreter's part for SQL statements and cursors.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/plpgsql/compiler.h"
#include "sql/plpgsql/interpreter.h"
#include "sql/state/node_memory.h"
#include "sql/state/offloader.h"
#include "sql/types/texts.h"

namespace coterie::sql::plpgsql {

using runtime::Task;

namespace {

/// Adds the statement to an error that has happened in it.
SqlError InStatement(SqlError error, std::string_view text) {
  if (error.position > 0 && error.query().empty()) {
    error.SetQuery(text);
  } else {
    // Each level of a recursion adds its line.
    constexpr std::size_t kShownBytesMax = 8192;
    std::size_t size = std::min(text.size(), kShownBytesMax);
    while (size < text.size() && (static_cast<unsigned char>(text[size]) & 0xC0U) == 0x80) ++size;
    error.AddContext(fmt::format("SQL statement \"{}\"", text.substr(0, size)));
  }
  return error;
}

bool ChangesRows(const Node& statement) {
  const auto kind = statement.node_case;
  return kind == COT_NODE(INSERT_STMT) || kind == COT_NODE(UPDATE_STMT) ||
         kind == COT_NODE(DELETE_STMT) || kind == COT_NODE(MERGE_STMT);
}

Row ParametersFor(const Binding& binding, const Row& values) {
  Row out;
  out.reserve(binding.parameters.size());
  for (const Reference& reference : binding.parameters) out.push_back(ValueAt(values, reference));
  return out;
}

/// Error: 42804, they differ in number or in a type.
SqlStatus CheckReturnedColumns(const std::vector<Column>& columns, const RoutineCall& call,
                               const CatalogNames& names) {
  const std::size_t wanted = std::max<std::size_t>(call.columns.size(), 1);
  SqlError error{.state = "42804",
                 .message = "structure of query does not match function result type"};
  for (std::size_t i = 0; i < std::min(columns.size(), wanted); ++i) {
    const Oid type = call.columns.empty() ? call.result : call.columns[i].type;
    if (columns[i].type == type) continue;
    error.detail = fmt::format("Returned type {} does not match expected type {} in column {}.",
                               names.TypeName(columns[i].type), names.TypeName(type), i + 1);
    return std::unexpected(std::move(error));
  }
  if (columns.size() == wanted) return {};
  error.detail =
      fmt::format("Number of returned columns ({}) does not match expected column count ({}).",
                  columns.size(), wanted);
  return std::unexpected(std::move(error));
}

}  // namespace

Task<SqlResult<Parsed>> Interpreter::ParseText(std::string text) {
  session_.CountSteps(SessionState::kCallSteps + text.size());
  if (text.size() < kLargeStatementBytes.value()) co_return Parse(text);
  runtime::Reservation memory(session_.memory);
  COT_CO_TRY(co_await AwaitMemory(&session_, &memory, EstimatePlanBytes(text)));
  auto parse = [whole = std::move(text)] { return Parse(whole); };
  co_return co_await session_.database.offloader->Run(std::move(parse));
}

Task<SqlResult<Interpreter::Ready>> Interpreter::PrepareFixed(const Fragment* fragment,
                                                              bool for_cursor) {
  if (fragment->parsed.tree == nullptr) COT_CO_TRY(co_await ParseFragment(fragment));
  const bool kept = TakesParameters(fragment->parsed.statement);
  if (kept) {
    COT_CO_TRY(co_await nested_.Enter(program_.signature.read_only));
    Refresh();
  }
  Ready out{.binding = fragment->binding};
  if (out.binding == nullptr || out.binding->statement == nullptr || !Holds(*out.binding) ||
      !nested_.IsCurrent(*out.binding->statement)) {
    auto resolver = std::make_unique<Resolver>(
        call(), kept ? Resolver::Mode::kParameters : Resolver::Mode::kConstants, *fragment);
    NestedSource source{.text = fragment->text,
                        .parsed = &fragment->parsed,
                        .variables = resolver.get(),
                        .for_cursor = for_cursor};
    SqlResult<PreparedPtr> prepared = co_await nested_.Prepare(std::move(source));
    if (!prepared && fragment->kind == Fragment::Kind::kStatement)
      co_return std::unexpected(InStatement(std::move(prepared.error()), fragment->text));
    if (!prepared) co_return std::unexpected(std::move(prepared.error()));
    if (!kept) {
      co_return Ready{.statement = std::move(*prepared),
                      .parsed = fragment->parsed,
                      .constants = std::move(resolver)};
    }
    resolver->binding().environment = environment_;
    resolver->binding().statement = std::move(*prepared);
    out.binding = std::make_shared<const Binding>(std::move(resolver->binding()));
    fragment->binding = out.binding;
  }
  out.statement = out.binding->statement;
  out.parameters = ParametersFor(*out.binding, values_);
  out.parsed = fragment->parsed;
  co_return out;
}

Task<SqlResult<Interpreter::Ready>> Interpreter::PrepareDynamic(std::string text,
                                                                const QuerySource* source,
                                                                bool for_cursor) {
  SqlResult<Parsed> parsed = co_await ParseText(text);
  if (!parsed) co_return std::unexpected(InStatement(std::move(parsed.error()), text));
  Ready out{.parsed = std::move(*parsed)};
  if (out.parsed.statement == nullptr) co_return out;
  const bool planned = TakesParameters(out.parsed.statement);
  if (planned) COT_CO_TRY(co_await nested_.Enter(program_.signature.read_only));
  out.constants = std::make_unique<Resolver>(
      call(), planned ? Resolver::Mode::kParameters : Resolver::Mode::kConstants,
      source->arguments);
  NestedSource nested{.text = text,
                      .parsed = &out.parsed,
                      .variables = out.constants.get(),
                      .for_cursor = for_cursor};
  SqlResult<PreparedPtr> prepared = co_await nested_.Prepare(std::move(nested));
  if (!prepared) co_return std::unexpected(InStatement(std::move(prepared.error()), text));
  out.statement = std::move(*prepared);
  if (planned) out.parameters = ParametersFor(out.constants->binding(), values_);
  co_return out;
}

SqlResult<std::string> Interpreter::TakeQueryText(const QuerySource& source) {
  const Value text = TakeValue(source.text);
  if (text.datum.is_null()) return Refuse("22004", "query string argument of EXECUTE is null");
  return TextOf(text);
}

Task<SqlResult<Interpreter::Ready>> Interpreter::PrepareQuery(const QuerySource* source,
                                                              bool for_cursor) {
  Ready out;
  if (source->fixed != nullptr) {
    COT_CO_ASSIGN(out, co_await PrepareFixed(source->fixed, for_cursor));
  } else {
    COT_CO_ASSIGN(std::string text, TakeQueryText(*source));
    COT_CO_ASSIGN(out, co_await PrepareDynamic(std::move(text), source, for_cursor));
  }
  if (out.statement == nullptr) co_return Refuse("42601", "empty query does not return tuples");
  co_return out;
}

Task<SqlResult<NestedResult>> Interpreter::RunReady(Ready* ready, std::size_t keep,
                                                    NestedOptions options) {
  const ScopedAssign<const Prepared*> running(running_, ready->statement.get());
  options.read_only = program_.signature.read_only;
  SqlResult<NestedResult> result =
      co_await nested_.Run(ready->statement, std::move(ready->parameters), options, keep);
  if (!result)
    co_return std::unexpected(InStatement(std::move(result.error()), ready->statement->text));
  Refresh();
  co_return result;
}

Task<SqlStatus> Interpreter::Perform(const op::Execute* execute) {
  if (execute->query.fixed == nullptr) co_return co_await ExecuteDynamic(execute);
  COT_CO_ASSIGN(Ready ready, co_await PrepareFixed(execute->query.fixed));
  const Node& node = *ready.parsed.statement;
  if (node.node_case == COT_NODE(CALL_STMT))
    co_return co_await ExecuteCall(execute->query.fixed, std::move(ready));
  const bool atomic = atomic_ || node.node_case != COT_NODE(DO_STMT) || IsGuarded();
  std::size_t keep = execute->into.empty() ? 0 : 1;
  // A second row is computed, and locked, only if it is an error.
  if (keep == 1 && (execute->strict || ChangesRows(node) ||
                    ExtraCheckOf(session_.settings, "too_many_rows") != ExtraCheck::kOff)) {
    keep = 2;
  }
  COT_CO_ASSIGN(NestedResult result, co_await RunReady(&ready, keep, {.atomic = atomic}));
  row_count_ = result.count;
  if (ready.binding != nullptr) SetFound(result.count > 0);
  if (!execute->into.empty()) co_return co_await StoreResult(execute, &ready, std::move(result));
  if (execute->discards || !ready.statement->returns_rows()) co_return SqlStatus();
  SqlError error{.state = "42601", .message = "query has no destination for result data"};
  if (!ChangesRows(node))
    error.hint = "If you want to discard the results of a SELECT, use PERFORM instead.";
  co_return std::unexpected(std::move(error));
}

Task<SqlStatus> Interpreter::ExecuteDynamic(const op::Execute* execute) {
  COT_CO_ASSIGN(std::string script, TakeQueryText(execute->query));
  SqlResult<std::vector<std::string>> texts;
  if (script.size() < kLargeStatementBytes.value()) {
    texts = SplitStatements(script);
  } else {
    runtime::Reservation memory(session_.memory);
    COT_CO_TRY(co_await AwaitMemory(&session_, &memory, EstimatePlanBytes(script)));
    auto split = [script] { return SplitStatements(script); };
    texts = co_await session_.database.offloader->Run(std::move(split));
  }
  if (!texts) co_return std::unexpected(InStatement(std::move(texts.error()), script));
  Ready ready;
  NestedResult result;
  for (std::string& text : *texts) {
    COT_CO_ASSIGN(ready, co_await PrepareDynamic(std::move(text), &execute->query));
    if (ready.statement == nullptr) continue;
    const std::size_t keep = execute->into.empty() ? 0 : execute->strict ? 2 : 1;
    COT_CO_ASSIGN(result, co_await RunReady(&ready, keep, {.to_the_end = true}));
  }
  row_count_ = result.count;
  if (!execute->into.empty()) COT_CO_TRY(co_await StoreResult(execute, &ready, std::move(result)));
  for (const int argument : execute->query.arguments) TakeValue(argument);
  co_return SqlStatus();
}

Task<SqlStatus> Interpreter::StoreResult(const op::Execute* execute, const Ready* ready,
                                         NestedResult result) {
  if (ready->statement == nullptr || !ready->statement->returns_rows())
    co_return Refuse("42601", "INTO used with a command that cannot return data");
  const bool fixed = execute->query.fixed != nullptr;
  const bool strict = execute->strict || (fixed && ChangesRows(*ready->parsed.statement));
  if (result.rows.empty() && execute->strict) {
    co_return std::unexpected(SqlError{.state = "P0002",
                                       .message = "query returned no rows",
                                       .detail = ParametersText(*execute, *ready)});
  }
  if (result.rows.size() > 1) {
    SqlError error{
        .state = "P0003",
        .message = "query returned more than one row",
        .detail = ParametersText(*execute, *ready),
        .hint = fixed ? "Make sure the query returns a single row, or use LIMIT 1." : ""};
    if (strict) co_return std::unexpected(std::move(error));
    COT_CO_TRY(ReportCheck("too_many_rows", std::move(error)));
  }
  result.rows.resize(1);
  co_return co_await StoreRow(&execute->into, std::move(result.rows[0]),
                              &ready->statement->columns);
}

std::string Interpreter::ParametersText(const op::Execute& execute, const Ready& ready) {
  if (!program_.prints_strict_parameters) return "";
  std::string out;
  const auto add = [&](std::string_view name, const Value& value) {
    out += fmt::format("{}{} = {}", out.empty() ? "parameters: " : ", ", name,
                       value.datum.is_null() ? "NULL" : QuoteLiteral(TextOf(value)));
  };
  const std::vector<int>& arguments = execute.query.arguments;
  for (std::size_t i = 0; i < arguments.size(); ++i)
    add(fmt::format("${}", i + 1), {At(arguments[i]), SlotAt(arguments[i]).type});
  if (ready.binding == nullptr) return out;
  for (std::size_t i = 0; i < ready.binding->parameters.size(); ++i) {
    const Reference& reference = ready.binding->parameters[i];
    add(reference.name, {ValueAt(values_, reference), {ready.statement->parameters[i]}});
  }
  return out;
}

SqlResult<Targets> Interpreter::OutputTargets(const Fragment& fragment, const Ready& ready) const {
  const Nodes arguments = COT_NODES(ready.parsed.statement->call_stmt->funccall, args);
  Targets targets;
  for (std::size_t i = 0; i < ready.statement->outputs.size(); ++i) {
    const int position = ready.statement->outputs[i];
    const Node* node = position < 0 ? nullptr : arguments[static_cast<std::size_t>(position)];
    if (node != nullptr && node->node_case == COT_NODE(NAMED_ARG_EXPR))
      node = node->named_arg_expr->arg;
    std::string numbered;
    std::vector<std::string_view> words;
    if (node != nullptr && node->node_case == COT_NODE(PARAM_REF))
      words.emplace_back(numbered = fmt::format("${}", node->param_ref->number));
    if (node != nullptr && node->node_case == COT_NODE(COLUMN_REF)) {
      for (const Node* word : COT_NODES(node->column_ref, fields)) words.push_back(WordOf(word));
    }
    const auto match = words.empty() ? Program::Match() : program_.Find(fragment.scope, words);
    if (match.variable == kNone) {
      return Refuse("42601", fmt::format("procedure parameter \"{}\" is an output parameter but "
                                         "corresponding argument is not writable",
                                         ready.statement->columns[i].name));
    }
    const Variable& variable = program_.variable(match.variable);
    if (variable.constant)
      return Refuse("22005", fmt::format("variable \"{}\" is declared CONSTANT", variable.name));
    targets.push_back({.variable = match.variable,
                       .field = std::string(match.words < words.size() ? words.back() : "")});
  }
  return targets;
}

Task<SqlStatus> Interpreter::ExecuteCall(const Fragment* fragment, Ready ready) {
  COT_CO_ASSIGN(const Targets targets, OutputTargets(*fragment, ready));
  const NestedOptions options{.atomic = atomic_ || IsGuarded()};
  COT_CO_ASSIGN(NestedResult result, co_await RunReady(&ready, 1, options));
  if (result.rows.empty()) co_return SqlStatus();
  std::vector<Value> values;
  for (std::size_t i = 0; i < result.rows[0].size(); ++i) {
    const Column& column = ready.statement->columns[i];
    values.push_back({std::move(result.rows[0][i]), {column.type, column.modifier}});
  }
  co_return co_await StoreEach(&targets, std::move(values));
}

Task<SqlStatus> Interpreter::Perform(const op::ReturnQuery* query) {
  COT_CO_ASSIGN(Ready ready, co_await PrepareQuery(&query->query, /*for_cursor=*/false));
  const Prepared& statement = *ready.statement;
  if (!statement.returns_rows()) co_return Refuse("42601", "query does not return tuples");
  COT_CO_TRY(CheckReturnedColumns(statement.columns, *invocation_->call, *x_->context()->names));
  const ScopedAssign<const Prepared*> running(running_, &statement);
  const std::unique_ptr<Portal> portal = nested_.Open(ready.statement, std::move(ready.parameters),
                                                      {.read_only = program_.signature.read_only});
  RowStore& rows = *invocation_->rows;
  const std::size_t before = rows.size();
  const bool fits = std::ranges::equal(statement.columns, invocation_->call->columns, {},
                                       &Column::modifier, &Column::modifier);
  for (bool done = false; !done;) {
    SqlResult<Portal::Rows> some = co_await portal->Fetch(0);
    if (!some) co_return std::unexpected(InStatement(std::move(some.error()), statement.text));
    for (Row& row : some->rows) {
      if (!fits) COT_CO_TRY(FitResultFields(&row));
      COT_CO_TRY(rows.Add(std::move(row)));
    }
    COT_CO_TRY(co_await rows.Write());
    done = some->done;
  }
  row_count_ = rows.size() - before;
  SetFound(row_count_ > 0);
  co_return SqlStatus();
}

Task<SqlResult<std::string>> Interpreter::OpenCursor(int variable, Ready ready,
                                                     CursorOptions options) {
  std::string name;
  if (variable != kNone && !At(variable).is_null()) name = At(variable).text();
  if (session_.cursors.contains(name))
    co_return Refuse("42P03", fmt::format("cursor \"{}\" already in use", name));
  const bool names_it = variable != kNone && name.empty();
  if (names_it && program_.variable(variable).constant) {
    co_return Refuse("22005", fmt::format("variable \"{}\" is declared CONSTANT",
                                          program_.variable(variable).name));
  }
  if (!ready.statement->returns_rows())
    co_return Refuse("42P11", "cannot open a query that returns no rows as cursor");
  options.read_only = program_.signature.read_only;
  SqlResult<std::string> opened = co_await nested_.OpenCursor(std::move(name), ready.statement,
                                                              std::move(ready.parameters), options);
  if (!opened)
    co_return std::unexpected(InStatement(std::move(opened.error()), ready.statement->text));
  if (names_it) At(variable) = Datum(*opened);
  co_return opened;
}

Task<SqlStatus> Interpreter::Perform(const op::RowLoop* loop) {
  COT_CO_ASSIGN(Ready ready, co_await PrepareQuery(&loop->query, loop->cursor != kNone));
  auto reading = std::make_unique<Reading>(
      Reading{.columns = ready.statement->columns, .by_one = loop->cursor != kNone});
  CursorOptions options{.scroll = CursorOptions::Scroll::kNoScroll, .pinned = true};
  if (loop->cursor != kNone) {
    const int bound = program_.variable(loop->cursor).cursor;
    if (program_.cursors[static_cast<std::size_t>(bound)].scroll == CursorOptions::Scroll::kScroll)
      options.scroll = CursorOptions::Scroll::kScroll;
    if (At(loop->cursor).is_null()) reading->named = loop->cursor;
  }
  COT_CO_ASSIGN(reading->cursor, co_await OpenCursor(loop->cursor, std::move(ready), options));
  regions_.emplace_back(std::move(reading));
  co_return SqlStatus();
}

bool Interpreter::Try(const op::NextRow& next) {
  Reading& loop = *std::get<std::unique_ptr<Reading>>(regions_.back());
  if (loop.next == loop.rows.size() || loop.shape == nullptr) return false;
  Row& row = loop.rows[loop.next];
  // Put must not fail once the row is moved, so its memory is charged first.
  std::size_t bytes = sizeof(Array) + (row.size() * sizeof(Datum));
  for (const Datum& value : row) bytes += BytesOf(value);
  const int variable = next.targets[0].variable;
  if (!Charge(variable, bytes)) return false;
  At(variable) = loop.shape->Record(std::move(row));
  SlotAt(variable).type = loop.type;
  ++loop.next;
  return true;
}

Task<SqlStatus> Interpreter::Perform(const op::NextRow* next) {
  // As PostgreSQL fetches them, so that side effects of the query come at the same moments.
  constexpr std::int64_t kFirstRows = 10;
  constexpr std::int64_t kLaterRows = 50;
  Reading& loop = *std::get<std::unique_ptr<Reading>>(regions_.back());
  if (loop.next == loop.rows.size() && !loop.ended) {
    const CursorMove move{.count = loop.by_one ? 1 : loop.found ? kLaterRows : kFirstRows};
    COT_CO_ASSIGN(NestedResult some, co_await nested_.FetchCursor(loop.cursor, move, true));
    Refresh();
    loop.ended = std::ssize(some.rows) < move.count;
    loop.rows = std::move(some.rows);
    loop.next = 0;
    loop.memory = std::move(some.memory);
  }
  if (loop.next == loop.rows.size()) {
    if (!loop.found) COT_CO_TRY(co_await StoreRow(&next->targets, {}, &loop.columns));
    next_ = next->exit;
    co_return Leave(regions_.size() - 1);
  }
  loop.found = true;
  COT_CO_TRY(co_await StoreRow(&next->targets, std::move(loop.rows[loop.next++]), &loop.columns));
  const Target& first = next->targets[0];
  if (first.field.empty() && program_.variable(first.variable).is_record()) {
    loop.type = SlotAt(first.variable).type;
    loop.shape = FieldsOfType(session_, loop.type);
  }
  co_return SqlStatus();
}

Task<SqlStatus> Interpreter::Perform(const op::Open* open) {
  COT_CO_ASSIGN(Ready ready, co_await PrepareQuery(&open->query, /*for_cursor=*/true));
  COT_CO_TRY(co_await OpenCursor(open->cursor, std::move(ready), {.scroll = open->scroll}));
  co_return SqlStatus();
}

SqlResult<std::string> Interpreter::CursorName(int variable) {
  if (!At(variable).is_null()) return At(variable).text();
  return Refuse("22004",
                fmt::format("cursor variable \"{}\" is null", program_.variable(variable).name));
}

Task<SqlStatus> Interpreter::Perform(const op::Fetch* fetch) {
  COT_CO_ASSIGN(const std::string name, CursorName(fetch->cursor));
  CursorMove move = fetch->move;
  if (fetch->count != kNone) {
    if (At(fetch->count).is_null())
      co_return Refuse("22004", "relative or absolute cursor position is null");
    move.count = At(fetch->count).integer();
  }
  const auto found = session_.cursors.find(name);
  const std::shared_ptr<Portal> cursor =
      found == session_.cursors.end() ? nullptr : found->second.portal;
  COT_CO_ASSIGN(NestedResult result,
                co_await nested_.FetchCursor(name, move, !fetch->into.empty()));
  Refresh();
  row_count_ = result.count;
  if (!fetch->into.empty()) {
    result.rows.resize(1);
    COT_CO_TRY(co_await StoreRow(&fetch->into, std::move(result.rows[0]), &cursor->columns()));
  }
  SetFound(row_count_ > 0);
  co_return SqlStatus();
}

Task<SqlStatus> Interpreter::Perform(const op::Close* close) {
  COT_CO_ASSIGN(const std::string name, CursorName(close->cursor));
  co_return nested_.CloseCursor(name, /*unpins=*/false);
}

}  // namespace coterie::sql::plpgsql
