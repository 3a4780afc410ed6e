#pragma once

#include <string_view>

#include "sql/catalog/privileges.h"
#include "sql/system/system_rows.h"

// Owners, ACLs and policies as pg_catalog shows them. What belongs to a role that is gone is shown
// as the superuser's, and its privileges are left out.

namespace coterie::sql {

/// relowner, nspowner, proowner, typowner, extowner.
Datum OwnerOid(const catalog::Security& security, const Execution& x);
/// tableowner, viewowner and so on.
Datum OwnerName(const catalog::Security& security, const Execution& x);

// ACL columns. relacl is AclOf (system_rows.h).
Datum AclOf(const catalog::Column& column, const Execution& x);
/// proacl and typacl.
Datum AclOf(const catalog::Security& security, const Execution& x);
Datum LanguageAcl(std::string_view language, const Execution& x);
Datum DatabaseAcl(std::string_view database, const Execution& x);
Datum DatabaseOwnerOid(std::string_view database, const Execution& x);
/// As an array of aclitem. `owner` 0: it is not known.
Datum ShownAcl(const catalog::Acl& acl, RoleId owner, const Execution& x);

// system_acls.cc
void FillSchemas(const Catalog& catalog, Execution& x, Rows& rows);
void FillDefaultAcl(const Catalog& catalog, Execution& x, Rows& rows);
void FillSharedDepend(const Catalog& catalog, Execution& x, Rows& rows);

// system_policies.cc
/// pg_policy and pg_policies.
void FillPolicies(const Catalog& catalog, Execution& x, Rows& rows);

}  // namespace coterie::sql
