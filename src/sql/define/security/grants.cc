// GRANT and REVOKE on the objects of a database, and ALTER DEFAULT PRIVILEGES.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "sql/catalog/extension_members.h"
#include "sql/define/clauses.h"
#include "sql/define/definer.h"
#include "sql/define/routines/routine_lookup.h"
#include "sql/define/security/access_changes.h"
#include "sql/define/security/grant_clause.h"
#include "sql/define/security/security.h"
#include "sql/state/object_rights.h"
#include "sql/state/rights.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

struct GrantableKind {
  PgQuery__ObjectType type;
  AclKind kind;
  std::string_view word;
};
constexpr GrantableKind kGrantableKinds[] = {
    {PG_QUERY__OBJECT_TYPE__OBJECT_TABLE, AclKind::kTable, "table"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_SEQUENCE, AclKind::kSequence, "sequence"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_SCHEMA, AclKind::kSchema, "schema"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_FUNCTION, AclKind::kRoutine, "function"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_PROCEDURE, AclKind::kRoutine, "procedure"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_ROUTINE, AclKind::kRoutine, "routine"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_TYPE, AclKind::kType, "type"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_DOMAIN, AclKind::kType, "domain"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_LANGUAGE, AclKind::kLanguage, "language"},
};

SqlResult<GrantableKind> GrantableKindOf(PgQuery__ObjectType type) {
  const auto* const found = std::ranges::find(kGrantableKinds, type, &GrantableKind::type);
  if (found != std::end(kGrantableKinds)) return *found;
  return Refuse("0A000",
                "privileges on large objects, tablespaces, parameters and foreign data are not "
                "supported");
}

SqlResult<Oid> SchemaNamedBy(const Catalog& catalog, const Node* name) {
  if (const Oid schema = catalog.SchemaOf(WordOf(name))) return schema;
  return Refuse("3F000", fmt::format("schema \"{}\" does not exist", WordOf(name)));
}

/// Whether ALL TABLES, ALL FUNCTIONS and their like include the entry.
bool IsAmongAll(const Catalog& catalog, Oid entry, const GrantableKind& wanted) {
  if (const TablePtr relation = catalog.Find(entry)) return AclKindOf(*relation) == wanted.kind;
  const FunctionPtr routine = catalog.FindFunction(entry);
  if (routine == nullptr || wanted.kind != AclKind::kRoutine || !IsRoutine(*routine)) return false;
  return wanted.word == "routine" ||
         (KindOf(*routine) == RoutineKind::kProcedure) == (wanted.word == "procedure");
}

/// Runs one GRANT or REVOKE.
class Granter {
 public:
  Granter(Definer& definer, GrantableKind kind, GrantClause clause)
      : definer_(definer),
        session_(definer.session()),
        actor_(CurrentActor(session_)),
        kind_(kind),
        clause_(std::move(clause)) {}

  SqlStatus Run(const PgQuery__GrantStmt& s) {
    for (const Node* object : COT_NODES(&s, objects)) {
      if (s.targtype != PG_QUERY__GRANT_TARGET_TYPE__ACL_TARGET_ALL_IN_SCHEMA) {
        COT_TRY(OnNamed(*object));
        continue;
      }
      COT_ASSIGN(const Oid schema, SchemaNamedBy(definer_.current(), object));
      COT_TRY(CheckSchemaUsage(session_, schema));
      if (schema == kPgCatalog || schema == kInformationSchema) COT_TRY(OnBuiltIn());
      std::vector<Oid> entries = definer_.current().MembersOf(schema);
      std::ranges::copy(MemberFunctionsIn(definer_.current(), schema), std::back_inserter(entries));
      for (const Oid entry : entries) {
        if (IsAmongAll(definer_.current(), entry, kind_)) COT_TRY(OnEntry(entry));
      }
    }
    if (changed_) NoteAccessChange(session_);
    if (!clause_.is_grant) {
      if (!changed_) return {};
      DismissGuests(session_, definer_.current(),
                    {clause_.grantees.begin(), clause_.grantees.end()});
      return {};
    }
    const bool relations = kind_.kind == AclKind::kTable || kind_.kind == AclKind::kSequence;
    for (const RoleId grantee : clause_.grantees) {
      if (granted_ && (relations || grantee != kPublicRoleId)) AdmitGuest(session_, grantee);
    }
    return {};
  }

