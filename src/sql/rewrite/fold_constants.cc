#include <algorithm>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/rewrite/rules.h"
#include "sql/types/type.h"

namespace coterie::sql {

using logical::NodePtr;

namespace {

bool IsLiteral(const ExprPtr& e) { return e->kind == Expr::Kind::kConstant; }

bool IsLiteralBoolean(const ExprPtr& e, bool value) {
  return IsLiteral(e) && e->value.is_boolean() && e->value.boolean() == value;
}

/// NOT of a folded condition, in a form that indexes and the other rules understand.
ExprPtr Negated(const ExprPtr& e) {
  using enum Expr::Kind;
  if (e->kind == kNot) return e->arguments[0];
  auto out = std::make_shared<Expr>(*e);
  if (e->kind == kConstant) {
    if (!e->value.is_null()) out->value = Datum(!e->value.boolean());
  } else if (e->kind == kCompare) {
    using enum Comparison;
    constexpr Comparison kOpposite[] = {kNotEqual, kEqual,     kGreaterEqual,
                                        kGreater,  kLessEqual, kLess};
    out->comparison = kOpposite[static_cast<std::size_t>(e->comparison)];
  } else if (e->kind == kAnd || e->kind == kOr) {
    out->kind = e->kind == kAnd ? kOr : kAnd;
    for (ExprPtr& argument : out->arguments) argument = Negated(argument);
  } else if ((e->kind == kIsNull || e->kind == kIsNotNull) && !e->joined) {
    out->kind = e->kind == kIsNull ? kIsNotNull : kIsNull;
  } else if (e->kind == kIsDistinct || e->kind == kIsNotDistinct) {
    out->kind = e->kind == kIsDistinct ? kIsNotDistinct : kIsDistinct;
  } else {
    return Expr::Make(kNot, type_oid::kBool, {e});
  }
  return out;
}

class ConstantFolder {
 public:
  explicit ConstantFolder(Estimator& estimator) : estimator_(estimator) {}

  /// `decides`: a test of parameters, as in `$1 IS NULL OR id = $1`, is taken for a constant.
  ExprPtr Fold(const ExprPtr& expression, bool decides) {
    using enum Expr::Kind;
    if (expression->arguments.empty()) return expression;
    ExprPtr e = MapArguments(expression, [&](const ExprPtr& one) {
      return Fold(one, decides && expression->kind != kLet);
    });
    if (e->kind == kAnd || e->kind == kOr) return FoldLogic(e, decides && e->kind == kOr);
    if (e->kind == kNot) return Negated(e->arguments[0]);
    if (e->kind == kCase) return FoldCase(e);
    const auto is_null = [](const ExprPtr& one) { return IsLiteral(one) && one->value.is_null(); };
    if (e->kind == kCompare && std::ranges::any_of(e->arguments, is_null) && !IsVolatile(*e))
      return Expr::Constant(type_oid::kBool, Datum());
    if (e->kind == kCompare && e->compared == type_oid::kBool) {
      if (ExprPtr plain = FoldBooleanComparison(*e)) return plain;
    }
    const bool gives_rows = e->kind == kCall && e->call.function->set;
    // A record keeps its form, from which its fields are compared and named.
    if (gives_rows || e->type == type_oid::kRecord || !std::ranges::all_of(e->arguments, IsLiteral))
      return e;
    std::optional<Datum> value = estimator_.Fold(e);
    if (!value) return e;
    ExprPtr out = Expr::Constant(e->type, std::move(*value));
    out->modifier = e->modifier;
    return out;
  }

  logical::Exprs FoldConditions(const logical::Exprs& conditions) {
    logical::Exprs out;
    for (const ExprPtr& condition : conditions) {
      ExprPtr e = Fold(condition, true);
      // NULL drops a row as false does.
      if (e->kind == Expr::Kind::kIsTrue) e = ExprPtr(e->arguments[0]);
      if (!IsLiteralBoolean(e, true)) out.push_back(std::move(e));
    }
    return out;
  }

 private:
  ExprPtr FoldLogic(const ExprPtr& e, bool decides) {
    const bool settles = e->kind == Expr::Kind::kOr;
    logical::Exprs rest;
    for (ExprPtr one : e->arguments) {
      if (decides && !IsLiteral(one) && IsFixed(*one) && !HasSubquery(*one)) {
        if (auto value = estimator_.Decide(one)) one = Expr::Constant(one->type, std::move(*value));
      }
      if (IsLiteralBoolean(one, settles)) return one;
      if (!IsLiteralBoolean(one, !settles)) rest.push_back(std::move(one));
    }
    if (rest.empty()) return Expr::Constant(type_oid::kBool, Datum(!settles));
    if (rest.size() == 1) return rest[0];
    return rest == e->arguments ? e : Expr::Make(e->kind, e->type, std::move(rest));
  }

  static ExprPtr FoldCase(const ExprPtr& e) {
    const logical::Exprs& all = e->arguments;
    std::size_t at = 0;
    while (at + 1 < all.size() && IsLiteral(all[at]) && !IsLiteralBoolean(all[at], true)) at += 2;
    if (at == all.size()) return Expr::Constant(e->type, Datum());
    if (at + 1 == all.size()) return all[at];
    return IsLiteral(all[at]) ? all[at + 1] : e;
  }

  /// x = true is x, and x = false is NOT x. Null: neither side is true or false.
  static ExprPtr FoldBooleanComparison(const Expr& e) {
    const bool equal = e.comparison == Comparison::kEqual;
    if (!equal && e.comparison != Comparison::kNotEqual) return nullptr;
    for (const std::size_t side : {0, 1}) {
      if (IsLiteralBoolean(e.arguments[side], equal)) return e.arguments[1 - side];
      if (IsLiteralBoolean(e.arguments[side], !equal)) return Negated(e.arguments[1 - side]);
    }
    return nullptr;
  }

  Estimator& estimator_;
};

NodePtr WithFoldedForms(const NodePtr& node, Estimator& estimator) {
  if (node->scan->forms.empty()) return node;
  auto scan = std::make_shared<logical::Scan>(*node->scan);
  FoldIndexForms(scan.get(), estimator);
  return logical::Make({.kind = logical::Kind::kScan, .scan = std::move(scan)});
}

}  // namespace

void FoldIndexForms(logical::Scan* scan, Estimator& estimator) {
  ConstantFolder folder(estimator);
  for (auto& [index, form] : scan->forms) {
    for (ExprPtr& part : form.parts) part = part == nullptr ? part : folder.Fold(part, false);
    form.predicate = Conjuncts(folder.FoldConditions(form.predicate));
  }
}

ExprPtr FoldedValue(const ExprPtr& value, Estimator& estimator) {
  return ConstantFolder(estimator).Fold(value, false);
}

NodePtr FoldConstants(const NodePtr& root, Rewriter& rewriter) {
  using enum logical::Kind;
  ConstantFolder folder(rewriter.estimator);
  return rewriter.Transform(root, [&](const NodePtr& node) {
    if (node->kind == kScan) return WithFoldedForms(node, rewriter.estimator);
    if (node->kind == kCompute || node->kind == kGroup || node->kind == kLimit)
      return rewriter.MapExpressions(node, [&](const ExprPtr& e) { return folder.Fold(e, false); });
    if (node->kind != kFilter && node->kind != kJoin) return node;
    const logical::Exprs conditions = folder.FoldConditions(node->conditions);
    if (conditions == node->conditions) return node;
    if (node->kind == kFilter && conditions.empty()) return node->input();
    logical::Node out = *node;
    out.conditions = Conjuncts(conditions);
    return Make(std::move(out));
  });
}

}  // namespace coterie::sql
