#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/knob.h"
#include "sql/guard.h"
#include "sql/plan/expression.h"
#include "sql/run/constraints/type_checks.h"
#include "sql/run/costly_calls.h"
#include "sql/run/execution.h"
#include "sql/run/integer_operations.h"
#include "sql/run/spill/value_set.h"
#include "sql/types/forms.h"
#include "sql/types/names.h"
#include "sql/types/scan/scan_functions.h"
#include "sql/types/small_numeric.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

using Kind = Expr::Kind;

/// A condition's value. Like integers, conditions pass between operators without a Datum.
enum class Verdict : std::uint8_t { kFalse, kTrue, kNull };

Verdict ToVerdict(bool holds) { return holds ? Verdict::kTrue : Verdict::kFalse; }
Verdict ToVerdict(const Datum& value) {
  return value.is_null() ? Verdict::kNull : ToVerdict(value.boolean());
}

/// The value of a constant, a variable or a column; null: it is another expression.
[[gnu::always_inline]] inline const Datum* FindLeaf(const Expr& e, const Frame& frame,
                                                    const Execution& x) {
  if (e.kind == Kind::kParameter) return &x.parameters[static_cast<std::size_t>(e.place.slot)];
  if (e.kind == Kind::kConstant) return &e.value;
  if (e.kind == Kind::kBound) return &x.bound[e.place.slot];
  if (e.kind != Kind::kSlot) return nullptr;
  const Frame* at = &frame;
  for (int depth = e.place.depth; depth > 0; --depth) at = at->outer;
  return &(*at->row)[static_cast<std::size_t>(e.place.slot)];
}

const Datum& PartOfValue(const Expr& e, const Datum& whole, const Frame& frame, Execution& x);
bool ComputeInteger(const Expr& e, const Frame& frame, Execution& x, std::int64_t* out);
Verdict EvaluateCondition(const Expr& e, const Frame& frame, Execution& x);

/// The value where it is kept, or in `scratch`: comparing two texts copies neither.
const Datum& Look(const Expr& e, const Frame& frame, Execution& x, Datum& scratch) {
  if (const Datum* const leaf = FindLeaf(e, frame, x)) return *leaf;
  if ((e.kind == Kind::kField || e.kind == Kind::kSubscript) && HasStack()) {
    if (const Datum* const whole = FindLeaf(*e.arguments[0], frame, x))
      return PartOfValue(e, *whole, frame, x);
  }
  scratch = Evaluate(e, frame, x);
  return scratch;
}

bool UnboxInteger(const Datum& value, std::int64_t* out) {
  if (!value.is_null()) *out = value.integer();
  return !value.is_null();
}

/// False: it is NULL, or the evaluation has stopped.
[[gnu::always_inline]] inline bool EvaluateInteger(const Expr& e, const Frame& frame, Execution& x,
                                                   std::int64_t* out) {
  const Datum* const leaf = FindLeaf(e, frame, x);
  return leaf != nullptr ? UnboxInteger(*leaf, out) : ComputeInteger(e, frame, x, out);
}

Datum Take(SqlResult<Datum> result, Execution& x) {
  if (result) return std::move(*result);
  x.Fail(std::move(result.error()));
  return {};
}

/// A function or a cast, which Compute runs off the reactor if it may take long.
Datum ApplyOrAsk(const Expr& e, std::span<const Datum> arguments, const Frame& frame,
                 Execution& x) {
  const bool leaves = x.may_pause() ? IsCostly(e, arguments) : x.yields && IsSlowCall(e);
  if (!leaves) return Take(Apply(e, arguments, x.call), x);
  x.Ask(e, frame, Row(arguments.begin(), arguments.end()));
  return {};
}

/// The result of a strict operation whose argument `at` is NULL. The later arguments still have
/// their effects, unless the NULL is a constant, for which PostgreSQL drops the whole call.
Datum NullAfterEffects(const Expr& e, std::size_t at, const Frame& frame, Execution& x) {
  if (e.arguments[at]->kind == Kind::kConstant) return {};
  for (const ExprPtr& later : std::span(e.arguments).subspan(at + 1)) {
    if (!x.stopped() && (IsVolatile(*later) || HasRoutineCall(*later))) Evaluate(*later, frame, x);
  }
  return {};
}