 private:
  /// The cluster's administrators could grant themselves the keyspace.
  bool ActsAsOwner(RoleId owner) const {
    return actor_->owns_all() || actor_->administers || actor_->id == owner;
  }

  SqlStatus Apply(Privileges privileges, const GrantedObject& object, catalog::Acl* acl) {
    const catalog::Acl before = *acl;
    COT_TRY(ApplyGrantClause(session_, *actor_, ActsAsOwner(object.owner), clause_, privileges,
                             object, acl));
    COT_TRY(CheckRevokeHasEffect(session_, clause_, privileges, object));
    if (temporary_) return {};
    changed_ = changed_ || !IsSameAcl(before, *acl);
    granted_ = granted_ || changed_ || ActsAsOwner(object.owner);
    return {};
  }

  /// Every role has what can be granted on it.
  SqlStatus OnBuiltIn() const {
    const Privileges beyond_use = ~(privilege::kSelect | privilege::kExecute | privilege::kUsage);
    if (clause_.is_grant && (clause_.privileges & beyond_use) == 0) return {};
    if (kind_.kind != AclKind::kSchema)
      return Refuse("0A000", "changing the privileges on built-in objects is not supported");
    session_.Notice("WARNING", {.state = clause_.is_grant ? "01007" : "01006",
                                .message = "the privileges on a built-in schema do not change"});
    return {};
  }

  SqlStatus OnNamed(const Node& object) {
    switch (kind_.kind) {
      case AclKind::kSchema: {
        COT_ASSIGN(const Oid schema, SchemaNamedBy(definer_.current(), &object));
        return schema < kFirstUserOid && schema != kPublic ? OnBuiltIn() : OnEntry(schema);
      }
      case AclKind::kRoutine: {
        const auto routine = FindRoutine(definer_, *object.object_with_args, kind_.type);
        if (routine) return OnEntry((*routine)->oid());
        return routine.error().state == "0A000" ? OnBuiltIn() : std::unexpected(routine.error());
      }
      case AclKind::kType: {
        COT_ASSIGN(const std::optional<SecuredEntry> type,
                   FindNamedType(definer_, COT_NODES(object.list, items), kind_.word == "domain"));
        return type ? OnEntry(type->oid) : OnBuiltIn();
      }
      case AclKind::kLanguage:
        return OnLanguage(WordOf(&object));
      default:
        return OnNamedRelation(*object.range_var);
    }
  }

  SqlStatus OnNamedRelation(const PgQuery__RangeVar& name) {
    const SqlResult<TablePtr> found = definer_.NewBinder().FindTable(name);
    if (!found && definer_.FindIndex(name).index != nullptr)
      return Refuse("42809", fmt::format("\"{}\" is an index", name.relname));
    COT_ASSIGN(const TablePtr relation, found);
    if (relation->kind() == 'c')
      return Refuse("42809", fmt::format("\"{}\" is a composite type", relation->name()));
    if (kind_.kind == AclKind::kSequence && relation->kind() != 'S')
      return Refuse("42809", fmt::format("\"{}\" is not a sequence", relation->name()));
    if (relation->oid() == kPgLargeObject && clause_.is_grant) {
      session_.Notice("WARNING", {.state = "01007",
                                  .message = "no privileges were granted for \"pg_largeobject\""});
    }
    return relation->oid() < kFirstUserOid ? OnBuiltIn() : OnEntry(relation->oid());
  }

