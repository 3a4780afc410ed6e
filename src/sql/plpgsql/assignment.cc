// The interpreter's part for expressions, conversions and variables.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <tuple>
#include <utility>

#include "sql/plpgsql/compiler.h"
#include "sql/plpgsql/interpreter.h"
#include "sql/state/node_memory.h"
#include "sql/types/names.h"
#include "sql/types/subscripts.h"

namespace coterie::sql::plpgsql {

using runtime::Task;

namespace {

std::size_t ChargedBytes(const Datum& value) { return value.sharers() > 0 ? BytesOf(value) : 0; }

bool NeedsNoConversion(TypeRef from, TypeRef to) {
  return from.type == to.type && (to.modifier == -1 || from.modifier == to.modifier);
}

/// An error's position is to be one in what the user has written.
SqlError InExpression(SqlError error, const Fragment& expression) {
  if (error.position > 0 && error.query().empty())
    error.position = std::max(1, error.position - static_cast<int>(expression.prefix));
  error.SetQuery(expression.shown());
  return error;
}

}  // namespace

SqlStatus Interpreter::Initialize(int variable, Value value) {
  if (program_.variable(variable).is_record()) {
    COT_ASSIGN(SlotAt(variable).type, RecordTypeOf(value));
  }
  // The caller holds the value, and has charged it.
  At(variable) = std::move(value.datum);
  return {};
}

Value Interpreter::TakeValue(int variable) {
  bytes_ -= std::exchange(SlotAt(variable).bytes, 0);
  return {.datum = std::exchange(At(variable), {}), .type = SlotAt(variable).type};
}

SqlStatus Interpreter::Charge(int variable, std::size_t bytes) {
  constexpr std::size_t kUnchargedBytes = 8U << 10;
  constexpr std::size_t kStepBytes = 64U << 10;
  const std::size_t total = bytes_ - SlotAt(variable).bytes + bytes;
  if (total > kStatementMemoryMax) return std::unexpected(OverBudget());
  if (total > memory_.bytes() + kUnchargedBytes) {
    if (!memory_.TryGrow(total - memory_.bytes())) return std::unexpected(OutOfNodeMemory(memory_));
  } else if (total + kStepBytes < memory_.bytes()) {
    memory_.Resize(total);
  }
  bytes_ = total;
  SlotAt(variable).bytes = bytes;
  return {};
}

std::optional<Interpreter::Location> Interpreter::Located(const Target& target) {
  if (target.field.empty())
    return Location{target.variable, kNone, program_.variable(target.variable).type};
  const Target::Found& found = target.found;
  if (found.environment != environment_ || found.record != SlotAt(target.variable).type)
    return std::nullopt;
  return Location{target.variable, found.position, found.type};
}

SqlResult<Interpreter::Location> Interpreter::Locate(const Target& target) {
  if (const std::optional<Location> known = Located(target)) return *known;
  const TypeRef record = SlotAt(target.variable).type;
  COT_ASSIGN(const auto field,
             FindField(session_, program_.variable(target.variable), record, target.field));
  target.found = {
      .environment = environment_, .record = record, .position = field.first, .type = field.second};
  return Location{target.variable, field.first, field.second};
}

/// A row is converted by its value's fields, which may be unknown before.
TypeRef Interpreter::WantedAt(const Location& at) {
  const bool composite =
      at.type.type == type_oid::kRecord || (IsOfCatalog(at.type.type) && IsComposite(at.type.type));
  return composite ? TypeRef() : at.type;
}

bool Interpreter::Takes(const Location& at, TypeRef type) const {
  const Variable& variable = program_.variable(at.variable);
  if (at.field == kNone) return variable.is_dynamic() || NeedsNoConversion(type, at.type);
  return !IsDomain(variable.type.type) && NeedsNoConversion(type, at.type);
}

SqlStatus Interpreter::Put(const Location& at, Value value) {
  if (at.field != kNone) return PutField(at, std::move(value.datum));
  const Variable& variable = program_.variable(at.variable);
  if (variable.not_null && value.datum.is_null()) {
    return Refuse("22004", fmt::format("null value cannot be assigned to variable \"{}\" declared "
                                       "NOT NULL",
                                       variable.name));
  }
  if (variable.is_record()) {
    COT_ASSIGN(value.type, RecordTypeOf(value));
  }
  Slot& slot = SlotAt(at.variable);
  if (slot.bytes > 0 || value.datum.sharers() > 0) {
    const std::size_t bytes = ChargedBytes(value.datum);
    // Measuring an array takes time.
    if (value.datum.is_array()) session_.CountSteps(bytes / 512);
    COT_TRY(Charge(at.variable, bytes));
  }
  if (variable.is_dynamic()) slot.type = value.type;
  At(at.variable) = std::move(value.datum);
  return {};
}

SqlStatus Interpreter::PutField(const Location& at, Datum value) {
  const auto field = static_cast<std::size_t>(at.field);
  Datum& record = At(at.variable);
  if (!record.is_null() && field >= record.array().elements.size())
    return Refuse("42804", "the variable's row type has changed since it was assigned");
  const std::size_t old_bytes = record.is_null() ? 0 : ChargedBytes(record.array().elements[field]);
  const std::size_t held = SlotAt(at.variable).bytes;
  const std::size_t bytes = held - std::min(held, old_bytes) + ChargedBytes(value);
  if (bytes != held) COT_TRY(Charge(at.variable, bytes));
  if (record.is_null()) {
    const RowShapePtr shape = FieldsOfType(session_, SlotAt(at.variable).type);
    record = shape->Record(Row(shape->fields().size()));
  }
  record.OwnArray().elements[field] = std::move(value);
  return {};
}

bool Interpreter::AppendsInPlace(const Binding& binding, const Location& at) {
  if (binding.array != at.variable || at.field != kNone || binding.type.type != at.type.type)
    return false;
  // A copy, and an array that was never charged, are left to Put.
  const Datum& array = At(at.variable);
  return array.sharers() == 1 && SlotAt(at.variable).bytes > 0 &&
         array.array().dimensions.size() == 1;
}

SqlStatus Interpreter::Append(int variable, Datum element) {
  Datum& array = At(variable);
  const Array::Dimension size = array.array().dimensions[0];
  const std::int64_t next = std::int64_t{size.lower} + size.length;
  if (!std::in_range<std::int32_t>(next)) return Refuse("22003", "integer out of range");
  COT_TRY(Charge(variable, SlotAt(variable).bytes + sizeof(Datum) + BytesOf(element)));
  const auto subscript = static_cast<std::int32_t>(next);
  return SetElement(&array, array.array().element, {&subscript, 1}, std::move(element), x_->call);
}

SqlResult<TypeRef> Interpreter::RecordTypeOf(std::vector<Field> fields) {
  const std::int32_t modifier = session_.record_types.ModifierOf(std::move(fields));
  if (modifier == -1) return Refuse("54000", "the session has used too many kinds of records");
  return TypeRef{.type = type_oid::kRecord, .modifier = modifier};
}

SqlResult<TypeRef> Interpreter::RecordTypeOf(const Value& value) {
  const TypeRef type = value.type;
  if (!IsComposite(type.type)) {
    if (value.datum.is_null()) return TypeRef{type_oid::kRecord};
    return Refuse("0A000", "cannot assign non-composite value to a record variable");
  }
  if (type.type != type_oid::kRecord)
    return TypeRef{BaseType(type.type, session_.NestedContext()->names.get())};
  if (type.modifier != -1 || value.datum.is_null()) return type;
  const Array& record = value.datum.array();
  if (record.row_type != 0) return TypeRef{record.row_type};
  std::vector<Field> fields;
  fields.reserve(record.fields.size());
  for (std::size_t i = 0; i < record.fields.size(); ++i) {
    fields.push_back(
        {.name = record.names != nullptr ? (*record.names)[i] : fmt::format("f{}", i + 1),
         .type = record.fields[i]});
  }
  return RecordTypeOf(std::move(fields));
}

std::vector<Value> Interpreter::FieldValues(const Value& record) const {
  const Array& array = record.datum.array();
  const bool typed = record.type != TypeRef{type_oid::kRecord} || array.row_type == 0;
  const RowShapePtr shape = FieldsOfType(session_, typed ? record.type : TypeRef{array.row_type});
  const bool known = shape != nullptr && shape->fields().size() == array.elements.size();
  std::vector<Value> out;
  out.reserve(array.elements.size());
  for (std::size_t i = 0; i < array.elements.size(); ++i) {
    out.push_back({.datum = array.elements[i],
                   .type = known ? TypeRef{shape->fields()[i].type, shape->fields()[i].modifier}
                                 : TypeRef{array.fields[i]}});
  }
  return out;
}

Task<SqlResult<Datum>> Interpreter::Convert(Value value, TypeRef to) {
  if (value.type.type == type_oid::kUnknown) value.type.type = type_oid::kText;
  if (NeedsNoConversion(value.type, to)) co_return std::move(value.datum);
  if (value.datum.is_null()) {
    if (!IsDomain(to.type)) co_return Datum();
    value.type = x_->context()->names->BaseOfDomain(to.type);
  } else if (IsComposite(to.type) && IsComposite(value.type.type)) {
    if (to == TypeRef{type_oid::kRecord}) co_return std::move(value.datum);
    if (value.type.type != BaseType(to.type, x_->call.style.names) || !IsDomain(to.type))
      co_return co_await ConvertFields(FieldValues(value), to);
  }
  const EnvironmentPtr environment = environment_;
  COT_CO_ASSIGN(const std::vector<ExprPtr>* const conversion,
                BindConversion(session_, *environment, value.type, to));
  Row input;
  input.push_back(std::move(value.datum));
  Row output;
  const Frame frame{.row = &input};
  if (!x_->TryInTurn(*conversion, frame, &output))
    COT_CO_TRY(co_await x_->Compute(conversion, frame, &output));
  co_return std::move(output[0]);
}

Task<SqlResult<Datum>> Interpreter::ConvertFields(std::vector<Value> fields, TypeRef to) {
  const RowShapePtr shape = FieldsOfType(session_, to);
  if (shape == nullptr) co_return Refuse("42704", "the variable's type no longer exists");
  COT_CO_TRY(CheckFieldCount(fields.size(), shape->fields().size()));
  fields.resize(shape->fields().size());
  Row row(fields.size());
  for (std::size_t i = 0; i < row.size(); ++i) {
    const TypeRef type{.type = shape->fields()[i].type, .modifier = shape->fields()[i].modifier};
    if (NeedsNoConversion(fields[i].type, type)) {
      row[i] = std::move(fields[i].datum);
      continue;
    }
    COT_CO_ASSIGN(row[i], co_await Convert(std::move(fields[i]), type));
  }
  Value record{.datum = shape->Record(std::move(row))};
  if (!IsDomain(to.type)) co_return std::move(record.datum);
  record.type.type = BaseType(to.type, x_->call.style.names);
  co_return co_await Convert(std::move(record), to);
}

Task<SqlStatus> Interpreter::Store(const Target* target, Value value) {
  COT_CO_ASSIGN(const Location at, Locate(*target));
  if (Takes(at, value.type)) co_return Put(at, std::move(value));
  COT_CO_ASSIGN(Datum converted, co_await Convert(std::move(value), at.type));
  const TypeRef whole = program_.variable(at.variable).type;
  if (at.field == kNone || !IsDomain(whole.type))
    co_return Put(at, {.datum = std::move(converted), .type = at.type});
  // The domain is checked before the variable changes.
  std::vector<Value> fields;
  if (!At(at.variable).is_null()) fields = FieldValues({At(at.variable), whole});
  fields.resize(FieldsOfType(session_, whole)->fields().size());
  fields[static_cast<std::size_t>(at.field)] = {.datum = std::move(converted), .type = at.type};
  COT_CO_ASSIGN(Datum record, co_await ConvertFields(std::move(fields), whole));
  co_return Put({at.variable, kNone, whole}, {.datum = std::move(record), .type = whole});
}

Task<SqlStatus> Interpreter::StoreEach(const Targets* targets, std::vector<Value> values) {
  if (!values.empty()) COT_CO_TRY(CheckFieldCount(values.size(), targets->size()));
  values.resize(targets->size());
  for (std::size_t i = 0; i < values.size(); ++i)
    COT_CO_TRY(co_await Store(&(*targets)[i], std::move(values[i])));
  co_return SqlStatus();
}

Task<SqlStatus> Interpreter::StoreRow(const Targets* targets, Row row,
                                      const std::vector<Column>* columns) {
  row.resize(columns->size());
  const Target& first = targets->front();
  const Variable& variable = program_.variable(first.variable);
  const Location whole{first.variable, kNone, variable.type};
  if (first.field.empty() && variable.is_record()) {
    std::vector<Field> fields;
    fields.reserve(columns->size());
    for (const Column& one : *columns)
      fields.push_back({one.name, one.type, one.modifier, one.collation});
    COT_CO_ASSIGN(const TypeRef type, RecordTypeOf(std::move(fields)));
    co_return Put(whole, {FieldsOfType(session_, type)->Record(std::move(row)), type});
  }
  std::vector<Value> values;
  values.reserve(row.size());
  for (std::size_t i = 0; i < row.size(); ++i)
    values.push_back({std::move(row[i]), {(*columns)[i].type, (*columns)[i].modifier}});
  if (!first.field.empty() || !IsComposite(variable.type.type))
    co_return co_await StoreEach(targets, std::move(values));
  COT_CO_ASSIGN(Datum record, co_await ConvertFields(std::move(values), variable.type));
  co_return Put(whole, {.datum = std::move(record), .type = variable.type});
}

SqlStatus Interpreter::ReportCheck(std::string_view check, SqlError error) {
  const ExtraCheck level = ExtraCheckOf(session_.settings, check);
  if (level == ExtraCheck::kError) return std::unexpected(std::move(error));
  if (level == ExtraCheck::kWarning) session_.Notice("WARNING", std::move(error));
  return {};
}

SqlStatus Interpreter::CheckFieldCount(std::size_t given, std::size_t wanted) {
  if (given == wanted) return {};
  return ReportCheck("strict_multi_assignment",
                     {.state = "42804",
                      .message = "number of source and target fields in assignment does not match",
                      .hint = "Make sure the query returns the exact list of columns."});
}

bool Interpreter::Holds(const Binding& binding) const {
  return binding.environment == environment_ &&
         std::ranges::all_of(binding.assumed, [this](const auto& assumed) {
           return slots_[static_cast<std::size_t>(assumed.first)].type == assumed.second;
         });
}

Task<SqlStatus> Interpreter::ParseFragment(const Fragment* fragment) {
  if (fragment->parsed.tree != nullptr) co_return SqlStatus();
  SqlResult<Parsed> parsed = co_await ParseText(fragment->text);
  if (!parsed) co_return std::unexpected(InExpression(std::move(parsed.error()), *fragment));
  if (parsed->statement == nullptr) co_return Refuse("42601", "missing SQL statement");
  fragment->parsed = std::move(*parsed);
  co_return SqlStatus();
}

Task<SqlResult<Value>> Interpreter::Compute(BindingPtr binding) {
  Row out;
  Task<SqlStatus> computing =
      binding->waits ? nested_.Compute(&*x_, &binding->value,
                                       {.read_only = program_.signature.read_only}, &out)
                     : x_->Compute(&binding->value, Frame{.row = &no_row_}, &out);
  SqlStatus done = co_await std::move(computing);
  x_->Reset();
  COT_CO_TRY(std::move(done));
  co_return Value{.datum = std::move(out[0]), .type = binding->type};
}

Task<SqlResult<Value>> Interpreter::EvaluateQuery(const Fragment* expression) {
  SqlResult<Ready> ready = co_await PrepareFixed(expression);
  if (!ready) co_return std::unexpected(InExpression(std::move(ready.error()), *expression));
  const std::vector<Column>& columns = ready->statement->columns;
  if (columns.size() != 1) {
    co_return Refuse("42601", fmt::format("query \"{}\" returned {} columns", expression->shown(),
                                          columns.size()));
  }
  COT_CO_ASSIGN(NestedResult result, co_await RunReady(&*ready, 2, {}));
  if (result.rows.size() > 1) co_return Refuse("21000", "query returned more than one row");
  co_return Value{.datum = result.rows.empty() ? Datum() : std::move(result.rows[0][0]),
                  .type = {.type = columns[0].type, .modifier = columns[0].modifier}};
}

bool Interpreter::Try(const op::Assign& assign) {
  const Binding* const binding = assign.value->binding.get();
  if (binding == nullptr || binding->value.empty() || binding->waits || !Holds(*binding))
    return false;
  // An integer or a Boolean needs no conversion and no memory, so it goes straight to its variable.
  const Variable& variable = program_.variable(assign.target.variable);
  const Oid type = variable.type.type;
  if ((type == type_oid::kBool || type == type_oid::kInt4 || type == type_oid::kInt8) &&
      binding->type.type == type && !variable.not_null && binding->elementary &&
      x_->TryAssign(*binding->value[0], &At(assign.target.variable))) {
    return true;
  }
  const std::optional<Location> at = Located(assign.target);
  if (!at || binding->wanted != WantedAt(*at) || !Takes(*at, binding->type)) return false;
  const bool appends = AppendsInPlace(*binding, *at);
  const Binding& source = appends ? *binding->element : *binding;
  Value value{.type = binding->type};
  if (!source.elementary || !x_->TryAssign(*source.value[0], &value.datum)) {
    const bool computed = x_->TryInTurn(source.value, Frame{.row = &no_row_}, &computed_);
    // What it has learned of an array holds only until a variable changes.
    if (!x_->lists.empty() || x_->system_rows != nullptr) x_->Reset();
    if (!computed) return false;
    value.datum = std::exchange(computed_[0], {});
    if (settings_revision_ != session_.settings.revision()) Refresh();
  }
  if (appends) return Append(at->variable, std::move(value.datum)).has_value();
  return Put(*at, std::move(value)).has_value();
}

Task<SqlStatus> Interpreter::Perform(const op::Assign* assign) {
  const Fragment& expression = *assign->value;
  COT_CO_ASSIGN(const Location at, Locate(assign->target));
  BindingPtr binding = expression.binding;
  if (binding == nullptr || !Holds(*binding) ||
      (!binding->value.empty() && binding->wanted != WantedAt(at))) {
    COT_CO_TRY(co_await ParseFragment(&expression));
    session_.CountSteps(SessionState::kCallSteps);
    SqlResult<BindingPtr> bound = BindSimple(call(), expression, environment_, WantedAt(at));
    if (!bound) co_return std::unexpected(InExpression(std::move(bound.error()), expression));
    expression.binding = binding = std::move(*bound);
  }
  const bool simple = binding != nullptr && !binding->value.empty();
  if (simple && AppendsInPlace(*binding, at)) {
    COT_CO_ASSIGN(Value element, co_await Compute(binding->element));
    co_return Append(at.variable, std::move(element.datum));
  }
  Task<SqlResult<Value>> evaluation = simple ? Compute(binding) : EvaluateQuery(&expression);
  COT_CO_ASSIGN(Value value, co_await std::move(evaluation));
  if (at.field == kNone && Takes(at, value.type)) co_return Put(at, std::move(value));
  Refresh();
  co_return co_await Store(&assign->target, std::move(value));
}

Task<SqlStatus> Interpreter::Perform(const op::Move* move) {
  return Store(&move->target, TakeValue(move->from));
}

bool Interpreter::Try(const op::Clear& clear) {
  TakeValue(clear.variable);
  SlotAt(clear.variable).type = program_.variable(clear.variable).type;
  return true;
}

bool Interpreter::Try(const op::AssignPart& assign) {
  std::array<std::int32_t, 6> buffer{};
  if (assign.subscripts.empty() || assign.subscripts.size() > buffer.size()) return false;
  const auto subscripts = std::span(buffer).first(assign.subscripts.size());
  for (std::size_t i = 0; i < subscripts.size(); ++i) {
    const Datum& subscript = At(assign.subscripts[i]);
    if (subscript.is_null()) return false;
    subscripts[i] = static_cast<std::int32_t>(subscript.integer());
  }
  const int variable = assign.base.variable;
  Datum& array = At(variable);
  // Perform counts the memory and the time of a copy, and of more than one new element.
  if (array.sharers() != 1 || SlotAt(variable).bytes == 0) return false;
  const Datum* const old = ElementAt(array.array(), subscripts);
  const std::vector<Array::Dimension>& sizes = array.array().dimensions;
  const bool appends = sizes.size() == 1 && subscripts.size() == 1 &&
                       subscripts[0] == std::int64_t{sizes[0].lower} + sizes[0].length;
  if (old == nullptr && !appends) return false;
  const std::size_t held = SlotAt(variable).bytes;
  const std::size_t bytes =
      (old == nullptr ? held + sizeof(Datum) : held - std::min(held - 1, BytesOf(*old))) +
      BytesOf(At(assign.value));
  if (bytes != held && !Charge(variable, bytes)) return false;
  const Oid element = SlotAt(assign.value).type.type;
  if (!SetElement(&array, element, subscripts, At(assign.value), x_->call)) return false;
  TakeValue(assign.value);
  return true;
}

Task<SqlStatus> Interpreter::Perform(const op::AssignPart* assign) {
  BindingPtr binding = assign->path->binding;
  if (binding == nullptr || !Holds(*binding)) {
    COT_CO_TRY(co_await ParseFragment(assign->path));
    COT_CO_ASSIGN(binding, BindPart(call(), *assign, environment_));
    assign->path->binding = binding;
  }
  COT_CO_ASSIGN(Value value, co_await Compute(binding));
  TakeValue(assign->value);
  Refresh();
  co_return co_await Store(&assign->base, std::move(value));
}

}  // namespace coterie::sql::plpgsql
