#include "model/files/denied_roles.h"

#include <algorithm>
#include <charconv>
#include <set>
#include <system_error>

#include "access/membership.h"

namespace coterie::files {
namespace {

/// Followed by the ID in decimal.
constexpr char kRoleIdMark = '\xff';

bool ListsPrincipal(const PolicyStatement& statement, std::string_view entry) {
  return std::ranges::find(statement.users(), entry) != statement.users().end();
}

/// A user and a role can have the same name.
std::set<access::RoleId> IdsOfPrincipals(const PolicyStatement& statement,
                                         const access::Users& users) {
  std::set<access::RoleId> ids;
  for (const std::string& name : statement.users()) {
    if (const auto principal = access::FindPrincipal(users, name)) ids.insert(principal->id());
    if (const auto role = users.roles.find(name); role != users.roles.end())
      ids.insert(access::Principal{.name = name, .role = &role->second}.id());
  }
  return ids;
}

std::string EntryOfRoleId(access::RoleId id) { return kRoleIdMark + std::to_string(id); }

bool IsUnboundName(const std::string& entry) {
  return entry != "*" && entry != access::kRoot && !PolicyRoleId(entry);
}

void BindAllows(Bucket& bucket, const access::Users& users, bool only_old_names) {
  for (PolicyStatement& statement : *bucket.mutable_policy()) {
    if (statement.deny()) continue;
    for (std::string& name : *statement.mutable_users()) {
      if (!IsUnboundName(name)) continue;
      const access::User* const user = users.Find(name);
      const bool is_meant = user != nullptr && (user->has_old_name || !only_old_names);
      name = EntryOfRoleId(is_meant ? access::FindPrincipal(users, name)->id() : kNobodyId);
    }
  }
}

}  // namespace

std::optional<access::RoleId> PolicyRoleId(std::string_view entry) {
  access::RoleId id = 0;
  if (!entry.starts_with(kRoleIdMark) ||
      std::from_chars(entry.data() + 1, entry.data() + entry.size(), id).ec != std::errc())
    return std::nullopt;
  return id;
}

bool AddDeniedRoleIds(Bucket& bucket, const access::Users& users) {
  bool added = false;
  for (PolicyStatement& statement : *bucket.mutable_policy()) {
    if (!statement.deny()) continue;
    for (const access::RoleId id : IdsOfPrincipals(statement, users)) {
      const std::string entry = EntryOfRoleId(id);
      if (ListsPrincipal(statement, entry)) continue;
      statement.add_users(entry);
      added = true;
    }
  }
  return added;
}

void BindAllowedUsers(Bucket& bucket, const access::Users& users) {
  BindAllows(bucket, users, /*only_old_names=*/false);
}

bool HasOldAllows(const Bucket& bucket) {
  return std::ranges::any_of(bucket.policy(), [](const PolicyStatement& statement) {
    return !statement.deny() && std::ranges::any_of(statement.users(), IsUnboundName);
  });
}

bool BindOldAllows(Bucket& bucket, const access::Users& users) {
  if (!HasOldAllows(bucket)) return false;
  BindAllows(bucket, users, /*only_old_names=*/true);
  return true;
}

bool HasAllowForNobody(const Bucket& bucket) {
  return std::ranges::any_of(bucket.policy(), [](const PolicyStatement& statement) {
    return ListsPrincipal(statement, EntryOfRoleId(kNobodyId));
  });
}

std::vector<std::string> RenamedPrincipals(const PolicyStatement& statement,
                                           const access::Users& users) {
  std::vector<std::string> names;
  for (const std::string& entry : statement.users()) {
    const std::optional<access::RoleId> id = PolicyRoleId(entry);
    const auto principal = id ? access::FindPrincipal(users, *id) : std::nullopt;
    if (principal && !ListsPrincipal(statement, principal->name))
      names.emplace_back(principal->name);
  }
  return names;
}

}  // namespace coterie::files