  SqlStatus OnEntry(Oid oid) {
    const SecuredEntry entry = *FindSecured(definer_.current(), oid);
    temporary_ = entry.schema == kTemporary;
    if (entry.kind == AclKind::kTable || entry.kind == AclKind::kSequence) {
      COT_TRY(ConvertOldGrants(definer_, oid));
      return OnRelation(definer_.current().Find(oid), *FindSecured(definer_.current(), oid));
    }
    catalog::Security security = Explicit(entry.security, entry.kind);
    COT_TRY(Apply(
        clause_.On(entry.kind),
        {.kind = entry.kind, .owner = security.owner(), .word = entry.word, .name = entry.name},
        security.mutable_acl()));
    if (entry.kind != AclKind::kSchema) return StoreSecurity(definer_, oid, std::move(security));
    catalog::Schema schema = definer_.current().schemas().find(oid)->second;
    if (!clause_.is_grant && !clause_.grant_option &&
        (ActsAsOwner(security.owner()) || actor_->Owns(security.owner())) &&
        (clause_.On(entry.kind) & privilege::kUsage) != 0) {
      schema.set_checks_usage(true);
    }
    *schema.mutable_security() = std::move(security);
    return definer_.Store(std::move(schema));
  }

  SqlStatus OnRelation(const TablePtr& table, const SecuredEntry& entry) {
    if ((clause_.privileges & ~AllPrivilegesOf(entry.kind)) != 0) {
      if (entry.kind == AclKind::kTable)
        return Refuse("0LP01", "invalid privilege type USAGE for table");
      session_.Notice("WARNING",
                      {.state = "0LP01",
                       .message = fmt::format("sequence \"{}\" only supports USAGE, SELECT, and "
                                              "UPDATE privileges",
                                              entry.name)});
    }
    catalog::Relation relation = table->stored;
    const catalog::Security before = Explicit(entry.security, entry.kind);
    relation.mutable_security()->set_owner(before.owner());
    const Privileges privileges = clause_.On(entry.kind);
    if (privileges != 0) {
      *relation.mutable_security() = before;
      COT_TRY(Apply(
          privileges,
          {.kind = entry.kind, .owner = before.owner(), .word = entry.word, .name = entry.name},
          relation.mutable_security()->mutable_acl()));
    }
    COT_TRY(OnColumns(*table, before, &relation));
    return definer_.Save(std::move(relation));
  }

  SqlStatus OnColumns(const Table& table, const catalog::Security& of_table,
                      catalog::Relation* relation) {
    std::map<int, Privileges> named;
    for (const GrantClause::OnColumns& one : clause_.on_columns) {
      if (table.kind() == 'S')
        return Refuse("0A000", "privileges on the columns of a sequence are not supported");
      for (const Node* name : one.columns) {
        // SELECT on any other column allows reading this one.
        if (WordOf(name) == "tableoid") continue;
        const int column = table.ColumnOf(WordOf(name));
        if (column < 0) {
          return Refuse("42703", fmt::format("column \"{}\" of relation \"{}\" does not exist",
                                             WordOf(name), table.name()));
        }
        named[column] |= one.privileges;
      }
    }
    for (int i = 0; i < relation->columns_size(); ++i) {
      catalog::Column& column = *relation->mutable_columns(i);
      // A REVOKE on the table is one on each of its columns too, which only the owner is sure to be
      // allowed.
      const bool matters = column.has_acl() || (table.kind() != 'S' && !column.dropped() &&
                                                !ActsAsOwner(of_table.owner()));
      const Privileges implied = !clause_.is_grant && matters ? clause_.On(AclKind::kColumn) : 0;
      const Privileges privileges = implied | named[i];
      if (privileges == 0) continue;
      const std::string name =
          fmt::format("\"{}\" of relation \"{}\"", column.name(), table.name());
      COT_TRY(Apply(privileges,
                    {.kind = AclKind::kColumn,
                     .owner = of_table.owner(),
                     .word = "column",
                     .name = name,
                     .of_table = &of_table.acl(),
                     .warns = named[i] != 0},
                    column.mutable_acl()));
      if (column.acl().items().empty()) column.clear_acl();
    }
    return {};
  }

