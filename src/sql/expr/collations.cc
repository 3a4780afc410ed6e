#include "sql/expr/collations.h"

#include <memory>
#include <utility>

#include "sql/types/collation/builtin.h"
#include "sql/types/collation/citext_order.h"
#include "sql/types/collation/collated.h"

namespace coterie::sql {

ExprPtr ColumnSlot(int place, const catalog::Column& column) {
  ExprPtr out = Expr::Slot(place, column.type(), column.modifier(), column.name());
  out->collation = Derivation::Implicit(column.collation());
  return out;
}

ExprPtr ColumnSlot(int place, const Column& column) {
  ExprPtr out = Expr::Slot(place, column.type, column.modifier, column.name);
  out->collation = Derivation::Implicit(column.collation);
  return out;
}

ExprPtr WithCollation(ExprPtr value, Derivation collation) {
  if (!IsCollatable(value->type) || DerivationOf(*value) == collation) return value;
  auto out = std::make_shared<Expr>(*value);
  out->collation = collation;
  out->collation.is_set = true;
  return out;
}

Oid EffectiveCollation(Derivation derived, const Expr& first, const Expr& last) {
  if (derived.oid != 0 || !IsCollatable(first.type) ||
      !HasSortKeysIn(kDefaultCollation, first.type))
    return derived.oid;
  if (derived.strength == Derivation::Strength::kExplicit) return kDefaultCollation;
  for (const Expr* operand : {&first, &last}) {
    while (operand->type != type_oid::kName && operand->kind == Expr::Kind::kCast)
      operand = operand->arguments[0].get();
    if (operand->type == type_oid::kName) return kCCollation;
  }
  return kDefaultCollation;
}

ExprPtr LocaleArgument(std::string_view locale) {
  ExprPtr out = Expr::Constant(type_oid::kText, Datum::Text(locale));
  out->collation.strength = Derivation::Strength::kLocale;
  return out;
}

ExprPtr InternalCall(const Function& function, Oid result, std::vector<ExprPtr> arguments) {
  ExprPtr out = Expr::Make(Expr::Kind::kCall, result, std::move(arguments));
  out->call = {.function = &function, .arguments = {}, .result = result};
  for (const ExprPtr& argument : out->arguments) out->call.arguments.push_back(argument->type);
  out->location = out->arguments.front()->location;
  return out;
}

ExprPtr MakeSortKey(ExprPtr value, std::string_view locale, bool nondeterministic) {
  // An index on a varchar must match a comparison, which casts the column to text.
  while (value->kind == Expr::Kind::kCast && value->type == type_oid::kText &&
         value->compared == type_oid::kVarchar) {
    value = ExprPtr(value->arguments[0]);
  }
  const Oid type = SortKeyType(value->type);
  return InternalCall(nondeterministic ? kNondeterministicSortKey : kDeterministicSortKey, type,
                      {std::move(value), LocaleArgument(locale)});
}

ExprPtr KeyExpressionOf(const catalog::IndexPart& part, ExprPtr value) {
  if (part.key_type() != 0) {
    value = Expr::Make(Expr::Kind::kCast, part.key_type(), {value});
    value->compared = value->arguments[0]->type;
    value->context = CastContext::kExplicit;
  }
  if (!part.has_sort_key()) return value;
  return MakeSortKey(std::move(value), part.sort_key().locale(),
                     part.sort_key().nondeterministic());
}

bool IsSortKey(const Expr& e) {
  return e.call.function == &kDeterministicSortKey || e.call.function == &kNondeterministicSortKey;
}

// NOLINTNEXTLINE(bugprone-return-const-ref-from-parameter): callers pass parts of a tree
const ExprPtr& WithoutSortKey(const ExprPtr& e) { return IsSortKey(*e) ? e->arguments[0] : e; }

bool IsDeterministicSortKey(const Expr& e) { return e.call.function == &kDeterministicSortKey; }

ExprPtr SortKeyLike(const Expr& key, ExprPtr value) {
  const Oid type = SortKeyType(value->type);
  return InternalCall(*key.call.function, type, {std::move(value), key.arguments[1]});
}

void ForEachLocale(const Expr& e, const std::function<void(std::string_view)>& visit) {
  if (e.collation.strength == Derivation::Strength::kLocale) visit(e.value.text());
  for (const ExprPtr& argument : e.arguments) ForEachLocale(*argument, visit);
}

}  // namespace coterie::sql
