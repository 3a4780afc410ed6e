// Domains: a value is one of the base type, and is checked when it is coerced to the domain.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/no_parameters.h"
#include "sql/bind/trace.h"
#include "sql/bind/type_binders.h"
#include "sql/catalog/collations.h"
#include "sql/expr/collations.h"
#include "sql/guard.h"
#include "sql/parse/parser.h"
#include "sql/state/binding_scope.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

ExprPtr Checked(ExprPtr value, Oid type, TypeChecksPtr checks) {
  ExprPtr out = Expr::Make(Expr::Kind::kCheck, type);
  out->modifier = IsDomain(type) ? -1 : value->modifier;
  out->compared = type;
  out->checks = std::move(checks);
  out->location = value->location;
  out->arguments.push_back(std::move(value));
  return out;
}

ExprPtr Relabeled(ExprPtr value, Oid type) {
  ExprPtr out = Expr::Make(Expr::Kind::kCast, type);
  out->compared = value->type;
  out->location = value->location;
  out->arguments.push_back(std::move(value));
  return out;
}

bool MustWait(const TypeChecks::Constraint& constraint) {
  const Expr& holds = *constraint.holds[0];
  return HasRoutineCall(holds) || IsVolatile(holds) || HasSlowCall(holds);
}

}  // namespace

SqlResult<ExprPtr> DomainBinder::ToDomain(ExprPtr value, Oid domain) {
  COT_ASSIGN(TypeChecksPtr checks, ChecksOf(domain));
  if (checks == nullptr || (!checks->not_null && checks->constraints.empty()))
    return Relabeled(std::move(value), domain);
  if (checks->elements != nullptr || !checks->fields.empty()) {
    // The domains within the value were checked when it got the base type.
    auto own = std::make_shared<TypeChecks>(*checks);
    own->elements = nullptr;
    own->fields.clear();
    own->waits = std::ranges::any_of(own->constraints, MustWait);
    checks = std::move(own);
  }
  return Checked(std::move(value), domain, std::move(checks));
}

ExprPtr DomainBinder::ToBase(ExprPtr value) const {
  if (!IsDomain(value->type)) return value;
  const Oid base = BaseType(value->type, binder_.context_->names.get());
  if (value->kind == Expr::Kind::kCast && value->arguments[0]->type == base)
    return WithCollation(value->arguments[0], DerivationOf(*value));
  // The type of a parameter is kept apart from its expressions.
  if (value->kind == Expr::Kind::kParameter || value->kind == Expr::Kind::kCast)
    return Relabeled(std::move(value), base);
  auto out = std::make_shared<Expr>(*value);
  out->type = base;
  out->modifier = -1;
  return out;
}

SqlResult<TypeChecksPtr> DomainBinder::ChecksOf(Oid type) {
  if (!IsOfCatalog(type) || IsEnum(DefiningType(type))) return TypeChecksPtr();
  if (const auto known = binder_.type_checks_.find(type); known != binder_.type_checks_.end())
    return known->second;
  COT_TRY(CheckStack());
  COT_ASSIGN(TypeChecksPtr checks,
             IsDomain(type) ? BindDomainChecks(type) : BindMemberChecks(type));
  binder_.type_checks_[type] = checks;
  return checks;
}

SqlResult<TypeChecksPtr> DomainBinder::BindDomainChecks(Oid type) {
  SessionState& session = binder_.session_;
  const DomainPtr domain = session.catalog->FindDomain(type);
  if (domain == nullptr)
    return Refuse("42704", fmt::format("type with OID {} does not exist", type));
  COT_ASSIGN(const TypeChecksPtr base, ChecksOf(domain->base()));
  if (base == nullptr && !domain->not_null() && domain->checks().empty()) return TypeChecksPtr();
  auto out = base == nullptr ? std::make_shared<TypeChecks>() : std::make_shared<TypeChecks>(*base);
  out->schema = session.catalog->SchemaName(domain->schema());
  out->name = domain->name();
  out->shown_name = session.names().TypeName(type);
  out->not_null = out->not_null || domain->not_null();
  const auto inherited = std::ssize(out->constraints);
  for (const catalog::Check& check : domain->checks()) {
    const BindingScope scope(session, &check.bindings());
    COT_ASSIGN(ExprPtr holds,
               BindCondition(check.expression(), {domain->base(), domain->modifier()}));
    out->constraints.push_back({.name = check.name(), .holds = {std::move(holds)}});
    out->waits = out->waits || MustWait(out->constraints.back());
  }
  std::ranges::sort(out->constraints.begin() + inherited, out->constraints.end(), {},
                    &TypeChecks::Constraint::name);
  return out;
}

