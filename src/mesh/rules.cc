#include "mesh/rules.h"

#include <algorithm>
#include "base/contains.h"
#include "mesh/mutants.h"

namespace coterie::mesh {
namespace {

/// An author who could also change the destination's policy has consented for it.
bool Consents(const Registry& registry, const std::string& from, const Policy& to) {
  const Record* const record = registry.Find(PolicyKey(from));
  const bool foreign = record != nullptr && RangeContains(record->policy().foreign(), to.service);
  return !foreign || Invites(to, from) || COT_MESH_MUTANT(kRouteWithoutConsent);
}

}  // namespace

Admission Admission::Of(const Policy& policy, bool default_deny) {
  if (RangeContains(policy.deny, "*") || (!policy.allow && default_deny)) return {};
  if (!policy.allow || RangeContains(*policy.allow, "*"))
    return {true, std::set<std::string>(policy.deny.begin(), policy.deny.end())};
  Admission admission{false, std::set<std::string>(policy.allow->begin(), policy.allow->end())};
  for (const std::string& denied : policy.deny) admission.names.erase(denied);
  return admission;
}

bool Admission::Includes(const Admission& other) const {
  if (other.all_except) return all_except && std::ranges::includes(other.names, names);
  return std::ranges::all_of(other.names,
                             [this](const std::string& name) { return Contains(name); });
}

Admission AdmissionOf(const Registry& registry, const std::string& service) {
  return Admission::Of(*registry.PolicyOf(service), registry.settings().default_deny());
}

bool Denies(const Policy& policy, const std::string& service) {
  return RangeContains(policy.deny, service);
}

bool Invites(const Policy& policy, const std::string& service) {
  return Admission::Of(policy, /*default_deny=*/true).Contains(service);
}

std::set<std::string> NamedServices(const Policy& policy) {
  std::set<std::string> services;
  for (const Policy::Route& route : policy.routes) {
    for (const auto& [target, weight] : route.handling.split) services.insert(target.service);
    if (route.handling.mirror) services.insert(route.handling.mirror->service);
  }
  services.erase(policy.service);
  return services;
}

bool MayFollow(const Registry& registry, const std::string& caller,
               const std::vector<std::string>& path) {
  for (std::size_t step = 0; step < path.size(); ++step) {
    const auto policy = registry.PolicyOf(path[step]);
    const bool serves = step + 1 == path.size();
    if (!serves && COT_MESH_MUTANT(kCheckOnlyDestination)) continue;
    // A service that only passes requests on needs no `allow` of its own.
    if (!Admission::Of(*policy, serves && registry.settings().default_deny()).Contains(caller))
      return false;
    if (step > 0 && !Consents(registry, path[step - 1], *policy)) return false;
    for (std::size_t earlier = 0; earlier < step; ++earlier) {
      if (Denies(*policy, path[earlier])) return false;
    }
  }
  return true;
}

std::set<std::string> KnownCallers(const Registry& registry, const std::string& service) {
  const auto policy = registry.PolicyOf(service);
  std::set<std::string> callers;
  if (policy->allow) callers.insert(policy->allow->begin(), policy->allow->end());
  const std::string prefix = CallersPrefix(service);
  for (const RecordPtr& record : registry.Scan(prefix))
    callers.insert(record->key().substr(prefix.size()));
  const Admission admission = AdmissionOf(registry, service);
  std::erase_if(callers, [&](const std::string& caller) {
    return !IsServiceName(caller) || !admission.Contains(caller);
  });
  return callers;
}

}  // namespace coterie::mesh
