#include "door/kafka/acl.h"

#include <fmt/format.h>

#include <algorithm>

namespace coterie::door::kafka::acl {
namespace {

/// Requires: a Permission has the resource, and the operation unless that is kAll.
std::string ScopeOf(std::int8_t resource, std::int8_t operation) {
  constexpr std::string_view kResources[] = {"topic", "group", "cluster", "transactional-id"};
  constexpr std::string_view kOperations[] = {"all",
                                              "read",
                                              "write",
                                              "create",
                                              "delete",
                                              "alter",
                                              "describe",
                                              "",
                                              "describe-configs",
                                              "alter-configs",
                                              "idempotent-write"};
  return fmt::format("kafka:{}:{}", kResources[resource - kTopic], kOperations[operation - kAll]);
}

bool Implies(std::int8_t held, const Permission& needed) {
  if (held == kAll) return needed.resource != kCluster;
  if (needed.operation == kDescribe && held < kDescribe) return held != kCreate;
  return held == needed.operation ||
         (held == kAlterConfigs && needed.operation == kDescribeConfigs);
}

bool IsEnforced(std::int8_t resource, std::int8_t operation) {
  return std::ranges::any_of(kPermissions, [=](const Permission& known) {
    return known.resource == resource &&
           (operation == known.operation || (operation == kAll && resource != kCluster));
  });
}

}  // namespace

Result<access::Grant> GrantOf(const Binding& binding) {
  if (!IsEnforced(binding.resource, binding.operation)) {
    return Fail(ErrorCode::kInvalidArgument,
                "An ACL cannot give this operation on this resource. Use `coterie user grant`.");
  }
  if (binding.name.empty() || (binding.pattern != kLiteral && binding.pattern != kPrefixed))
    return Fail(ErrorCode::kInvalidArgument, "An ACL needs a literal name or a prefix.");
  access::Range keys = binding.name == "*" ? access::AllKeys() : access::OneKey(binding.name);
  if (binding.pattern == kPrefixed) keys = access::Prefix(binding.name);
  return access::Grant{ScopeOf(binding.resource, binding.operation), keys, access::kEverything};
}

std::optional<Binding> BindingOf(const access::Grant& grant) {
  if (!grant.keyspace.starts_with("kafka:")) return std::nullopt;
  const std::string& begin = grant.keys.begin;
  const Pattern pattern =
      !begin.empty() && grant.keys == access::Prefix(begin) ? kPrefixed : kLiteral;
  for (const Permission& known : kPermissions) {
    for (const Operation operation : {known.operation, kAll}) {
      if (grant.keyspace == ScopeOf(known.resource, operation))
        return Binding{known.resource, begin.empty() ? "*" : begin, pattern, operation};
    }
  }
  return std::nullopt;
}

// A grant on all keyspaces covers these names too. With `needed.access`, it allows no more here
// than in the keyspace of streams.
bool Allows(const access::Rights& rights, Permission needed, std::string_view name) {
  for (std::int8_t held = kAll; held <= kIdempotentWrite; ++held) {
    if (Implies(held, needed) && IsEnforced(needed.resource, held) &&
        rights.AllowsKey(needed.access, ScopeOf(needed.resource, held), name)) {
      return true;
    }
  }
  return false;
}

}  // namespace coterie::door::kafka::acl
