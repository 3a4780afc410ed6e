#include "access/restore.h"

#include <algorithm>
#include <utility>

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
  return here != users.roles.end() && there != copy.roles.end() && here->second == there->second;
}

}  // namespace

Restored Restore(Users& users, const Users& copy, std::string secret) {
  Restored done;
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
    for (const std::string& role : user.roles) {
      if (IsSame(role, users, copy)) continue;
      place->second.roles.erase(role);
      done.withheld.push_back(name + ": " + role);
    }
  }
  if (copy.enabled && !users.enabled && HasPassword(users.Find(kRoot)) &&
      Enable(users, std::move(secret)) == Refusal::kNone) {
    users.kept_s = std::clamp(copy.kept_s, kKeptMin, kKeptMax);
    users.closed_metrics = copy.closed_metrics;
  }
  done.enabled = users.enabled;
  return done;
}

Users CopyFor(const Users& users, bool passwords) {
  Users copy = users;
  copy.secret.clear();
  for (auto& [name, user] : copy.users) {
    user.access_key_mask.clear();
    if (!passwords) user.password = {};
  }
  return copy;
}

}  // namespace coterie::access
