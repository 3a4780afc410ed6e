#include "sql/bind/collation_binder.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "sql/bind/collated_calls.h"
#include "sql/bind/routine_binder.h"
#include "sql/guard.h"
#include "sql/parse/fields.h"
#include "sql/types/collation/citext_order.h"
#include "sql/types/collation/collated.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

using Strength = Derivation::Strength;

constexpr std::string_view kCollateHint = "Use the COLLATE clause to set the collation explicitly.";
constexpr std::string_view kCollatedSigns[] = {"=", "<>", "<", "<=", ">", ">="};  // as Comparison

std::unexpected<SqlError> RefuseUncollatable(Oid type) {
  return Refuse("42804",
                fmt::format("collations are not supported by type {}", FormatType(type, -1)));
}

std::unexpected<SqlError> RefuseIcuFor(Oid type) {
  return Refuse("0A000",
                fmt::format("ICU collations are not supported for type {}", FormatType(type, -1)));
}

std::unexpected<SqlError> RefuseIndeterminate(std::string_view purpose) {
  return std::unexpected(
      SqlError{.state = "42P22",
               .message = fmt::format("could not determine which collation to use for {}", purpose),
               .hint = std::string(kCollateHint)});
}

std::unexpected<SqlError> RefuseImplicitConflict() {
  return std::unexpected(SqlError{.state = "42P21",
                                  .message = "collation mismatch between implicit collations",
                                  .hint = std::string(kCollateHint)});
}

bool IsComparisonSign(std::string_view sign) {
  return std::ranges::count(kCollatedSigns, sign) > 0;
}

CollationBinder::Use UseOfSign(std::string_view sign) {
  return sign == "=" || sign == "<>" ? CollationBinder::Use::kEquality
                                     : CollationBinder::Use::kOrder;
}

bool NeedsSortKeys(const CollationRules& rules, CollationBinder::Use use) {
  return rules.nondeterministic || (rules.is_icu && use == CollationBinder::Use::kOrder);
}

/// "": the function is no operator's.
std::string_view SignOfFunction(const Function* function) {
  if (function == nullptr || function->oid == 0) return "";
  const std::span<const Operator> all = AllOperators();
  const auto found = std::ranges::find(all, function->oid, &Operator::function);
  return found == all.end() ? "" : found->name;
}

bool MayHaveFields(Oid type) {
  return IsOfCatalog(type) || IsComposite(type) || type == type_oid::kRecordArray;
}

/// Whether its collation comes from a name, through operations that have not derived theirs.
bool IsComputedFromName(const Expr& e) {
  if (e.type == type_oid::kName) return true;
  return !e.collation.is_set && IsCollatable(e.type) &&
         std::ranges::any_of(e.arguments,
                             [](const ExprPtr& one) { return IsComputedFromName(*one); });
}

}  // namespace

SqlResult<Oid> Binder::FindCollation(Nodes name, Oid type) {
  if (name.empty()) return CollationOfType(*session_.catalog, type);
  std::vector<std::string> words;
  for (const Node* node : name) words.emplace_back(WordOf(node));
  COT_ASSIGN(const Oid collation, LookUpCollation(*context_->names, words));
  if (type != 0 && !IsCollatable(type))
    return std::unexpected(At(RefuseUncollatable(type).error(), -1));
  COT_ASSIGN(const CollationRules rules, RulesOfCollation(*session_.catalog, collation));
  if (type != 0 && rules.is_icu && !IsLegacyCollation(collation) && !HasSortKeys(type))
    return std::unexpected(At(RefuseIcuFor(type).error(), -1));
  return collation == kDefaultCollation ? 0 : collation;
}

SqlResult<CollationRules> CollationBinder::RulesOf(Oid collation) const {
  return RulesOfCollation(*binder_.session_.catalog, collation);
}

SqlResult<ExprPtr> CollationBinder::BindCollate(const PgQuery__CollateClause& clause) {
  COT_ASSIGN(ExprPtr value, binder_.Bind(clause.arg));
  const SqlResult<Oid> collation =
      binder_.FindCollation(COT_NODES(&clause, collname), binder_.TypeOf(*value));
  if (!collation) return std::unexpected(binder_.At(collation.error(), clause.location));
  binder_.has_collate_ = true;
  return WithCollation(std::move(value), {.oid = *collation, .strength = Strength::kExplicit});
}

SqlResult<ExprPtr> CollationBinder::BindCollationFor(const Expr& value) {
  const Oid type = binder_.TypeOf(value);
  if (!IsCollatable(type)) return std::unexpected(binder_.At(RefuseUncollatable(type).error(), -1));
  const Derivation derived = DerivationOf(value);
  if (derived.is_unknown() || (type == type_oid::kUnknown && derived.strength == Strength::kNone))
    return Expr::Constant(type_oid::kText, Datum());
  const Oid oid = derived.strength == Strength::kNone ? ShownCollation(type, 0) : derived.oid;
  return Expr::Constant(type_oid::kText, Datum(CollationName(*binder_.context_->names, oid)));
}

