#include "access/differences.h"

#include <fmt/format.h>

#include <array>
#include <cstdint>
#include <map>
#include <utility>

#include "access/membership.h"

namespace coterie::access {
namespace {

/// The access to each range of keys. A membership or an attribute has the access 0.
using Privileges = std::map<std::string, std::uint8_t>;

/// One of the two states that are compared.
class UsersSnapshot {
 public:
  explicit UsersSnapshot(const Users& users) {
    for (const Principal& principal : AllPrincipals(users))
      names_.emplace(principal.id(), principal.name);
  }

  Privileges PrivilegesOf(const Role& role) const { return Collect(role.grants, role.sql); }
  Privileges PrivilegesOf(const User& user) const {
    Privileges all = Collect(user.grants, user.sql);
    for (const std::string& role : user.roles) all.emplace("role " + role, 0);
    return all;
  }

 private:
  /// SQL's predefined roles have only their IDs here.
  std::string NameOfRole(RoleId id) const {
    const auto found = names_.find(id);
    return found == names_.end() ? fmt::format("#{}", id) : std::string(found->second);
  }

  Privileges Collect(const std::vector<Grant>& grants, const SqlRole& sql) const {
    constexpr auto kAttributes = std::to_array<std::pair<SqlRole::Attribute, const char*>>({
        {SqlRole::kNoInherit, "NOINHERIT"},
        {SqlRole::kCreateRole, "CREATEROLE"},
        {SqlRole::kCreateDatabase, "CREATEDB"},
        {SqlRole::kReplication, "REPLICATION"},
        {SqlRole::kBypassRowSecurity, "BYPASSRLS"},
    });
    Privileges all;
    for (const Grant& grant : grants)
      all[fmt::format("{} {}", grant.keyspace, ToText(grant.keys))] |= grant.access;
    for (const auto& [attribute, name] : kAttributes) {
      if (sql.Has(attribute)) all.emplace(name, 0);
    }
    for (const RoleId role : sql.member_of) all.emplace("role " + NameOfRole(role), 0);
    for (const RoleId role : sql.admin_of)
      all.emplace("admin option for role " + NameOfRole(role), 0);
    return all;
  }

  std::map<RoleId, std::string_view> names_;
};

class UsersComparison {
 public:
  UsersComparison(const Users& before, const Users& after) : before_(before), after_(after) {}

  /// `Holders` is Users::users or Users::roles.
  template <class Holders>
  void CompareHolders(std::string_view type, const Holders& before, const Holders& after) {
    const typename Holders::mapped_type none{};
    for (const auto& [name, holder] : before) {
      if (!after.contains(name)) Add("remove", fmt::format("{} {}", type, name));
    }
    for (const auto& [name, holder] : after) {
      const auto found = before.find(name);
      if (found != before.end() && found->second == holder) continue;
      const std::string subject = fmt::format("{} {}", type, name);
      if (found == before.end()) Add("create", subject);
      const auto& former = found == before.end() ? none : found->second;
      CompareLogins(subject, former, holder);
      const Privileges had = before_.PrivilegesOf(former);
      const Privileges has = after_.PrivilegesOf(holder);
      AddMissing("revoke", subject, had, has);
      AddMissing("grant", subject, has, had);
    }
  }

  void Add(std::string_view action, std::string object) {
    found_.push_back({.action = action, .object = std::move(object)});
  }
  std::vector<Difference> Take() { return std::move(found_); }

 private:
  void AddMissing(std::string_view action, std::string_view subject, const Privileges& all,
                  const Privileges& other) {
    for (const auto& [object, access] : all) {
      const auto found = other.find(object);
      const auto missing =
          static_cast<std::uint8_t>(found == other.end() ? access : access & ~found->second);
      if (missing != 0) {
        Add(action, fmt::format("{}: {} {}", subject, AccessText(missing), object));
      } else if (found == other.end()) {
        Add(action, fmt::format("{}: {}", subject, object));
      }
    }
  }

  static void CompareLogins(std::string_view /*subject*/, const Role& /*before*/,
                            const Role& /*after*/) {}
  void CompareLogins(std::string_view subject, const User& before, const User& after) {
    const auto compare = [&](std::string_view name, const auto& was, const auto& is) {
      if (was != is) Add("alter", fmt::format("{}: {} = {}", subject, name, is));
    };
    if (before.password != after.password)
      Add(after.password.keys.empty() ? "remove password" : "set password", std::string(subject));
    compare("disabled", before.disabled, after.disabled);
    compare("nopass", before.any_password, after.any_password);
    compare("valid_until_s", before.sql.valid_until_s, after.sql.valid_until_s);
    compare("redis_rules", before.redis_rules, after.redis_rules);
    compare("connections_max", before.connections_max, after.connections_max);
    compare("requests_per_second", before.requests_per_second, after.requests_per_second);
    compare("issuer", before.external.issuer, after.external.issuer);
  }

  UsersSnapshot before_;
  UsersSnapshot after_;
  std::vector<Difference> found_;
};

}  // namespace

std::vector<Difference> DifferencesBetween(const Users& before, const Users& after) {
  UsersComparison comparison(before, after);
  if (before.enabled != after.enabled)
    comparison.Add(after.enabled ? "enable" : "disable", "authentication");
  if (before.closed_metrics != after.closed_metrics)
    comparison.Add(after.closed_metrics ? "enable" : "disable", "authentication of metrics");
  comparison.CompareHolders("role", before.roles, after.roles);
  comparison.CompareHolders("user", before.users, after.users);
  return comparison.Take();
}

}  // namespace coterie::access
