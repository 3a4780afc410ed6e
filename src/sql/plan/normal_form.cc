#include "sql/plan/normal_form.h"

#include <algorithm>
#include <array>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/types/names.h"
#include "sql/types/type.h"

namespace coterie::sql::indexing {

namespace {

using Kind = Expr::Kind;

/// By Comparison.
constexpr std::array<std::string_view, 6> kComparisonSigns = {"=", "<>", "<", "<=", ">", ">="};
constexpr std::array<Comparison, 6> kNegatedComparisons = {
    Comparison::kNotEqual, Comparison::kEqual,     Comparison::kGreaterEqual,
    Comparison::kGreater,  Comparison::kLessEqual, Comparison::kLess};

/// What is nested deeper, or compares more fields, stays as it is.
constexpr int kNormalDepthMax = 64;
constexpr std::size_t kComparedFieldsMax = 32;

Comparison NegationOf(Comparison comparison) {
  return kNegatedComparisons[static_cast<std::size_t>(comparison)];
}

bool SortTogether(Oid a, Oid b) {
  const auto are = [&](Oid one, Oid other) {
    return (a == one && b == other) || (a == other && b == one);
  };
  return (a != b && IsDateOrTimestamp(a) && IsDateOrTimestamp(b)) ||
         are(type_oid::kFloat4, type_oid::kFloat8) || are(type_oid::kName, type_oid::kText);
}

ExprPtr BooleanConstant(bool value) { return Expr::Constant(type_oid::kBool, Datum(value)); }

ExprPtr NegatedIf(bool negated, const ExprPtr& condition) {
  return negated ? Expr::Make(Kind::kNot, type_oid::kBool, {condition}) : condition;
}

ExprPtr WithKind(const Expr& e, Kind kind) {
  auto out = std::make_shared<Expr>(e);
  out->kind = kind;
  return out;
}

/// The same operands in another comparison; null: there is no such operator.
ExprPtr WithComparison(const Expr& e, Comparison comparison) {
  auto out = std::make_shared<Expr>(e);
  if (e.call.function == nullptr) {
    out->comparison = comparison;
    return out;
  }
  auto call = ResolveOperator(kComparisonSigns[static_cast<std::size_t>(comparison)],
                              e.call.arguments[0], e.call.arguments[1]);
  if (!call || call->arguments != e.call.arguments) return nullptr;
  out->call = std::move(*call);
  return out;
}

/// An AND or an OR, without constants and without another of its kind directly in it.
ExprPtr Connected(Kind kind, const std::vector<ExprPtr>& conditions) {
  const bool decides = kind == Kind::kOr;
  std::vector<ExprPtr> kept;
  for (const ExprPtr& one : conditions) {
    if (IsBooleanConstant(*one, decides)) return one;
    if (one->kind == kind) {
      kept.insert(kept.end(), one->arguments.begin(), one->arguments.end());
    } else if (!IsBooleanConstant(*one, !decides)) {
      kept.push_back(one);
    }
  }
  if (kept.empty()) return BooleanConstant(!decides);
  if (kept.size() == 1) return kept.front();
  return Expr::Make(kind, type_oid::kBool, std::move(kept));
}

/// A part of the body of `let`, with the operands in place of what stands for them.
ExprPtr WithLetOperands(const ExprPtr& e, const Expr& let) {
  if (e->kind == Kind::kBound) return let.arguments[static_cast<std::size_t>(e->place.slot)];
  const Expr* const inner_body = e->kind == Kind::kLet ? e->arguments.back().get() : nullptr;
  return MapArguments(e, [&](const ExprPtr& argument) {
    return argument.get() == inner_body ? argument : WithLetOperands(argument, let);
  });
}

ExprPtr EqualsBoolean(const ExprPtr& column, bool value) {
  return MakeComparison(Comparison::kEqual, type_oid::kBool, column, BooleanConstant(value));
}

/// Null: the array has another number of elements, or that is not known.
ExprPtr OnlyElementOf(const Expr& array) {
  if (array.kind == Kind::kArray)
    return !array.joined && array.arguments.size() == 1 ? array.arguments[0] : nullptr;
  const bool one = array.kind == Kind::kConstant && array.value.is_array() &&
                   array.value.array().elements.size() == 1;
  return one ? Expr::Constant(ElementOf(array.type), array.value.array().elements[0]) : nullptr;
}

/// Each function gives a condition that is true where its argument is true or, if `negated`, false.
class Normalizer {
 public:
  explicit Normalizer(Estimator* estimator) : estimator_(estimator) {}

