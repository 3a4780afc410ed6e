// CREATE DOMAIN and ALTER DOMAIN.
#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <utility>

#include "sql/bind/type_binders.h"
#include "sql/catalog/type_nesting.h"
#include "sql/define/clauses.h"
#include "sql/define/tables/writer_locks.h"
#include "sql/define/type_definer.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

/// As PostgreSQL shows a check. Outside of quotes, letter case does not change its meaning.
std::string WithValueInCapitals(std::string text) {
  const auto in_word = [](char c) {
    const auto byte = static_cast<unsigned char>(c);
    return std::isalnum(byte) != 0 || c == '_' || c == '$' || c == '.' || byte >= 0x80;
  };
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '\'' || text[at] == '"') {
      at = std::min(text.find(text[at], at + 1), text.size());
    } else if (text.compare(at, 5, "value") == 0 && (at == 0 || !in_word(text[at - 1])) &&
               !in_word(text[at + 5])) {
      text.replace(at, 5, "VALUE");
    }
  }
  return text;
}

/// What stands for the domain where a definition needs the relation that it belongs to.
catalog::Relation AsRelationOfOneColumn(const catalog::Domain& domain, const CatalogNames& names) {
  catalog::Relation relation;
  relation.set_name(domain.name());
  relation.set_schema(domain.schema());
  const TypeRef base = BaseType(domain.base(), domain.modifier(), &names);
  catalog::Column& column = *relation.add_columns();
  column.set_name(domain.name());
  column.set_type(base.type);
  column.set_modifier(base.modifier);
  return relation;
}

std::unexpected<SqlError> RefuseDomainConstraint(PgQuery__ConstrType type) {
  const std::string_view kind = type == PG_QUERY__CONSTR_TYPE__CONSTR_UNIQUE      ? "unique"
                                : type == PG_QUERY__CONSTR_TYPE__CONSTR_PRIMARY   ? "primary key"
                                : type == PG_QUERY__CONSTR_TYPE__CONSTR_EXCLUSION ? "exclusion"
                                : type == PG_QUERY__CONSTR_TYPE__CONSTR_FOREIGN   ? "foreign key"
                                                                                  : "";
  if (kind.empty())
    return Refuse("0A000", "DEFERRABLE and GENERATED are not supported for domains");
  return Refuse("42601", fmt::format("{} constraints not possible for domains", kind));
}

/// Null: it has none of that name.
catalog::Check* FindDomainCheck(std::string_view name, catalog::Domain* domain) {
  const auto found = std::ranges::find(*domain->mutable_checks(), name, &catalog::Check::name);
  return found == domain->mutable_checks()->end() ? nullptr : &*found;
}

SqlError MissingDomainCheck(std::string_view name, const catalog::Domain& domain) {
  return {.state = "42704",
          .message = fmt::format("constraint \"{}\" of domain \"{}\" does not exist", name,
                                 domain.name())};
}

std::unexpected<SqlError> RefuseTakenDomainCheck(std::string_view name,
                                                 const catalog::Domain& domain) {
  return Refuse("42710", fmt::format("constraint \"{}\" for domain \"{}\" already exists", name,
                                     domain.name()));
}

}  // namespace

SqlResult<catalog::Domain> TypeDefiner::FindDomain(Nodes name) const {
  COT_ASSIGN(const Oid type, FindAltered(name, PG_QUERY__OBJECT_TYPE__OBJECT_DOMAIN));
  return *definer_.current().FindDomain(type);
}

SqlStatus TypeDefiner::CreateDomain(const PgQuery__CreateDomainStmt& s) {
  definer_.SetTag("CREATE DOMAIN");
  Catalog& catalog = definer_.current();
  const Nodes name = COT_NODES(&s, domainname);
  COT_ASSIGN(const Oid schema, SchemaOfNew(name));
  COT_ASSIGN(const TypeRef base, definer_.NewBinder().FindTypeOf(*s.type_name));
  if (const Type* const known = FindType(base.type);
      known != nullptr && (known->category == 'P' || known->category == 'X')) {
    return Refuse("42804",
                  fmt::format("\"{}\" is not a valid base type for a domain", known->name));
  }
  COT_ASSIGN(const Oid collation, definer_.NewBinder().FindCollation(s.coll_clause, base.type));
  if (DomainOid(base.type, 0) == 0) {
    return Refuse("0A000",
                  fmt::format("a domain over {} is not supported", definer_.NameOf(base.type)));
  }
  catalog::Domain domain;
  // Only 20 bits of the number count, so it may be taken.
  for (int tries = 0; domain.oid() == 0 || catalog.FindDomain(domain.oid()) != nullptr; ++tries) {
    if (tries == 1 << 20) return Refuse("54000", "there are too many domains");
    domain.set_oid(DomainOid(base.type, catalog.NewOid()));
  }
  domain.set_name(std::string(LastWord(name)));
  domain.set_schema(schema);
  domain.set_base(base.type);
  domain.set_modifier(base.modifier);
  domain.set_collation(collation);
  if (const DomainPtr below = catalog.FindDomain(base.type)) {
    domain.set_default_text(below->default_text());
    *domain.mutable_bindings() = below->bindings();
  }
  COT_TRY(ReadDomainConstraints(COT_NODES(&s, constraints), &domain));
  return StoreDomain(std::move(domain));
}

