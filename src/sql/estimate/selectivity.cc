#include "sql/estimate/selectivity.h"

#include <algorithm>
#include <functional>
#include <numeric>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "sql/guard.h"
#include "sql/logical/expressions.h"
#include "sql/stats/key_statistics.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

/// The comparison that an expression makes of its two arguments, or of the first and each element
/// of the second. Those of two types, as of a date and a timestamp, are calls.
std::optional<Comparison> ComparisonMadeBy(const Expr& e) {
  static const auto by_function = [] {
    constexpr std::string_view kSigns[] = {"=", "<>", "<", "<=", ">", ">="};
    std::unordered_map<Oid, Comparison> all;
    for (const Operator& one : AllOperators()) {
      const auto* const sign = std::ranges::find(kSigns, one.name);
      if (sign != std::end(kSigns))
        all[one.function] = static_cast<Comparison>(sign - std::begin(kSigns));
    }
    return all;
  }();
  if (e.arguments.size() != 2) return std::nullopt;
  if (e.call.function == nullptr)
    return e.compared != 0 ? std::optional(e.comparison) : std::nullopt;
  const auto found = by_function.find(e.call.function->oid);
  return found == by_function.end() ? std::nullopt : std::optional(found->second);
}

bool IsKnownBeforeRows(const Expr& value) { return DependenceOf(value) != Dependence::kRows; }

bool IsLowerBound(Comparison c) {
  return c == Comparison::kGreater || c == Comparison::kGreaterEqual;
}
bool IsUpperBound(Comparison c) { return c == Comparison::kLess || c == Comparison::kLessEqual; }

/// `replace` returns null for an expression that stays, with its arguments replaced.
ExprPtr Substituted(const ExprPtr& e, const std::function<ExprPtr(const ExprPtr&)>& replace) {
  if (ExprPtr replaced = replace(e)) return replaced;
  return MapArguments(e, [&](const ExprPtr& argument) { return Substituted(argument, replace); });
}

ExprPtr BodyOfLet(const Expr& let) {
  return Substituted(let.arguments.back(), [&let](const ExprPtr& e) -> ExprPtr {
    if (e->kind == Expr::Kind::kLet) return e;
    if (e->kind != Expr::Kind::kBound) return nullptr;
    return let.arguments[static_cast<std::size_t>(e->place.slot)];
  });
}

bool IsPlainLike(const Expr& e) {
  if (e.kind != Expr::Kind::kCall) return false;
  const std::string_view name = e.call.function->name;
  return name == "textlike" || name == "namelike";
}

}  // namespace

bool Estimator::Conditions::IsOwn(const Expr& value) const {
  if (value.kind == Expr::Kind::kConstant || value.kind == Expr::Kind::kParameter) return false;
  if (value.kind == Expr::Kind::kSlot) return own_ == nullptr || own_->Contains(value.place.slot);
  const ColumnSet columns = ColumnsOf(value);
  return own_ == nullptr ? !columns.empty() : columns.Intersects(*own_);
}

std::optional<Estimator::Subject> Estimator::Conditions::OwnSubject(const Expr& value) {
  return IsOwn(value) ? estimator_.SubjectOf(value) : std::nullopt;
}

std::optional<Estimator::Conditions::Restriction> Estimator::Conditions::RestrictionOf(
    const Expr& condition) {
  if (condition.kind != Expr::Kind::kCompare && condition.kind != Expr::Kind::kCall)
    return std::nullopt;
  const std::optional<Comparison> comparison = ComparisonMadeBy(condition);
  for (std::size_t side = 0; comparison && side < 2; ++side) {
    const ExprPtr& value = condition.arguments[1 - side];
    if (IsOwn(*value)) continue;
    if (const std::optional<Subject> subject = OwnSubject(*condition.arguments[side])) {
      return Restriction{.subject = *subject,
                         .comparison = side == 0 ? *comparison : Commuted(*comparison),
                         .value = value};
    }
  }
  return std::nullopt;
}

