#include "sql/state/logins.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "sql/state/object_rights.h"

namespace coterie::sql {

bool IsSqlLogin(const access::Users& users, const access::Principal& principal) {
  if (principal.sql().Has(access::SqlRole::kSqlLogin)) return true;
  return std::ranges::any_of(RolesOf(users, principal, access::Follow::kAll), [&](RoleId id) {
    const std::optional<access::Principal> role = FindPrincipal(users, id);
    return role && role->sql().Has(access::SqlRole::kSqlLogin);
  });
}

bool AdmitsSqlLogins(const access::Users& users, std::string_view database) {
  const catalog::DatabaseSecurity record = DatabaseSecurityIn(users, database);
  const HeldPrivileges held = HeldBy({kPublicRoleId}, record.security(), AclKind::kDatabase);
  // Any other keyspace may be another protocol's, or a restored copy of a closed database.
  return (record.admits_public() || database == "postgres") &&
         (held.privileges & privilege::kConnect) != 0;
}

bool MayConnectAsPublic(const access::Users& users, std::string_view user,
                        std::string_view database) {
  const access::User* const found = users.Find(user);
  return found != nullptr && !found->disabled && IsSqlLogin(users, {.name = user, .user = found}) &&
         AdmitsSqlLogins(users, database);
}

SqlStatus AdmitLogin(SessionState& session) {
  const std::string& name = session.start.user;
  const std::optional<RoleId> id = FindRoleId(session, name);
  if (!id || *id == kBootstrapRole) return {};
  const access::User* const user = VisibleUsers(session).Find(name);
  if (user == nullptr || user->disabled)
    return Refuse("28000", fmt::format("role \"{}\" is not permitted to log in", name));
  session.roles.login_role = *id;
  session.roles.login_actor = session.roles.outer_actor = nullptr;
  const std::string& database = session.start.database;
  const ActorPtr login = LoginActor(session);
  // Tools such as pg_dump decide by it what they may try.
  if (!login->superuser) session.settings.SetFixed("is_superuser", "off");
  const HeldPrivileges held = HeldOnDatabase(session, *login, database);
  if ((held.privileges & privilege::kConnect) != 0) return {};
  // Without authentication, keeping other protocols' users out protects nothing: any client could
  // log in as `postgres`. Roles from before format version 13 cannot be told from those users.
  const access::Users& users = VisibleUsers(session);
  if (!users.enabled && AdmitsSqlLogins(users, database)) return {};
  SqlError error{.state = "42501",
                 .message = fmt::format("permission denied for database \"{}\"", database)};
  error.detail = "User does not have CONNECT privilege.";
  return std::unexpected(std::move(error));
}

}  // namespace coterie::sql
