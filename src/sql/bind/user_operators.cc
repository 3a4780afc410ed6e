#include "sql/bind/user_operators.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "sql/bind/outdated.h"
#include "sql/bind/routine_binder.h"
#include "sql/catalog/secured.h"
#include "sql/types/arrays.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

/// Whether the operator takes the type and belongs to it: both are members of extensions, or they
/// have one schema and one owner.
bool IsOperatorOfType(const catalog::Function& entry, Oid type, const Catalog& catalog) {
  if (KindOf(entry) != RoutineKind::kOperator ||
      std::ranges::count(entry.arguments(), type, &catalog::Argument::type) == 0) {
    return false;
  }
  if (IsExtensionMember(type)) return entry.extension() != 0;
  const std::optional<SecuredEntry> defined = FindSecuredType(catalog, type);
  return defined && defined->schema == entry.schema() &&
         OwnerOf(defined->security) == OwnerOf(entry.security());
}

/// A dump is restored with an empty search_path, and has no way to write the schema of the operator
/// in NULLIF, CASE, IS DISTINCT FROM or USING. So there the operands' types lead to it.
void AddOperatorsOfTypes(const CatalogNames& names, std::string_view sign, Oid left, Oid right,
                         std::vector<FunctionPtr>* candidates) {
  const Oid types[] = {left, right, BaseType(left, &names), BaseType(right, &names)};
  for (const FunctionPtr& one : names.objects().FunctionsNamed(sign)) {
    const auto has_it = [&](Oid type) { return IsOperatorOfType(*one, type, names.objects()); };
    if (std::ranges::none_of(types, has_it)) continue;
    if (CheckQualifier(names,
                       {std::string(names.objects().SchemaName(one->schema())), one->name()}))
      candidates->push_back(one);
  }
}

/// Has `call` take its operands from `let`, and returns IS NULL of each.
std::vector<ExprPtr> ShareOperands(Expr* call, Let* let) {
  std::vector<ExprPtr> nulls;
  for (ExprPtr& operand : std::span(call->arguments).first(2)) {
    operand = let->Share(std::move(operand));
    nulls.push_back(Expr::Make(Expr::Kind::kIsNull, type_oid::kBool, {operand}));
  }
  return nulls;
}

/// Only a definition that uses the operator elsewhere has it among its bindings.
std::unexpected<SqlError> RefuseOldUse(const catalog::Function& chosen) {
  return RefuseOldDefinition(
      fmt::format("a comparison would now be made by another operator {}", chosen.name()));
}

}  // namespace

UserOperatorBinder::UserOperatorBinder(Binder& binder, std::string_view sign, int location)
    : binder_(binder),
      names_(*binder.context_->names),
      name_{std::string(sign)},
      location_(location) {
  // Bindings have the name without its database.
  if (const Nodes written = binder.operator_name_; written.size() > 1)
    name_.emplace(name_.begin(), WordOf(written[written.size() - 2]));
}

SqlResult<FunctionPtr> UserOperatorBinder::Choose(Oid left, Oid right) const {
  const NameRules& rules = names_.rules;
  if (SqlStatus allowed = CheckQualifier(names_, DottedNameOf(binder_.operator_name_)); !allowed)
    return std::unexpected(binder_.At(std::move(allowed.error()), location_));
  std::vector<FunctionPtr> candidates = FunctionsInScope(names_, RoutineKind::kOperator, name_);
  // Earlier releases dump a user's operator without its schema if built-in ones have its sign.
  if (rules.restores_dump && name_.size() == 1 &&
      (binder_.operator_name_.empty() || !ResolveOperator(name_.back(), left, right, &names_)))
    AddOperatorsOfTypes(names_, name_.back(), left, right, &candidates);
  if (rules.is_unbound_definition || (binder_.operates_by_type_ && !names_.has_old_bindings()))
    std::erase_if(candidates, [](const FunctionPtr& one) { return one->extension() == 0; });
  SqlResult<FunctionPtr> chosen = ChooseOperatorAmong(candidates, name_, left, right, names_);
  if (!chosen) return std::unexpected(binder_.At(std::move(chosen.error()), location_));
  if (binder_.operates_by_type_ && *chosen != nullptr && (*chosen)->extension() == 0)
    return RefuseOldUse(**chosen);
  // Stored, generated and dumped texts may have another schema before a built-in operator, as where
  // rows with a citext field are compared.
  if (*chosen != nullptr || MayNameBuiltIn(name_) || !rules.may_use || rules.restores_dump ||
      binder_.operates_by_type_) {
    return chosen;
  }
  return binder_.Refuse(
      "42883",
      fmt::format("operator does not exist: {}{} {}", left == 0 ? "" : FormatType(left, -1) + " ",
                  fmt::join(name_, "."), FormatType(right, -1)),
      location_);
}

