#include "sql/plan/implication.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "sql/guard.h"
#include "sql/logical/expressions.h"
#include "sql/plan/normal_form.h"
#include "sql/types/names.h"
#include "sql/types/type.h"

namespace coterie::sql {
namespace indexing {

namespace {

using Kind = Expr::Kind;

/// Longer lists are only compared as a whole, and a proof that takes more steps is given up.
constexpr std::size_t kProvedElementsMax = 100;
constexpr int kProofStepsMax = 30'000;

/// Whether `e` is NULL whenever `value` is.
bool PassesNullOn(const Expr& e, const Expr& value) {
  if (IsSame(e, value)) return true;
  const bool strict = e.kind == Kind::kCast || e.kind == Kind::kCompare || e.kind == Kind::kNot ||
                      (e.kind == Kind::kCall && e.call.function->strict && !e.call.gather_last);
  return strict && HasStack() && std::ranges::any_of(e.arguments, [&](const ExprPtr& argument) {
           return PassesNullOn(*argument, value);
         });
}

/// A comparison with the side that has columns on the left.
struct Oriented {
  const Expr* subject;
  Comparison comparison;
  ExprPtr value;
};

Oriented OrientedOf(const Expr& e) {
  const bool turned = e.kind == Kind::kCompare && IsFixed(*e.arguments[0]);
  return {.subject = &WithoutRelabeling(*e.arguments[turned ? 1 : 0]),
          .comparison = turned ? Commuted(e.comparison) : e.comparison,
          .value = e.arguments[turned ? 0 : 1]};
}

/// How a must compare with b for `x known a` to imply `x goal b`; nullopt: it never does.
std::optional<Comparison> SufficientComparison(Comparison known, Comparison goal) {
  using enum Comparison;
  if (known == kEqual) return goal;
  if (known == kNotEqual) return goal == kNotEqual ? std::optional(kEqual) : std::nullopt;
  const bool below = known == kLess || known == kLessEqual;
  const Comparison strict = below ? kLess : kGreater;
  const Comparison loose = below ? kLessEqual : kGreaterEqual;
  if (goal != strict && goal != loose && goal != kNotEqual) return std::nullopt;
  return known == strict || goal == loose ? loose : strict;
}

bool OrderSatisfies(int order, Comparison comparison) {
  using enum Comparison;
  if (order == 0)
    return comparison == kEqual || comparison == kLessEqual || comparison == kGreaterEqual;
  if (comparison == kNotEqual) return true;
  return order < 0 ? comparison == kLess || comparison == kLessEqual
                   : comparison == kGreater || comparison == kGreaterEqual;
}

class Prover {
 public:
  explicit Prover(Estimator* estimator) : estimator_(estimator) {}

  bool Prove(const ExprPtr& known, const ExprPtr& goal) {
    if (--steps_ < 0 || !HasStack()) return false;
    if (IsBooleanConstant(*goal, true) || IsSame(*known, *goal)) return true;
    if (goal->kind == Kind::kIsNotNull && !goal->joined &&
        ExcludesNull(*known, *goal->arguments[0])) {
      return true;
    }
    const ExprPtr from = Spelled(known), to = Spelled(goal);
    const auto follows = [&](const ExprPtr& part) { return Prove(from, part); };
    const auto suffices = [&](const ExprPtr& part) { return Prove(part, to); };
    if (to->kind == Kind::kAnd) return std::ranges::all_of(to->arguments, follows);
    if (from->kind == Kind::kOr) return std::ranges::all_of(from->arguments, suffices);
    if (to->kind == Kind::kOr && std::ranges::any_of(to->arguments, follows)) return true;
    if (from->kind == Kind::kAnd) return std::ranges::any_of(from->arguments, suffices);
    return ProveComparison(*from, *to);
  }

 private:
  /// ANY as an OR and ALL as an AND, if the elements are known.
  ExprPtr Spelled(const ExprPtr& e) {
    const bool quantified = e->kind == Kind::kAny || e->kind == Kind::kAll;
    if (!quantified || e->compared == 0 || e->compared == type_oid::kRecord) return e;
    std::vector<ExprPtr> each = ElementsOf(e->arguments[1]);
    if (each.empty()) return e;
    steps_ -= static_cast<int>(each.size());
    for (ExprPtr& one : each)
      one = MakeComparison(e->comparison, e->compared, e->arguments[0], one);
    return Expr::Make(e->kind == Kind::kAny ? Kind::kOr : Kind::kAnd, type_oid::kBool,
                      std::move(each));
  }