double Estimator::Conditions::ShareOfEqual(const Subject& subject, const ExprPtr& value) {
  const Distribution& of = subject.distribution;
  // Where the value makes no difference, the plan must not depend on it.
  if (!of.IsSkewed() || !IsKnownBeforeRows(*value)) return of.AverageShare();
  return estimator_.Measure(
      {.kind = Probe::Kind::kEqual, .of = of, .value = value, .fallback = of.AverageShare()});
}

double Estimator::Conditions::ShareOfRange(const Range& range) {
  const Distribution& of = range.subject.distribution;
  const bool both = range.low != nullptr && range.high != nullptr;
  Probe probe{.kind = Probe::Kind::kRange,
              .of = of,
              .fallback = both ? default_share::kRange : default_share::kInequality};
  if (range.low != nullptr) {
    probe.value = range.low->value;
    probe.low_inclusive = range.low->comparison == Comparison::kGreaterEqual;
  }
  if (range.high != nullptr) {
    probe.high = range.high->value;
    probe.high_inclusive = range.high->comparison == Comparison::kLessEqual;
  }
  const auto is_known = [](const ExprPtr& e) { return e == nullptr || IsKnownBeforeRows(*e); };
  if (!of.has_values()) return probe.fallback * (of.statistics == nullptr ? 1 : 1 - of.NullShare());
  return is_known(probe.value) && is_known(probe.high) ? estimator_.Measure(probe) : probe.fallback;
}

double Estimator::Conditions::ShareOfRestriction(const Restriction& restriction) {
  const Subject& subject = restriction.subject;
  if (IsLowerBound(restriction.comparison))
    return ShareOfRange({.subject = subject, .low = &restriction});
  if (IsUpperBound(restriction.comparison))
    return ShareOfRange({.subject = subject, .high = &restriction});
  const double equal = ShareOfEqual(subject, restriction.value);
  if (restriction.comparison == Comparison::kEqual) return equal;
  return std::max(0.0, 1 - equal - subject.distribution.NullShare());
}

double Estimator::Conditions::ShareOfAll(std::span<const ExprPtr> conjuncts) {
  if (conjuncts.size() == 1) return ShareOf(conjuncts.front());
  const std::vector<ExprPtr> all = Conjuncts(conjuncts);
  std::vector<std::optional<Restriction>> restrictions(all.size());
  std::vector<double> shares(all.size(), 1.0);
  std::vector<Range> ranges;
  std::vector<Equated> equated;
  for (std::size_t i = 0; i < all.size(); ++i) {
    restrictions[i] = RestrictionOf(*all[i]);
    const Restriction* const one = restrictions[i] ? &*restrictions[i] : nullptr;
    if (one == nullptr || !(IsLowerBound(one->comparison) || IsUpperBound(one->comparison))) {
      shares[i] = one != nullptr ? ShareOfRestriction(*one) : ShareOf(all[i]);
      if (all[i]->kind != Expr::Kind::kCompare || all[i]->comparison != Comparison::kEqual)
        continue;
      for (const ExprPtr& side : all[i]->arguments) {
        if (const std::optional<Subject> subject = OwnSubject(*side))
          equated.push_back({.subject = *subject, .conjunct = i});
      }
      continue;
    }
    auto range = std::ranges::find_if(ranges, [one](const Range& other) {
      const Subject& a = one->subject;
      const Subject& b = other.subject;
      return a.source == b.source && a.column == b.column &&
             (a.column >= 0 || IsSame(*a.bare, *b.bare));
    });
    if (range == ranges.end()) range = ranges.insert(range, Range{.subject = one->subject});
    const Restriction*& bound = IsLowerBound(one->comparison) ? range->low : range->high;
    if (bound == nullptr || ShareOfRestriction(*one) < ShareOfRestriction(*bound)) bound = one;
  }
  if (equated.size() > 1) ApplyStatisticsObjects(equated, &shares);
  ApplyUniqueKeys(equated, &shares);
  for (const Range& range : ranges) shares.push_back(ShareOfRange(range));
  return std::accumulate(shares.begin(), shares.end(), 1.0, std::multiplies());
}

