#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "access/change.h"
#include "sql/catalog/privileges.h"

namespace coterie::sql {

struct Actor;
struct SessionState;

/// A change of the cluster's users, roles and grants. It is applied to the newest of them after its
/// transaction has committed.
struct RoleChange {
  std::string what;  ///< for the audit log; "": it is not logged
  std::function<access::Refusal(access::Users&)> make{};  ///< empty: it is only logged
  std::uint64_t serial = 0;                               ///< AddRoleChange sets it
};

/// SessionState::roles: as whom the session acts, and what it has computed about roles. Use it
/// through state/actor.h and state/rights.h.
struct RoleState final : RoleNames {
  explicit RoleState(const SessionState& its_session) : session(its_session) {}

  std::string NameOfRole(Oid role) const override;
  SqlResult<Oid> OidOfRole(std::string_view name) const override;

  const SessionState& session;
  std::vector<RoleChange> changes;  ///< of the transaction
  std::uint64_t last_serial = 0;
  RoleId login_role = 0;  ///< set by AdmitLogin; 0: the name was no role's, or is `postgres`

  /// Set by UserSwitch.
  struct Switched {
    RoleId id = 0;
    std::string name;
    bool restricted = false;
  };
  std::optional<Switched> switched;

  // As of Settings::revision.
  std::uint64_t settings_revision = 0;
  std::string session_user;
  std::string outer_user;  ///< the role of SET ROLE, or else the session user
  bool row_security = true;

  // As of UsersRevision.
  std::uint64_t users_revision = 0;
  access::UsersPtr pending;  ///< the users with `changes` applied; null: not computed
  std::map<RoleId, std::shared_ptr<const Actor>> actors;
  std::shared_ptr<const Actor> login_actor;
  std::shared_ptr<const Actor> outer_actor;
  std::uint64_t revocations = 0;  ///< of the database, see AreRightsStale
  /// The version of the catalog that an actor depends on; nullopt: none does.
  std::optional<std::uint64_t> actors_catalog;
};

}  // namespace coterie::sql