  ExprPtr Visit(const ExprPtr& e, bool negated) {
    if (const std::optional<Datum> known = ValueOf(e))
      return BooleanConstant(!known->is_null() && known->boolean() != negated);
    if (depth_ == kNormalDepthMax) return NegatedIf(negated, e);
    ++depth_;
    ExprPtr out = ByKind(e, negated);
    --depth_;
    return out != nullptr ? out : NegatedIf(negated, e);
  }

 private:
  std::optional<Datum> ValueOf(const ExprPtr& e) const {
    if (e->kind == Kind::kConstant) return e->value;
    if (estimator_ == nullptr || !IsFixed(*e) || HasSubquery(*e)) return std::nullopt;
    return estimator_->Decide(e);
  }

  /// Null, here and below: it has no simpler shape.
  ExprPtr ByKind(const ExprPtr& e, bool negated) {
    switch (e->kind) {
      case Kind::kNot:
        return Visit(e->arguments[0], !negated);
      case Kind::kAnd:
      case Kind::kOr: {
        std::vector<ExprPtr> each;
        each.reserve(e->arguments.size());
        for (const ExprPtr& argument : e->arguments) each.push_back(Visit(argument, negated));
        return Connected((e->kind == Kind::kAnd) != negated ? Kind::kAnd : Kind::kOr, each);
      }
      case Kind::kLet:
        return Visit(WithLetOperands(e->arguments.back(), *e), negated);
      case Kind::kSlot:
        return EqualsBoolean(e, !negated);
      case Kind::kIsTrue:
      case Kind::kIsFalse:
        return TruthTest(e->arguments[0], e->kind == Kind::kIsTrue, negated);
      case Kind::kIsNotTrue:
      case Kind::kIsNotFalse:
        return TruthTest(e->arguments[0], e->kind == Kind::kIsNotTrue, !negated);
      case Kind::kIsNull:
      case Kind::kIsNotNull:
        if (!negated || e->joined) return nullptr;
        return WithKind(*e, e->kind == Kind::kIsNull ? Kind::kIsNotNull : Kind::kIsNull);
      case Kind::kIsDistinct:
        return negated ? WithKind(*e, Kind::kIsNotDistinct) : nullptr;
      case Kind::kCompare:
      case Kind::kCall:
        return Compared(*e, negated);
      case Kind::kAny:
      case Kind::kAll:
        return Quantified(*e, negated);
      case Kind::kCase:
        return RowComparison(*e, negated);
      default:
        return nullptr;
    }
  }

  /// `value` IS `wanted`, or IS NOT if `negated`.
  ExprPtr TruthTest(const ExprPtr& value, bool wanted, bool negated) {
    if (!negated) return Visit(value, !wanted);
    if (value->kind != Kind::kSlot) return nullptr;
    return Connected(Kind::kOr, {EqualsBoolean(value, !wanted),
                                 Expr::Make(Kind::kIsNull, type_oid::kBool, {value})});
  }

  static ExprPtr Compared(const Expr& e, bool negated) {
    std::optional<Comparison> comparison = ComparisonIn(e);
    if (!comparison) return nullptr;
    if (negated) comparison = NegationOf(*comparison);
    const Expr& right = *e.arguments[1];
    if (comparison == Comparison::kNotEqual && right.kind == Kind::kConstant &&
        right.value.is_boolean()) {
      return EqualsBoolean(e.arguments[0], !right.value.boolean());
    }
    return negated ? WithComparison(e, *comparison) : nullptr;
  }

