#include "sql/logical/equivalence.h"

#include "sql/logical/expressions.h"

namespace coterie::sql::logical {

std::size_t Equivalences::Enter(const ExprPtr& column, Oid type) {
  const auto [at, fresh] = class_of_.try_emplace({ColumnOf(*column), type}, classes_.size());
  if (fresh) classes_.push_back({.type = type, .members = {column}});
  return at->second;
}

bool Equivalences::Add(const Expr& condition, const ColumnSet& columns) {
  if (condition.kind != Expr::Kind::kCompare || condition.comparison != Comparison::kEqual)
    return false;
  const Exprs& sides = condition.arguments;
  if (!columns.Contains(ColumnOf(*sides[0])) || !columns.Contains(ColumnOf(*sides[1])))
    return false;
  std::size_t into = Enter(sides[0], condition.compared);
  std::size_t from = Enter(sides[1], condition.compared);
  if (into == from) return true;
  if (classes_[into].members.size() < classes_[from].members.size()) std::swap(into, from);
  for (ExprPtr& member : std::exchange(classes_[from].members, {})) {
    class_of_[{ColumnOf(*member), condition.compared}] = into;
    classes_[into].members.push_back(std::move(member));
  }
  return true;
}

std::span<const ExprPtr> Equivalences::ClassOf(const Expr& column, Oid type) const {
  const auto found = class_of_.find({ColumnOf(column), type});
  if (found == class_of_.end()) return {};
  return classes_[found->second].members;
}

}  // namespace coterie::sql::logical