  SqlStatus OnLanguage(std::string_view name) {
    if (name == "c" || name == "internal")
      return Refuse("42809", fmt::format("language \"{}\" is not trusted", name));
    if (!IsTrustedLanguage(name))
      return Refuse("42704", fmt::format("language \"{}\" does not exist", name));
    catalog::Schema holder = definer_.current().schemas().find(kPgCatalog)->second;
    auto& all = *holder.mutable_language_acls();
    const auto found = std::ranges::find(all, name, &catalog::LanguageAcl::language);
    catalog::LanguageAcl& language = found != all.end() ? *found : *all.Add();
    language.set_language(std::string(name));
    if (!language.has_acl()) *language.mutable_acl() = DefaultAclOf(kind_.kind, kBootstrapRole);
    COT_TRY(Apply(privilege::kUsage,
                  {.kind = kind_.kind, .owner = kBootstrapRole, .word = kind_.word, .name = name},
                  language.mutable_acl()));
    return definer_.Store(std::move(holder));
  }

  Definer& definer_;
  SessionState& session_;
  const ActorPtr actor_;
  const GrantableKind kind_;
  const GrantClause clause_;
  bool temporary_ = false;  // a temporary object, which no other session can see
  bool changed_ = false;
  bool granted_ = false;  // the user could grant something, though the grantee may have had it
};

/// `schema` kPgCatalog: in the whole database, where the entry replaces the usual defaults. An
/// entry of a schema adds to them.
SqlStatus EditDefaultAcl(Definer& definer, Oid schema, RoleId role, AclKind kind,
                         const GrantClause& clause) {
  catalog::Schema holder = definer.current().schemas().find(schema)->second;
  const catalog::Acl usual = schema == kPgCatalog ? DefaultAclOf(kind, role) : catalog::Acl();
  auto& all = *holder.mutable_default_acls();
  auto entry = std::ranges::find_if(all, [&](const catalog::DefaultAcl& one) {
    return one.role() == role && one.kind()[0] == static_cast<char>(kind);
  });
  if (entry == all.end()) {
    catalog::DefaultAcl& added = *all.Add();
    added.set_oid(definer.current().NewOid());
    added.set_role(role);
    added.set_kind(std::string(1, static_cast<char>(kind)));
    *added.mutable_acl() = usual;
    entry = std::prev(all.end());
  }
  COT_TRY(EditAclByClause(definer.session(), clause, clause.On(kind), role, role,
                          entry->mutable_acl()));
  if (IsSameAcl(entry->acl(), usual)) all.erase(entry);
  return definer.Store(std::move(holder));
}

/// FOR ROLE and IN SCHEMA.
SqlStatus ReadDefaultAclScope(Definer& definer, Nodes options, std::vector<RoleId>* roles,
                              std::vector<Oid>* schemas) {
  SessionState& session = definer.session();
  for (const Node* node : options) {
    const bool of_roles = std::string_view(node->def_elem->defname) == "roles";
    if (!(of_roles ? roles : schemas)->empty())
      return Refuse("42601", "conflicting or redundant options");
    for (const Node* item : COT_NODES(node->def_elem->arg->list, items)) {
      COT_ASSIGN(const Oid oid, of_roles ? RoleIdOf(session, *item->role_spec)
                                         : SchemaNamedBy(definer.current(), item));
      if (of_roles) COT_TRY(CheckMayBecomeOwner(session, oid));
      if (!of_roles && oid < kFirstUserOid && oid != kPublic)
        return Refuse("0A000", "default privileges in built-in schemas are not supported");
      (of_roles ? roles : schemas)->push_back(oid);
    }
  }
  return {};
}

}  // namespace