SqlStatus TypeDefiner::ReadDomainConstraints(Nodes constraints, catalog::Domain* domain) {
  bool has_default = false, nullable = false;
  for (const Node* const node : constraints) {
    const PgQuery__Constraint& constraint = *node->constraint;
    switch (constraint.contype) {
      case PG_QUERY__CONSTR_TYPE__CONSTR_DEFAULT:
        if (std::exchange(has_default, true))
          return Refuse("42601", "multiple default expressions");
        COT_TRY(SetDomainDefault(constraint.raw_expr, domain));
        break;
      case PG_QUERY__CONSTR_TYPE__CONSTR_NOTNULL:
        domain->set_not_null(true);
        break;
      case PG_QUERY__CONSTR_TYPE__CONSTR_NULL:
        nullable = true;
        break;
      default:
        COT_TRY(AddDomainCheck(constraint, domain));
    }
  }
  if (nullable && domain->not_null())
    return Refuse("42601", "conflicting NULL/NOT NULL constraints");
  return {};
}

SqlStatus TypeDefiner::SetDomainDefault(const Node* expression, catalog::Domain* domain) {
  domain->clear_default_text();
  domain->clear_bindings();
  if (expression == nullptr ||
      (expression->node_case == COT_NODE(A_CONST) && expression->a_const->isnull)) {
    return {};
  }
  catalog::Relation relation = AsRelationOfOneColumn(*domain, definer_.names());
  COT_TRY(definer_.SetDefault(expression, 0, &relation));
  domain->set_default_text(relation.columns(0).default_text());
  *domain->mutable_bindings() = relation.columns(0).bindings();
  return {};
}

SqlStatus TypeDefiner::AddDomainCheck(const PgQuery__Constraint& c, catalog::Domain* domain) {
  if (c.contype != PG_QUERY__CONSTR_TYPE__CONSTR_CHECK) return RefuseDomainConstraint(c.contype);
  if (c.is_no_inherit)
    return Refuse("42P17", "check constraints for domains cannot be marked NO INHERIT");
  COT_TRY(CheckFields(c.base, "contype conname raw_expr skip_validation initially_valid"));
  COT_TRY(CheckQueryFields(*c.raw_expr));
  std::string name = c.conname;
  if (FindDomainCheck(name, domain) != nullptr) return RefuseTakenDomainCheck(name, *domain);
  for (int n = 0; name.empty() || FindDomainCheck(name, domain) != nullptr; ++n)
    name = GeneratedName(domain->name(), "", n == 0 ? "check" : fmt::format("check{}", n));
  COT_ASSIGN(std::string text, TextOfExpression(c.raw_expr));
  text = WithValueInCapitals(std::move(text));
  const auto bind = [&](Binder& binder) -> SqlStatus {
    COT_TRY(DomainBinder(binder).BindCondition(text, {domain->base(), domain->modifier()}));
    return {};
  };
  COT_ASSIGN(catalog::Bindings bound,
             definer_.Record(AsRelationOfOneColumn(*domain, definer_.names()), text, bind));
  catalog::Check& check = *domain->add_checks();
  check.set_oid(definer_.current().NewOid());
  check.set_name(std::move(name));
  check.set_expression(std::move(text));
  check.set_not_valid(c.skip_validation != 0);
  check.set_unicode_case(true);
  check.set_common_types(true);
  *check.mutable_bindings() = std::move(bound);
  return {};
}

SqlStatus TypeDefiner::DropDomainCheck(const PgQuery__AlterDomainStmt& s, catalog::Domain* domain) {
  const auto found = std::ranges::find(domain->checks(), s.name, &catalog::Check::name);
  if (found != domain->checks().end()) {
    domain->mutable_checks()->erase(found);
    return {};
  }
  SqlError missing = MissingDomainCheck(s.name, *domain);
  if (!s.missing_ok) return std::unexpected(std::move(missing));
  session_.Notice("NOTICE", {.state = "00000", .message = missing.message + ", skipping"});
  return {};
}

SqlStatus TypeDefiner::StoreDomain(catalog::Domain domain) {
  const Oid oid = domain.oid();
  COT_TRY(definer_.Store(std::move(domain)));
  COT_TRY(CheckRangesOver(oid, oid));
  definer_.Show();
  // A check that casts to its own domain could never be bound.
  Binder binder = definer_.NewBinder();
  COT_TRY(DomainBinder(binder).ChecksOf(oid));
  return {};
}