  std::vector<ExprPtr> ElementsOf(const ExprPtr& array) const {
    // An array of varchar is cast to one of text as a whole.
    const bool relabeled = array->kind == Kind::kCast && array->type == type_oid::kTextArray &&
                           ElementOf(array->compared) == type_oid::kVarchar;
    const Expr& list = relabeled ? *array->arguments[0] : *array;
    if (list.kind == Kind::kArray && !list.joined && list.arguments.size() <= kProvedElementsMax)
      return list.arguments;
    std::vector<ExprPtr> out;
    const std::optional<Datum> value = list.kind == Kind::kConstant ? std::optional(list.value)
                                       : MayAsk(list)               ? estimator_->Fold(array)
                                                                    : std::nullopt;
    if (!value || !value->is_array() || value->array().elements.size() > kProvedElementsMax)
      return out;
    for (const Datum& element : value->array().elements)
      out.push_back(Expr::Constant(ElementOf(array->type), element));
    return out;
  }

  bool ProveComparison(const Expr& known, const Expr& goal) {
    if ((known.kind != Kind::kCompare && known.kind != Kind::kAny) || goal.kind != Kind::kCompare ||
        known.compared != goal.compared) {
      return false;
    }
    if (known.kind == Kind::kCompare && known.comparison == Commuted(goal.comparison) &&
        IsSame(*known.arguments[0], *goal.arguments[1]) &&
        IsSame(*known.arguments[1], *goal.arguments[0])) {
      return true;
    }
    const Oriented from = OrientedOf(known), to = OrientedOf(goal);
    const std::optional<Comparison> needed = SufficientComparison(from.comparison, to.comparison);
    if (!needed || !IsSame(*from.subject, *to.subject)) return false;
    if (known.kind == Kind::kAny) {
      const ExprPtr all = Expr::Make(Kind::kAll, type_oid::kBool, {to.value, from.value});
      all->comparison = Commuted(*needed);
      all->compared = goal.compared;
      return IsDecidedTrue(all);
    }
    const Expr &a = WithoutRelabeling(*from.value), &b = WithoutRelabeling(*to.value);
    if (IsSame(a, b)) return OrderSatisfies(0, *needed);
    if (a.kind != Kind::kConstant || b.kind != Kind::kConstant)
      return IsDecidedTrue(MakeComparison(*needed, goal.compared, from.value, to.value));
    return !a.value.is_null() && !b.value.is_null() &&
           OrderSatisfies(Compare(goal.compared, a.value, b.value), *needed);
  }

  bool MayAsk(const Expr& e) const {
    return estimator_ != nullptr && IsFixed(e) && !HasSubquery(e);
  }

  bool IsDecidedTrue(const ExprPtr& condition) {
    if (!MayAsk(*condition)) return false;
    const std::optional<Datum> value = estimator_->Decide(condition);
    return value && !value->is_null() && value->boolean();
  }

  Estimator* const estimator_;
  int steps_ = kProofStepsMax;
};

}  // namespace

bool Implies(std::span<const ExprPtr> known, const ExprPtr& goal, Estimator* estimator) {
  const ColumnSet columns = ColumnsOf(*goal);
  const ExprPtr relevant = Expr::Make(Kind::kAnd, type_oid::kBool);
  for (const ExprPtr& one : known) {
    if (ColumnsOf(*one).Intersects(columns)) relevant->arguments.push_back(one);
  }
  return Prover(estimator).Prove(relevant, goal);
}

bool ExcludesNull(const Expr& condition, const Expr& value) {
  if (!HasStack()) return false;
  const auto excludes = [&](const ExprPtr& part) { return ExcludesNull(*part, value); };
  const auto passes = [&](const ExprPtr& operand) { return PassesNullOn(*operand, value); };
  switch (condition.kind) {
    case Kind::kAnd:
      return std::ranges::any_of(condition.arguments, excludes);
    case Kind::kOr:
      return std::ranges::all_of(condition.arguments, excludes);
    case Kind::kAny:
    case Kind::kIsNotNull:
      return std::ranges::any_of(condition.arguments, passes);
    default:
      return PassesNullOn(condition, value);
  }
}

}  // namespace indexing

bool IsImplied(const Expr& condition, const std::vector<ExprPtr>& wanted) {
  std::vector<ExprPtr> known;
  for (const ExprPtr& one : wanted) {
    if (IsSame(*one, condition)) return true;
    if (!IsVolatile(*one)) known.push_back(indexing::Normalized(one, nullptr));
  }
  const ExprPtr goal = indexing::Normalized(std::make_shared<Expr>(condition), nullptr);
  return indexing::Implies(known, goal, nullptr);
}

}  // namespace coterie::sql
