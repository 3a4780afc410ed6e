#include "access/restore.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "access/membership.h"
#include "access/oidc.h"
#include "base/contains.h"

namespace coterie::access {
namespace {

bool HasPassword(const User* user) {
  return user != nullptr && !user->disabled && (user->any_password || !user->password.keys.empty());
}

/// Whether a role of the backup allows here what it did there. `root` always does.
bool IsSame(const std::string& role, const Users& users, const Users& copy) {
  if (role == kRoot) return true;
  const auto here = users.roles.find(role);
  const auto there = copy.roles.find(role);
  return here != users.roles.end() && there != copy.roles.end() &&
         here->second.grants == there->second.grants &&
         here->second.sql.attributes == there->second.sql.attributes &&
         here->second.sql.member_of == there->second.sql.member_of;
}

/// Gives the restored principals the ids that the backup's databases know them by, unless a renamed
/// one has it. Removes their memberships in principals that allow something else here.
void RestoreSqlRoles(const Users& before, const Users& copy, Users& users, Restored* done) {
  for (const Principal& saved : AllPrincipals(copy)) {
    const std::string name(saved.name);
    const bool user = saved.user != nullptr;
    if (user ? before.users.contains(name) : before.roles.contains(name)) continue;
    SqlRole& sql = user ? users.users[name].sql : users.roles[name].sql;
    sql.id = FindPrincipal(before, saved.id()) ? 0 : saved.id();
    for (const RoleId id : saved.sql().member_of) {
      const std::optional<Principal> here = FindPrincipal(before, id);
      const std::optional<Principal> there = FindPrincipal(copy, id);
      if (!here || (there && here->grants() == there->grants() && here->sql() == there->sql() &&
                    here->is_root() == there->is_root() &&
                    DirectRolesOf(before, *here) == DirectRolesOf(copy, *there))) {
        continue;
      }
      sql.member_of.erase(id);
      sql.admin_of.erase(id);
      done->withheld.push_back(name + ": " + std::string(here->name));
    }
  }
  users.databases.insert(copy.databases.begin(), copy.databases.end());
}

bool UsesKeyId(const Users& users, const std::string& id) {
  return std::ranges::any_of(users.users, [&](const auto& one) {
    return one.first == id || RangeContains(one.second.access_keys, id, &StoredAccessKey::id);
  });
}

/// A cluster keeps its own providers. Otherwise it gets the backup's, without the mappings to roles
/// that allow something else here.
void RestoreProviders(const Users& copy, Users& users, Restored* done) {
  if (!users.oidc.empty()) return;
  users.oidc = copy.oidc;
  for (auto& [name, oidc] : users.oidc) {
    for (const auto& [group, roles] : std::exchange(oidc.group_roles, {})) {
      for (const std::string& role : roles) {
        if (IsSame(role, users, copy)) {
          oidc.group_roles[group].insert(role);
        } else {
          done->withheld.push_back(fmt::format("group {}: {}", group, role));
        }
      }
    }
  }
}

/// Adds the users and roles whose names are free.
void AddMissing(Users& users, const Users& copy, Restored& done) {
  const Users before = users;
  for (const auto& [name, role] : copy.roles) {
    const bool added = users.roles.emplace(name, role).second;
    (added ? done.roles : done.kept).push_back(name);
  }
  for (const auto& [name, user] : copy.users) {
    const auto [place, added] = users.users.emplace(name, user);
    (added ? done.users : done.kept).push_back(name);
    if (!added) continue;
    place->second.since = users.revision + 1;
    place->second.access_key_mask.clear();
    for (const StoredAccessKey& key : user.access_keys) {
      if (!UsesKeyId(before, key.id)) continue;
      std::erase(place->second.access_keys, key);
      done.skipped_access_keys.push_back(key.id);
    }
    for (const std::string& role : user.roles) {
      if (IsSame(role, users, copy)) continue;
      place->second.roles.erase(role);
      if (const auto there = copy.roles.find(role); there != copy.roles.end())
        place->second.sql.admin_of.erase(Principal{.name = role, .role = &there->second}.id());
      done.withheld.push_back(name + ": " + role);
    }
  }
  RestoreSqlRoles(before, copy, users, &done);
  RestoreProviders(copy, users, &done);
  SyncGroupRoles(users);
  users.quotas.insert(copy.quotas.begin(), copy.quotas.end());
}

/// The principal of `users` that has the name and the kind of `one`.
std::optional<Principal> NamesakeIn(const Users& users, const Principal& one) {
  if (one.user != nullptr) {
    const auto user = users.users.find(one.name);
    if (user == users.users.end()) return std::nullopt;
    return Principal{.name = user->first, .user = &user->second};
  }
  const auto role = users.roles.find(one.name);
  if (role == users.roles.end()) return std::nullopt;
  return Principal{.name = role->first, .role = &role->second};
}

/// The principals that make way for those of the backup.
struct Displaced {
  std::vector<Principal> replaced;
  std::vector<Principal> removed;
};

Result<Displaced> DisplacedByCluster(const Users& users, const Users& copy, bool replace) {
  Displaced displaced;
  std::vector<std::string> surplus;
  for (const Principal& one : AllPrincipals(users)) {
    // Data that needed no login is no more open to a user whom the backup lacks.
    const bool conflicts =
        copy.enabled || FindPrincipal(copy, one.id()) || FindPrincipal(copy, one.name);
    if (NamesakeIn(copy, one)) {
      displaced.replaced.push_back(one);
    } else if (conflicts && one.name != kRoot) {
      displaced.removed.push_back(one);
      surplus.emplace_back(one.name);
    }
  }
  for (const auto& [name, oidc] : users.oidc) {
    if (copy.enabled && FindIssuer(copy, oidc.issuer) == nullptr)
      surplus.push_back("the OpenID Connect provider " + name);
  }
  if (surplus.empty() || replace) return displaced;
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("This cluster has users or roles that the backup lacks, and that could "
                          "reach its data: {}. Pass --replace to remove them.",
                          fmt::join(surplus, ", ")));
}

Result<Displaced> DisplacedByUsers(const Users& users, const Users& copy,
                                   const RestoreOptions& options) {
  Displaced displaced;
  if (options.same_cluster) return displaced;
  std::vector<std::string_view> names;
  for (const Principal& one : AllPrincipals(users)) {
    const std::optional<Principal> saved = NamesakeIn(copy, one);
    if (!saved || saved->id() == one.id()) continue;
    displaced.replaced.push_back(one);
    // A backup without passwords requires the operator to create `root` first.
    if (one.name != kRoot || users.enabled) names.push_back(one.name);
  }
  if (names.empty() || options.replace) return displaced;
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("These users or roles were created in this cluster, and only share "
                          "their names with those of the backup: {}. Pass --replace to give them "
                          "the backup's IDs, grants and roles.",
                          fmt::join(names, ", ")));
}

