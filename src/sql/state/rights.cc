#include "sql/state/rights.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "access/rights.h"
#include "node/access/access_control.h"
#include "sql/catalog/layout.h"

namespace coterie::sql {

namespace {

/// The catalog shows it as the owner of everything, whether or not there is such a user.
constexpr std::string_view kOwnerRole = "postgres";
/// What the key of a table does not stand for.
constexpr Privileges kRarePrivileges =
    privilege::kAll & ~(privilege::kSelect | privilege::kChanges);

const access::Rights* LoginRights(const SessionState& session) {
  return session.start.rights ? session.start.rights() : nullptr;
}

bool MayBecome(const SessionState& session, std::string_view role) {
  const access::Rights* const own = LoginRights(session);
  if (own == nullptr || own->root()) return true;
  const node::AccessControl* const access = session.database.host.access;
  const access::User* const user =
      access == nullptr ? nullptr : access->users().Find(session.start.user);
  // A user of the same name as the role would be taken in its place.
  return user != nullptr && !user->disabled && user->roles.contains(role) &&
         access->users().Find(role) == nullptr;
}

std::string GrantKey(const Table& relation) {
  return EntryKey(relation.oid()) + relation.stored.identity();
}

/// Outside the catalog, so that a write to it through another protocol does no harm.
std::string PrivilegePrefix(const Table& relation) { return TurnKey() + GrantKey(relation) + '/'; }

std::string PrivilegeKey(const Table& relation, std::size_t bit) {
  return PrivilegePrefix(relation) + privilege::kLetters[bit];
}

/// Those among `wanted` that `rights` has.
Privileges Allowed(const access::Rights& rights, const std::string& keyspace, const Table& relation,
                   Privileges wanted) {
  if (HasAllOfDatabase(rights, keyspace)) return wanted;
  const std::string key = GrantKey(relation);
  Privileges has = 0;
  if (rights.AllowsKey(access::kRead, keyspace, key)) has |= privilege::kSelect;
  if (rights.AllowsKey(access::kWrite, keyspace, key)) has |= privilege::kChanges;
  if ((wanted & ~has) == 0) return wanted;
  for (std::size_t bit = 0; bit < privilege::kLetters.size(); ++bit) {
    if (rights.AllowsKey(access::kWrite, keyspace, PrivilegeKey(relation, bit))) has |= 1U << bit;
  }
  return (relation.kind() == 'S' ? privilege::DecodeForSequence(has) : has) & wanted;
}

/// Temporary tables are the session's own.
bool Changes(const SessionState& session, const TableUses& uses, bool locks) {
  return std::ranges::any_of(uses, [&](const auto& use) {
    const bool changes = locks || (use.second & privilege::kChanges) != 0;
    const TablePtr table = changes ? session.catalog->Find(use.first) : nullptr;
    return table != nullptr && !table->is_temporary();
  });
}

}  // namespace

std::optional<access::Rights> RightsNamed(const access::Users& users, std::string_view name) {
  if (const access::User* const user = users.Find(name)) return access::Rights(users, *user);
  if (!users.roles.contains(name)) return std::nullopt;
  access::User member;
  member.roles.emplace(name);
  return access::Rights(users, member);
}

SqlStatus CheckMayChange(const SessionState& session) {
  const node::AccessControl* const access = session.database.host.access;
  const Status current = access == nullptr ? Ok() : access->Current();
  if (current) return {};
  return Refuse("57P03", current.error().message);
}

const access::Rights* CurrentRights(const SessionState& session) {
  static const access::Rights kNoRights;
  const std::string& role = session.CurrentUser();
  const node::AccessControl* const access = session.database.host.access;
  if (role == session.start.user || access == nullptr) return LoginRights(session);
  if (!MayBecome(session, role)) return &kNoRights;  // the membership was revoked
  const access::Users& users = access->users();
  const bool known = users.Find(role) != nullptr || users.roles.contains(role);
  if (role == kOwnerRole && (!known || !users.enabled)) return LoginRights(session);
  SessionState::RoleRights& cached = session.role_rights;
  if (cached.role != role || cached.revision != users.revision) {
    cached = {.role = role,
              .revision = users.revision,
              .rights = std::make_shared<const access::Rights>(
                  RightsNamed(users, role).value_or(access::Rights()))};
  }
  return cached.rights.get();
}

SqlStatus CheckMaySetRole(const SessionState& session, std::string_view role) {
  if (role == session.start.user) return {};
  const node::AccessControl* const access = session.database.host.access;
  if (role != kOwnerRole && (access == nullptr || !RightsNamed(access->users(), role)))
    return Refuse("22023", fmt::format("role \"{}\" does not exist", role));
  if (MayBecome(session, role)) return {};
  return Refuse("42501", fmt::format("permission denied to set role \"{}\"", role));
}

access::Grant GrantOn(const std::string& keyspace, const Table& relation, std::uint8_t access) {
  return {.keyspace = keyspace, .keys = access::OneKey(GrantKey(relation)), .access = access};
}

std::vector<access::Grant> GrantsFor(const std::string& keyspace, const Table& relation,
                                     Privileges privileges) {
  std::vector<access::Grant> out;
  std::uint8_t whole = 0;
  if ((privileges & privilege::kSelect) != 0) whole |= access::kRead;
  if ((privileges & privilege::kChanges) == privilege::kChanges) whole |= access::kWrite;
  if (whole != 0) out.push_back(GrantOn(keyspace, relation, whole));
  const auto add = [&](access::Range keys) {
    out.push_back({.keyspace = keyspace, .keys = std::move(keys), .access = access::kWrite});
  };
  if (privileges == privilege::kAll) {  // one grant for the rest, since all grants share 1 MiB
    add(access::Prefix(PrivilegePrefix(relation)));
    return out;
  }
  const Privileges single =
      privileges & ((whole & access::kWrite) != 0 ? kRarePrivileges : ~privilege::kSelect);
  for (std::size_t bit = 0; bit < privilege::kLetters.size(); ++bit) {
    if ((single & (1U << bit)) != 0) add(access::OneKey(PrivilegeKey(relation, bit)));
  }
  return out;
}

Privileges PrivilegesIn(std::span<const access::Grant> grants, const std::string& keyspace,
                        const Table& relation) {
  const std::string key = GrantKey(relation);
  const std::string prefix = PrivilegePrefix(relation);
  Privileges out = 0;
  for (const access::Grant& grant : grants) {
    if (grant.keyspace != keyspace) continue;
    if (grant.keys.begin == key && grant.keys == access::OneKey(key)) {
      if ((grant.access & access::kRead) != 0) out |= privilege::kSelect;
      if ((grant.access & access::kWrite) != 0) out |= privilege::kChanges;
    }
    if ((grant.access & access::kWrite) == 0 || !grant.keys.begin.starts_with(prefix)) continue;
    if (grant.keys == access::Prefix(prefix)) out |= privilege::kAll;
    for (std::size_t bit = 0; bit < privilege::kLetters.size(); ++bit) {
      if (grant.keys == access::OneKey(PrivilegeKey(relation, bit))) out |= 1U << bit;
    }
  }
  return out;
}

std::string AclLetters(std::span<const access::Grant> grants, const std::string& keyspace,
                       const Table& relation) {
  const Privileges held = PrivilegesIn(grants, keyspace, relation);
  std::string letters;
  if (relation.kind() == 'S') {
    const Privileges decoded = privilege::DecodeForSequence(held);
    if ((decoded & privilege::kSelect) != 0) letters += "r";
    if ((decoded & privilege::kUpdate) != 0) letters += "w";
    if ((decoded & privilege::kUsage) != 0) letters += "U";
    return letters;
  }
  for (std::size_t bit = 0; bit < privilege::kLetters.size(); ++bit) {
    if ((held & (1U << bit)) != 0) letters += privilege::kLetters[bit];
  }
  return letters;
}

access::Grant DatabaseGrant(std::string keyspace) {
  return {.keyspace = std::move(keyspace),
          .keys = access::AllKeys(),
          .access = access::kRead | access::kWrite};
}

access::Grant ConnectGrant(std::string keyspace) {
  return {
      .keyspace = std::move(keyspace), .keys = access::OneKey(TurnKey()), .access = access::kRead};
}

SqlStatus CheckRights(const SessionState& session, const TableUses& uses, bool locks) {
  if (SqlStatus known = CheckMayChange(session); !known && Changes(session, uses, locks))
    return known;
  return CheckRightsOf(session, session.CurrentUser(), uses, locks);
}

std::uint64_t RightsRevision(const SessionState& session) {
  const node::AccessControl* const access = session.database.host.access;
  return access == nullptr ? 0 : access->users().revision;
}

SqlStatus CheckRightsOf(const SessionState& session, std::string_view role, const TableUses& uses,
                        bool locks) {
  if (uses.empty()) return {};
  COT_ASSIGN(const RightsPtr rights, RightsOf(session, role));
  const std::string& keyspace = session.database.keyspace();
  if (rights == nullptr || HasAllOfDatabase(*rights, keyspace)) return {};
  for (const auto& [oid, used] : uses) {
    const TablePtr table = session.catalog->Find(oid);
    if (table == nullptr || table->is_temporary()) continue;
    const Privileges needed =
        locks && used == privilege::kSelect ? used | privilege::kUpdate : used;
    if (Allowed(*rights, keyspace, *table, needed) == needed) continue;
    return Refuse("42501",
                  fmt::format("permission denied for {} {}",
                              table->stored.kind() == "v" ? "view" : "table", table->name()));
  }
  return {};
}

bool HasAnyPrivilege(const SessionState& session, const Table& relation, Privileges privileges) {
  return HasAnyPrivilege(session, CurrentRights(session), relation, privileges);
}

SqlStatus CheckSequenceRights(const SessionState& session, const Table& sequence,
                              Privileges sufficient) {
  if (HasAnyPrivilege(session, sequence, sufficient)) return {};
  const TablePtr owner = session.catalog->Find(sequence.stored.sequence().owner_table());
  if ((sufficient & privilege::kUsage) != 0 && owner != nullptr &&
      HasAnyPrivilege(session, *owner, privilege::kInsert | privilege::kUpdate)) {
    return {};
  }
  return Refuse("42501", fmt::format("permission denied for sequence {}", sequence.name()));
}

SqlStatus CheckMayDefine(const SessionState& session) {
  COT_TRY(CheckMayChange(session));
  const access::Rights* const rights = CurrentRights(session);
  if (rights == nullptr || HasAllOfDatabase(*rights, session.database.keyspace())) return {};
  SqlError error{
      .state = "42501",
      .message = fmt::format("permission denied for database {}", session.database.keyspace())};
  error.detail = "Creating, altering and dropping objects needs ALL on the database.";
  return std::unexpected(std::move(error));
}

SqlResult<RightsPtr> RightsOf(const SessionState& session, std::string_view role) {
  if (role == session.CurrentUser()) return RightsPtr(RightsPtr(), CurrentRights(session));
  if (role == session.start.user) return RightsPtr(RightsPtr(), LoginRights(session));
  const access::Users none;
  const node::AccessControl* const access = session.database.host.access;
  const access::Users& users = access == nullptr ? none : access->users();
  std::optional<access::Rights> rights =
      role == "public" ? access::Rights(users, access::User()) : RightsNamed(users, role);
  if (role == kOwnerRole && (!rights || !users.enabled)) return RightsPtr();
  if (!rights) return Refuse("42704", fmt::format("role \"{}\" does not exist", role));
  return std::make_shared<const access::Rights>(std::move(*rights));
}

bool HasAnyPrivilege(const SessionState& session, const access::Rights* rights,
                     const Table& relation, Privileges privileges) {
  if (rights == nullptr || relation.is_temporary()) return privileges != 0;
  const Oid schema = relation.stored.schema();
  if (schema == kPgCatalog || schema == kInformationSchema)
    return (privileges & privilege::kSelect) != 0;
  return Allowed(*rights, session.database.keyspace(), relation, privileges) != 0;
}

bool HasAllOfDatabase(const access::Rights& rights, const std::string& keyspace) {
  return rights.AllowsAll(access::kRead, keyspace) && rights.AllowsAll(access::kWrite, keyspace);
}

}  // namespace coterie::sql
