#include "sql/system/open_schemas.h"

#include <utility>

#include "sql/state/object_rights.h"

namespace coterie::sql {

namespace {

/// Whether the schema is open although its ACL has no USAGE for PUBLIC.
bool IsOpenWithoutGrant(const catalog::Schema& schema) {
  const Actor anybody{.roles = {kPublicRoleId}};
  return !schema.checks_usage() && !MayUseSchema(anybody, schema, /*strict=*/true);
}

bool NeedsGrantOfUsage(const catalog::Function& routine, const Catalog& catalog) {
  if (!routine.security_definer() || routine.result() == type_oid::kTrigger) return false;
  const catalog::Schema* const schema = catalog.schemas().Get(routine.schema());
  return schema != nullptr && IsOpenWithoutGrant(*schema);
}

catalog::Acl AclOrDefault(const catalog::Security& security, AclKind kind) {
  return security.has_acl() ? security.acl() : DefaultAclOf(kind, OwnerOf(security));
}

void AddOwnersGrant(RoleId grantee, Privileges privileges, catalog::Security* security) {
  catalog::AclItem item;
  item.set_grantee(grantee);
  item.set_grantor(OwnerOf(*security));
  item.set_privileges(privileges);
  MergeAclItem(item, security->mutable_acl());
}

}  // namespace

OpenSchemas::OpenSchemas(const Catalog& catalog) {
  for (const auto& [oid, routine] : catalog.functions()) {
    if (NeedsGrantOfUsage(*routine, catalog) && !catalog.DependentsOf(oid).empty())
      guarding_.insert(routine->schema());
  }
}

catalog::Security OpenSchemas::ShownSecurity(const catalog::Schema& schema) const {
  // A dump revokes the initial privileges of public that are not listed.
  if (schema.oid() < kFirstUserOid && schema.oid() != kPublic) return schema.security();
  catalog::Security out = SecurityOf(schema);
  if (!IsOpenWithoutGrant(schema) || guarding_.contains(schema.oid())) return out;
  catalog::Acl acl = AclOrDefault(out, AclKind::kSchema);
  *out.mutable_acl() = std::move(acl);
  AddOwnersGrant(kPublicRoleId, privilege::kUsage, &out);
  return out;
}

catalog::Security ShownRoutineSecurity(const catalog::Function& routine,
                                       const SessionState& session) {
  const Catalog& catalog = *session.catalog;
  catalog::Security out = routine.security();
  if (!NeedsGrantOfUsage(routine, catalog) || !catalog.DependentsOf(routine.oid()).empty())
    return out;
  const catalog::Schema& schema = catalog.schemas().at(routine.schema());
  catalog::Acl grants = AclOrDefault(out, AclKind::kRoutine);
  grants.MergeFrom(AclOrDefault(SecurityOf(schema), AclKind::kSchema));
  out.mutable_acl()->Clear();
  for (const catalog::AclItem& item : grants.items()) {
    if (item.grantee() == kPublicRoleId) continue;
    const ActorPtr role = ActorOf(session, item.grantee());
    if (MayUseSchema(*role, schema, /*strict=*/true) &&
        HeldOn(*role, routine.security(), AclKind::kRoutine).privileges != 0) {
      AddOwnersGrant(item.grantee(), privilege::kExecute, &out);
    }
  }
  return out;
}

}  // namespace coterie::sql