bool IsIntegerArithmetic(const Expr& e) {
  if (e.kind == Kind::kCast) return IsPlainInteger(e.type) && IsPlainInteger(e.compared);
  return e.kind == Kind::kCall && IntegerOperationOf(e.call.function->oid) != Arithmetic::kNone;
}

/// Leaves a rare case, and the wording of its error, to the function or the cast itself.
[[gnu::noinline]] bool ApplyToIntegers(const Expr& e, std::int64_t a, std::int64_t b, Execution& x,
                                       std::int64_t* out) {
  return UnboxInteger(Take(Apply(e, std::array{Datum(a), Datum(b)}, x.call), x), out);
}

[[gnu::noinline]] bool LookAtInteger(const Expr& e, const Frame& frame, Execution& x,
                                     std::int64_t* out) {
  Datum scratch;
  const Datum& value = Look(e, frame, x, scratch);
  return !x.stopped() && UnboxInteger(value, out);
}

[[gnu::always_inline]] inline bool FinishArithmetic(const Expr& e, Arithmetic operation,
                                                    std::int64_t a, std::int64_t b, Execution& x,
                                                    std::int64_t* out) {
  const std::optional<std::int64_t> result = CombineIntegers(operation, a, b);
  if (!result || !FitsPlainInteger(e.type, *result)) return ApplyToIntegers(e, a, b, x, out);
  *out = *result;
  return true;
}

/// `operation` is kNone for a cast.
[[gnu::noinline]] bool ComputeNestedInteger(const Expr& e, Arithmetic operation, const Frame& frame,
                                            Execution& x, std::int64_t* out) {
  if (!HasStack()) return LookAtInteger(e, frame, x, out);
  x.Spend(Execution::kStepWork);
  if (!EvaluateInteger(*e.arguments[0], frame, x, out)) {
    NullAfterEffects(e, 0, frame, x);
    return false;
  }
  const std::int64_t a = *out;
  if (operation == Arithmetic::kNone)
    return FitsPlainInteger(e.type, a) || ApplyToIntegers(e, a, 0, x, out);
  return EvaluateInteger(*e.arguments[1], frame, x, out) &&
         FinishArithmetic(e, operation, a, *out, x, out);
}

// Most operands are leaves. All else is left to tail calls, so that those need no stack frame.
[[gnu::flatten]] bool ComputeInteger(const Expr& e, const Frame& frame, Execution& x,
                                     std::int64_t* out) {
  if (e.kind == Kind::kCast && IsIntegerArithmetic(e))
    return ComputeNestedInteger(e, Arithmetic::kNone, frame, x, out);
  const Arithmetic operation =
      e.kind == Kind::kCall ? IntegerOperationOf(e.call.function->oid) : Arithmetic::kNone;
  if (operation == Arithmetic::kNone) return LookAtInteger(e, frame, x, out);
  const Datum* const b = FindLeaf(*e.arguments[1], frame, x);
  const Datum* const a = b == nullptr ? nullptr : FindLeaf(*e.arguments[0], frame, x);
  if (a == nullptr || !a->is_integer() || !b->is_integer())
    return ComputeNestedInteger(e, operation, frame, x, out);
  return FinishArithmetic(e, operation, a->integer(), b->integer(), x, out);
}

/// A sum, difference or product of numerics. Short ones are neither copied nor checked for cost.
Datum EvaluateArithmetic(const Expr& e, Arithmetic arithmetic, const Frame& frame, Execution& x) {
  Datum left_scratch, right_scratch;
  const Datum& left = Look(*e.arguments[0], frame, x, left_scratch);
  if (x.stopped()) return {};
  if (left.is_null()) return NullAfterEffects(e, 0, frame, x);
  const Datum& right = Look(*e.arguments[1], frame, x, right_scratch);
  if (x.stopped() || right.is_null()) return {};
  const auto a = SmallNumericAt(left.text()), b = SmallNumericAt(right.text());
  if (const auto out = a && b ? CombineSmall(arithmetic, *a, *b) : std::nullopt)
    return Datum(PackUnits(out->units, out->scale));
  return ApplyOrAsk(e, std::array{left, right}, frame, x);
}

