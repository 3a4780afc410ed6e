#include "sql/bind/text_rules.h"

#include <memory>
#include <optional>
#include <vector>

#include "sql/logical/expressions.h"
#include "sql/types/names.h"
#include "sql/types/regex/variants.h"
#include "sql/types/user_types.h"

namespace coterie::sql {

namespace {

/// Which argument of the call is turned into text, whatever its type.
std::optional<std::size_t> OperandTakenAsText(const Expr& call) {
  constexpr Oid kQuoteLiteral = 1285, kQuoteNullable = 1290, kTextAnyCat = 2003, kAnyTextCat = 2004;
  if (call.kind != Expr::Kind::kCall || call.call.function == nullptr) return std::nullopt;
  const Oid oid = call.call.function->oid;
  if (oid == kTextAnyCat) return 1;
  if (oid == kAnyTextCat || oid == kQuoteLiteral || oid == kQuoteNullable) return 0;
  return std::nullopt;
}

ExprPtr WithoutOperandTextCast(ExprPtr call) {
  const std::optional<std::size_t> at = OperandTakenAsText(*call);
  if (!at) return call;
  // With a cast that the statement has written, the overload for text is chosen.
  const ExprPtr cast = call->arguments[*at];
  if (cast->kind != Expr::Kind::kCast || cast->type != type_oid::kText) return call;
  call = std::make_shared<Expr>(*call);
  call->arguments[*at] = cast->arguments[0];
  call->call.arguments[*at] = cast->compared;
  return call;
}

}  // namespace

void AddOperandTextCast(Expr* call, const ObjectNames* names) {
  const std::optional<std::size_t> at = OperandTakenAsText(*call);
  if (!at) return;
  ExprPtr& operand = call->arguments[*at];
  const Oid type = BaseType(operand->type, names);
  if (type != type_oid::kBool && type != type_oid::kInet) return;
  operand = Expr::Make(Expr::Kind::kCast, type_oid::kText, {operand});
  operand->compared = type;
  operand->context = CastContext::kExplicit;
  call->call.arguments[*at] = type_oid::kText;
}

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
  ExprPtr out = WithoutOperandTextCast(MapArguments(expression, WithVersion11Patterns));
  const Function* const function = FunctionInDialect(*out, RegexDialect::kVersion11);
  if (function == out->call.function) return out;
  out = std::make_shared<Expr>(*out);
  out->call.function = function;
  return out;
}

}  // namespace coterie::sql
