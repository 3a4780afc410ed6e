#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "access/membership.h"
#include "access/rights.h"
#include "sql/catalog/acl.h"
#include "sql/parse/tree.h"
#include "sql/state/session_state.h"

// The cluster's users and roles as one session sees them: with its transaction's changes.

namespace coterie::sql {

/// What a role may do in the session's database, as of one revision of the users.
struct Actor {
  RoleId id = 0;  ///< 0: it stands for PUBLIC, or has lost its login or its SET ROLE
  std::string name{};
  RoleSet roles{};  ///< whose privileges it has, including itself
  std::uint32_t attributes = 0;
  bool superuser = false;
  /// It has every privilege: a superuser, or an unauthenticated login whose name is no role.
  bool unrestricted = false;
  bool administers = false;   ///< it may change the cluster's users
  bool has_database = false;  ///< by its grants, it may read and write all keys of the keyspace
  bool reads_database = false;
  /// Its grant on the keyspace makes it the owner of every object. An owner can get around
  /// policies, so in a database that has any, that also needs BYPASSRLS or `admin` on the keyspace.
  bool owns_by_keyspace = false;
  /// Null: it is unrestricted, or has the rights of the login. See RightsOf.
  std::shared_ptr<const access::Rights> rights{};

  /// Whether it counts as the owner of every object.
  bool owns_all() const { return unrestricted || owns_by_keyspace; }
  bool Owns(RoleId owner) const { return owns_all() || roles.contains(owner); }
  bool Has(access::SqlRole::Attribute attribute) const {
    return superuser || (attributes & attribute) != 0;
  }
};
using ActorPtr = std::shared_ptr<const Actor>;

/// SessionState::roles, brought up to date with the settings and the users.
RoleState& CurrentRoles(const SessionState& session);
/// Changes whenever VisibleUsers does.
std::uint64_t UsersRevision(const SessionState& session);
/// Valid until the next suspension or AddRoleChange.
const access::Users& VisibleUsers(const SessionState& session);
/// Does nothing on a node without users.
void AddRoleChange(SessionState& session, RoleChange change);

/// Nullopt: there is none of that name.
std::optional<RoleId> FindRoleId(const SessionState& session, std::string_view name);
/// Error: 42704.
SqlResult<RoleId> RoleIdOf(const SessionState& session, std::string_view name);
/// Error: 42704, also for PUBLIC.
SqlResult<RoleId> RoleIdOf(const SessionState& session, const PgQuery__RoleSpec& role);
/// Error: 42704, it is PUBLIC.
SqlResult<std::string> RoleNameOf(const PgQuery__RoleSpec& role, const SessionState& session);
/// "": the role is gone.
std::string RoleNameOf(const SessionState& session, RoleId role);
/// Its OID in pg_catalog, where any role named `postgres` has that of the superuser.
Oid ShownRoleOid(const SessionState& session, RoleId role);
/// The inverse.
RoleId RoleOfShownOid(const SessionState& session, Oid role);

ActorPtr CurrentActor(const SessionState& session);
/// The current user outside of any UserSwitch.
ActorPtr OuterActor(const SessionState& session);
/// The user who logged in.
ActorPtr LoginActor(const SessionState& session);
/// A role that is gone has what PUBLIC has.
ActorPtr ActorOf(const SessionState& session, RoleId role);
/// As CurrentActor if it is the current user, and LoginActor if it is that. Error: 42704.
SqlResult<ActorPtr> ActorNamed(const SessionState& session, std::string_view name);
/// Who counts for statements about roles and databases. Any user who can write the catalog's keys
/// can forge a SECURITY DEFINER function, so then the outer user must be allowed too.
ActorPtr ClusterActor(const SessionState& session);

/// Its grants in the cluster, until the next suspension; null: it may do everything.
const access::Rights* RightsOf(const SessionState& session, const Actor& actor);
access::Rights RightsOf(const access::Users& users, const access::Principal& principal);
/// Whether it may SET ROLE to the role.
bool IsMemberOf(const SessionState& session, const Actor& actor, RoleId role);
/// The same as an error: 42501.
SqlStatus CheckMemberOf(const SessionState& session, const Actor& actor, RoleId role);
/// Whether it has the role WITH ADMIN OPTION.
bool IsAdminOf(const SessionState& session, const Actor& actor, RoleId role);

catalog::DatabaseSecurity DatabaseSecurityIn(const access::Users& users, std::string_view database);

}  // namespace coterie::sql