Datum EvaluateCall(const Expr& e, const Frame& frame, Execution& x) {
  if (e.type == type_oid::kNumeric && e.session == nullptr) {
    const Arithmetic arithmetic = NumericArithmeticOf(e.call.function->oid);
    if (arithmetic != Arithmetic::kNone) return EvaluateArithmetic(e, arithmetic, frame, x);
  }
  std::array<Datum, 4> few;
  Row many;
  if (e.arguments.size() > few.size()) many.resize(e.arguments.size());
  const std::span<Datum> values =
      many.empty() ? std::span(few).first(e.arguments.size()) : std::span(many);
  const bool strict = e.session != nullptr ? e.session->strict : e.call.function->strict;
  for (std::size_t i = 0; i < values.size(); ++i) {
    values[i] = Evaluate(*e.arguments[i], frame, x);
    if (x.stopped()) return {};
    const bool gathered = e.call.gather_last && i + 1 >= e.call.function->arguments.size();
    if (strict && values[i].is_null() && !gathered) return NullAfterEffects(e, i, frame, x);
  }
  if (e.session == nullptr) return ApplyOrAsk(e, values, frame, x);
  if (e.session->call != nullptr) return Take(e.session->call(values, x), x);
  x.Ask(e, frame,
        Row(std::make_move_iterator(values.begin()), std::make_move_iterator(values.end())));
  return {};
}

Datum EvaluateVolatileCall(const Expr& e, const Frame& frame, Execution& x) {
  if (const Datum* const before = x.Repeated(e)) return *before;
  Datum out = EvaluateCall(e, frame, x);
  if (!x.stopped()) x.NoteVolatile(e, out);
  return out;
}

Datum EvaluateSessionCall(const Expr& e, const Frame& frame, Execution& x) {
  if (e.session->call != nullptr) {
    // An evaluation that has waited for a later nextval starts over.
    const bool varies =
        IsVolatileCall(e) || e.session->name == "currval" || e.session->name == "lastval";
    return varies ? EvaluateVolatileCall(e, frame, x) : EvaluateCall(e, frame, x);
  }
  const Datum* const answer = x.Answer(e, frame);
  return answer != nullptr ? *answer : EvaluateCall(e, frame, x);
}

[[gnu::always_inline]] inline Verdict CompareOperands(const Expr& e, const Datum& left,
                                                      const Datum& right, Execution& x) {
  if (left.is_null() || right.is_null()) return Verdict::kNull;
  if (left.is_integer() && e.compared != type_oid::kChar) {
    const std::int64_t a = left.integer(), b = right.integer();
    return ToVerdict(Holds(e.comparison, a < b ? -1 : static_cast<int>(a > b)));
  }
  if (e.compared != type_oid::kText)
    return ToVerdict(Holds(e.comparison, Compare(e.compared, left, right)));
  const std::string_view text = left.text();
  x.Spend(text.size());
  return ToVerdict(Holds(e.comparison, text.compare(right.text())));
}

Verdict EvaluateComparison(const Expr& e, const Frame& frame, Execution& x) {
  Datum left_scratch, right_scratch;
  const Datum& left = Look(*e.arguments[0], frame, x, left_scratch);
  if (x.stopped()) return Verdict::kNull;
  const Datum& right = Look(*e.arguments[1], frame, x, right_scratch);
  if (x.stopped()) return Verdict::kNull;
  if (e.kind == Kind::kCompare) return CompareOperands(e, left, right, x);
  const bool distinct = left.is_null() || right.is_null() ? left.is_null() != right.is_null()
                                                          : Compare(e.compared, left, right) != 0;
  return ToVerdict(distinct == (e.kind == Kind::kIsDistinct));
}