SqlResult<TypeChecksPtr> DomainBinder::BindMemberChecks(Oid type) {
  TypeChecks out;
  if (const RowShapePtr shape = binder_.context_->names->ShapeOf(type)) {
    for (std::size_t i = 0; i < shape->fields().size(); ++i) {
      COT_ASSIGN(TypeChecksPtr field, ChecksOf(shape->fields()[i].type));
      if (field == nullptr) continue;
      out.waits = out.waits || field->waits;
      out.fields.emplace_back(i, std::move(field));
    }
  } else {
    COT_ASSIGN(out.elements, ChecksOf(ElementOf(type)));
    out.waits = out.elements != nullptr && out.elements->waits;
  }
  if (out.elements == nullptr && out.fields.empty()) return TypeChecksPtr();
  return std::make_shared<const TypeChecks>(std::move(out));
}

SqlResult<ExprPtr> DomainBinder::BindCondition(const std::string& text, TypeRef base) {
  COT_ASSIGN(const Parsed parsed, ParseExpression(text));
  if (binder_.session_.bind_trace != nullptr) binder_.session_.bind_trace->KeepTree(parsed);
  Binder inner(binder_.session_, text, {});
  QueryLevel level;
  // As in PostgreSQL, VALUE has the collation of the base type, and not the domain's.
  const Column value{.name = "VALUE",
                     .type = base.type,
                     .modifier = base.modifier,
                     .collation = CollationOfType(*binder_.session_.catalog, base.type)};
  level.visible.push_back({.name = "value", .value = ColumnSlot(inner.NewPlace(), value)});
  inner.level_ = &level;
  SqlResult<ExprPtr> holds;
  const auto names = binder_.session_.scoped_names;
  const SqlStatus contained = Contain([&] { holds = inner.BindBool(parsed.statement, "CHECK"); });
  binder_.session_.scoped_names = names;
  COT_TRY(contained);
  if (!holds) holds.error().position = 0;  // it is not in the statement's text
  COT_TRY(holds);
  COT_TRY(RefuseParameters(inner));
  if (HasSubquery(**holds)) return Refuse("0A000", "cannot use subquery in check constraint");
  binder_.AddNeeds(inner);
  return holds;
}

SqlResult<ExprPtr> Binder::CheckInput(ExprPtr value) {
  const Oid type = value->type;
  COT_ASSIGN(TypeChecksPtr checks, DomainBinder(*this).ChecksOf(type));
  return checks == nullptr ? value : Checked(std::move(value), type, std::move(checks));
}

SqlResult<ExprPtr> Binder::DefaultOfType(Oid type) {
  if (!IsDomain(type)) return ExprPtr();
  const DomainPtr domain = session_.catalog->FindDomain(type);
  ExprPtr value = Expr::Constant(type_oid::kUnknown, Datum());
  if (domain != nullptr && !domain->default_text().empty()) {
    const TypeRef base = BaseType(type, -1, context_->names.get());
    catalog::Column column;
    column.set_name(domain->name());
    column.set_type(base.type);
    column.set_modifier(base.modifier);
    COT_ASSIGN(const Parsed parsed, ParseExpression(domain->default_text()));
    const BindingScope scope(session_, &domain->bindings());
    Binder inner(session_, domain->default_text(), {});
    COT_ASSIGN(value, inner.BindDefault(parsed.statement, column));
    AddNeeds(inner);
  }
  return Coerce(std::move(value), type, -1, CastContext::kAssignment);
}

}  // namespace coterie::sql
