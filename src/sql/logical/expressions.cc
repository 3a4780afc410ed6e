#include "sql/logical/expressions.h"

#include <algorithm>
#include <utility>

#include "sql/expr/collations.h"
#include "sql/expr/row_tid.h"
#include "sql/logical/node.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

void CollectOperands(const ExprPtr& e, Expr::Kind kind, std::vector<ExprPtr>* out) {
  if (e->kind != kind) return out->push_back(e);
  for (const ExprPtr& argument : e->arguments) CollectOperands(argument, kind, out);
}

bool IsRelabeling(const Expr& e) {
  return e.kind == Expr::Kind::kCast && e.type == type_oid::kText &&
         e.compared == type_oid::kVarchar;
}

bool IsInfallibleCast(const Expr& e) {
  const bool integer = e.compared == type_oid::kInt2 || e.compared == type_oid::kInt4;
  const bool wider = e.type == type_oid::kInt4 || e.type == type_oid::kInt8 ||
                     e.type == type_oid::kNumeric || e.type == type_oid::kFloat8;
  return IsRelabeling(e) || (integer && wider && e.modifier == -1);
}

/// Counts `*nodes` down by the size of the expression; false once that is negative.
bool CountNodes(const Expr& e, int* nodes) {
  return --*nodes >= 0 && std::ranges::all_of(e.arguments, [&](const ExprPtr& argument) {
    return CountNodes(*argument, nodes);
  });
}

}  // namespace

std::vector<ExprPtr> Conjuncts(std::span<const ExprPtr> conditions) {
  std::vector<ExprPtr> out;
  for (const ExprPtr& one : conditions) CollectOperands(one, Expr::Kind::kAnd, &out);
  return out;
}

Condition Joined(std::vector<ExprPtr> conjuncts) {
  if (conjuncts.size() <= 1) return conjuncts;
  return {Expr::Make(Expr::Kind::kAnd, type_oid::kBool, std::move(conjuncts))};
}

std::vector<ExprPtr> Disjuncts(const ExprPtr& condition) {
  std::vector<ExprPtr> out;
  CollectOperands(condition, Expr::Kind::kOr, &out);
  return out;
}

ExprPtr MakeComparison(Comparison comparison, Oid type, ExprPtr a, ExprPtr b) {
  ExprPtr out = Expr::Make(Expr::Kind::kCompare, type_oid::kBool, {std::move(a), std::move(b)});
  out->comparison = comparison;
  out->compared = type == type_oid::kInt2 || type == type_oid::kInt4 ? Oid{type_oid::kInt8} : type;
  return out;
}

void AddColumns(const Expr& e, ColumnSet* out) {
  if (e.kind == Expr::Kind::kSlot) out->Add(e.place.slot);
  if (e.query != nullptr) out->Add(e.query->root->outer);
  for (const ExprPtr& argument : e.arguments) AddColumns(*argument, out);
}

ColumnSet ColumnsOf(const Expr& expression) {
  ColumnSet out;
  AddColumns(expression, &out);
  return out;
}

ColumnSet ColumnsOf(std::span<const ExprPtr> expressions) {
  ColumnSet out;
  for (const ExprPtr& one : expressions) AddColumns(*one, &out);
  return out;
}

ColumnId ColumnOf(const Expr& expression) {
  const Expr& e = IsRelabeling(expression) ? *expression.arguments[0] : expression;
  return e.kind == Expr::Kind::kSlot ? e.place.slot : -1;
}

bool PropagatesNulls(const Expr& e, const ColumnSet& columns) {
  using enum Expr::Kind;
  const auto is_null = [&](const ExprPtr& one) { return PropagatesNulls(*one, columns); };
  switch (e.kind) {
    case kSlot:
      return columns.Contains(e.place.slot);
    case kCall:
      return e.call.function->strict && !e.call.gather_last &&
             std::ranges::any_of(e.arguments, is_null);
    case kCompare:
    case kCast:
    case kNot:
    case kSubscript:
    case kField:
      return std::ranges::any_of(e.arguments, is_null);
    case kAnd:
    case kOr:
    case kCoalesce:
      return !e.arguments.empty() && std::ranges::all_of(e.arguments, is_null);
    case kAny:
    case kAll:
      return is_null(e.arguments[1]);
    default:
      return false;
  }
}

bool RejectsNulls(const Expr& e, const ColumnSet& columns) {
  using enum Expr::Kind;
  const auto rejects = [&](const ExprPtr& one) { return RejectsNulls(*one, columns); };
  switch (e.kind) {
    case kAnd:
      return std::ranges::any_of(e.arguments, rejects);
    case kOr:
    case kIsTrue:
      return std::ranges::all_of(e.arguments, rejects);
    case kIsNotNull:
    case kIsFalse:
      return PropagatesNulls(*e.arguments[0], columns);
    case kAny:
      return PropagatesNulls(*e.arguments[0], columns) || PropagatesNulls(e, columns);
    case kAll: {  // of no elements, it is true
      const Datum& list = e.arguments[1]->value;
      const bool some = list.is_array() && !list.array().elements.empty();
      return (some && PropagatesNulls(*e.arguments[0], columns)) || PropagatesNulls(e, columns);
    }
    default:
      return PropagatesNulls(e, columns);
  }
}

bool IsLeakproof(const Expr& e, const ColumnSet& columns) {
  using enum Expr::Kind;
  if (!ColumnsOf(e).Intersects(columns)) return !IsVolatile(e);
  switch (e.kind) {
    case kCall:
      if (IsSortKey(e)) break;
      return false;
    case kSession:
      if (IsRowTid(e)) break;
      return false;
    case kSubquery:
    case kArray:
    case kLet:
    case kCheck:
      return false;
    case kCast:
      if (!IsInfallibleCast(e)) return false;
      break;
    default:
      if (e.call.function != nullptr) return false;
  }
  return std::ranges::all_of(e.arguments,
                             [&](const ExprPtr& one) { return IsLeakproof(*one, columns); });
}

ExprPtr Substitute(const ExprPtr& expression, std::span<const ColumnId> columns,
                   std::span<const ExprPtr> values) {
  // Views that each use a column of the next one twice would double it at every level.
  int nodes = 1000;
  bool possible = true;
  const std::function<ExprPtr(const ExprPtr&)> replace = [&](const ExprPtr& e) {
    if (e->query != nullptr) {
      for (const ColumnId column : columns)
        possible = possible && !e->query->root->outer.Contains(column);
    }
    if (e->kind != Expr::Kind::kSlot) return MapArguments(e, replace);
    const auto found = std::ranges::find(columns, e->place.slot);
    if (found == columns.end()) return e;
    const ExprPtr& value = values[static_cast<std::size_t>(found - columns.begin())];
    possible = possible && (value->arguments.empty() || CountNodes(*value, &nodes)) &&
               !HasSubquery(*value) && !IsVolatile(*value);
    return value;
  };
  ExprPtr out = replace(expression);
  return possible ? out : nullptr;
}

ExprPtr MapArguments(const ExprPtr& expression, const std::function<ExprPtr(const ExprPtr&)>& map) {
  ExprPtr out = expression;
  for (std::size_t i = 0; i < expression->arguments.size(); ++i) {
    ExprPtr argument = map(expression->arguments[i]);
    if (argument == expression->arguments[i]) continue;
    if (out == expression) out = std::make_shared<Expr>(*expression);
    out->arguments[i] = std::move(argument);
  }
  return out;
}

}  // namespace coterie::sql
