#pragma once

#include <memory>
#include <vector>

#include "sql/plan/expression.h"
#include "sql/types/letter_case.h"

namespace coterie::sql {

/// `expression` as it is meant in a definition from before format version 10, where lower, upper,
/// initcap and ILIKE know only ASCII letters. Such a definition has no subqueries.
inline ExprPtr WithAsciiCase(const ExprPtr& expression) {
  ExprPtr out = expression;
  const auto own = [&]() -> Expr& {
    if (out == expression) out = std::make_shared<Expr>(*expression);
    return *out;
  };
  if (const Function* const function = expression->call.function;
      function != nullptr && AsciiVariant(function) != function) {
    own().call.function = AsciiVariant(function);
  }
  for (std::size_t i = 0; i < expression->arguments.size(); ++i) {
    ExprPtr argument = WithAsciiCase(expression->arguments[i]);
    if (argument != expression->arguments[i]) own().arguments[i] = std::move(argument);
  }
  return out;
}

inline void UseAsciiCase(std::vector<ExprPtr>& expressions) {
  for (ExprPtr& expression : expressions) expression = WithAsciiCase(expression);
}

}  // namespace coterie::sql