/// Its members stay only if the backup's principal of that name is the same one.
void Vacate(Users& users, const Principal& one, bool keeps_members) {
  const std::string name(one.name);
  if (!keeps_members) RemoveMembersOf(users, one.id());
  if (one.user != nullptr) {
    users.users.erase(name);
  } else if (keeps_members || name == kRoot) {
    users.roles.erase(name);
  } else {
    std::ignore = RemoveRole(users, name);
  }
}

/// Credentials that were set here are newer than the backup's, which may have been changed for a
/// reason. Returns whether the user also keeps its access keys.
bool KeepCredentials(const User& old, bool same_id, User& user) {
  const bool has_password = !old.password.keys.empty() && !user.is_external();
  if (!has_password && (!same_id || !user.password.keys.empty())) return false;
  if (has_password) user.any_password = false;
  user.password = old.password;
  user.since = old.since;
  user.revoked_tokens.insert(old.revoked_tokens.begin(), old.revoked_tokens.end());
  if (!same_id && !user.access_keys.empty()) return false;
  user.access_keys = old.access_keys;
  if (!same_id) return false;
  user.access_key_mask = old.access_key_mask;
  user.derived_key_until_s = old.derived_key_until_s;
  user.external.groups = old.external.groups;
  user.external.issued_s = old.external.issued_s;
  return true;
}

/// After AddMissing has added the backup's principal in place of `old`.
void FinishReplacing(const Principal& old, Users& users, Restored& done) {
  const std::string name(old.name);
  std::erase(old.user != nullptr ? done.users : done.roles, name);
  const bool same_id = NamesakeIn(users, old)->id() == old.id();
  bool same = false;
  if (old.user != nullptr) {
    User& user = users.users.at(name);
    if (same_id) user.sql.id = old.sql().id;
    if (!KeepCredentials(*old.user, same_id, user)) done.with_saved_keys.push_back(name);
    same = user == *old.user;
  } else {
    Role& role = users.roles.at(name);
    if (same_id) role.sql.id = old.sql().id;
    same = role == *old.role;
  }
  (same ? done.kept : done.replaced).push_back(name);
}

