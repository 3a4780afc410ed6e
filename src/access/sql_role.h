#pragma once

#include <cstdint>
#include <set>

namespace coterie::access {

/// Identifies a user or a role in the catalogs of SQL databases. It survives a rename, a backup and
/// a restore, and a later user of the same name has another one.
using RoleId = std::uint32_t;

/// What SQL adds to a user or a role.
struct SqlRole {
  enum Attribute : std::uint32_t {
    kNoInherit = 1,  ///< it has the grants of its roles only after SET ROLE
    kCreateRole = 2,
    kCreateDatabase = 4,
    kReplication = 8,
    kBypassRowSecurity = 16,
    /// SQL has created it or given it LOGIN, so PUBLIC's default CONNECT counts for it.
    kSqlLogin = 32,
  };

  RoleId id = 0;  ///< 0: it follows from the name (membership.h)
  std::uint32_t attributes = 0;
  /// The memberships that User::roles cannot express: those of a role, and those in a user or in
  /// one of SQL's predefined roles.
  std::set<RoleId> member_of{};
  std::set<RoleId> admin_of{};  ///< the memberships that it may grant to others
  /// When a user's password expires, in seconds since 1970; 0: never.
  std::int64_t valid_until_s = 0;
  friend bool operator==(const SqlRole&, const SqlRole&) = default;

  bool Has(Attribute attribute) const { return (attributes & attribute) != 0; }
};

}  // namespace coterie::access