SqlResult<Derivation> CollationBinder::Merge(Derivation a, Derivation b, bool compares) const {
  if (a.strength == Strength::kExplicit && b.strength == Strength::kExplicit &&
      AreInConflict(a.oid, b.oid)) {
    const CatalogNames& names = *binder_.context_->names;
    return Refuse("42P21", fmt::format("collation mismatch between explicit collations {} and {}",
                                       CollationName(names, a.oid), CollationName(names, b.oid)));
  }
  const Derivation out = Combined(a, b);
  if (compares && out.strength == Strength::kConflict) return RefuseImplicitConflict();
  return out;
}

SqlResult<Derivation> CollationBinder::Derive(std::span<const ExprPtr> operands) const {
  const Derivation out = DerivationOf(operands);
  const auto is_of_name = [](const ExprPtr& one) { return IsComputedFromName(*one); };
  if (out == Derivation() && std::ranges::any_of(operands, is_of_name))
    return Derivation::Implicit(kCCollation);
  if (out.strength != Strength::kExplicit) return out;
  for (const ExprPtr& operand : operands) {
    const SqlResult<Derivation> merged = Merge(out, DerivationOf(*operand), /*compares=*/false);
    if (!merged) return std::unexpected(binder_.At(merged.error(), operand->location));
  }
  return out;
}

SqlStatus CollationBinder::CheckField(Oid collation, Use use) const {
  if (collation == kIndeterminateCollation) return RefuseIndeterminate("string comparison");
  COT_ASSIGN(const CollationRules rules, RulesOf(collation));
  if (!NeedsSortKeys(rules, use)) return {};
  return std::unexpected(SqlError{
      .state = "0A000",
      .message = "comparing composite values with fields of an ICU collation is not supported",
      .hint = "Compare their fields instead."});
}

SqlStatus CollationBinder::CheckFields(Oid type, std::int32_t modifier, Use use) const {
  if (!MayHaveFields(type)) return {};
  COT_TRY(CheckStack());
  COT_TRY(binder_.Step());
  const CatalogNames* const names = binder_.context_->names.get();
  type = BaseType(type, names);
  if (CategoryOf(type) == 'A') return CheckFields(ElementOf(type), modifier, use);
  const RowShapePtr shape = binder_.FieldsOf(type, modifier);
  if (shape == nullptr) return {};
  for (const Field& field : shape->fields()) {
    if (IsCollatable(field.type))
      COT_TRY(CheckField(ShownCollation(field.type, field.collation), use));
    COT_TRY(CheckFields(field.type, field.modifier, use));
  }
  return {};
}

SqlStatus CollationBinder::CheckFields(const Expr& value, Use use) const {
  if (!MayHaveFields(value.type)) return {};
  const bool anonymous = value.type == type_oid::kRecord || value.type == type_oid::kRecordArray;
  if (!anonymous || value.arguments.empty()) return CheckFields(value.type, value.modifier, use);
  COT_TRY(CheckStack());
  for (const ExprPtr& part : value.arguments) {
    if (value.kind == Expr::Kind::kRecord && IsCollatable(part->type))
      COT_TRY(CheckField(ShownCollation(part->type, DerivationOf(*part).stored()), use));
    COT_TRY(CheckFields(*part, use));
  }
  return {};
}

SqlResult<Oid> CollationBinder::KeyCollation(const Expr& value, Use use) const {
  COT_TRY(CheckFields(value, use));
  const Derivation derived = DerivationOf(value);
  if (derived.strength == Strength::kConflict) return RefuseImplicitConflict();
  if (derived.is_unknown()) return RefuseIndeterminate("string comparison");
  if (derived == Derivation() && IsComputedFromName(value)) return 0;
  const Oid collation = EffectiveCollation(derived, value, value);
  if (collation == 0) return 0;
  COT_ASSIGN(const CollationRules rules, RulesOf(collation));
  if (!NeedsSortKeys(rules, use)) return 0;
  if (!HasSortKeysIn(collation, value.type)) return RefuseIcuFor(value.type);
  return collation;
}

ExprPtr CollationBinder::KeyBy(Oid collation, ExprPtr value) const {
  if (collation == 0) return value;
  const SqlResult<CollationRules> rules = RulesOf(collation);
  COT_ASSERT(rules.has_value());
  return MakeSortKey(std::move(value), rules->locale, rules->nondeterministic);
}

SqlResult<ExprPtr> CollationBinder::KeyOf(ExprPtr value, Use use) const {
  COT_ASSIGN(const Oid collation, KeyCollation(*value, use));
  return KeyBy(collation, std::move(value));
}