TypeDefiner::Done TypeDefiner::AlterDomain(const PgQuery__AlterDomainStmt* s) {
  definer_.SetTag("ALTER DOMAIN");
  COT_CO_ASSIGN(catalog::Domain domain, FindDomain(COT_NODES(s, type_name)));
  catalog::Check* check = nullptr;  // that the stored values must meet
  bool validates = false;
  switch (*s->subtype) {
    case 'T':
      COT_CO_TRY(SetDomainDefault(s->def, &domain));
      break;
    case 'N':
    case 'O':
      validates = *s->subtype == 'O' && !domain.not_null();
      domain.set_not_null(*s->subtype == 'O');
      break;
    case 'C':
      COT_CO_TRY(AddDomainCheck(*s->def->constraint, &domain));
      check = domain.mutable_checks(domain.checks_size() - 1);
      validates = !check->not_valid();
      break;
    case 'X':
      COT_CO_TRY(DropDomainCheck(*s, &domain));
      break;
    default:
      check = FindDomainCheck(s->name, &domain);
      if (check == nullptr) co_return std::unexpected(MissingDomainCheck(s->name, domain));
      check->set_not_valid(false);
      validates = true;
  }
  COT_CO_TRY(StoreDomain(domain));
  if (!validates) co_return SqlStatus();
  co_return co_await ValidateDomain(domain.oid(), check);
}

TypeDefiner::Done TypeDefiner::ValidateDomain(Oid domain, const catalog::Check* check) {
  definer_.guard().AllowAll();
  const Catalog& catalog = definer_.current();
  const CatalogNames names = definer_.names();
  const TypeRef base = names.BaseOfDomain(domain);
  std::set<Oid> containers = TypesContaining(catalog, domain), derived;
  for (const Oid type : containers) {
    if (IsDomain(type) && names.BaseOfDomain(type) == base) derived.insert(type);
  }
  std::erase_if(containers, [&](Oid type) { return derived.contains(type); });
  if (const std::vector<Holder> nested = HoldersOf(containers); !nested.empty())
    co_return RefuseHeld(domain, nested[0]);
  const std::string violated = check == nullptr ? "value IS NOT DISTINCT FROM NULL"
                                                : fmt::format("NOT ({})", check->expression());
  catalog::Bindings bound = check == nullptr ? catalog::Bindings() : check->bindings();
  // No schema of a user can have this name, so the check does not use it.
  catalog::Bindings::Name& base_name = *bound.add_names();
  base_name.set_kind("t");
  base_name.set_oid(base.type);
  base_name.add_words("pg_domain");
  base_name.add_words("base");
  for (const Holder& holder : HoldersOf(derived)) {
    const Table& table = *holder.table;
    if (table.stored.unpopulated()) continue;
    Definer::Todo todo;
    for (const int at : holder.columns) {
      const std::string& column = table.stored.columns(at).name();
      SqlError error{.state = check == nullptr ? "23502" : "23514"};
      error.message =
          fmt::format("column \"{}\" of table \"{}\" contains {}", column, table.name(),
                      check == nullptr ? "null values" : "values that violate the new constraint");
      error.table = table.name();
      error.column = column;
      todo.checks.push_back(
          {.query = fmt::format("SELECT 1 FROM (SELECT {}::pg_domain.base AS value FROM ONLY {}) v "
                                "WHERE {} LIMIT 1",
                                Quoted(column), definer_.NameOf(table.stored), violated),
           .error = std::move(error),
           .bindings = BindingsWithTable(bound, table.stored, catalog)});
    }
    catalog::Relation changed = table.stored;
    changed.set_type_revision(changed.type_revision() + 1);
    const TableChange change{table.stored, changed, false, true};
    COT_CO_TRY(co_await KeepWritersOut(&session_, &definer_.work(), change));
    COT_CO_TRY(co_await definer_.Finish(holder.table, std::move(changed), std::move(todo)));
  }
  co_return SqlStatus();
}

SqlStatus TypeDefiner::RenameDomainConstraint(const PgQuery__RenameStmt& s) {
  definer_.SetTag("ALTER DOMAIN");
  COT_ASSIGN(catalog::Domain domain, FindDomain(COT_NODES(s.object->list, items)));
  catalog::Check* const check = FindDomainCheck(s.subname, &domain);
  if (check == nullptr) return std::unexpected(MissingDomainCheck(s.subname, domain));
  if (FindDomainCheck(s.newname, &domain) != nullptr)
    return RefuseTakenDomainCheck(s.newname, domain);
  check->set_name(s.newname);
  return definer_.Store(std::move(domain));
}

SqlStatus TypeDefiner::CommentOnDomainConstraint(const PgQuery__CommentStmt& s) {
  definer_.SetTag("COMMENT");
  const Nodes object = COT_NODES(s.object->list, items);
  COT_ASSIGN(catalog::Domain domain, FindDomain(COT_NODES(object[0]->type_name, names)));
  catalog::Check* const check = FindDomainCheck(LastWord(object), &domain);
  if (check == nullptr) return std::unexpected(MissingDomainCheck(LastWord(object), domain));
  check->set_comment(s.comment);
  return definer_.Store(std::move(domain));
}

}  // namespace coterie::sql