void Estimator::Conditions::ApplyStatisticsObjects(std::span<const Equated> equated,
                                                   std::vector<double>* shares) {
  std::vector<Subject> subjects;
  subjects.reserve(equated.size());
  for (const Equated& one : equated) subjects.push_back(one.subject);
  for (const Correlated& group : estimator_.CorrelatedAmong(subjects)) {
    double together = group.redundancy, rarest = 1;
    for (const std::size_t member : group.members) {
      const double share = std::exchange((*shares)[equated[member].conjunct], 1);
      together *= share;
      rarest = std::min(rarest, share);
    }
    (*shares)[equated[group.members.front()].conjunct] = std::min(together, rarest);
  }
}

void Estimator::Conditions::ApplyUniqueKeys(std::span<const Equated> equated,
                                            std::vector<double>* shares) {
  constexpr std::size_t kEqualitiesMax = 64;
  if (equated.size() > kEqualitiesMax) return;
  std::vector<std::size_t> best;  // the conjuncts of the largest table's key
  double best_rows = 0;
  for (const Equated& first : equated) {
    const Subject& subject = first.subject;
    if (subject.distribution.rows <= best_rows) continue;
    for (const catalog::Index& index : subject.table->stored.indexes()) {
      if (!index.unique() || index.parts_size() < 2 || !index.predicate().empty()) continue;
      std::vector<std::size_t> conjuncts;
      for (const catalog::IndexPart& part : index.parts()) {
        const auto found = std::ranges::find_if(equated, [&](const Equated& one) {
          return one.subject.source == subject.source && one.subject.column >= 0 &&
                 std::cmp_equal(one.subject.column + 1, part.column());
        });
        if (found != equated.end()) conjuncts.push_back(found->conjunct);
      }
      if (std::cmp_less(conjuncts.size(), index.parts_size())) continue;
      best = std::move(conjuncts);
      best_rows = subject.distribution.rows;
    }
  }
  for (const std::size_t conjunct : best) (*shares)[conjunct] = 1;
  if (!best.empty()) (*shares)[best.front()] = 1 / best_rows;
}

double Estimator::Conditions::ShareOfEquality(const ExprPtr& condition) {
  const ExprPtr& left = condition->arguments[0];
  const ExprPtr& right = condition->arguments[1];
  const std::optional<Subject> a = OwnSubject(*left);
  const std::optional<Subject> b = OwnSubject(*right);
  if (a && b) {
    const double share = JoinShare(a->distribution, b->distribution);
    return a->source == b->source ? std::max(share, default_share::kEqual) : share;
  }
  if (a && !IsOwn(*right)) return ShareOfEqual(*a, right);
  if (b && !IsOwn(*left)) return ShareOfEqual(*b, left);
  if (!IsOwn(*left) || !IsOwn(*right)) return default_share::kEqual;
  // At least one side is computed, as in `a.id = b.id + 1`.
  const double distinct = std::max(estimator_.DistinctValues(left).value_or(0),
                                   estimator_.DistinctValues(right).value_or(0));
  return distinct >= 1 ? 1 / distinct : default_share::kEqual;
}

double Estimator::Conditions::ShareOfComparison(const ExprPtr& condition, Comparison comparison) {
  if (const std::optional<Restriction> restriction = RestrictionOf(*condition))
    return ShareOfRestriction(*restriction);
  if (IsLowerBound(comparison) || IsUpperBound(comparison))
    return ShareByTrying(condition, default_share::kInequality);
  const double equal = ShareOfEquality(condition);
  return ShareByTrying(condition, comparison == Comparison::kEqual ? equal : 1 - equal);
}

