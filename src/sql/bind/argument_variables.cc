#include "sql/bind/argument_variables.h"

#include <memory>

namespace coterie::sql {

std::vector<ExprPtr> ArgumentVariables::Parameters(std::span<const Oid> types, Oid collation) {
  std::vector<ExprPtr> out;
  for (const Oid type : types) {
    out.push_back(Expr::Make(Expr::Kind::kParameter, type));
    out.back()->place.slot = static_cast<int>(out.size() - 1);
    out.back()->collation = Derivation::Implicit(collation);
  }
  return out;
}

ExprPtr ArgumentVariables::Named(std::string_view name) const {
  for (std::size_t i = 0; i < values_.size(); ++i) {
    if (function_.arguments(static_cast<int>(i)).name() == name)
      return std::make_shared<Expr>(*values_[i]);
  }
  return nullptr;
}

SqlResult<Variables::Found> ArgumentVariables::Find(std::span<const std::string_view> words) {
  // A stored body was checked under the name that the function had then.
  const auto is_former_name = [this](std::string_view word) {
    if (function_.standard_body().empty()) return false;
    const ExprPtr parameter = Named(word);
    return parameter == nullptr || !IsComposite(parameter->type);
  };
  if (words.size() > 1 && (words[0] == function_.name() || is_former_name(words[0]))) {
    if (ExprPtr value = Named(words[1])) return Found{.value = std::move(value), .words = 2};
  }
  return Found{.value = words.size() > 2 ? nullptr : Named(words[0]), .words = 1};
}

SqlResult<ExprPtr> ArgumentVariables::FindNumbered(int number) {
  if (number < 1 || std::cmp_greater(number, values_.size())) return ExprPtr();
  return std::make_shared<Expr>(*values_[static_cast<std::size_t>(number) - 1]);
}

}  // namespace coterie::sql
