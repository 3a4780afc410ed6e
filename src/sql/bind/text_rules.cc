#include "sql/bind/text_rules.h"

#include <optional>
#include <vector>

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

const Function* FunctionInDialect(const Expr& call, RegexDialect dialect) {
  const Function* const function = call.call.function;
  if (function == nullptr || PatternVariant(function, dialect) == function) return function;
  std::vector<const Datum*> constants;
  constants.reserve(call.arguments.size());
  for (const ExprPtr& argument : call.arguments)
    constants.push_back(argument->kind == Expr::Kind::kConstant ? &argument->value : nullptr);
  const bool differs = MayDifferByDialect(*function, constants);
  return PatternVariant(function, differs ? dialect : RegexDialect::kUnicode);
}

}  // namespace coterie::sql
