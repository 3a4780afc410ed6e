// Checks the expressions that a peer has sent, and chooses how each is evaluated. Evaluation relies
// on the number and the forms of the arguments.

#include <algorithm>

#include "sql/types/names.h"
#include "sql/types/scan/bloom_filter.h"
#include "sql/types/scan/scan_expression.h"
#include "sql/types/times.h"

namespace coterie::sql {

namespace {

using PushedExpression = pushdown::Expression;
using CompiledStep = ScanExpression::Step;

/// Takes one stored value off the front; nullopt: there is none.
std::optional<std::string_view> TakeStoredValue(Oid type, Form form, std::string_view& bytes) {
  const std::string_view all = bytes;
  if (!PassOverStored(type, form, bytes)) return std::nullopt;
  return all.substr(0, all.size() - bytes.size());
}

bool IsBooleanExpression(const ScanExpression* e) { return e->form == Form::kBoolean; }

bool CheckInList(std::string_view elements, ScanExpression& e) {
  const ScanExpression& left = *e.arguments[0];
  if (!IsComparedInScans(left.form)) return false;
  for (std::size_t count = 0; !elements.empty(); ++count) {
    const auto stored = TakeStoredValue(left.type, left.form, elements);
    if (!stored || count == ScanEvaluator::kListMax) return false;
    const ScanValue value = ScanValueOf(left.form, *stored);
    if (value.is_failed()) return false;
    e.has_null = e.has_null || value.is_null();
    if (value.is_present()) e.list.push_back(value);
  }
  return true;
}

/// CASE and COALESCE.
bool CheckChoice(const ScanExpression& e) {
  for (std::size_t i = 0; i < e.arguments.size(); ++i) {
    const bool tests = e.step == CompiledStep::kCase && i % 2 == 0 && i + 1 < e.arguments.size();
    if (e.arguments[i]->form != (tests ? Form::kBoolean : e.form)) return false;
  }
  return true;
}

/// Turns the comparison of a date with a constant timestamp into one with that timestamp's day.
void CompareByDay(std::uint32_t orders, ScanExpression& e) {
  ScanExpression& right = *e.arguments[1];
  if (right.step != CompiledStep::kConstant || !right.value.is_present()) return;
  const std::int64_t time = right.value.integer();
  if (!IsFiniteTimestamp(time)) return;
  const std::int64_t past_midnight = time % kMicrosecondsADay;
  right.value = ScanValue::OfInteger(time / kMicrosecondsADay - (past_midnight < 0 ? 1 : 0));
  e.step = CompiledStep::kCompare;
  // After midnight, the same day counts as an earlier one.
  e.number = past_midnight == 0 ? orders : (orders & 5) | (orders & 1) << 1;
}

void ChooseFastCall(ScanExpression& e) {
  const Function& function = *e.function;
  const bool like = function.name == "textlike" || function.name == "bpcharlike";
  e.negated = function.name == "textnlike" || function.name == "bpcharnlike";
  if (like || e.negated) {
    const ScanExpression& pattern = *e.arguments[1];
    if (pattern.step == CompiledStep::kConstant && pattern.value.is_present())
      e.pattern = PlainLikePattern::Of(pattern.value.bytes());
    if (e.pattern) e.step = CompiledStep::kLike;
  } else if (const std::uint32_t orders = DateComparisonOf(function); orders != 0) {
    CompareByDay(orders, e);
  } else if (e.form == Form::kNumeric) {
    e.arithmetic = NumericArithmeticOf(function.oid);
    if (e.arithmetic != Arithmetic::kNone) e.step = CompiledStep::kNumericArithmetic;
  } else {
    e.arithmetic = IntegerArithmeticOf(function);
    if (e.arithmetic != Arithmetic::kNone) e.step = CompiledStep::kIntegerArithmetic;
  }
}

bool CheckScanCall(ScanExpression& e) {
  e.function = FindFunction(e.number);
  if (e.function == nullptr || !IsCalledInScans(*e.function) || e.function->result != e.type)
    return false;
  const auto has_form = [](const ScanExpression* given, Oid declared) {
    return given->form == FormOf(declared);
  };
  if (!std::ranges::equal(e.arguments, e.function->arguments, has_form)) return false;
  ChooseFastCall(e);
  return true;
}

bool CheckScanCast(ScanExpression& e) {
  const Oid from = e.arguments[0]->type;
  if (e.number > static_cast<std::uint32_t>(CastContext::kExplicit) ||
      !IsCastInScans(from, e.type, e.modifier, static_cast<CastContext>(e.number))) {
    return false;
  }
  if (e.modifier != -1) return true;
  const bool narrow = from == type_oid::kInt2 || from == type_oid::kInt4;
  if ((narrow && e.type == type_oid::kInt8) ||
      (from == type_oid::kVarchar && e.type == type_oid::kText)) {
    e.step = CompiledStep::kSameValue;
  } else if ((narrow || from == type_oid::kInt8) && e.type == type_oid::kNumeric) {
    e.step = CompiledStep::kIntegerToNumeric;
  } else if (from == type_oid::kBpchar && e.type == type_oid::kText) {
    e.step = CompiledStep::kTrimBlanks;
  }
  return true;
}

/// Of the kinds whose value is boolean.
bool CheckPredicate(const PushedExpression& source, ScanExpression& e) {
  const std::size_t count = e.arguments.size();
  const bool of_booleans = std::ranges::all_of(e.arguments, IsBooleanExpression);
  const Form first = count == 0 ? Form::kUnordered : e.arguments[0]->form;
  switch (source.kind()) {
    case PushedExpression::COMPARE:
    case PushedExpression::DISTINCT:
      e.step = source.kind() == PushedExpression::COMPARE ? CompiledStep::kCompare
                                                          : CompiledStep::kDistinct;
      return count == 2 && IsComparedInScans(first) && e.arguments[1]->form == first;
    case PushedExpression::AND:
    case PushedExpression::OR:
      e.step = source.kind() == PushedExpression::AND ? CompiledStep::kAnd : CompiledStep::kOr;
      return of_booleans;
    case PushedExpression::NOT:
    case PushedExpression::IS_TRUE:
      e.step = source.kind() == PushedExpression::NOT ? CompiledStep::kNot : CompiledStep::kIsTrue;
      return count == 1 && of_booleans;
    case PushedExpression::IS_NULL:
      e.step = CompiledStep::kIsNull;
      return count == 1;
    case PushedExpression::IN_LIST:
      e.step = CompiledStep::kInList;
      return count == 1 && CheckInList(source.value(), e);
    case PushedExpression::IN_FILTER:
      e.step = CompiledStep::kInFilter;
      e.filter = source.value();
      return count == 1 && e.filter.size() >= bloom::kWordBytes &&
             (first == Form::kInteger || first == Form::kText || first == Form::kPaddedText);
    default:
      return false;
  }
}

}  // namespace

ScanExpression* ScanEvaluator::CompileCondition(const pushdown::Expression& source, int depth) {
  ScanExpression* const out = Compile(source, depth);
  return out != nullptr && out->form == Form::kBoolean ? out : nullptr;
}

ScanExpression* ScanEvaluator::Compile(const pushdown::Expression& source, int depth) {
  if (depth > kDepthMax || expressions_.size() >= kExpressionsMax) return nullptr;
  ScanExpression& e = expressions_.emplace_back();
  e.type = source.type();
  e.form = FormOf(e.type);
  e.number = source.number();
  e.modifier = source.modifier();
  for (const pushdown::Expression& argument : source.arguments()) {
    ScanExpression* const compiled = Compile(argument, depth + 1);
    if (compiled == nullptr) return nullptr;
    e.arguments.push_back(compiled);
  }
  if (!Check(source, e)) return nullptr;
  if (e.step != CompiledStep::kColumn) return &e;
  // All uses of a column share its values.
  return &*std::ranges::find_if(expressions_, [&](const ScanExpression& other) {
    return other.step == e.step && other.number == e.number && other.type == e.type;
  });
}

bool ScanEvaluator::Check(const pushdown::Expression& source, ScanExpression& e) const {
  switch (source.kind()) {
    case PushedExpression::COLUMN:
      e.step = CompiledStep::kColumn;
      return e.number < batch_.columns() && batch_.FormAt(e.number) == e.form;
    case PushedExpression::CONSTANT:
      if (!IsOneStoredValue(e.type, e.form, source.value())) return false;
      e.value = ScanValueOf(e.form, source.value());
      return !e.value.is_failed();
    case PushedExpression::CASE:
    case PushedExpression::COALESCE:
      e.step =
          source.kind() == PushedExpression::CASE ? CompiledStep::kCase : CompiledStep::kCoalesce;
      return CheckChoice(e);
    case PushedExpression::CALL:
      e.step = CompiledStep::kCall;
      return CheckScanCall(e);
    case PushedExpression::CAST:
      e.step = CompiledStep::kCast;
      return e.arguments.size() == 1 && CheckScanCast(e);
    default:
      return e.form == Form::kBoolean && CheckPredicate(source, e);
  }
}

}  // namespace coterie::sql
