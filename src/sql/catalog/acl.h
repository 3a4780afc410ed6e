#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "coterie/sql.pb.h"
#include "sql/catalog/privileges.h"
#include "sql/types/type.h"

// Access control lists [PG15 §5.7], as pure functions.

namespace coterie::sql {

/// The letters are those of pg_default_acl.
enum class AclKind : char {
  kTable = 'r',
  kSequence = 'S',
  kColumn = 'c',
  kRoutine = 'f',
  kType = 'T',
  kSchema = 'n',
  kDatabase = 'd',
  kLanguage = 'l',
};

Privileges AllPrivilegesOf(AclKind kind);
/// What PUBLIC has on an object without an ACL.
Privileges PublicPrivilegesOf(AclKind kind);
/// The ACL that an object without one stands for.
catalog::Acl DefaultAclOf(AclKind kind, RoleId owner);

/// An object from before format version 11 belongs to the superuser.
inline RoleId OwnerOf(const catalog::Security& security) {
  return security.owner() != 0 ? security.owner() : kBootstrapRole;
}
/// With its owner and its ACL filled in.
catalog::Security Explicit(catalog::Security security, AclKind kind);

/// A role and those whose privileges it has, with kPublicRoleId.
using RoleSet = std::set<RoleId>;

struct HeldPrivileges {
  Privileges privileges = 0;
  Privileges grantable = 0;

  HeldPrivileges& operator|=(HeldPrivileges other) {
    privileges |= other.privileges;
    grantable |= other.grantable;
    return *this;
  }
};
/// The owner has every grant option, even for a privilege that it has revoked from itself.
HeldPrivileges HeldBy(const RoleSet& roles, const catalog::Acl& acl, RoleId owner);
HeldPrivileges HeldBy(const RoleSet& roles, const catalog::Security& security, AclKind kind);

struct AclEdit {
  RoleId grantee = kPublicRoleId;
  RoleId grantor = 0;
  Privileges privileges = 0;
  bool is_grant = true;
  bool grant_option = false;  ///< of a REVOKE: only that is revoked
  bool cascade = false;
};
using RoleSetOf = std::function<RoleSet(RoleId)>;
/// Errors, after which `acl` is undefined: 0LP01; 2BP01, others hold what the grantee has passed
/// on.
SqlStatus EditAcl(const AclEdit& edit, RoleId owner, const RoleSetOf& roles_of, catalog::Acl* acl);

/// Adds the item's privileges to those with the same grantee and grantor.
void MergeAclItem(const catalog::AclItem& item, catalog::Acl* acl);
/// As grantee and as grantor.
void ReplaceAclRole(RoleId from, RoleId to, catalog::Acl* acl);
/// Does to `acl`, which others may have changed too, what has made `after` of `before`.
void ReplayAclChange(const catalog::Acl& before, const catalog::Acl& after, catalog::Acl* acl);
/// Whatever the order of their items.
bool IsSameAcl(const catalog::Acl& a, const catalog::Acl& b);

/// "alice=r*w/postgres". `grantee` "": PUBLIC.
std::string AclItemText(std::string_view grantee, HeldPrivileges held, std::string_view grantor);
struct ParsedAclItem {
  std::string grantee;
  HeldPrivileges held;
  std::string grantor;
};
/// The inverse. Error: 22P02.
SqlResult<ParsedAclItem> ParseAclItem(std::string_view text);
/// The rows of aclexplode: grantor, grantee, privilege_type and is_grantable. `names` finds roles.
/// Errors: 22P02, 22004, 42704.
SqlResult<std::vector<Row>> ExplodeAcl(const Array& items, const ObjectNames& names);

}  // namespace coterie::sql
