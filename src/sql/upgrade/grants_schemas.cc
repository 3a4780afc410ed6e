#include "sql/upgrade/grants_schemas.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "access/membership.h"
#include "access/public_role.h"
#include "sql/catalog/secured.h"
#include "sql/state/object_rights.h"

namespace coterie::sql {

namespace {

/// Whether a call needs a grant of USAGE even while the schema is open.
bool IsGuardedByUsage(const FunctionPtr& routine) {
  return routine != nullptr && routine->security_definer() &&
         routine->result() != type_oid::kTrigger;
}

void AddGranteesOf(const catalog::Acl& acl, RoleSet* roles) {
  for (const catalog::AclItem& item : acl.items()) roles->insert(item.grantee());
}

void GrantAsOwner(RoleId grantee, HeldPrivileges held, catalog::Security* security) {
  catalog::AclItem item;
  item.set_grantee(grantee);
  item.set_grantor(OwnerOf(*security));
  item.set_privileges(held.privileges);
  item.set_grantable(held.grantable);
  MergeAclItem(item, security->mutable_acl());
}

/// The roles that can use something in the schema, or will by default privileges.
RoleSet RolesUsingSchema(const SessionState& session, const Catalog& catalog,
                         const catalog::Schema& schema) {
  RoleSet roles = {OwnerOf(schema.security())};
  AddGranteesOf(schema.security().acl(), &roles);
  for (const catalog::Schema* const holder : {&schema, &catalog.schemas().at(kPgCatalog)}) {
    for (const catalog::DefaultAcl& one : holder->default_acls()) {
      const auto kind = static_cast<AclKind>(one.kind()[0]);
      if (kind == AclKind::kTable || kind == AclKind::kSequence) AddGranteesOf(one.acl(), &roles);
    }
  }
  for (const Oid oid : catalog.MembersOf(schema.oid())) {
    const std::optional<SecuredEntry> entry = FindSecured(catalog, oid);
    if (!entry) continue;
    roles.insert(OwnerOf(entry->security));
    if (IsGuardedByUsage(catalog.FindFunction(oid))) continue;
    AddGranteesOf(Explicit(entry->security, entry->kind).acl(), &roles);
    const TablePtr table = catalog.Find(oid);
    if (table == nullptr) continue;
    for (const catalog::Column& column : table->stored.columns()) {
      if (!column.dropped()) AddGranteesOf(column.acl(), &roles);
    }
  }
  // A grant to write the keyspace gives privileges on its relations, but not USAGE.
  const auto only_writes = [&session](const access::Grant& grant) {
    return (grant.keyspace == session.start.database || grant.keyspace == access::kEveryKeyspace) &&
           grant.keys == access::AllKeys() && (grant.access & access::kRead) == 0;
  };
  for (const access::Principal& one : AllPrincipals(VisibleUsers(session))) {
    if (std::ranges::any_of(one.grants(), only_writes))
      roles.insert(one.name == access::kPublicRole ? kPublicRoleId : one.id());
  }
  return roles;
}

bool HasExecute(const Actor& actor, const catalog::Security& of_routine) {
  return HeldOn(actor, of_routine, AclKind::kRoutine).privileges != 0;
}

/// The roles that ACLs name come first, so that their members need no entries of their own.
std::vector<ActorPtr> PossibleCallers(const SessionState& session, const Catalog& catalog,
                                      const catalog::Schema& closed) {
  RoleSet named = {kPublicRoleId};
  AddGranteesOf(closed.security().acl(), &named);
  for (const Oid oid : catalog.MembersOf(closed.oid())) {
    const FunctionPtr routine = catalog.FindFunction(oid);
    if (IsGuardedByUsage(routine))
      AddGranteesOf(Explicit(routine->security(), AclKind::kRoutine).acl(), &named);
  }
  std::vector<ActorPtr> out;
  for (const RoleId role : named) out.push_back(ActorOf(session, role));
  for (const access::Principal& one : AllPrincipals(VisibleUsers(session))) {
    if (one.name != access::kPublicRole && !named.contains(one.id()))
      out.push_back(ActorOf(session, one.id()));
  }
  return out;
}

catalog::Security LimitedToCallers(const catalog::Function& routine, const catalog::Schema& open,
                                   const std::vector<ActorPtr>& callers) {
  const catalog::Security before = Explicit(routine.security(), AclKind::kRoutine);
  catalog::Security out = before;
  out.mutable_acl()->Clear();
  for (const ActorPtr& role : callers) {
    if (!MayUseSchema(*role, open, /*strict=*/true) || !HasExecute(*role, before)) continue;
    const HeldPrivileges own = HeldBy({role->id}, before.acl(), before.owner());
    const Privileges grantable = role->id == before.owner() ? 0 : own.grantable;
    if (own.privileges != 0 || !HasExecute(*role, out))
      GrantAsOwner(role->id, {.privileges = privilege::kExecute, .grantable = grantable}, &out);
  }
  return out;
}

}  // namespace

std::optional<ClosedSchema> CloseSchema(const SessionState& session, const Catalog& catalog,
                                        const catalog::Schema& schema) {
  ClosedSchema out{.schema = schema};
  out.schema.set_checks_usage(true);
  catalog::Security& security = *out.schema.mutable_security();
  security = Explicit(schema.security(), AclKind::kSchema);
  RoleSet users = RolesUsingSchema(session, catalog, schema);
  if (users.contains(kPublicRoleId)) users = {kPublicRoleId};
  for (const RoleId role : users) {
    const ActorPtr actor = ActorOf(session, role);
    const HeldPrivileges held = HeldBy(actor->roles, schema.security(), AclKind::kSchema);
    if (!actor->unrestricted && (held.privileges & privilege::kUsage) == 0)
      GrantAsOwner(role, {.privileges = privilege::kUsage}, &security);
  }
  std::vector<ActorPtr> callers;
  for (const Oid oid : catalog.MembersOf(schema.oid())) {
    const FunctionPtr routine = catalog.FindFunction(oid);
    if (!IsGuardedByUsage(routine)) continue;
    if (callers.empty()) callers = PossibleCallers(session, catalog, out.schema);
    const auto would_gain = [&](const ActorPtr& role) {
      return HasExecute(*role, routine->security()) && MayUseSchema(*role, out.schema) &&
             !MayUseSchema(*role, schema, /*strict=*/true);
    };
    if (std::ranges::none_of(callers, would_gain)) continue;
    if (!catalog.DependentsOf(oid).empty()) return std::nullopt;
    out.routines.emplace(oid, LimitedToCallers(*routine, schema, callers));
  }
  return out;
}

}  // namespace coterie::sql