void UserOperatorBinder::NoteUse(const catalog::Function& chosen) const {
  names_.Record("f", name_, chosen.oid());
  binder_.calls_routines_ = binder_.calls_routines_ || chosen.extension() == 0;
  if (!names_.rules.restores_dump || name_.size() > 1 || chosen.extension() != 0) return;
  SqlError warning{.state = "01000"};
  warning.message = fmt::format("operator {}.{} was chosen by the type of its operand",
                                names_.objects().SchemaName(chosen.schema()), chosen.name());
  warning.hint = "If the dumped definition meant a built-in operator, create it again.";
  binder_.session_.Notice("WARNING", std::move(warning));
}

bool UserOperatorBinder::Applies(Oid left, Oid right) const {
  if (!names_.objects().HasFunctionNamed(name_.back())) return false;
  // The caller resolves the operator again, and reports any error then.
  const FunctionPtr chosen = Choose(left, right).value_or(nullptr);
  return chosen != nullptr && chosen->extension() == 0;
}

SqlResult<ExprPtr> UserOperatorBinder::BindComparison(const ExprPtr& left,
                                                      const ExprPtr& right) const {
  const Oid left_type = binder_.TypeOf(*left), right_type = binder_.TypeOf(*right);
  if (!Applies(left_type, right_type)) return ExprPtr();
  COT_ASSIGN(const FunctionPtr chosen, Choose(left_type, right_type));
  if (names_.has_old_bindings()) return RefuseOldUse(*chosen);
  NoteUse(*chosen);
  COT_ASSIGN(ExprPtr call,
             RoutineBinder(binder_).CallFunction(chosen->implementation(), {left, right}, location_,
                                                 /*inlines=*/false));
  if (call->type == type_oid::kBool && !ReturnsSet(*call) && call->arguments.size() >= 2)
    return call;
  // Only ANY and ALL name their operator.
  return binder_.Refuse(binder_.operator_name_.empty() ? "42804" : "42809",
                        fmt::format("operator {} must return type boolean here", name_.back()),
                        location_);
}

SqlResult<ExprPtr> UserOperatorBinder::BindNullIf(const ExprPtr& left, const ExprPtr& right) const {
  COT_ASSIGN(ExprPtr equal, BindComparison(left, right));
  if (equal == nullptr) return equal;
  Let let;
  const ExprPtr has_null =
      Expr::Make(Expr::Kind::kOr, type_oid::kBool, ShareOperands(equal.get(), &let));
  const ExprPtr value = equal->arguments[0];
  ExprPtr out = std::move(let).In(
      Expr::Make(Expr::Kind::kCase, value->type,
                 {has_null, value, equal, Expr::Constant(value->type, Datum()), value}));
  out->modifier = value->modifier;
  return out;
}

SqlResult<ExprPtr> UserOperatorBinder::BindDistinct(const ExprPtr& left, const ExprPtr& right,
                                                    bool distinct) const {
  COT_ASSIGN(ExprPtr equal, BindComparison(left, right));
  if (equal == nullptr) return equal;
  Let let;
  const std::vector<ExprPtr> nulls = ShareOperands(equal.get(), &let);
  ExprPtr test = Expr::Make(Expr::Kind::kCase, type_oid::kBool,
                            {Expr::Make(Expr::Kind::kOr, type_oid::kBool, nulls),
                             Expr::Make(Expr::Kind::kAnd, type_oid::kBool, nulls), equal});
  if (distinct) test = Expr::Make(Expr::Kind::kNot, type_oid::kBool, {test});
  return std::move(let).In(std::move(test));
}

SqlResult<ExprPtr> UserOperatorBinder::BindQuantified(const ExprPtr& left, const ExprPtr& array,
                                                      bool any) const {
  const Oid type = BaseType(binder_.TypeOf(*array), &names_);
  if (type != type_oid::kUnknown && CategoryOf(type) != 'A') return ExprPtr();
  const ExprPtr element =
      Expr::Constant(type == type_oid::kUnknown ? type : ElementOf(type), Datum());
  element->collation = DerivationOf(*array);
  COT_ASSIGN(ExprPtr call, BindComparison(left, element));
  if (call == nullptr) return call;
  const Oid wanted = ArrayTypeOf(call->arguments[1]->type);
  if (wanted == 0 || call->arguments.size() != 2 ||
      (call->routine == nullptr && call->kind != Expr::Kind::kCall)) {
    return binder_.Refuse("0A000", "ANY and ALL are not supported with this operator", location_);
  }
  COT_ASSIGN(call->arguments[1], binder_.Coerce(array, wanted, -1, CastContext::kImplicit));
  if (call->routine == nullptr) {
    call->kind = any ? Expr::Kind::kAny : Expr::Kind::kAll;
    return call;
  }
  RoutineCall routine = *call->routine;
  routine.quantified = true;
  call->arguments.push_back(Expr::Constant(type_oid::kBool, Datum(any)));
  ExprPtr out = MakeRoutineCall(std::move(routine), std::move(call->arguments));
  out->location = location_;
  return out;
}

}  // namespace coterie::sql
