#include "access/common_rights.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "access/membership.h"
#include "access/oidc.h"
#include "base/contains.h"

namespace coterie::access {
namespace {

template <typename Container>
void KeepCommonItems(const Container& other, Container& items) {
  std::erase_if(items, [&other](const auto& item) { return !RangeContains(other, item); });
}

/// Of two dates, for which 0 means never.
std::int64_t EarlierExpiry(std::int64_t a, std::int64_t b) {
  return a == 0 || b == 0 ? std::max(a, b) : std::min(a, b);
}

/// Grants of different key ranges count as different, even if the ranges overlap.
void KeepCommonGrants(const std::vector<Grant>& other, std::vector<Grant>& grants) {
  for (Grant& grant : grants) {
    const auto same = std::ranges::find_if(other, [&grant](const Grant& one) {
      return one.keyspace == grant.keyspace && one.keys == grant.keys;
    });
    grant.access = same == other.end() ? 0 : static_cast<std::uint8_t>(grant.access & same->access);
  }
  std::erase_if(grants, [](const Grant& grant) { return grant.access == 0; });
}

void KeepCommonSqlRights(const SqlRole& other, SqlRole& role) {
  const std::uint32_t no_inherit = (role.attributes | other.attributes) & SqlRole::kNoInherit;
  role.attributes = (role.attributes & other.attributes) | no_inherit;
  KeepCommonItems(other.member_of, role.member_of);
  KeepCommonItems(other.admin_of, role.admin_of);
  role.valid_until_s = EarlierExpiry(role.valid_until_s, other.valid_until_s);
}

void KeepCommonUserRights(const User& other, User& user) {
  KeepCommonGrants(other.grants, user.grants);
  KeepCommonSqlRights(other.sql, user.sql);
  KeepCommonItems(other.roles, user.roles);
  KeepCommonItems(other.access_keys, user.access_keys);
  KeepCommonItems(other.external.groups, user.external.groups);
  user.external.roles.insert(other.external.roles.begin(), other.external.roles.end());
  std::erase_if(user.external.roles,
                [&user](const auto& one) { return !user.roles.contains(one); });
  // No rule stands for what two others both allow.
  user.disabled = user.disabled || other.disabled || user.redis_rules != other.redis_rules;
  user.any_password = user.any_password && other.any_password;
  user.derived_key_until_s = EarlierExpiry(user.derived_key_until_s, other.derived_key_until_s);
}

/// What decides which tokens a provider's users have, and whom they name.
auto TokenRulesOf(const OidcSettings& oidc) {
  return std::tie(oidc.issuer, oidc.client_id, oidc.device_client_id, oidc.user_claim,
                  oidc.groups_claim, oidc.program_groups_claim);
}

void KeepCommonProviders(const OidcProviders& others, Users& users) {
  std::erase_if(users.oidc, [&others](const auto& one) {
    const auto other = others.find(one.first);
    return other == others.end() || TokenRulesOf(other->second) != TokenRulesOf(one.second);
  });
  for (auto& [name, oidc] : users.oidc) {
    const OidcSettings& other = others.at(name);
    KeepCommonItems(other.audiences, oidc.audiences);
    for (auto& [group, roles] : oidc.group_roles) {
      const auto found = other.group_roles.find(group);
      std::erase_if(roles, [&](const std::string& role) {
        return found == other.group_roles.end() || !found->second.contains(role) ||
               (role != kRoot && !users.roles.contains(role));
      });
    }
    std::erase_if(oidc.group_roles, [](const auto& one) { return one.second.empty(); });
  }
}

/// Removes the principals that `earlier` lacks, or has under another name or ID.
void KeepCommonPrincipals(const Users& earlier, const Users& later, Users& common) {
  for (const Principal& one : AllPrincipals(later)) {
    const std::string name(one.name);
    Principal was{.name = one.name};
    if (one.user != nullptr) {
      was.user = earlier.Find(name);
    } else if (const auto role = earlier.roles.find(name); role != earlier.roles.end()) {
      was.role = &role->second;
    }
    const bool is_same = (was.user != nullptr || was.role != nullptr) && was.id() == one.id();
    if (name == kRoot) continue;  // authentication needs it, and it may do everything in any case
    if (is_same && one.user != nullptr) {
      KeepCommonUserRights(*was.user, common.users.at(name));
    } else if (is_same) {
      KeepCommonGrants(was.role->grants, common.roles.at(name).grants);
      KeepCommonSqlRights(was.role->sql, common.roles.at(name).sql);
    } else {
      RemoveMembersOf(common, one.id());
      std::ignore = one.user != nullptr ? common.users.erase(name) : common.roles.erase(name);
    }
  }
  for (auto& [name, user] : common.users) {
    const auto is_gone = [&common](const std::string& role) {
      return role != kRoot && !common.roles.contains(role);
    };
    std::erase_if(user.roles, is_gone);
    std::erase_if(user.external.roles, is_gone);
  }
}

std::set<RoleId> MembershipsOf(const Users& users, const std::string& name) {
  return RolesOf(users, {.name = name, .user = users.Find(name)}, Follow::kInherited);
}

}  // namespace

Users CommonRights(const Users& earlier, const Users& later, bool roles_restrict) {
  Users common = later;
  common.enabled = earlier.enabled || later.enabled;
  common.closed_metrics = earlier.closed_metrics || later.closed_metrics;
  common.kept_s = std::min(earlier.kept_s, later.kept_s);
  KeepCommonPrincipals(earlier, later, common);
  if (const User* const root = earlier.Find(kRoot); root != nullptr && earlier.enabled)
    common.users.emplace(std::string(kRoot), *root);
  KeepCommonProviders(earlier.oidc, common);
  SyncGroupRoles(common);
  for (auto& [name, user] : common.users) {
    if (!roles_restrict || name == kRoot || user.roles.contains(kRoot)) continue;
    const std::set<RoleId> left = MembershipsOf(common, name);
    if (left != MembershipsOf(earlier, name) || left != MembershipsOf(later, name))
      user.disabled = true;
  }
  return common;
}

bool HaveSameRights(Users a, Users b) {
  for (Users* const users : {&a, &b}) {
    users->revision = 0;
    for (auto& [name, user] : users->users) {
      user.external.issued_s = 0;
      user.revoked_tokens.clear();
    }
  }
  return a == b;
}

}  // namespace coterie::access