/// AND and OR [PG15 §9.1]: `decides` is the value that settles it.
Verdict EvaluateLogic(const Expr& e, const Frame& frame, Execution& x, bool decides) {
  Verdict out = ToVerdict(!decides);
  for (const ExprPtr& argument : e.arguments) {
    const Verdict one = EvaluateCondition(*argument, frame, x);
    if (one == ToVerdict(decides) || x.stopped()) return one;
    if (one == Verdict::kNull) out = one;
  }
  return out;
}

bool IsUnboxedCondition(const Expr& e) {
  if (e.kind == Kind::kCompare) return IsPlainInteger(e.compared);
  return e.kind == Kind::kAnd || e.kind == Kind::kOr || e.kind == Kind::kNot;
}

[[gnu::noinline]] Verdict LookAtCondition(const Expr& e, const Frame& frame, Execution& x) {
  Datum scratch;
  const Datum& value = Look(e, frame, x, scratch);
  return x.stopped() ? Verdict::kNull : ToVerdict(value);
}

[[gnu::always_inline]] inline Verdict CompareIntegerOperands(const Expr& e, const Frame& frame,
                                                             Execution& x) {
  std::int64_t a = 0, b = 0;
  const bool has_left = EvaluateInteger(*e.arguments[0], frame, x, &a);
  if (!has_left && x.stopped()) return Verdict::kNull;
  if (!EvaluateInteger(*e.arguments[1], frame, x, &b) || !has_left) return Verdict::kNull;
  return ToVerdict(Holds(e.comparison, a < b ? -1 : static_cast<int>(a > b)));
}

/// kNull also if the evaluation has stopped.
Verdict EvaluateCondition(const Expr& e, const Frame& frame, Execution& x) {
  x.Spend(Execution::kStepWork);
  if (e.kind == Kind::kCompare) {
    if (IsPlainInteger(e.compared)) return CompareIntegerOperands(e, frame, x);
    const Datum* const right = FindLeaf(*e.arguments[1], frame, x);
    const Datum* const left = FindLeaf(*e.arguments[0], frame, x);
    if (left != nullptr && right != nullptr) return CompareOperands(e, *left, *right, x);
  } else if ((e.kind == Kind::kIsNull || e.kind == Kind::kIsNotNull) && !e.joined) {
    if (const Datum* const leaf = FindLeaf(*e.arguments[0], frame, x))
      return ToVerdict(leaf->is_null() == (e.kind == Kind::kIsNull));
  } else if (IsUnboxedCondition(e) && (HasStack() || e.arguments.empty())) {
    if (e.kind != Kind::kNot) return EvaluateLogic(e, frame, x, e.kind == Kind::kOr);
    const Verdict inner = EvaluateCondition(*e.arguments[0], frame, x);
    return inner == Verdict::kNull ? inner : ToVerdict(inner == Verdict::kFalse);
  }
  return LookAtCondition(e, frame, x);
}

Datum EvaluateTest(const Expr& e, const Frame& frame, Execution& x) {
  Datum scratch;
  const Datum& value = Look(*e.arguments[0], frame, x, scratch);
  if (x.stopped()) return {};
  if (e.joined && !value.is_null()) {
    const bool null = e.kind == Kind::kIsNull;
    return Datum(std::ranges::all_of(value.array().elements,
                                     [&](const Datum& field) { return field.is_null() == null; }));
  }
  const auto is = [&](bool wanted) { return !value.is_null() && value.boolean() == wanted; };
  switch (e.kind) {
    case Kind::kIsNull:
      return Datum(value.is_null());
    case Kind::kIsNotNull:
      return Datum(!value.is_null());
    case Kind::kIsTrue:
      return Datum(is(true));
    case Kind::kIsNotTrue:
      return Datum(!is(true));
    case Kind::kIsFalse:
      return Datum(is(false));
    default:
      return Datum(!is(false));
  }
}

