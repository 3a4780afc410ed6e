#pragma once

#include <vector>

#include "sql/catalog/privileges.h"
#include "sql/system/system_rows.h"

// Owners, ACLs, roles and policies as pg_catalog shows them.

namespace coterie::sql {

/// relowner, nspowner, proowner, typowner, extowner.
Datum OwnerOid(const catalog::Security& security, const Execution& x);
/// tableowner, viewowner and so on.
Datum OwnerName(const catalog::Security& security, const Execution& x);

// ACL columns. relacl is AclOf (system_rows.h).
Datum AclOf(const catalog::Column& column, const Execution& x);
Datum AclOf(const catalog::Schema& schema, const Execution& x);
/// proacl and typacl.
Datum AclOf(const catalog::Security& security, const Execution& x);
Datum LanguageAcl(std::string_view language, const Execution& x);
Datum DatabaseAcl(std::string_view database, const Execution& x);
Datum DatabaseOwnerOid(std::string_view database, const Execution& x);

// pg_roles and pg_authid are FillRoles, and pg_auth_members is FillMembers (system_rows.h).
void FillUsers(const Catalog& catalog, Execution& x, Rows& rows);  ///< pg_user, pg_shadow
void FillGroups(const Catalog& catalog, Execution& x, Rows& rows);
void FillDefaultAcl(const Catalog& catalog, Execution& x, Rows& rows);
void FillSharedDepend(const Catalog& catalog, Execution& x, Rows& rows);
void FillPolicy(const Catalog& catalog, Execution& x, Rows& rows);
void FillPolicies(const Catalog& catalog, Execution& x, Rows& rows);

}  // namespace coterie::sql
