// OWNER TO, REASSIGN OWNED and DROP OWNED.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/define/definer.h"
#include "sql/define/objects.h"
#include "sql/define/routines/routine_lookup.h"
#include "sql/define/security/access_changes.h"
#include "sql/define/security/security.h"
#include "sql/state/key_grants.h"
#include "sql/state/object_rights.h"
#include "sql/state/rights.h"

namespace coterie::sql {

namespace {

void TransferSecurity(RoleId to, catalog::Security* security) {
  if (security->has_acl()) ReplaceAclRole(OwnerOf(*security), to, security->mutable_acl());
  security->set_owner(to);
  security->clear_outlives_owner();
}

void TransferRelation(RoleId to, catalog::Relation* relation) {
  for (catalog::Column& column : *relation->mutable_columns()) {
    if (column.has_acl()) ReplaceAclRole(OwnerOf(relation->security()), to, column.mutable_acl());
  }
  TransferSecurity(to, relation->mutable_security());
}

SqlStatus TransferEntry(Definer& definer, SecuredEntry entry, RoleId to) {
  if (const TablePtr table = definer.current().Find(entry.oid)) {
    catalog::Relation relation = table->stored;
    TransferRelation(to, &relation);
    return definer.Save(std::move(relation));
  }
  TransferSecurity(to, &entry.security);
  return StoreSecurity(definer, entry.oid, std::move(entry.security));
}

/// Checks a change of the owner, and notes what it means for the cluster's users. Returns whether
/// there is anything to store.
SqlResult<bool> BeginTransfer(Definer& definer, const SecuredEntry& entry, RoleId to) {
  SessionState& session = definer.session();
  const ActorPtr actor = CurrentActor(session);
  if (!BelongsToSession(entry.schema, entry.security) && !actor->Owns(OwnerOf(entry.security)))
    return DenyOwnership(entry.word, entry.name);
  if (OwnerOf(entry.security) == to) return false;
  COT_TRY(CheckMayBecomeOwner(session, to));
  if (entry.kind == AclKind::kSchema ||
      entry.system_table == SystemTableOf(ObjectKind::kPublication)) {
    COT_TRY(CheckDatabasePrivilege(session, privilege::kCreate));
  } else if (!actor->owns_all()) {
    const catalog::Schema& schema = definer.current().schemas().find(entry.schema)->second;
    if ((HeldOnSchema(*ActorOf(session, to), schema).privileges & privilege::kCreate) == 0)
      return DenyPrivilege("schema", schema.name());
  }
  definer.guard().AllowAll();
  if (entry.schema == kTemporary) return true;
  AdmitGuest(session, to);
  if (entry.kind != AclKind::kType) NoteAccessChange(session);
  AuditAtCommit(session, definer.text(), "OWNER TO");
  return true;
}

bool NamesBuiltInSchema(const Catalog& catalog, const PgQuery__AlterOwnerStmt& s) {
  if (s.object_type != PG_QUERY__OBJECT_TYPE__OBJECT_SCHEMA) return false;
  const Oid schema = catalog.SchemaOf(WordOf(s.object));
  return schema != 0 && schema < kFirstUserOid && schema != kPublic;
}

/// Requires: it names no built-in schema.
SqlResult<SecuredEntry> FindOwnedObject(Definer& definer, const PgQuery__AlterOwnerStmt& s) {
  if (const std::optional<ObjectKind> kind = ObjectKindOf(s.object_type)) {
    definer.SetTag(TagOfObjectCommand("ALTER", *kind));
    COT_ASSIGN(const ObjectPtr object, FindObjectToChange(definer, *kind, *s.object));
    return *FindSecured(definer.current(), object->oid());
  }
  switch (s.object_type) {
    case PG_QUERY__OBJECT_TYPE__OBJECT_SCHEMA: {
      definer.SetTag("ALTER SCHEMA");
      const Oid schema = definer.current().SchemaOf(WordOf(s.object));
      if (schema == 0)
        return Refuse("3F000", fmt::format("schema \"{}\" does not exist", WordOf(s.object)));
      return *FindSecured(definer.current(), schema);
    }
    case PG_QUERY__OBJECT_TYPE__OBJECT_TYPE:
    case PG_QUERY__OBJECT_TYPE__OBJECT_DOMAIN: {
      const bool domain = s.object_type == PG_QUERY__OBJECT_TYPE__OBJECT_DOMAIN;
      const Nodes name = COT_NODES(s.object->list, items);
      definer.SetTag(domain ? "ALTER DOMAIN" : "ALTER TYPE");
      COT_ASSIGN(std::optional<SecuredEntry> type, FindNamedType(definer, name, domain));
      if (type) return std::move(*type);
      return Refuse("42809", fmt::format("{} is built in, or a table's row type", LastWord(name)));
    }
    case PG_QUERY__OBJECT_TYPE__OBJECT_FUNCTION:
    case PG_QUERY__OBJECT_TYPE__OBJECT_PROCEDURE:
    case PG_QUERY__OBJECT_TYPE__OBJECT_ROUTINE:
    case PG_QUERY__OBJECT_TYPE__OBJECT_AGGREGATE:
    case PG_QUERY__OBJECT_TYPE__OBJECT_OPERATOR: {
      definer.SetTag(fmt::format("ALTER {}", KeywordOfRoutine(s.object_type)));
      COT_ASSIGN(const FunctionPtr routine,
                 FindRoutine(definer, *s.object->object_with_args, s.object_type));
      return *FindSecured(definer.current(), routine->oid());
    }
    default:
      return Refuse("0A000", "OWNER TO is not supported for this kind of object");
  }
}

/// The roles of REASSIGN OWNED or DROP OWNED.
SqlResult<RoleSet> OwnersNamed(const SessionState& session, Nodes names, std::string_view verb) {
  const ActorPtr actor = CurrentActor(session);
  RoleSet out;
  for (const Node* name : names) {
    COT_ASSIGN(const RoleId role, RoleIdOf(session, *name->role_spec));
    if (!actor->Owns(role))
      return Refuse("42501", fmt::format("permission denied to {} objects", verb));
    if (role < kFirstUserOid) {
      return Refuse("2BP01", fmt::format("cannot {} objects owned by role {} because they are "
                                         "required by the database system",
                                         verb, RoleNameOf(session, role)));
    }
    out.insert(role);
  }
  return out;
}

/// Revokes all that the roles have, and all that depends on their grant options. Returns whether
/// that changed anything.
bool RemoveFromAcl(const SessionState& session, const RoleSet& roles, RoleId owner,
                   catalog::Acl* acl) {
  const RoleSetOf roles_of = [&session](RoleId role) { return ActorOf(session, role)->roles; };
  const auto names_one = [&](const catalog::AclItem& item) {
    return roles.contains(item.grantee()) || roles.contains(item.grantor());
  };
  for (bool changed = false;; changed = true) {
    const auto item = std::ranges::find_if(acl->items(), names_one);
    if (item == acl->items().end()) return changed;
    const AclEdit edit{.grantee = item->grantee(),
                       .grantor = item->grantor(),
                       .privileges = ~Privileges{0},
                       .is_grant = false,
                       .cascade = true};
    std::ignore = EditAcl(edit, owner, roles_of, acl);  // with CASCADE it cannot fail
  }
}

SqlStatus RemoveFromRelation(Definer& definer, const RoleSet& roles, catalog::Relation relation) {
  const SessionState& session = definer.session();
  const RoleId owner = OwnerOf(relation.security());
  bool changed = relation.security().has_acl() &&
                 RemoveFromAcl(session, roles, owner, relation.mutable_security()->mutable_acl());
  for (catalog::Column& column : *relation.mutable_columns()) {
    if (column.has_acl()) changed |= RemoveFromAcl(session, roles, owner, column.mutable_acl());
    if (column.acl().items().empty()) column.clear_acl();
  }
  // Otherwise a role could lift a restrictive policy from itself.
  const bool owns = IsOwner(session, relation.security());
  auto& policies = *relation.mutable_policies();
  for (auto policy = policies.begin(); policy != policies.end();) {
    auto& members = *policy->mutable_roles();
    const auto removed = std::ranges::remove_if(members, [&](RoleId role) {
      return roles.contains(role) && (owns || !policy->restrictive());
    });
    changed |= !removed.empty();
    members.erase(removed.begin(), removed.end());
    policy = members.empty() ? policies.erase(policy) : std::next(policy);
  }
  return changed ? definer.Save(std::move(relation)) : SqlStatus();
}

SqlStatus RemoveFromSchema(Definer& definer, const RoleSet& roles, catalog::Schema schema) {
  const SessionState& session = definer.session();
  bool changed =
      schema.security().has_acl() && RemoveFromAcl(session, roles, OwnerOf(schema.security()),
                                                   schema.mutable_security()->mutable_acl());
  for (catalog::LanguageAcl& language : *schema.mutable_language_acls())
    changed |= RemoveFromAcl(session, roles, kBootstrapRole, language.mutable_acl());
  auto& defaults = *schema.mutable_default_acls();
  for (auto one = defaults.begin(); one != defaults.end();) {
    const catalog::Acl usual = schema.oid() == kPgCatalog
                                   ? DefaultAclOf(static_cast<AclKind>(one->kind()[0]), one->role())
                                   : catalog::Acl();
    const bool own = roles.contains(one->role());
    changed |= own || RemoveFromAcl(session, roles, one->role(), one->mutable_acl());
    one = own || IsSameAcl(one->acl(), usual) ? defaults.erase(one) : std::next(one);
  }
  return changed ? definer.Store(std::move(schema)) : SqlStatus();
}

/// Takes the roles out of an entry that they do not own.
SqlStatus RemoveFromEntry(Definer& definer, const RoleSet& roles, SecuredEntry entry) {
  const Catalog& catalog = definer.current();
  if (entry.kind == AclKind::kSchema)
    return RemoveFromSchema(definer, roles, catalog.schemas().find(entry.oid)->second);
  if (const TablePtr table = catalog.Find(entry.oid))
    return RemoveFromRelation(definer, roles, table->stored);
  if (!entry.security.has_acl() || !RemoveFromAcl(definer.session(), roles, OwnerOf(entry.security),
                                                  entry.security.mutable_acl())) {
    return {};
  }
  return StoreSecurity(definer, entry.oid, std::move(entry.security));
}

/// Their privileges on the database itself, and those that are grants on keys.
void RemoveClusterPrivileges(SessionState& session, const RoleSet& roles) {
  const std::string& database = session.start.database;
  const catalog::Security security = DatabaseSecurityIn(VisibleUsers(session), database).security();
  catalog::Acl left = security.acl();
  if (!roles.contains(OwnerOf(security)) && RemoveFromAcl(session, roles, OwnerOf(security), &left))
    ChangeDatabaseAcl(session, database, security.acl(), left);
  const HolderEdit edit = [database, all = ClusterActor(session)->administers](
                              access::Users& users, const access::Holder& holder) {
    std::erase_if(holder.role ? users.roles[holder.name].grants : users.users[holder.name].grants,
                  [&](const access::Grant& grant) {
                    return grant.keyspace == database &&
                           (IsSqlOnlyGrant(grant) || (all && grant == DatabaseGrant(database)));
                  });
    return access::Refusal::kNone;
  };
  const auto make = [=](access::Users& users) {
    for (const RoleId role : roles) EditHolder(users, role, edit);
    return access::Refusal::kNone;
  };
  AddRoleChange(session, {.what = "", .make = make});
}

void ReassignDatabases(SessionState& session, const RoleSet& from, RoleId to) {
  const ActorPtr actor = ClusterActor(session);
  std::vector<std::string> owned;
  for (const auto& [name, record] : VisibleUsers(session).databases) {
    if (name.empty()) continue;
    const RoleId owner = OwnerOf(DatabaseSecurityIn(VisibleUsers(session), name).security());
    if (from.contains(owner) && (actor->administers || actor->roles.contains(owner)))
      owned.push_back(name);
  }
  for (const std::string& name : owned) SetDatabaseOwner(session, name, to);
}

}  // namespace

SqlStatus ChangeRelationOwner(Definer& definer, const PgQuery__RoleSpec& owner,
                              catalog::Relation* relation) {
  COT_ASSIGN(const RoleId to, RoleIdOf(definer.session(), owner));
  SecuredEntry entry = *FindSecured(definer.current(), relation->oid());
  entry.security = relation->security();
  const TablePtr table = definer.current().Find(relation->sequence().owner_table());
  if (table != nullptr && OwnerOf(entry.security) != to &&
      OwnerOf(table->stored.security()) != to && !CurrentActor(definer.session())->owns_all()) {
    SqlError error{.state = "0A000"};
    error.message = fmt::format("cannot change owner of sequence \"{}\"", relation->name());
    error.detail = fmt::format("It is linked to table \"{}\".", table->name());
    return std::unexpected(std::move(error));
  }
  COT_ASSIGN(const bool changes, BeginTransfer(definer, entry, to));
  if (!changes) return {};
  TransferRelation(to, relation);
  for (const TablePtr& sequence : definer.current().OwnedSequences(relation->oid()))
    COT_TRY(TransferEntry(definer, *FindSecured(definer.current(), sequence->oid()), to));
  return {};
}

SqlStatus AlterObjectOwner(Definer& definer, const Node& statement) {
  const PgQuery__AlterOwnerStmt& s = *statement.alter_owner_stmt;
  COT_ASSIGN(const RoleId to, RoleIdOf(definer.session(), *s.newowner));
  if (NamesBuiltInSchema(definer.current(), s)) {
    definer.SetTag("ALTER SCHEMA");
    if (!CurrentActor(definer.session())->owns_all())
      return DenyOwnership("schema", WordOf(s.object));
    definer.session().Notice(
        "WARNING", {.state = "01000", .message = "the owner of a built-in schema does not change"});
    return {};
  }
  COT_ASSIGN(SecuredEntry entry, FindOwnedObject(definer, s));
  // Except on a relation, PostgreSQL lets any role name the present owner.
  if (OwnerOf(entry.security) == to) return {};
  COT_ASSIGN(const bool changes, BeginTransfer(definer, entry, to));
  return changes ? TransferEntry(definer, std::move(entry), to) : SqlStatus();
}

SqlStatus ReassignOwned(Definer& definer, const Node& statement) {
  constexpr std::string_view kTag = "REASSIGN OWNED";
  const PgQuery__ReassignOwnedStmt& s = *statement.reassign_owned_stmt;
  SessionState& session = definer.session();
  definer.SetTag(std::string(kTag));
  COT_ASSIGN(const RoleSet from, OwnersNamed(session, COT_NODES(&s, roles), "reassign"));
  COT_ASSIGN(const RoleId to, RoleIdOf(session, *s.newrole));
  if (!CurrentActor(session)->Owns(to))
    return Refuse("42501", "permission denied to reassign objects");
  definer.guard().AllowAll();
  for (const Oid oid : AllEntries(definer.current())) {
    SecuredEntry entry = *FindSecured(definer.current(), oid);
    if (from.contains(OwnerOf(entry.security)))
      COT_TRY(TransferEntry(definer, std::move(entry), to));
  }
  ReassignDatabases(session, from, to);
  AdmitGuest(session, to);
  DismissGuests(session, definer.current(), from);
  NoteAccessChange(session);
  AuditAtCommit(session, definer.text(), kTag);
  return {};
}

runtime::Task<SqlStatus> DropOwned(Definer* definer, const Node* statement) {
  constexpr std::string_view kTag = "DROP OWNED";
  const PgQuery__DropOwnedStmt& s = *statement->drop_owned_stmt;
  SessionState& session = definer->session();
  definer->SetTag(std::string(kTag));
  COT_CO_ASSIGN(const RoleSet roles, OwnersNamed(session, COT_NODES(&s, roles), "drop"));
  definer->guard().AllowAll();
  std::vector<Oid> owned;
  for (const Oid oid : AllEntries(definer->current())) {
    SecuredEntry entry = *FindSecured(definer->current(), oid);
    if (roles.contains(OwnerOf(entry.security))) {
      owned.push_back(oid);
    } else {
      COT_CO_TRY(RemoveFromEntry(*definer, roles, std::move(entry)));
    }
  }
  const bool cascade = s.behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
  COT_CO_TRY(co_await definer->DropObjects(std::move(owned), cascade));
  NoteAccessChange(session);
  AuditAtCommit(session, definer->text(), kTag);
  RemoveClusterPrivileges(session, roles);
  co_return SqlStatus();
}

}  // namespace coterie::sql
