#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "access/public_role.h"
#include "sql/catalog/secured.h"
#include "sql/run/execution.h"
#include "sql/state/actor.h"
#include "sql/state/key_grants.h"
#include "sql/state/old_grants.h"
#include "sql/system/system_security.h"
#include "sql/types/arrays.h"

namespace coterie::sql {

Datum OwnerOid(const catalog::Security& security, const Execution& x) {
  const RoleId owner = OwnerOf(security);
  if (owner == kBootstrapRole || RoleNameOf(x.session, owner).empty())
    return Number(kBootstrapRole);
  return Number(ShownRoleOid(x.session, owner));
}

Datum OwnerName(const catalog::Security& security, const Execution& x) {
  const std::string name = RoleNameOf(x.session, OwnerOf(security));
  return Text(name.empty() ? RoleNameOf(x.session, kBootstrapRole) : name);
}

Datum ShownAcl(const catalog::Acl& acl, RoleId owner, const Execution& x) {
  const auto shown = [&](RoleId role, RoleId otherwise) {
    return RoleNameOf(x.session, role).empty() ? otherwise : ShownRoleOid(x.session, role);
  };
  const RoleId shown_owner = shown(owner, kBootstrapRole);
  catalog::Acl known;
  for (catalog::AclItem item : acl.items()) {
    if (item.grantee() != kPublicRoleId) {
      item.set_grantee(shown(item.grantee(), item.grantee() == owner ? shown_owner : 0));
      if (item.grantee() == 0) continue;
    }
    item.set_grantor(shown(item.grantor(), shown_owner));
    MergeAclItem(item, &known);
  }
  Row items;
  for (const catalog::AclItem& item : known.items()) {
    items.emplace_back(AclItemText(RoleNameOf(x.session, item.grantee()),
                                   {item.privileges(), item.grantable()},
                                   RoleNameOf(x.session, item.grantor())));
  }
  return ArrayOf(type_oid::kText, std::move(items));
}

Datum AclOf(const Table& table, const Execution& x) {
  if (table.oid() < kFirstUserOid || table.kind() == 'c') return {};
  return AclOf(WithOldGrants(x.session, *x.session.catalog, table), x);
}

Datum AclOf(const catalog::Column& column, const Execution& x) {
  if (!column.has_acl() || column.dropped()) return {};
  const Datum shown = ShownAcl(column.acl(), 0, x);
  return shown.array().elements.empty() ? Datum() : shown;
}

Datum AclOf(const catalog::Security& security, const Execution& x) {
  return security.has_acl() ? ShownAcl(security.acl(), OwnerOf(security), x) : Datum();
}

Datum LanguageAcl(std::string_view language, const Execution& x) {
  const catalog::Acl* const acl = FindLanguageAcl(*x.session.catalog, language);
  return acl == nullptr ? Datum() : ShownAcl(*acl, kBootstrapRole, x);
}

Datum DatabaseAcl(std::string_view database, const Execution& x) {
  const catalog::Security stored = DatabaseSecurityIn(VisibleUsers(x.session), database).security();
  catalog::Security security = Explicit(stored, AclKind::kDatabase);
  const access::Grant all = DatabaseGrant(std::string(database));
  const access::Grant connect = ConnectGrant(std::string(database));
  const catalog::Acl before = security.acl();
  for (const access::Principal& one : AllPrincipals(VisibleUsers(x.session))) {
    catalog::AclItem item;
    if (std::ranges::count(one.grants(), connect) > 0) item.set_privileges(privilege::kConnect);
    if (std::ranges::count(one.grants(), all) > 0)
      item.set_privileges(AllPrivilegesOf(AclKind::kDatabase));
    if (item.privileges() == 0) continue;
    item.set_grantee(one.name == access::kPublicRole ? kPublicRoleId : one.id());
    item.set_grantor(security.owner());
    MergeAclItem(item, security.mutable_acl());
  }
  return stored.has_acl() || !IsSameAcl(before, security.acl()) ? AclOf(security, x) : Datum();
}

Datum DatabaseOwnerOid(std::string_view database, const Execution& x) {
  return OwnerOid(DatabaseSecurityIn(VisibleUsers(x.session), database).security(), x);
}

void FillSchemas(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const auto& [oid, schema] : catalog.schemas()) {
    // A dump revokes the initial privileges of public that are not listed.
    const bool is_built_in = oid < kFirstUserOid && oid != kPublic;
    const catalog::Security security = is_built_in ? schema.security() : SecurityOf(schema);
    rows.Add({{"oid", Number(oid)},
              {"nspname", Text(schema.name())},
              {"nspowner", OwnerOid(security, x)},
              {"nspacl", AclOf(security, x)}});
  }
}

void FillDefaultAcl(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const auto& [oid, schema] : catalog.schemas()) {
    for (const catalog::DefaultAcl& one : schema.default_acls()) {
      if (RoleNameOf(x.session, one.role()).empty()) continue;
      rows.Add({{"oid", Number(one.oid())},
                {"defaclrole", Number(ShownRoleOid(x.session, one.role()))},
                {"defaclnamespace", Number(oid == kPgCatalog ? 0 : oid)},
                {"defaclobjtype", Letter(one.kind()[0])},
                {"defaclacl", ShownAcl(one.acl(), one.role(), x)}});
    }
  }
}

void FillSharedDepend(const Catalog& catalog, Execution& x, Rows& rows) {
  constexpr Oid kPgAuthid = 1260;
  const std::string& database = x.session.start.database;
  std::set<std::tuple<Oid, Oid, int, RoleId, char>> seen;
  ForEachRoleReference(catalog, [&](const RoleReference& one) {
    const auto type = static_cast<char>(one.type);
    // Nothing is recorded for built-in roles, which cannot be dropped.
    if (one.role < kFirstUserOid || RoleNameOf(x.session, one.role).empty() ||
        !seen.emplace(one.system_table, one.object, one.column, one.role, type).second) {
      return;
    }
    rows.Add({{"dbid", Number(OidOfDatabase(database, database))},
              {"classid", Number(one.system_table)},
              {"objid", Number(one.object)},
              {"objsubid", Number(one.column)},
              {"refclassid", Number(kPgAuthid)},
              {"refobjid", Number(ShownRoleOid(x.session, one.role))},
              {"deptype", Letter(type)}});
  });
}

}  // namespace coterie::sql
