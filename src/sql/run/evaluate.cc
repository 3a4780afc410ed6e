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
#include "sql/run/spill/value_set.h"
#include "sql/types/forms.h"
#include "sql/types/names.h"
#include "sql/types/small_numeric.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

using Kind = Expr::Kind;

/// The value where it is kept, or in `scratch`: comparing two texts copies neither.
const Datum& Look(const Expr& e, const Frame& frame, Execution& x, Datum& scratch) {
  if (e.kind == Kind::kConstant) return e.value;
  if (e.kind == Kind::kParameter) return x.parameters[static_cast<std::size_t>(e.place.slot)];
  if (e.kind == Kind::kBound) return x.bound[e.place.slot];
  if (e.kind == Kind::kSlot) {
    const Frame* at = &frame;
    for (int depth = e.place.depth; depth > 0; --depth) at = at->outer;
    return (*at->row)[static_cast<std::size_t>(e.place.slot)];
  }
  scratch = Evaluate(e, frame, x);
  return scratch;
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

Datum EvaluateComparison(const Expr& e, const Frame& frame, Execution& x) {
  Datum left_scratch, right_scratch;
  const Datum& left = Look(*e.arguments[0], frame, x, left_scratch);
  if (x.stopped()) return {};
  const Datum& right = Look(*e.arguments[1], frame, x, right_scratch);
  if (x.stopped()) return {};
  if (e.kind == Kind::kCompare) {
    if (left.is_null() || right.is_null()) return {};
    if (left.is_integer() && e.compared != type_oid::kChar) {
      const std::int64_t a = left.integer(), b = right.integer();
      return Datum(Holds(e.comparison, a < b ? -1 : static_cast<int>(a > b)));
    }
    return Datum(Holds(e.comparison, Compare(e.compared, left, right)));
  }
  const bool distinct = left.is_null() || right.is_null() ? left.is_null() != right.is_null()
                                                          : Compare(e.compared, left, right) != 0;
  return Datum(distinct == (e.kind == Kind::kIsDistinct));
}

/// AND and OR [PG15 §9.1]: `decides` is the value that settles it.
Datum EvaluateLogic(const Expr& e, const Frame& frame, Execution& x, bool decides) {
  bool unknown = false;
  for (const ExprPtr& argument : e.arguments) {
    const Datum value = Evaluate(*argument, frame, x);
    if (x.stopped()) return {};
    if (value.is_null()) {
      unknown = true;
    } else if (value.boolean() == decides) {
      return Datum(decides);
    }
  }
  return unknown ? Datum() : Datum(!decides);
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
    case Kind::kIsNotFalse:
      return Datum(!is(false));
    default:
      return value.is_null() ? Datum() : Datum(!value.boolean());
  }
}

Datum EvaluateCase(const Expr& e, const Frame& frame, Execution& x) {
  std::size_t i = 0;
  for (; i + 1 < e.arguments.size(); i += 2) {
    const Datum condition = Evaluate(*e.arguments[i], frame, x);
    if (x.stopped()) return {};
    if (!condition.is_null() && condition.boolean()) return Evaluate(*e.arguments[i + 1], frame, x);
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

/// a[1][2]: NULL outside of it, or with another number of subscripts.
Datum EvaluateSubscript(const Expr& e, const Frame& frame, Execution& x) {
  const Datum array = Evaluate(*e.arguments[0], frame, x);
  std::size_t at = 0;
  for (std::size_t i = 1; i < e.arguments.size(); ++i) {
    const Datum index = Evaluate(*e.arguments[i], frame, x);
    if (x.stopped() || array.is_null() || index.is_null()) return {};
    const std::vector<Array::Dimension>& sizes = array.array().dimensions;
    if (sizes.size() + 1 != e.arguments.size()) return {};
    const std::int64_t offset = index.integer() - sizes[i - 1].lower;
    if (offset < 0 || offset >= sizes[i - 1].length) return {};
    at = at * static_cast<std::size_t>(sizes[i - 1].length) + static_cast<std::size_t>(offset);
  }
  return x.stopped() ? Datum() : array.array().elements[at];
}

Datum EvaluateField(const Expr& e, const Frame& frame, Execution& x) {
  const Datum record = Evaluate(*e.arguments[0], frame, x);
  if (x.stopped() || record.is_null()) return {};
  // The type may have been altered since the value was stored in another session's table.
  const Array& fields = record.array();
  const auto at = static_cast<std::size_t>(e.place.slot);
  if (at < fields.elements.size() && (at >= fields.fields.size() || fields.fields[at] == e.type ||
                                      FormOf(fields.fields[at]) == FormOf(e.type))) {
    return fields.elements[at];
  }
  x.Fail({.state = "42804",
          .message = fmt::format("attribute {} of the record has the wrong type", at + 1)});
  return {};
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
  switch (e.kind) {
    case Kind::kConstant:
    case Kind::kParameter:
    case Kind::kBound:
    case Kind::kSlot: {
      Datum unused;
      return Look(e, frame, x, unused);
    }
    case Kind::kCall:
      return e.call.function->volatility == 'v' ? EvaluateVolatileCall(e, frame, x)
                                                : EvaluateCall(e, frame, x);
    case Kind::kSession:
      return EvaluateSessionCall(e, frame, x);
    case Kind::kCheck:
      return EvaluateCheck(e, frame, x);
    case Kind::kCompare:
    case Kind::kIsDistinct:
    case Kind::kIsNotDistinct:
      return EvaluateComparison(e, frame, x);
    case Kind::kCast:
      return EvaluateCast(e, frame, x);
    case Kind::kAnd:
      return EvaluateLogic(e, frame, x, false);
    case Kind::kOr:
      return EvaluateLogic(e, frame, x, true);
    case Kind::kNot:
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
      return EvaluateSubscript(e, frame, x);
    case Kind::kField:
      return EvaluateField(e, frame, x);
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

}  // namespace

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
