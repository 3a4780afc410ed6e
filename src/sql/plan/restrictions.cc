#include "sql/plan/restrictions.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "sql/guard.h"
#include "sql/logical/expressions.h"
#include "sql/plan/normal_form.h"
#include "sql/plan/pattern_bounds.h"

namespace coterie::sql::indexing {

namespace {

using Kind = Expr::Kind;

/// Of an array that is not written out. A plan must stay reasonable for long ones.
constexpr std::size_t kUnknownListWeight = 1000;

class RestrictionFinder {
 public:
  RestrictionFinder(const ColumnSet& own, TableConditions* out) : own_(own), out_(*out) {}

  void Add(const ExprPtr& conjunct, std::size_t origin, bool usable) {
    out_.restrictions.push_back(usable ? Find(conjunct) : Restriction{.condition = conjunct});
    out_.conjuncts.push_back(conjunct);
    out_.origins.push_back(origin);
  }

 private:
  Restriction Find(const ExprPtr& e) {
    Restriction out{.condition = e};
    if (e->kind == Kind::kAnd || e->kind == Kind::kOr) {
      if (!HasStack()) return out;
      out.shape = e->kind == Kind::kAnd ? Restriction::Shape::kAnd : Restriction::Shape::kOr;
      for (const ExprPtr& argument : e->arguments) out.children.push_back(Find(argument));
    } else if (e->kind == Kind::kIsNull || e->kind == Kind::kIsNotNull) {
      if (e->joined || !IsOwn(*e->arguments[0])) return out;
      out.test.kind = e->kind == Kind::kIsNull ? KeyTest::Kind::kIsNull : KeyTest::Kind::kIsNotNull;
      MakeTest(*e->arguments[0], &out);
    } else if (e->kind == Kind::kIsNotDistinct) {
      out.test.kind = KeyTest::Kind::kNotDistinct;
      FindOperands(Comparison::kEqual, &out);
    } else if (const std::optional<Comparison> comparison = ComparisonIn(*e)) {
      if (e->kind == Kind::kAny) out.test.kind = KeyTest::Kind::kAny;
      if (e->kind != Kind::kAny || comparison == Comparison::kEqual)
        FindOperands(*comparison, &out);
    } else if (e->kind == Kind::kCall) {
      FindPattern(*e, &out);
    }
    return out;
  }

  bool IsOwn(const Expr& e) const { return ColumnsOf(e).Intersects(own_); }

  void FindOperands(Comparison comparison, Restriction* out) {
    const Expr& e = *out->condition;
    const bool turned = IsOwn(*e.arguments[1]);
    if (turned == IsOwn(*e.arguments[0]) || (turned && e.kind == Kind::kAny)) return;
    const std::size_t own = turned ? 1 : 0, other = 1 - own;
    out->value = e.arguments[other];
    out->test.comparison = turned ? Commuted(comparison) : comparison;
    if (e.call.function != nullptr && IsDateOrTimestamp(e.call.arguments[other]))
      out->test.time_type = e.call.arguments[other];
    // A subquery with too many values bounds nothing.
    out->exact = out->test.time_type == 0 && comparison != Comparison::kNotEqual &&
                 out->value->lookup_type == 0;
    if (e.kind == Kind::kAny) {
      const std::size_t length = WrittenLength(*out->value);
      out->weight = length == 0 ? kUnknownListWeight : length;
    }
    MakeTest(*e.arguments[own], out);
  }

  void FindPattern(const Expr& call, Restriction* out) {
    const std::optional<PatternBounds> bounds = BoundsOfPattern(call);
    if (!bounds) return;
    out->shape = Restriction::Shape::kAnd;
    for (const auto& [comparison, value] : {std::pair(Comparison::kGreaterEqual, bounds->start),
                                            std::pair(Comparison::kLess, bounds->end)}) {
      const Oid type = call.arguments[0]->type;
      out->children.push_back(Find(MakeComparison(comparison, type, call.arguments[0], value)));
      out->children.back().exact = false;
    }
  }

  void MakeTest(const Expr& subject, Restriction* out) {
    out->shape = Restriction::Shape::kTest;
    out->subject = &WithoutRelabeling(subject);
    out->conjunct = out_.conjuncts.size();
    out_.weight += out->weight;
  }

  const ColumnSet& own_;
  TableConditions& out_;
};

}  // namespace

bool Restriction::fixes_value() const {
  if (shape != Shape::kTest || test.time_type != 0) return false;
  return test.kind == KeyTest::Kind::kIsNull || test.kind == KeyTest::Kind::kNotDistinct ||
         (test.kind == KeyTest::Kind::kCompare && test.comparison == Comparison::kEqual);
}

TableConditions AnalyzeConditions(std::span<const ExprPtr> conditions, const ColumnSet& own,
                                  Estimator& estimator) {
  TableConditions out;
  out.given.assign(conditions.begin(), conditions.end());
  RestrictionFinder finder(own, &out);
  for (std::size_t i = 0; i < conditions.size(); ++i) {
    if (IsVolatile(*conditions[i])) {
      out.is_volatile = true;
      finder.Add(conditions[i], i, /*usable=*/false);
      continue;
    }
    const ExprPtr normal = Normalized(conditions[i], &estimator);
    if (normal->kind == Kind::kAnd) {
      for (const ExprPtr& one : normal->arguments) finder.Add(one, i, /*usable=*/true);
    } else if (!IsBooleanConstant(*normal, true)) {
      out.contradictory = out.contradictory || IsBooleanConstant(*normal, false);
      finder.Add(normal, i, /*usable=*/true);
    }
  }
  return out;
}

std::size_t WrittenLength(const Expr& array) {
  if (array.kind == Kind::kCast && array.arguments[0]->kind != Kind::kCast)
    return WrittenLength(*array.arguments[0]);
  if (array.kind == Kind::kArray && !array.joined) return array.arguments.size();
  const bool constant = array.kind == Kind::kConstant && array.value.is_array();
  return constant ? array.value.array().elements.size() : 0;
}

}  // namespace coterie::sql::indexing