Datum EvaluateCase(const Expr& e, const Frame& frame, Execution& x) {
  std::size_t i = 0;
  for (; i + 1 < e.arguments.size(); i += 2) {
    const Verdict condition = EvaluateCondition(*e.arguments[i], frame, x);
    if (x.stopped()) return {};
    if (condition == Verdict::kTrue) return Evaluate(*e.arguments[i + 1], frame, x);
  }
  return i < e.arguments.size() ? Evaluate(*e.arguments[i], frame, x) : Datum();
}

/// COALESCE, GREATEST and LEAST: NULLs count for nothing.
Datum EvaluateChoice(const Expr& e, const Frame& frame, Execution& x) {
  Datum best;
  for (const ExprPtr& argument : e.arguments) {
    Datum value = Evaluate(*argument, frame, x);
    if (x.stopped()) return {};
    if (value.is_null()) continue;
    if (e.kind == Kind::kCoalesce) return value;
    const int order = best.is_null() ? 0 : Compare(e.type, value, best);
    if (best.is_null() || (e.kind == Kind::kGreatest ? order > 0 : order < 0)) {
      best = std::move(value);
    }
  }
  return best;
}

Datum EvaluateArray(const Expr& e, const Frame& frame, Execution& x) {
  constexpr std::size_t kDimensionsMax = 6;
  Array out{.element = e.kind == Kind::kRecord ? 0 : ElementOf(e.type)};
  for (const ExprPtr& argument : e.arguments) {
    Datum value = Evaluate(*argument, frame, x);
    if (x.stopped()) return {};
    if (!e.joined) {
      out.elements.push_back(std::move(value));
      continue;
    }
    const Array none;
    const Array& part = value.is_null() ? none : value.array();
    if (&argument == e.arguments.data()) out.dimensions = part.dimensions;
    if (part.dimensions.size() != out.dimensions.size() ||
        !std::ranges::equal(part.dimensions, out.dimensions, {}, &Array::Dimension::length,
                            &Array::Dimension::length)) {
      x.Fail({.state = "2202E",
              .message = "multidimensional arrays must have array expressions with matching "
                         "dimensions"});
      return {};
    }
    std::ranges::copy(part.elements, std::back_inserter(out.elements));
  }
  if (e.kind == Kind::kRecord) {
    for (const ExprPtr& argument : e.arguments) out.fields.push_back(argument->type);
    out.names = e.names;
    if (IsRowType(e.type)) out.row_type = e.type;
  } else if (out.dimensions.size() >= kDimensionsMax) {
    x.Fail({.state = "54000", .message = "number of array dimensions exceeds the maximum (6)"});
  } else if (!out.elements.empty()) {
    out.dimensions.insert(out.dimensions.begin(),
                          {.length = static_cast<std::int32_t>(e.arguments.size())});
  }
  return Datum(std::move(out));
}

/// a[1][2]: null outside of it, or with another number of subscripts.
const Datum* FindElement(const Expr& e, const Datum& array, const Frame& frame, Execution& x) {
  std::size_t at = 0;
  for (std::size_t i = 1; i < e.arguments.size(); ++i) {
    std::int64_t index = 0;
    if (!EvaluateInteger(*e.arguments[i], frame, x, &index) || array.is_null()) return nullptr;
    const std::vector<Array::Dimension>& sizes = array.array().dimensions;
    if (sizes.size() + 1 != e.arguments.size()) return nullptr;
    const std::int64_t offset = index - sizes[i - 1].lower;
    if (offset < 0 || offset >= sizes[i - 1].length) return nullptr;
    at = at * static_cast<std::size_t>(sizes[i - 1].length) + static_cast<std::size_t>(offset);
  }
  return &array.array().elements[at];
}