  static ExprPtr Quantified(const Expr& e, bool negated) {
    if (e.compared == 0 || e.compared == type_oid::kRecord) return nullptr;
    const Comparison comparison = negated ? NegationOf(e.comparison) : e.comparison;
    if (ExprPtr only = OnlyElementOf(*e.arguments[1]))
      return MakeComparison(comparison, e.compared, e.arguments[0], std::move(only));
    if (!negated) return nullptr;
    ExprPtr out = WithKind(e, e.kind == Kind::kAny ? Kind::kAll : Kind::kAny);
    out->comparison = comparison;
    return out;
  }

  /// Binder::CompareRows makes CASE WHEN (a = x) IS NOT TRUE THEN a >= x ELSE b >= y END of
  /// (a, b) >= (x, y). That is a > x OR (a = x AND b >= y).
  ExprPtr RowComparison(const Expr& e, bool negated) {
    if (e.arguments.size() % 2 == 0 || e.arguments.size() > 2 * kComparedFieldsMax) return nullptr;
    std::vector<ExprPtr> beyond;
    for (std::size_t i = 0; i + 1 < e.arguments.size(); i += 2) {
      beyond.push_back(StrictlyBeyond(*e.arguments[i], *e.arguments[i + 1], negated));
      if (beyond.back() == nullptr) return nullptr;
    }
    ExprPtr out = Visit(e.arguments.back(), negated);
    for (std::size_t field = beyond.size(); field-- > 0;) {
      const ExprPtr& equal = e.arguments[2 * field]->arguments[0];
      out = Connected(Kind::kOr, {beyond[field], Connected(Kind::kAnd, {equal, out})});
    }
    return out;
  }

  static ExprPtr StrictlyBeyond(const Expr& when, const Expr& then, bool negated) {
    if (when.kind != Kind::kIsNotTrue || then.kind == Kind::kAny) return nullptr;
    const Expr& equal = *when.arguments[0];
    const std::optional<Comparison> order = ComparisonIn(then);
    if (equal.kind != then.kind || ComparisonIn(equal) != Comparison::kEqual || !order ||
        order == Comparison::kEqual || order == Comparison::kNotEqual ||
        !IsSame(*equal.arguments[0], *then.arguments[0]) ||
        !IsSame(*equal.arguments[1], *then.arguments[1])) {
      return nullptr;
    }
    const bool less = order == Comparison::kLess || order == Comparison::kLessEqual;
    return WithComparison(equal, less != negated ? Comparison::kLess : Comparison::kGreater);
  }

  Estimator* const estimator_;
  int depth_ = 0;
};

}  // namespace

ExprPtr Normalized(const ExprPtr& condition, Estimator* estimator) {
  return Normalizer(estimator).Visit(condition, /*negated=*/false);
}

std::optional<Comparison> ComparisonIn(const Expr& e) {
  if (e.kind != Kind::kCompare && e.kind != Kind::kCall && e.kind != Kind::kAny)
    return std::nullopt;
  if (e.kind != Kind::kCall && e.compared != 0)
    return e.compared == type_oid::kRecord ? std::nullopt : std::optional(e.comparison);
  const std::vector<Oid>& types = e.call.arguments;
  if (e.call.function == nullptr || types.size() != 2 || !SortTogether(types[0], types[1]))
    return std::nullopt;
  for (const Operator& one : AllOperators()) {
    if (one.function != e.call.function->oid) continue;
    const auto sign = std::ranges::find(kComparisonSigns, one.name);
    if (sign != kComparisonSigns.end())
      return static_cast<Comparison>(sign - kComparisonSigns.begin());
  }
  return std::nullopt;
}

bool IsDateOrTimestamp(Oid type) {
  return type == type_oid::kDate || type == type_oid::kTimestamp || type == type_oid::kTimestamptz;
}

const Expr& WithoutRelabeling(const Expr& expression) {
  const auto is_text = [](Oid type) {
    return type == type_oid::kText || type == type_oid::kVarchar;
  };
  const Expr* e = &expression;
  while (e->kind == Kind::kCast && e->modifier < 0 && is_text(e->type) && is_text(e->compared))
    e = e->arguments[0].get();
  return *e;
}

bool IsBooleanConstant(const Expr& e, bool value) {
  return e.kind == Kind::kConstant && e.value.is_boolean() && e.value.boolean() == value;
}

}  // namespace coterie::sql::indexing
