#include "sql/state/actor.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "access/public_role.h"
#include "base/feature.h"
#include "node/access/access_control.h"
#include "sql/catalog/secured.h"
#include "sql/state/key_grants.h"
#include "sql/state/logins.h"

namespace coterie::sql {

namespace {

constexpr std::string_view kBootstrapName = "postgres";

const access::Users& CommittedUsers(const SessionState& session) {
  static const access::Users no_users;
  const node::AccessControl* const access = session.database.host.access;
  return access == nullptr ? no_users : access->users();
}

bool HasPendingChanges(const RoleState& roles) {
  return !roles.changes.empty() && roles.changes.back().serial != 0;
}

/// By the newest catalog that has committed, so that an old snapshot does not escape the answer.
bool HasRowSecurity(const SessionState& session) {
  const Catalog& catalog = *session.database.catalog();
  session.roles.actors_catalog = catalog.version();
  for (const auto& [oid, table] : catalog.tables()) {
    if (table->stored.row_security()) return true;
  }
  return false;
}

/// Requires: it has its attributes.
void NoteRights(const SessionState& session, const access::Rights& rights, Actor* actor) {
  const std::string& keyspace = session.database.keyspace();
  actor->superuser = actor->unrestricted = rights.root();
  actor->administers = rights.administers();
  actor->has_database = HasAllOfDatabase(rights, keyspace);
  actor->reads_database = rights.AllowsAll(access::kRead, keyspace);
  const bool exempt =
      actor->Has(access::SqlRole::kBypassRowSecurity) || rights.AllowsAll(access::kAdmin, keyspace);
  actor->owns_by_keyspace = actor->has_database && (exempt || !HasRowSecurity(session));
}

/// The role itself, the roles that it reaches, and pg_database_owner if the owner is among them.
RoleSet ReachedRoles(const SessionState& session, RoleId role, access::Follow follow) {
  const access::Users& users = VisibleUsers(session);
  const std::optional<access::Principal> principal = FindPrincipal(users, role);
  RoleSet out = principal ? RolesOf(users, *principal, follow) : RoleSet();
  out.insert({role, kPublicRoleId});
  const RoleId owner = OwnerOf(DatabaseSecurityIn(users, session.start.database).security());
  if (!out.contains(owner)) return out;
  // The owner is a member like any other, so NOINHERIT applies.
  const std::optional<access::Principal> member = FindPrincipal(users, owner);
  if (follow == access::Follow::kAll || !member || !member->sql().Has(access::SqlRole::kNoInherit))
    out.insert(kDatabaseOwnerRole);
  return out;
}

Actor MakeActor(const SessionState& session, RoleId role) {
  Actor actor{.id = role,
              .name = RoleNameOf(session, role),
              .roles = ReachedRoles(session, role, access::Follow::kInherited)};
  if (role == kBootstrapRole) {
    actor.superuser = actor.unrestricted = actor.administers = true;
    actor.has_database = actor.reads_database = true;
    return actor;
  }
  const access::Users& users = VisibleUsers(session);
  const std::optional<access::Principal> principal = FindPrincipal(users, role);
  if (principal) actor.attributes = principal->sql().attributes;
  actor.rights = std::make_shared<const access::Rights>(
      principal ? RightsOf(users, *principal) : access::Rights(users, access::User()));
  NoteRights(session, *actor.rights, &actor);
  return actor;
}

/// It has no privilege, not even those of PUBLIC.
ActorPtr PowerlessActor(std::string name) {
  return std::make_shared<const Actor>(
      Actor{.name = std::move(name), .rights = std::make_shared<const access::Rights>()});
}

ActorPtr MakeLoginActor(const SessionState& session) {
  const std::string& name = session.start.user;
  const access::Rights* const rights = session.start.rights ? session.start.rights() : nullptr;
  const RoleId id = FindRoleId(session, name).value_or(kPublicRoleId);
  const RoleId admitted = session.roles.login_role;
  // The role was dropped or renamed, and another may have its name.
  if (admitted != 0 && id != admitted) return PowerlessActor(name);
  if (rights == nullptr && admitted != 0) return ActorOf(session, id);
  if (rights != nullptr && !rights->AllowsSome(session.database.keyspace()) &&
      !MayConnectAsPublic(VisibleUsers(session), name, session.start.database)) {
    return PowerlessActor(name);
  }
  Actor actor = MakeActor(
      session, rights != nullptr && id == kBootstrapRole && !rights->root() ? kPublicRoleId : id);
  actor.name = name;
  if (rights == nullptr) {
    actor.unrestricted = actor.administers = true;
  } else if (!HasPendingChanges(session.roles)) {
    NoteRights(session, *rights, &actor);
    actor.rights = nullptr;  // the node has one copy for all sessions
  }
  return std::make_shared<const Actor>(std::move(actor));
}

/// Checks again what allowed SET SESSION AUTHORIZATION and SET ROLE, since that may be revoked.
ActorPtr MakeOuterActor(const SessionState& session) {
  const RoleState& roles = session.roles;
  ActorPtr actor = LoginActor(session);
  if (roles.session_user != session.start.user) {
    const std::optional<RoleId> id = FindRoleId(session, roles.session_user);
    if (!id || !actor->unrestricted) return PowerlessActor(roles.outer_user);
    actor = ActorOf(session, *id);
  }
  if (roles.outer_user == roles.session_user) return actor;
  const std::optional<RoleId> id = FindRoleId(session, roles.outer_user);
  if (!id || !IsMemberOf(session, *actor, *id)) return PowerlessActor(roles.outer_user);
  return roles.outer_user == session.start.user ? LoginActor(session) : ActorOf(session, *id);
}

}  // namespace

std::string RoleState::NameOfRole(Oid role) const { return RoleNameOf(session, role); }

SqlResult<Oid> RoleState::OidOfRole(std::string_view name) const {
  COT_ASSIGN(const RoleId id, RoleIdOf(session, name));
  return name == kBootstrapName ? kBootstrapRole : id;
}

std::uint64_t UsersRevision(const SessionState& session) {
  if (session.database.host.access == nullptr) return 0;
  const std::vector<RoleChange>& changes = session.roles.changes;
  return CommittedUsers(session).revision + (changes.empty() ? 0 : changes.back().serial << 32U);
}

RoleState& CurrentRoles(const SessionState& session) {
  RoleState& roles = session.roles;
  const Settings& settings = session.settings;
  if (std::exchange(roles.settings_revision, settings.revision()) != settings.revision()) {
    const std::string& user = settings.Get("session_authorization");
    const std::string& role = settings.Get("role");
    const std::string& outer = role == "none" ? user : role;
    if (user != roles.session_user || outer != roles.outer_user) {
      roles.session_user = user;
      roles.outer_user = outer;
      roles.outer_actor = nullptr;
    }
    roles.row_security = settings.IsOn("row_security");
  }
  const std::uint64_t revision = UsersRevision(session);
  if (std::exchange(roles.users_revision, revision) != revision ||
      (roles.actors_catalog && *roles.actors_catalog != session.database.catalog()->version())) {
    roles.pending = nullptr;
    roles.actors_catalog.reset();
    roles.actors.clear();
    roles.login_actor = roles.outer_actor = nullptr;
    roles.revocations =
        DatabaseSecurityIn(CommittedUsers(session), session.start.database).revocations();
  }
  return roles;
}

const access::Users& VisibleUsers(const SessionState& session) {
  RoleState& roles = CurrentRoles(session);
  if (!HasPendingChanges(roles)) return CommittedUsers(session);
  if (roles.pending == nullptr) {
    auto users = std::make_shared<access::Users>(CommittedUsers(session));
    for (const RoleChange& change : roles.changes) {
      if (change.make) change.make(*users);
    }
    roles.pending = std::move(users);
  }
  return *roles.pending;
}

void AddRoleChange(SessionState& session, RoleChange change) {
  if (session.database.host.access == nullptr) return;
  if (!change.make) {
    change.serial = session.roles.changes.empty() ? 0 : session.roles.changes.back().serial;
    session.roles.changes.push_back(std::move(change));
    return;
  }
  // Applying only the new change keeps a transaction with many of them from taking quadratic time.
  auto users = std::make_shared<access::Users>(VisibleUsers(session));
  change.make(*users);
  change.serial = ++session.roles.last_serial;
  session.roles.changes.push_back(std::move(change));
  CurrentRoles(session).pending = std::move(users);
}

std::optional<RoleId> FindRoleId(const SessionState& session, std::string_view name) {
  const access::Users& users = VisibleUsers(session);
  const std::optional<access::Principal> principal = FindPrincipal(users, name);
  if (name == kBootstrapName && (!principal || principal->is_root() || !users.enabled))
    return kBootstrapRole;
  if (principal && name != access::kPublicRole) return principal->id();
  for (const auto& [id, predefined] : kPredefinedRoles) {
    if (name == predefined) return id;
  }
  // Without authentication, a name that is no role's can log in, and is then the superuser's.
  if (name == session.start.user && !users.enabled && session.roles.login_role == 0)
    return kBootstrapRole;
  return std::nullopt;
}

SqlResult<RoleId> RoleIdOf(const SessionState& session, std::string_view name) {
  if (const std::optional<RoleId> id = FindRoleId(session, name)) return *id;
  return Refuse("42704", fmt::format("role \"{}\" does not exist", name));
}

SqlResult<RoleId> RoleIdOf(const SessionState& session, const PgQuery__RoleSpec& role) {
  COT_ASSIGN(const std::string name, RoleNameOf(role, session));
  return RoleIdOf(session, name);
}

SqlResult<std::string> RoleNameOf(const PgQuery__RoleSpec& role, const SessionState& session) {
  switch (role.roletype) {
    case PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_CSTRING:
      return std::string(role.rolename);
    case PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_PUBLIC:
      return Refuse("42704", "role \"public\" does not exist");
    case PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_SESSION_USER:
      return CurrentRoles(session).session_user;
    default:
      return session.CurrentUser();
  }
}

std::string RoleNameOf(const SessionState& session, RoleId role) {
  if (role == kBootstrapRole) return std::string(kBootstrapName);
  for (const auto& [id, name] : kPredefinedRoles) {
    if (role == id) return std::string(name);
  }
  const std::optional<access::Principal> principal = FindPrincipal(VisibleUsers(session), role);
  return principal ? std::string(principal->name) : "";
}

Oid ShownRoleOid(const SessionState& session, RoleId role) {
  const auto named = FindPrincipal(VisibleUsers(session), kBootstrapName);
  return named && named->id() == role ? kBootstrapRole : role;
}

RoleId RoleOfShownOid(const SessionState& session, Oid role) {
  return role == kBootstrapRole ? *FindRoleId(session, kBootstrapName) : role;
}

ActorPtr ActorOf(const SessionState& session, RoleId role) {
  constexpr std::size_t kCachedActorsMax = 64;
  RoleState& roles = CurrentRoles(session);
  if (const auto found = roles.actors.find(role); found != roles.actors.end()) return found->second;
  if (roles.actors.size() >= kCachedActorsMax) roles.actors.clear();
  ActorPtr actor = std::make_shared<const Actor>(MakeActor(session, role));
  roles.actors.emplace(role, actor);
  return actor;
}

ActorPtr LoginActor(const SessionState& session) {
  RoleState& roles = CurrentRoles(session);
  if (roles.login_actor == nullptr) roles.login_actor = MakeLoginActor(session);
  return roles.login_actor;
}

ActorPtr OuterActor(const SessionState& session) {
  RoleState& roles = CurrentRoles(session);
  if (roles.outer_actor == nullptr) roles.outer_actor = MakeOuterActor(session);
  return roles.outer_actor;
}

ActorPtr CurrentActor(const SessionState& session) {
  if (!session.roles.switched) return OuterActor(session);
  const RoleId id = session.roles.switched->id;
  ActorPtr login = LoginActor(session);
  return login->id == id ? login : ActorOf(session, id);
}

SqlResult<ActorPtr> ActorNamed(const SessionState& session, std::string_view name) {
  if (name == session.CurrentUser()) return CurrentActor(session);
  if (name == session.start.user) return LoginActor(session);
  COT_ASSIGN(const RoleId id, RoleIdOf(session, name));
  return ActorOf(session, id);
}

ActorPtr ClusterActor(const SessionState& session) {
  const access::Users& users = VisibleUsers(session);
  const auto can_forge = [&](const access::Principal& one) {
    const access::Rights rights = RightsOf(users, one);
    return !rights.administers() && rights.AllowsAll(access::kWrite, session.database.keyspace());
  };
  const bool doubtful = session.roles.switched && users.enabled &&
                        std::ranges::any_of(AllPrincipals(users), can_forge);
  ActorPtr current = CurrentActor(session);
  ActorPtr outer = OuterActor(session);
  if (!doubtful || outer->administers || outer->id == current->id) return current;
  return current->administers ? outer : PowerlessActor(current->name);
}

const access::Rights* RightsOf(const SessionState& session, const Actor& actor) {
  if (actor.unrestricted) return nullptr;
  return actor.rights != nullptr ? actor.rights.get() : session.start.rights();
}

access::Rights RightsOf(const access::Users& users, const access::Principal& principal) {
  if (principal.user != nullptr) return {users, *principal.user};
  access::User member;
  member.roles.emplace(principal.name);
  return {users, member};
}

bool IsMemberOf(const SessionState& session, const Actor& actor, RoleId role) {
  if (actor.unrestricted || actor.roles.contains(role)) return true;
  return actor.id != 0 && ReachedRoles(session, actor.id, access::Follow::kAll).contains(role);
}

SqlStatus CheckMemberOf(const SessionState& session, const Actor& actor, RoleId role) {
  if (IsMemberOf(session, actor, role)) return {};
  return Refuse("42501", fmt::format("must be member of role \"{}\"", RoleNameOf(session, role)));
}

bool IsAdminOf(const SessionState& session, const Actor& actor, RoleId role) {
  if (actor.administers) return true;
  if (actor.id == 0) return false;
  return std::ranges::any_of(ReachedRoles(session, actor.id, access::Follow::kAll), [&](RoleId id) {
    const std::optional<access::Principal> member = FindPrincipal(VisibleUsers(session), id);
    return member && member->sql().admin_of.contains(role);
  });
}

catalog::DatabaseSecurity DatabaseSecurityIn(const access::Users& users,
                                             std::string_view database) {
  catalog::DatabaseSecurity out;
  const auto found = users.databases.find(database);
  if (found != users.databases.end() && !out.ParseFromString(found->second)) out.Clear();
  return out;
}

}  // namespace coterie::sql
