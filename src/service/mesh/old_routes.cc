#include "service/mesh/old_routes.h"

#include <fmt/format.h>

#include "access/rights.h"
#include "mesh/keys.h"
#include "mesh/rules.h"
#include "service/mesh/caller.h"

namespace coterie::mesh {

std::vector<std::string> RoutesWithoutConsent(const Registry& registry,
                                              const access::Users& users) {
  std::vector<std::string> routes;
  if (!users.enabled) return routes;
  for (const RecordPtr& record : registry.Scan(kPolicies)) {
    const PolicyVersion& stored = record->policy();
    // Without a user, authentication was disabled. Version 10 set neither `foreign` nor `narrowed`.
    if (stored.routes_checked() || stored.user().empty() || !stored.foreign().empty() ||
        stored.narrowed() != 0) {
      continue;
    }
    const access::User* const author = users.Find(stored.user());
    for (const std::string& named : NamedServices(*registry.PolicyOf(stored.service()))) {
      const auto destination = registry.PolicyOf(named);
      if (Invites(*destination, stored.service()) || Denies(*destination, stored.service()))
        continue;
      const access::Rights rights =
          author == nullptr ? access::Rights() : access::Rights(users, *author);
      if (!rights.administers() &&
          !rights.AllowsKey(access::kWrite, kMeshKeyspace, GrantKey(Object::kPolicy, named))) {
        routes.push_back(fmt::format("{} -> {}", stored.service(), named));
      }
    }
  }
  return routes;
}

}  // namespace coterie::mesh