double Estimator::Conditions::ShareOfQuantified(const ExprPtr& condition) {
  constexpr double kUnknownElements = 10;
  const bool any = condition->kind == Expr::Kind::kAny;
  const ExprPtr& array = condition->arguments[1];
  if (array->kind == Expr::Kind::kSubquery) return default_share::kUnknown;
  if (ComparisonMadeBy(*condition) != (any ? Comparison::kEqual : Comparison::kNotEqual))
    return ShareByTrying(condition, default_share::kInequality);
  const std::optional<Subject> subject = OwnSubject(*condition->arguments[0]);
  const double each = subject ? subject->distribution.AverageShare() : default_share::kEqual;
  double among = 0;
  if (subject && subject->distribution.IsSkewed() && IsKnownBeforeRows(*array)) {
    among = estimator_.Measure({.kind = Probe::Kind::kAnyOf,
                                .of = subject->distribution,
                                .value = array,
                                .fallback = std::min(1.0, kUnknownElements * each)});
  } else {
    among = std::min(1.0, estimator_.Magnitude(array).value_or(kUnknownElements) * each);
  }
  if (!subject) return ShareByTrying(condition, any ? among : 1 - among);
  return any ? among : std::max(0.0, 1 - among - subject->distribution.NullShare());
}

double Estimator::Conditions::ShareOfTest(const ExprPtr& condition) {
  const ExprPtr& tested = condition->arguments.front();
  const std::optional<Subject> subject = OwnSubject(*tested);
  const double null = subject ? subject->distribution.NullShare() : 0;
  switch (condition->kind) {
    case Expr::Kind::kIsNull:
      return subject ? null : ShareByTrying(condition, default_share::kEqual);
    case Expr::Kind::kIsNotNull:
      return subject ? 1 - null : ShareByTrying(condition, 1 - default_share::kEqual);
    case Expr::Kind::kIsTrue:
      return ShareOf(tested);
    case Expr::Kind::kIsNotTrue:
      return 1 - ShareOf(tested);
    case Expr::Kind::kIsNotFalse:
      return std::min(1.0, ShareOf(tested) + null);
    default:
      return std::max(0.0, 1 - ShareOf(tested) - null);
  }
}

double Estimator::Conditions::ShareOfCase(const Expr& condition) {
  const std::vector<ExprPtr>& arms = condition.arguments;
  double share = 0;
  double reached = 1;
  std::size_t i = 0;
  for (; i + 1 < arms.size(); i += 2) {
    const double taken = ShareOf(arms[i]);
    // In a row comparison, `a < b` already implies that `a = b` is not true.
    const bool implied = arms[i]->kind == Expr::Kind::kIsNotTrue && ComparisonMadeBy(*arms[i + 1]);
    const double holds = ShareOf(arms[i + 1]);
    share += reached * (implied ? std::min(taken, holds) : taken * holds);
    reached *= 1 - taken;
  }
  return i < arms.size() ? share + (reached * ShareOf(arms[i])) : share;
}

double Estimator::Conditions::ShareOfCall(const ExprPtr& condition) {
  if (const std::optional<Comparison> comparison = ComparisonMadeBy(*condition))
    return ShareOfComparison(condition, *comparison);
  const std::string_view name = condition->call.function->name;
  const bool negated =
      name.ends_with("nlike") || name.ends_with("notlike") || name.ends_with("regexne");
  const bool matches = name.contains("like") || name.contains("regex") ||
                       name.contains("contain") || name.contains("overlap") ||
                       name.contains("exists") || name == "starts_with";
  if (negated) return ShareByTrying(condition, 1 - default_share::kEqual);
  return ShareByTrying(condition, matches ? default_share::kEqual : default_share::kInequality);
}

std::optional<double> Estimator::Conditions::ShareByKeys(const ExprPtr& condition) {
  for (const Source& source : estimator_.sources_) {
    for (const Source::Keyed& one : source.keyed) {
      const std::optional<IndexedCall> call = MatchIndexedCall(*condition, one.value);
      if (!call || call->operation.indexed->function == "=") continue;
      const TableStatistics* const all = estimator_.EstimateOf(*source.table).statistics.get();
      const Distribution of = estimator_.DistributionOf(
          *source.table, type_oid::kBytea,
          all == nullptr ? nullptr : all->OfExpression(one.index, KeyStatisticsPart(one.part)));
      const double unknown = ShareOfKeyQuery({.rows = of.rows}, KeyQuery::Key(""));
      if (!IsKnownBeforeRows(*call->operand)) return unknown;
      return estimator_.Measure({.kind = Probe::Kind::kKeys,
                                 .of = of,
                                 .value = call->operand,
                                 .operation = call->operation,
                                 .fallback = unknown},
                                condition);
    }
  }
  return std::nullopt;
}