SqlResult<ExprPtr> CollationBinder::ApplyToComparison(ExprPtr e, std::string_view sign,
                                                      const CollationRules& rules) const {
  if (!NeedsSortKeys(rules, UseOfSign(sign))) return e;
  const bool quantified = e->kind == Expr::Kind::kAny || e->kind == Expr::Kind::kAll;
  for (ExprPtr& operand : e->arguments) {
    if (!HasSortKeysIn(rules.oid, operand->type)) return RefuseIcuFor(operand->type);
    operand = MakeSortKey(std::move(operand), rules.locale, rules.nondeterministic);
  }
  if (!quantified) e->kind = Expr::Kind::kCompare;
  e->call = {};
  e->compared = e->arguments[0]->type;
  e->comparison =
      static_cast<Comparison>(std::ranges::find(kCollatedSigns, sign) - std::begin(kCollatedSigns));
  return e;
}

Oid CollationBinder::CollationOf(const Expr& e) const {
  if (e.collation.oid != 0 || e.arguments.empty()) return e.collation.oid;
  const Oid collation = EffectiveCollation(e.collation, *e.arguments.front(), *e.arguments.back());
  if (collation == kCCollation) return collation;
  return collation == 0 || IsSameLocale(LocaleOf(*binder_.session_.catalog), {}) ? 0 : collation;
}

SqlResult<ExprPtr> CollationBinder::Apply(ExprPtr e, std::string_view sign) {
  const bool chooses = e->kind == Expr::Kind::kGreatest || e->kind == Expr::Kind::kLeast;
  if (chooses || IsComparisonSign(sign)) {
    for (const ExprPtr& operand : e->arguments) COT_TRY(CheckFields(*operand, UseOfSign(sign)));
  }
  COT_ASSIGN(const Derivation derived, Derive(e->arguments));
  // The operations above it need not look at its arguments again.
  e->collation = derived;
  e->collation.is_set = true;
  const Oid collation = CollationOf(*e);
  if (collation == 0 && !derived.is_unknown()) return e;
  if (sign.empty()) sign = SignOfFunction(e->call.function);
  const bool compares =
      IsComparisonSign(sign) && e->arguments.size() == 2 &&
      std::ranges::all_of(e->arguments, [](const ExprPtr& one) { return IsCollatable(one->type); });
  if (derived.is_unknown()) {
    if (compares || chooses) return RefuseIndeterminate("string comparison");
    if (!DependsOnCollation(*e)) return e;
    return RefuseIndeterminate(fmt::format("{}() function", e->call.function->name));
  }
  COT_ASSIGN(const CollationRules rules, RulesOf(collation));
  if (compares) return ApplyToComparison(std::move(e), sign, rules);
  const int location = e->location;
  SqlResult<ExprPtr> out = CollatedCall(std::move(e), rules);
  if (!out) return std::unexpected(binder_.At(std::move(out.error()), location));
  (*out)->collation = derived;
  (*out)->collation.is_set = derived.is_set || derived.oid == 0;
  return out;
}

SqlResult<Derivation> CollationBinder::ApplyToAggregate(FunctionCall* call, Exprs* arguments) {
  COT_ASSIGN(const Derivation derived, Derive(*arguments));
  const std::string_view name = call->aggregate == nullptr ? "" : call->aggregate->name;
  if ((name != "min" && name != "max") || arguments->size() != 1) return derived;
  COT_ASSIGN(const Oid collation, KeyCollation(*arguments->front(), Use::kOrder));
  if (collation == 0) return derived;
  COT_ASSIGN(const CollationRules rules, RulesOf(collation));
  call->aggregate = name == "min" ? &kCollatedMin : &kCollatedMax;
  arguments->push_back(Expr::Constant(type_oid::kBool, Datum(rules.nondeterministic)));
  arguments->push_back(LocaleArgument(rules.locale));
  call->arguments.insert(call->arguments.end(), {type_oid::kBool, type_oid::kText});
  return derived;
}

SqlResult<bool> CollationBinder::ApplyToSubquery(std::string_view sign, std::span<ExprPtr> values,
                                                 Query* query, int location) {
  if (!IsComparisonSign(sign)) return false;
  const bool default_has_keys =
      UseOfSign(sign) == Use::kOrder && !LocaleOf(*binder_.session_.catalog).icu().empty();
  Exprs outputs;
  for (std::size_t i = 0; i < values.size(); ++i) {
    Column& column = query->columns[i];
    if (!default_has_keys && column.collation == 0 && DerivationOf(*values[i]) == Derivation())
      continue;
    COT_ASSIGN(const ExprPtr test,
               binder_.Operate(sign, values[i], ColumnSlot(query->outputs[i]->place.slot, column),
                               location));
    if (test->kind != Expr::Kind::kCompare || !IsSortKey(*test->arguments[0])) continue;
    if (outputs.empty()) outputs = query->outputs;
    values[i] = test->arguments[0];
    outputs[i] = test->arguments[1];
    column = {.name = column.name, .type = outputs[i]->type};
  }
  if (outputs.empty()) return false;
  static_cast<logical::Query&>(*query) =
      binder_.WithValues(std::move(query->root), std::move(outputs));
  return true;
}

}  // namespace coterie::sql
