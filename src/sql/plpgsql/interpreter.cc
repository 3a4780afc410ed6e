#include "sql/plpgsql/interpreter.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <span>
#include <tuple>
#include <utility>

#include "sql/plpgsql/conditions.h"
#include "sql/state/work.h"
#include "sql/types/arrays.h"
#include "sql/types/names.h"

namespace coterie::sql::plpgsql {

using runtime::Task;

namespace {

const std::shared_ptr<SessionCache>& SharedCacheOf(SessionState& session) {
  SessionCache::Of(session);
  return session.plpgsql_cache;
}

/// After the other errors the transaction cannot go on, or the client wants it to stop.
bool IsCatchable(const SessionState& session, const SqlError& error) {
  if (session.cancelled || session.told.end) return false;
  return error.is_raised() || (!error.state.starts_with("4000") &&
                               !error.state.starts_with("57P") && error.state != Work::kOldCatalog);
}

const op::Guard::Handler* HandlerOf(const op::Guard& guard, const SqlError& error) {
  const auto found = std::ranges::find_if(
      guard.handlers, [&](const auto& handler) { return Catches(handler.states, error.state); });
  return found == guard.handlers.end() ? nullptr : &*found;
}

}  // namespace

Interpreter::Interpreter(Surroundings around)
    : session_(around.session),
      nested_(around.nested),
      program_(around.program),
      invocation_(around.invocation),
      atomic_(around.atomic),
      level_(session_),
      cache_(SharedCacheOf(session_)),
      caller_(cache_->innermost),
      as_innermost_(cache_->innermost, this),
      trigger_(session_.trigger, around.trigger),
      values_(program_.variables.size()),
      memory_(session_.memory) {
  slots_.reserve(values_.size());
  for (const Variable& variable : program_.variables) slots_.push_back({.type = variable.type});
  // Short texts are not counted one by one.
  bytes_ = values_.size() * (sizeof(Slot) + (Datum::kSharedBytesMin / 4));
  SetFound(false);
}

void Interpreter::Refresh() {
  const std::shared_ptr<const Context>& context = session_.NestedContext();
  Work& work = nested_.work();
  const bool same = x_ && x_->context() == context && work_ == &work;
  if (same && settings_revision_ == session_.settings.revision()) return;
  settings_revision_ = session_.settings.revision();
  environment_ = cache_->EnvironmentOf(session_);
  work_ = &work;
  x_.emplace(
      Execution::Surroundings{
          .world = session_.database.world(), .work = work, .session = session_},
      values_, context);
  // Its expressions read no table, and a snapshot would keep old versions.
  x_->snapshot.Release();
}

bool Interpreter::RunPlainly() {
  const auto attempt = [this](const auto& operation) {
    if constexpr (requires { this->Try(operation); }) {
      return this->Try(operation);
    } else {
      return false;
    }
  };
  // std::visit makes an indirect call, so the instructions of a tight loop are tested first.
  const auto run = [&](const Operation& operation) {
    if (const auto* const assign = std::get_if<op::Assign>(&operation)) return Try(*assign);
    if (const auto* const branch = std::get_if<op::Branch>(&operation)) return Try(*branch);
    if (const auto* const jump = std::get_if<op::Jump>(&operation)) return Try(*jump);
    if (const auto* const next = std::get_if<op::NextCount>(&operation)) return Try(*next);
    return std::visit(attempt, operation);
  };
  const std::span<const Instruction> code = program_.code;
  while (next_ < std::ssize(code)) {
    if (session_.CountSteps(1)) return true;
    const int at = next_++;
    if (run(code[static_cast<std::size_t>(at)].operation)) continue;
    next_ = at;
    break;
  }
  return false;
}

Task<SqlStatus> Interpreter::PerformNext() {
  static constexpr op::Fail kUnreachable{"XX000", "internal error: an instruction has failed"};
  const auto perform = [this](const auto& operation) -> Task<SqlStatus> {
    if constexpr (requires { this->Perform(&operation); }) {
      return this->Perform(&operation);
    } else {
      return this->Perform(&kUnreachable);
    }
  };
  return std::visit(perform, program_.code[static_cast<std::size_t>(next_++)].operation);
}

Task<SqlResult<Datum>> Interpreter::Run() {
  COT_CO_TRY(level_.Check());
  COT_CO_TRY(Charge(program_.found, 0));
  session_.CountSteps(SessionState::kCallSteps);
  Refresh();
  for (;;) {
    const bool yields = RunPlainly();
    if (next_ == std::ssize(program_.code)) break;
    current_ = next_;
    Task<SqlStatus> step = yields ? session_.Rest() : x_->Count(0) ? x_->Rest() : PerformNext();
    SqlStatus done = co_await std::move(step);
    if (!done) {
      if (!std::exchange(reraises_, false)) done.error().AddContext(Whereabouts());
      COT_CO_TRY(co_await Recover(std::move(done.error())));
    }
    Refresh();
  }
  current_ = kNone;
  if (invocation_ != nullptr) {
    const Oid result = invocation_->call->result;
    const Oid returned = SlotAt(program_.result).type.type;
    if (returned != 0 && returned == result && result != type_oid::kRecord)
      co_return std::move(At(program_.result));
    SqlResult<Datum> finished = co_await Finish();
    if (!finished) finished.error().AddContext(Whereabouts());
    co_return finished;
  }
  if (!At(program_.result).is_null() && !IsComposite(SlotAt(program_.result).type.type)) {
    co_return Refuse("42804",
                     "cannot return non-composite value from function returning composite type");
  }
  co_return std::move(At(program_.result));
}

SqlStatus Interpreter::Leave(std::size_t depth) {
  while (regions_.size() > depth) {
    const Region region = std::move(regions_.back());
    regions_.pop_back();
    if (std::holds_alternative<Guarded>(region)) {
      COT_TRY(nested_.ReleaseSubtransaction());
    } else if (const auto* const counting = std::get_if<Counting>(&region)) {
      SetFound(counting->found);
    } else if (const auto* const walking = std::get_if<Walking>(&region)) {
      SetFound(walking->found);
      TakeValue(walking->array);
    } else if (const auto* const reading = std::get_if<std::unique_ptr<Reading>>(&region)) {
      SetFound((*reading)->found);
      CloseLoop(**reading);
    }
  }
  return {};
}

void Interpreter::CloseLoop(const Reading& loop) {
  // A failed transaction may have closed it.
  std::ignore = nested_.CloseCursor(loop.cursor, /*unpins=*/true);
  if (loop.named != kNone) At(loop.named) = Datum();
}

Task<SqlStatus> Interpreter::Recover(SqlError error) {
  while (!regions_.empty()) {
    const Region region = std::move(regions_.back());
    regions_.pop_back();
    if (const auto* const loop = std::get_if<std::unique_ptr<Reading>>(&region)) CloseLoop(**loop);
    const auto* const guarded = std::get_if<Guarded>(&region);
    if (guarded == nullptr) continue;
    const op::Guard& guard = *guarded->guard;
    const auto* const handler = IsCatchable(session_, error) ? HandlerOf(guard, error) : nullptr;
    // As in PostgreSQL, a cancel request and statement_timeout each fire once.
    if (handler != nullptr && error.Is("57014") && !std::exchange(session_.cancel_requested, false))
      session_.deadline.reset();
    // The names are those of the catalog that is about to be rolled back.
    if (handler != nullptr)
      error.message = session_.NestedContext()->names->WithNames(std::move(error.message));
    SqlStatus undone = co_await nested_.RollBackSubtransaction();
    if (handler == nullptr) continue;
    if (!undone) {
      error = std::move(undone.error());
      continue;
    }
    At(guard.sqlstate) = Datum::Text(error.state);
    At(guard.sqlerrm) = Datum(error.message);
    regions_.emplace_back(Handling{std::make_unique<SqlError>(std::move(error))});
    next_ = handler->to;
    co_return SqlStatus();
  }
  co_return std::unexpected(std::move(error));
}

bool Interpreter::IsGuarded() const {
  return std::ranges::any_of(
      regions_, [](const Region& region) { return std::holds_alternative<Guarded>(region); });
}

const SqlError* Interpreter::Handled() const {
  for (auto region = regions_.rbegin(); region != regions_.rend(); ++region) {
    if (const auto* const handling = std::get_if<Handling>(&*region)) return handling->error.get();
  }
  return nullptr;
}

bool Interpreter::Try(const op::Jump& jump) {
  if (regions_.size() != jump.depth) return false;
  next_ = jump.to;
  return true;
}

Task<SqlStatus> Interpreter::Perform(const op::Jump* jump) {
  next_ = jump->to;
  co_return Leave(jump->depth);
}

bool Interpreter::Try(const op::Branch& branch) {
  const Datum& condition = At(branch.condition);
  if ((condition.is_boolean() && condition.boolean()) == branch.when) next_ = branch.to;
  return true;
}

Task<SqlStatus> Interpreter::Perform(const op::Fail* fail) {
  co_return std::unexpected(SqlError{.state = fail->state,
                                     .message = std::string(fail->message),
                                     .hint = std::string(fail->hint)});
}

bool Interpreter::Try(const op::Guard& guard) { return guard.handlers.empty(); }

Task<SqlStatus> Interpreter::Perform(const op::Guard* guard) {
  session_.CountSteps(SessionState::kCallSteps);
  COT_CO_TRY(co_await nested_.BeginSubtransaction());
  regions_.emplace_back(Guarded{guard});
  co_return SqlStatus();
}

Task<SqlStatus> Interpreter::Perform(const op::CountLoop* loop) {
  if (At(loop->first).is_null())
    co_return Refuse("22004", "lower bound of FOR loop cannot be null");
  if (At(loop->last).is_null()) co_return Refuse("22004", "upper bound of FOR loop cannot be null");
  if (loop->step != kNone && At(loop->step).is_null())
    co_return Refuse("22004", "BY value of FOR loop cannot be null");
  const std::int64_t step = loop->step == kNone ? 1 : At(loop->step).integer();
  if (step <= 0) co_return Refuse("22023", "BY value of FOR loop must be greater than zero");
  regions_.emplace_back(Counting{.next = At(loop->first).integer(),
                                 .last = At(loop->last).integer(),
                                 .step = loop->reverse ? -step : step});
  co_return SqlStatus();
}

bool Interpreter::Try(const op::NextCount& next) {
  auto& loop = std::get<Counting>(regions_.back());
  if (loop.step > 0 ? loop.next > loop.last : loop.next < loop.last) {
    SetFound(loop.found);
    regions_.pop_back();
    next_ = next.exit;
    return true;
  }
  // It holds an integer or NULL, so there is nothing to destroy.
  std::construct_at(&At(next.variable), loop.next);
  loop.next += loop.step;
  loop.found = true;
  return true;
}

Task<SqlStatus> Interpreter::Perform(const op::ArrayLoop* loop) {
  const Datum& array = At(loop->array);
  const Oid type = SlotAt(loop->array).type.type;
  if (array.is_null()) co_return Refuse("22004", "FOREACH expression must not be null");
  if (CategoryOf(type) != 'A' && type != type_oid::kRecordArray) {
    co_return Refuse("42804", fmt::format("FOREACH expression must yield an array, not type {}",
                                          FormatType(type, -1)));
  }
  const std::size_t dimensions = array.array().dimensions.size();
  if (std::cmp_greater(loop->slice, dimensions)) {
    co_return Refuse("2202E", fmt::format("slice dimension ({}) is out of the valid range 0..{}",
                                          loop->slice, dimensions));
  }
  COT_CO_ASSIGN(const Location first, Locate(loop->targets[0]));
  const bool takes_arrays = loop->targets.size() == 1 && CategoryOf(first.type.type) == 'A';
  if (loop->slice > 0 && !takes_arrays)
    co_return Refuse("42804", "FOREACH ... SLICE loop variable must be of an array type");
  if (loop->slice == 0 && takes_arrays)
    co_return Refuse("42804", "FOREACH loop variable must not be of an array type");
  regions_.emplace_back(Walking{.array = loop->array, .slice = loop->slice});
  co_return SqlStatus();
}

Task<SqlStatus> Interpreter::Perform(const op::NextElement* next) {
  auto& loop = std::get<Walking>(regions_.back());
  const Array& array = At(loop.array).array();
  if (loop.next == array.elements.size()) {
    next_ = next->exit;
    co_return Leave(regions_.size() - 1);
  }
  loop.found = true;
  const TypeRef type = SlotAt(loop.array).type;
  Value value{
      .type = {.type = BaseType(type.type, x_->call.style.names), .modifier = type.modifier}};
  if (loop.slice == 0) {
    value.datum = array.elements[loop.next++];
    value.type.type = ElementOf(value.type.type);
  } else {
    Array part{.element = array.element,
               .dimensions = {array.dimensions.end() - loop.slice, array.dimensions.end()}};
    std::size_t count = 1;
    for (const Array::Dimension& one : part.dimensions)
      count *= static_cast<std::size_t>(one.length);
    const auto elements = std::span(array.elements).subspan(loop.next, count);
    part.elements.assign(elements.begin(), elements.end());
    loop.next += count;
    value.datum = Datum(std::move(part));
  }
  if (next->targets.size() == 1) co_return co_await Store(next->targets.data(), std::move(value));
  if (value.datum.is_null()) co_return co_await StoreEach(&next->targets, {});
  if (!IsComposite(value.type.type))
    co_return Refuse("42804", "cannot assign non-composite value to a row variable");
  co_return co_await StoreEach(&next->targets, FieldValues(value));
}

Task<SqlStatus> Interpreter::Perform(const op::EndTransaction* end) {
  if (atomic_) co_return Refuse("2D000", "invalid transaction termination");
  if (IsGuarded()) {
    co_return Refuse("2D000", fmt::format("cannot {} while a subtransaction is active",
                                          end->commits ? "commit" : "roll back"));
  }
  session_.CountSteps(SessionState::kCallSteps);
  x_.reset();
  co_return co_await nested_.EndTransaction(end->commits, end->chains);
}

Row Interpreter::Outputs() const {
  Row out;
  out.reserve(program_.outputs.size());
  for (const int output : program_.outputs)
    out.push_back(values_[static_cast<std::size_t>(output)]);
  return out;
}

SqlStatus Interpreter::FitResultFields(Row* fields) const {
  const std::vector<Column>& columns = invocation_->call->columns;
  for (std::size_t i = 0; i < std::min(fields->size(), columns.size()); ++i) {
    const Column& column = columns[i];
    Datum& value = (*fields)[i];
    if (column.modifier < 0 || value.is_null() || CategoryOf(column.type) == 'P') continue;
    SqlResult<Datum> fitted =
        Cast(value, column.type, column.type, column.modifier, CastContext::kAssignment, x_->call);
    if (!fitted || Compare(column.type, *fitted, value) != 0) {
      return std::unexpected(SqlError{
          .state = "42804",
          .message = "returned record type does not match expected record type",
          .detail =
              fmt::format("Returned value does not fit expected type {} in column {}.",
                          x_->context()->names->TypeName(column.type, column.modifier), i + 1)});
    }
    value = std::move(*fitted);
  }
  return {};
}

SqlResult<Row> Interpreter::ResultFields(const Value& value) const {
  const std::vector<Column>& columns = invocation_->call->columns;
  std::vector<Value> fields = FieldValues(value);
  SqlError error{.state = "42804",
                 .message = "returned record type does not match expected record type"};
  Row out;
  for (std::size_t i = 0; i < std::min(fields.size(), columns.size()); ++i) {
    if (fields[i].type.type != columns[i].type) {
      error.detail = fmt::format("Returned type {} does not match expected type {} in column {}.",
                                 x_->context()->names->TypeName(fields[i].type.type),
                                 x_->context()->names->TypeName(columns[i].type), i + 1);
      return std::unexpected(std::move(error));
    }
    out.push_back(std::move(fields[i].datum));
  }
  COT_TRY(FitResultFields(&out));
  if (fields.size() == columns.size()) return out;
  error.detail =
      fmt::format("Number of returned columns ({}) does not match expected column count ({}).",
                  fields.size(), columns.size());
  return std::unexpected(std::move(error));
}

Task<SqlResult<Datum>> Interpreter::ConvertResult(Value value) {
  const RoutineCall& call = *invocation_->call;
  if (IsComposite(call.result) && !value.datum.is_null()) {
    if (!IsComposite(value.type.type)) {
      co_return Refuse("42804",
                       "cannot return non-composite value from function returning composite type");
    }
    if (call.columns.empty()) co_return std::move(value.datum);
    COT_CO_ASSIGN(Row fields, ResultFields(value));
    value = {.datum = RecordOfResult(call, std::move(fields)),
             .type = {.type = BaseType(call.result, x_->call.style.names)}};
  }
  co_return co_await Convert(std::move(value), {.type = call.result});
}

Task<SqlResult<Datum>> Interpreter::Finish() {
  const Signature& signature = program_.signature;
  const bool procedure = signature.kind == Signature::Kind::kProcedure;
  if (signature.returns_set) {
    COT_CO_TRY(co_await invocation_->rows->Write());
    co_return Datum();
  }
  if (program_.outputs.size() > (procedure ? 0 : 1))
    co_return RecordOfResult(*invocation_->call, Outputs());
  if (procedure) co_return Datum();
  if (signature.result == type_oid::kVoid) co_return Datum::Text("");
  co_return co_await ConvertResult(
      TakeValue(program_.outputs.empty() ? program_.result : program_.outputs[0]));
}

Task<SqlStatus> Interpreter::Perform(const op::ReturnNext* next) {
  constexpr std::size_t kRowsBetweenWrites = 64;
  const RoutineCall& call = *invocation_->call;
  Row row;
  if (program_.outputs.size() > 1) {
    row = Outputs();
  } else {
    Value value = next->value != kNone
                      ? TakeValue(next->value)
                      : Value{At(program_.outputs[0]), SlotAt(program_.outputs[0]).type};
    if (value.datum.is_null() && value.type == TypeRef{type_oid::kRecord} && !call.columns.empty())
      co_return Refuse("55000", "record is not assigned yet");
    if (value.type.type != call.result || call.result == type_oid::kRecord) {
      COT_CO_ASSIGN(value.datum, co_await ConvertResult(std::exchange(value, {})));
    }
    if (call.columns.empty()) {
      row.push_back(std::move(value.datum));
    } else {
      if (!value.datum.is_null()) row = value.datum.array().elements;
      row.resize(call.columns.size());
    }
  }
  const bool large = std::ranges::any_of(row, [](const Datum& one) { return one.sharers() > 0; });
  COT_CO_TRY(invocation_->rows->Add(std::move(row)));
  if (!large && invocation_->rows->size() % kRowsBetweenWrites != 0) co_return SqlStatus();
  session_.CountSteps(SessionState::kCallSteps);
  co_return co_await invocation_->rows->Write();
}

}  // namespace coterie::sql::plpgsql