const Datum* FindRecordField(const Expr& e, const Datum& record, Execution& x) {
  if (record.is_null()) return nullptr;
  // The type may have been altered since the value was stored in another session's table.
  const Array& fields = record.array();
  const auto at = static_cast<std::size_t>(e.place.slot);
  if (at < fields.elements.size() && (at >= fields.fields.size() || fields.fields[at] == e.type ||
                                      FormOf(fields.fields[at]) == FormOf(e.type))) {
    return &fields.elements[at];
  }
  x.Fail({.state = "42804",
          .message = fmt::format("attribute {} of the record has the wrong type", at + 1)});
  return nullptr;
}

const Datum& PartOfValue(const Expr& e, const Datum& whole, const Frame& frame, Execution& x) {
  static const Datum null;
  const Datum* const part =
      e.kind == Kind::kField ? FindRecordField(e, whole, x) : FindElement(e, whole, frame, x);
  return part != nullptr ? *part : null;
}

/// Whether it asks if a value is in a list that is the same for all rows.
bool IsLookup(const Expr& e) {
  const Expr& list = *e.arguments[1];
  const bool same = list.kind == Kind::kConstant || list.kind == Kind::kParameter ||
                    (list.kind == Kind::kSubquery && list.constant);
  return same && e.call.function == nullptr && e.compared != type_oid::kRecord &&
         e.comparison == (e.kind == Kind::kAny ? Comparison::kEqual : Comparison::kNotEqual);
}

const Execution::Values& KeepValues(const Expr& e, const Array& list, Execution& x) {
  Execution::Values& out = x.lists[&e];
  for (const Datum& one : list.elements) {
    if (one.is_null()) {
      out.has_null = true;
      continue;
    }
    std::string key;
    AppendKey(e.compared, one, false, key);
    out.keys.insert(std::move(key));
  }
  return out;
}

Datum LookUp(const Expr& e, const Datum& value, const Execution::Values& among) {
  const bool is_there = e.kind == Kind::kAny;
  std::string key;
  if (!value.is_null()) AppendKey(e.compared, value, false, key);
  if (!value.is_null() && among.keys.contains(key)) return Datum(is_there);
  return value.is_null() || among.has_null ? Datum() : Datum(!is_there);
}

/// The same among the values of a subquery that has spilled.
Datum LookUpSpilled(const Expr& e, const Datum& value, const Frame& frame, Execution& x) {
  if (value.is_null()) return {};
  const ValueSet& among = *x.value_sets.at(e.arguments[1].get());
  std::string key;
  AppendKey(e.compared, value, false, key);
  const Datum* const answer = x.Answer(e, frame);
  const std::optional<bool> found = answer != nullptr ? answer->boolean() : among.TryContains(key);
  if (!found) x.Ask(e, frame, {Datum(std::move(key))});
  if (!found || (!*found && among.has_null())) return {};
  return Datum(*found == (e.kind == Kind::kAny));
}

/// (a, b) = (c, d) and the other comparisons: NULL where the result rests on one.
Datum CompareFields(Comparison comparison, const Array& a, const Array& b) {
  const bool orders = comparison != Comparison::kEqual && comparison != Comparison::kNotEqual;
  bool unknown = false;
  for (std::size_t i = 0; i < a.elements.size(); ++i) {
    const Datum &left = a.elements[i], &right = b.elements[i];
    if (left.is_null() || right.is_null()) {
      if (orders) return {};
      unknown = true;
    } else if (const int order = Compare(b.fields[i], left, right); order != 0) {
      return Datum(Holds(comparison, order));
    }
  }
  return unknown ? Datum() : Datum(Holds(comparison, 0));
}

/// x LIKE ANY (array) may read a long x for each of many elements, so it yields between them. It
/// resumes with the elements that are left, and a NULL if an answer so far was unknown.
void PauseQuantified(const Expr& e, const Datum& left, std::span<const Datum> rest, bool unknown,
                     Execution& x) {
  Array array;
  array.elements.assign(rest.begin(), rest.end());
  if (unknown) array.elements.emplace_back();
  x.Pause(e, {left, Datum(std::move(array))});
}