SqlResult<std::optional<SecuredEntry>> FindNamedType(Definer& definer, Nodes name, bool domain) {
  PgQuery__TypeName written = PG_QUERY__TYPE_NAME__INIT;
  written.n_names = name.size();
  written.names = const_cast<Node**>(name.data());
  written.typemod = written.location = -1;
  COT_ASSIGN(const auto found, definer.NewBinder().FindTypeOf(written));
  if (ElementOf(found.type) != 0 && !IsDomain(found.type))
    return Refuse("0LP01", "cannot set the owner or the privileges of an array type");
  if (domain && !IsDomain(found.type))
    return Refuse("42809", fmt::format("\"{}\" is not a domain", LastWord(name)));
  return FindSecuredType(definer.current(), found.type);
}

SqlStatus RunGrant(Definer& definer, const Node& statement) {
  const PgQuery__GrantStmt& s = *statement.grant_stmt;
  SessionState& session = definer.session();
  const std::string_view tag = s.is_grant ? "GRANT" : "REVOKE";
  definer.SetTag(std::string(tag));
  if (IgnoreGrantWithoutAcl(s, session)) return {};
  COT_ASSIGN(const GrantableKind kind, GrantableKindOf(s.objtype));
  // GRANT ON TABLE may name sequences too.
  const Privileges valid =
      AllPrivilegesOf(kind.kind) | (kind.kind == AclKind::kTable ? privilege::kOfSequence : 0);
  COT_ASSIGN(GrantClause clause, ReadGrantClause(s, session, valid, kind.word));
  definer.guard().AllowAll();
  COT_TRY(Granter(definer, kind, std::move(clause)).Run(s));
  AuditAtCommit(session, definer.text(), tag);
  return {};
}

SqlStatus AlterDefaultPrivileges(Definer& definer, const Node& statement) {
  constexpr std::string_view kTag = "ALTER DEFAULT PRIVILEGES";
  const PgQuery__AlterDefaultPrivilegesStmt& s = *statement.alter_default_privileges_stmt;
  SessionState& session = definer.session();
  definer.SetTag(std::string(kTag));
  std::vector<RoleId> roles;
  std::vector<Oid> schemas;
  COT_TRY(ReadDefaultAclScope(definer, COT_NODES(&s, options), &roles, &schemas));
  COT_ASSIGN(const GrantableKind kind, GrantableKindOf(s.action->objtype));
  COT_ASSIGN(const GrantClause clause,
             ReadGrantClause(*s.action, session, AllPrivilegesOf(kind.kind), kind.word));
  if (!clause.on_columns.empty())
    return Refuse("0LP01", "default privileges cannot be set for columns");
  if (kind.kind == AclKind::kSchema && !schemas.empty())
    return Refuse("0LP01", "cannot use IN SCHEMA clause when using GRANT/REVOKE ON SCHEMAS");
  if (roles.empty()) roles.push_back(CurrentActor(session)->id);
  if (roles[0] == 0) return DenyPrivilege("database", session.start.database);
  if (schemas.empty()) schemas.push_back(kPgCatalog);
  definer.guard().AllowAll();
  for (const RoleId role : roles) {
    for (const Oid schema : schemas)
      COT_TRY(EditDefaultAcl(definer, schema, role, kind.kind, clause));
  }
  for (const RoleId grantee : clause.grantees) {
    // Any user may run this statement, so it lets others in only if the user owns the database.
    const bool admits = CurrentActor(session)->Owns(kDatabaseOwnerRole) && grantee != kPublicRoleId;
    if (clause.is_grant && admits) AdmitGuest(session, grantee);
  }
  if (!clause.is_grant)
    DismissGuests(session, definer.current(), {clause.grantees.begin(), clause.grantees.end()});
  AuditAtCommit(session, definer.text(), kTag);
  return {};
}

}  // namespace coterie::sql