double Estimator::Conditions::ShareByTrying(const ExprPtr& condition, double fallback) {
  // Trying takes too long to be repeated for each execution, unless an index may depend on it.
  const bool like = IsPlainLike(*condition) && IsKnownBeforeRows(*condition->arguments[1]);
  const Dependence dependence = DependenceOf(*condition, Dependence::kNothing);
  if (dependence > (like ? Dependence::kSession : Dependence::kNothing)) return fallback;
  std::optional<Subject> subject;
  bool usable = true;
  const ExprPtr tried = Substituted(condition, [&](const ExprPtr& e) -> ExprPtr {
    const std::optional<Subject> found = usable && e != condition ? OwnSubject(*e) : std::nullopt;
    if (!found || found->bare != e.get()) {
      usable = usable && e->kind != Expr::Kind::kSlot;
      return usable ? nullptr : e;
    }
    usable = found->distribution.has_values() && found->distribution.type == e->type &&
             (!subject || IsSame(*subject->bare, *e));
    subject = found;
    return Expr::Slot(0, e->type);
  });
  if (!usable || !subject) return fallback;
  Probe probe{.kind = Probe::Kind::kMatch,
              .of = subject->distribution,
              .value = tried,
              .fallback = fallback};
  if (like && OwnSubject(*condition->arguments[0])) probe.high = condition->arguments[1];
  return estimator_.Measure(probe, condition);
}

double Estimator::Conditions::ShareOf(const ExprPtr& condition) {
  if (!HasStack()) return default_share::kUnknown;
  if (IsKnownBeforeRows(*condition))
    return estimator_.Measure({.kind = Probe::Kind::kTruth, .value = condition});
  if (condition->kind != Expr::Kind::kCompare) {
    static const ExprPtr true_value = Expr::Constant(type_oid::kBool, Datum(true));
    if (const std::optional<Subject> subject = OwnSubject(*condition))
      return ShareOfEqual(*subject, true_value);
  }
  if (const std::optional<double> share = ShareByKeys(condition)) return *share;
  switch (condition->kind) {
    case Expr::Kind::kAnd:
      return ShareOfAll(condition->arguments);
    case Expr::Kind::kOr: {
      double none = 1;
      for (const ExprPtr& arm : condition->arguments) none *= 1 - ShareOf(arm);
      return 1 - none;
    }
    case Expr::Kind::kNot:
    case Expr::Kind::kIsNull:
    case Expr::Kind::kIsNotNull:
    case Expr::Kind::kIsTrue:
    case Expr::Kind::kIsNotTrue:
    case Expr::Kind::kIsFalse:
    case Expr::Kind::kIsNotFalse:
      return ShareOfTest(condition);
    case Expr::Kind::kCompare:
      return ShareOfComparison(condition, condition->comparison);
    case Expr::Kind::kIsNotDistinct:
      return ShareByTrying(condition, ShareOfEquality(condition));
    case Expr::Kind::kIsDistinct:
      return ShareByTrying(condition, 1 - ShareOfEquality(condition));
    case Expr::Kind::kAny:
    case Expr::Kind::kAll:
      return ShareOfQuantified(condition);
    case Expr::Kind::kCase:
      return ShareOfCase(*condition);
    case Expr::Kind::kCall:
      return ShareOfCall(condition);
    case Expr::Kind::kLet:
      return ShareOf(BodyOfLet(*condition));
    default:
      return ShareByTrying(condition, default_share::kUnknown);
  }
}

}  // namespace coterie::sql