/// x = ANY (array), x <> ALL (array) [PG15 §9.24].
Datum EvaluateQuantified(const Expr& e, const Frame& frame, Execution& x) {
  static constexpr Knob kFew("sql.few_elements", 16);  // are looked at one by one
  const Datum left = Evaluate(*e.arguments[0], frame, x);
  if (x.stopped()) return {};
  if (const auto known = x.lists.find(&e); known != x.lists.end())
    return LookUp(e, left, known->second);
  Datum scratch;
  const Datum* const rest = x.is_resumed() ? x.Resumed(*e.arguments[1]) : nullptr;
  const Datum& right = rest != nullptr ? *rest : Look(*e.arguments[1], frame, x, scratch);
  if (x.stopped() || right.is_null()) return {};
  if (!right.is_array()) return LookUpSpilled(e, left, frame, x);
  if (right.array().elements.size() > kFew.value() && IsLookup(e))
    return LookUp(e, left, KeepValues(e, right.array(), x));
  const bool calls = e.call.function != nullptr;
  const std::size_t work = Execution::kStepWork + (calls ? BytesOf(left) : 0);
  const bool decides = e.kind == Kind::kAny;
  bool unknown = false;
  const std::span<const Datum> elements = right.array().elements;
  for (std::size_t i = 0; i < elements.size(); ++i) {
    // Pausing before the NULL that the last pause added would make no progress.
    if (calls && i > 0 && !elements[i].is_null() && x.should_pause()) {
      PauseQuantified(e, left, elements.subspan(i), unknown, x);
      return {};
    }
    x.Spend(work);
    const Datum& element = elements[i];
    if (left.is_null() || element.is_null()) {
      unknown = true;
      continue;
    }
    Datum holds;
    if (e.compared == type_oid::kRecord) {
      holds = CompareFields(e.comparison, left.array(), element.array());
    } else if (!calls) {
      holds = Datum(Holds(e.comparison, Compare(e.compared, left, element)));
    } else {
      std::array<Datum, 2> pair{left, element};
      holds = Take(Apply(e, pair, x.call), x);
      if (x.stopped()) return {};
    }
    if (holds.is_null()) {
      unknown = true;
    } else if (holds.boolean() == decides) {
      return Datum(decides);
    }
  }
  return unknown ? Datum() : Datum(!decides);
}

Datum EvaluateCast(const Expr& e, const Frame& frame, Execution& x) {
  Datum scratch;
  const Datum& value = Look(*e.arguments[0], frame, x, scratch);
  if (x.stopped() || value.is_null()) return {};
  return ApplyOrAsk(e, {&value, 1}, frame, x);
}

Datum EvaluateLet(const Expr& e, const Frame& frame, Execution& x) {
  Row values;
  for (std::size_t i = 0; i + 1 < e.arguments.size(); ++i) {
    values.push_back(Evaluate(*e.arguments[i], frame, x));
    if (x.stopped()) return {};
  }
  const Datum* const outer = std::exchange(x.bound, values.data());
  Datum out = Evaluate(*e.arguments.back(), frame, x);
  x.bound = outer;
  return out;
}