/// A backup that is not encrypted lacks them, and this cluster's may be newer.
void KeepClientSecrets(const Users& before, Users& users) {
  for (auto& [name, oidc] : users.oidc) {
    const auto* const old = FindIssuer(before, oidc.issuer);
    if (old == nullptr) continue;
    const OidcSettings& here = old->second;
    if (here.client_id == oidc.client_id && !here.client_secret.empty())
      oidc.client_secret = here.client_secret;
    if (here.device_client_id == oidc.device_client_id && !here.device_client_secret.empty())
      oidc.device_client_secret = here.device_client_secret;
  }
}

/// Enables authentication if the backup had it, and finds who can go on with the restore.
Status RestoreAuthentication(Users& users, const Users& copy, std::string secret,
                             const RestoreOptions& options, Restored& done) {
  const bool enables = copy.enabled && !users.enabled;
  if (enables || (copy.enabled && options.everything)) {
    users.kept_s = std::clamp(copy.kept_s, kKeptMin, kKeptMax);
    users.closed_metrics = copy.closed_metrics;
  }
  done.enabled = users.enabled || enables;
  if (!done.enabled) return Ok();
  std::ignore = GrantRole(users, kRoot, kRoot);  // a backup without authentication may lack that
  if (!enables && !RangeContains(done.replaced, options.caller) &&
      !RangeContains(done.removed, options.caller))
    return Ok();
  const User* const caller = users.Find(options.caller);
  if (caller != nullptr && caller->roles.contains(kRoot) && !IsLockedOut(users, *caller)) {
    done.administrator = options.caller;
    return Ok();
  }
  const User* const root = users.Find(kRoot);
  if (!HasPassword(root) || Enable(users, std::move(secret)) != Refusal::kNone) {
    return Fail(ErrorCode::kInvalidArgument,
                root != nullptr && root->disabled
                    ? "The backup's 'root' is disabled. Create another administrator of the "
                      "backup here, enable authentication, and restore as that user."
                    : "The restored data needs authentication, but the backup has no password for "
                      "'root'. Set one first, with `coterie user add root` or `coterie user "
                      "password root`.");
  }
  done.administrator = kRoot;
  return Ok();
}

}  // namespace

Result<Restored> Restore(Users& users, const Users& copy, std::string secret,
                         const RestoreOptions& options) {
  COT_ASSIGN(const Displaced displaced, options.everything
                                            ? DisplacedByCluster(users, copy, options.replace)
                                            : DisplacedByUsers(users, copy, options));
  Users next = users;
  Restored done;
  for (const Principal& one : displaced.removed) {
    Vacate(next, one, /*keeps_members=*/false);
    done.removed.emplace_back(one.name);
  }
  for (const Principal& one : displaced.replaced)
    Vacate(next, one, NamesakeIn(copy, one)->id() == one.id());
  if (options.everything && copy.enabled) next.oidc.clear();
  AddMissing(next, copy, done);
  for (const Principal& one : displaced.replaced) FinishReplacing(one, next, done);
  done.with_saved_keys.insert(done.with_saved_keys.end(), done.users.begin(), done.users.end());
  KeepClientSecrets(users, next);
  SyncGroupRoles(next);
  COT_TRY(RestoreAuthentication(next, copy, std::move(secret), options, done));
  users = std::move(next);
  return done;
}

std::vector<std::string> NamesWithOtherIds(const Users& users, const Users& copy) {
  std::vector<std::string> names;
  for (const Principal& one : AllPrincipals(users)) {
    const std::optional<Principal> saved = NamesakeIn(copy, one);
    // No privilege or policy binds a superuser.
    if (saved && saved->id() != one.id() && !one.is_root()) names.emplace_back(one.name);
  }
  return names;
}

Users CopyFor(const Users& users, bool passwords) {
  Users copy = users;
  copy.secret.clear();
  for (auto& [name, user] : copy.users) {
    user.access_key_mask.clear();
    // The cluster's own tokens end with its secret, but those of a provider do not.
    if (!user.is_external()) user.revoked_tokens.clear();
    if (passwords) continue;
    user.password = {};
    user.access_keys.clear();
    user.derived_key_until_s = 0;
  }
  if (passwords) return copy;
  for (auto& [name, oidc] : copy.oidc) {
    oidc.client_secret.clear();
    oidc.device_client_secret.clear();
  }
  return copy;
}

}  // namespace coterie::access
