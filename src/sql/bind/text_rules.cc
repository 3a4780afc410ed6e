#include "sql/bind/text_rules.h"

#include <memory>
#include <vector>

#include "sql/logical/expressions.h"
#include "sql/types/regex/variants.h"

namespace coterie::sql {

bool HasVersion11TextRules(const SessionState& session) {
  const catalog::Bindings* const bound =
      session.scoped_names == nullptr ? nullptr : session.scoped_names->bound();
  return bound != nullptr && !bound->exact_text_rules();
}

const Function* FunctionInDialect(const Expr& call, RegexDialect dialect) {
  const Function* const function = call.call.function;
  if (function == nullptr || PatternVariant(function, dialect) == function) return function;
  std::vector<const Datum*> constants;
  constants.reserve(call.arguments.size());
  for (const ExprPtr& argument : call.arguments)
    constants.push_back(argument->kind == Expr::Kind::kConstant ? &argument->value : nullptr);
  const bool differs = MayDifferIn(dialect, *function, constants);
  return PatternVariant(function, differs ? dialect : RegexDialect::kUnicode);
}

ExprPtr WithVersion11Patterns(const ExprPtr& expression) {
  ExprPtr out = MapArguments(expression, WithVersion11Patterns);
  const Function* const function = FunctionInDialect(*out, RegexDialect::kVersion11);
  if (function == out->call.function) return out;
  out = std::make_shared<Expr>(*out);
  out->call.function = function;
  return out;
}

}  // namespace coterie::sql