Datum EvaluateByKind(const Expr& e, const Frame& frame, Execution& x) {
  if (std::int64_t number = 0; IsIntegerArithmetic(e))
    return ComputeInteger(e, frame, x, &number) ? Datum(number) : Datum();
  switch (e.kind) {
    case Kind::kConstant:
    case Kind::kParameter:
    case Kind::kBound:
    case Kind::kSlot:
      return *FindLeaf(e, frame, x);
    case Kind::kCall:
      return e.call.function->volatility == 'v' ? EvaluateVolatileCall(e, frame, x)
                                                : EvaluateCall(e, frame, x);
    case Kind::kSession:
      return EvaluateSessionCall(e, frame, x);
    case Kind::kCheck:
      return EvaluateCheck(e, frame, x);
    case Kind::kCast:
      return EvaluateCast(e, frame, x);
    case Kind::kCompare:
    case Kind::kIsDistinct:
    case Kind::kIsNotDistinct:
    case Kind::kAnd:
    case Kind::kOr:
    case Kind::kNot: {
      const Verdict verdict =
          IsUnboxedCondition(e) ? EvaluateCondition(e, frame, x) : EvaluateComparison(e, frame, x);
      return verdict == Verdict::kNull ? Datum() : Datum(verdict == Verdict::kTrue);
    }
    case Kind::kIsNull:
    case Kind::kIsNotNull:
    case Kind::kIsTrue:
    case Kind::kIsNotTrue:
    case Kind::kIsFalse:
    case Kind::kIsNotFalse:
      return EvaluateTest(e, frame, x);
    case Kind::kCase:
      return EvaluateCase(e, frame, x);
    case Kind::kCoalesce:
    case Kind::kGreatest:
    case Kind::kLeast:
      return EvaluateChoice(e, frame, x);
    case Kind::kArray:
    case Kind::kRecord:
      return EvaluateArray(e, frame, x);
    case Kind::kSubscript:
    case Kind::kField: {
      const Datum whole = Evaluate(*e.arguments[0], frame, x);
      return x.stopped() ? Datum() : PartOfValue(e, whole, frame, x);
    }
    case Kind::kAny:
    case Kind::kAll:
      return EvaluateQuantified(e, frame, x);
    case Kind::kLet:
      return EvaluateLet(e, frame, x);
    case Kind::kSubquery: {
      if (const Datum* const answer = x.Answer(e, frame)) return *answer;
      x.Ask(e, frame, {});
      return {};
    }
  }
  std::unreachable();
}

/// False: the evaluation has stopped.
[[gnu::noinline]] bool CopyValueOf(const Expr& e, const Frame& frame, Execution& x, Datum* out) {
  Datum scratch;
  const Datum& value = Look(e, frame, x, scratch);
  if (!x.stopped()) *out = value;
  return !x.stopped();
}

}  // namespace

bool IsElementary(const Expr& e) {
  const bool fits = e.kind == Kind::kConstant || e.kind == Kind::kParameter ||
                    e.kind == Kind::kField || e.kind == Kind::kSubscript ||
                    e.kind == Kind::kIsNull || e.kind == Kind::kIsNotNull ||
                    (e.kind == Kind::kCompare && e.compared == type_oid::kText) ||
                    IsUnboxedCondition(e) || IsIntegerArithmetic(e);
  return fits && HasStack() &&
         std::ranges::all_of(e.arguments, [](const ExprPtr& one) { return IsElementary(*one); });
}

bool Execution::TryAssign(const Expr& e, Datum* out) {
  if (is_tired()) return false;
  const Frame frame{.row = &parameters};
  held = 0;
  if (e.type == type_oid::kBool) {
    const bool of_integers = e.kind == Kind::kCompare && IsPlainInteger(e.compared);
    const Verdict verdict =
        of_integers ? CompareIntegerOperands(e, frame, *this) : EvaluateCondition(e, frame, *this);
    if (verdict != Verdict::kNull) {
      *out = Datum(verdict == Verdict::kTrue);
      return true;
    }
  } else if (std::int64_t n = 0; IsPlainInteger(e.type) && EvaluateInteger(e, frame, *this, &n)) {
    out->SetInteger(n);
    return true;
  }
  if (CopyValueOf(e, frame, *this, out)) return true;
  Forget();
  return false;
}

Datum Evaluate(const Expr& e, const Frame& frame, Execution& x) {
  if (!e.arguments.empty() && !HasStack()) {
    x.Fail(TooDeep());
    return {};
  }
  if (const Datum* const before = x.is_resumed() ? x.Resumed(e) : nullptr) {
    x.held += BytesOf(*before);
    return *before;
  }
  x.Spend(Execution::kStepWork);
  const std::size_t held = x.held;
  Datum out = EvaluateByKind(e, frame, x);
  const std::size_t input_bytes = std::exchange(x.held, held) - held;
  if (input_bytes > 0 || out.sharers() > 0 || x.is_resumed()) x.Account(e, out, input_bytes);
  return out;
}

}  // namespace coterie::sql
