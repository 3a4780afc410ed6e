#include "sql/plan/expression.h"
#include <memory>

namespace coterie::sql {

void ForEachPlace(const Expr& e, const std::function<void(Place)>& visit) {
  if (e.kind == Expr::Kind::kSlot) visit(e.place);
  for (const Place place : e.captures) visit(place);
  for (const ExprPtr& argument : e.arguments) ForEachPlace(*argument, visit);
}

ExprPtr Deepened(const ExprPtr& expression, int depth) {
  if (depth == 0) return expression;
  auto out = std::make_shared<Expr>(*expression);
  if (out->kind == Expr::Kind::kSlot || out->kind == Expr::Kind::kSubquery)
    out->place.depth += depth;
  for (Place& place : out->captures) place.depth += depth;
  for (ExprPtr& argument : out->arguments) argument = Deepened(argument, depth);
  return out;
}

}  // namespace coterie::sql
