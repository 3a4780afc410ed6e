#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>
#include "mesh/registry.h"

// Who may call a service, and whose policy may route to it.
namespace coterie::mesh {

/// The caller's name for requests that nodes send themselves, such as the steps of sagas.
inline constexpr char kNodeCaller[] = "coterie";
/// The callers of one service that get a filter chain of their own in its sidecars.
inline constexpr std::size_t kKnownCallersMax = 1024;

/// A set of calling services.
struct Admission {
  /// Those that `policy` admits. `default_deny` applies if it has no `allow`.
  static Admission Of(const Policy& policy, bool default_deny);

  bool Contains(const std::string& caller) const { return names.contains(caller) != all_except; }
  bool Includes(const Admission& other) const;

  bool all_except = false;  ///< `names` are the callers that are left out
  std::set<std::string> names{};
};

Admission AdmissionOf(const Registry& registry, const std::string& service);

/// Whether `deny` names `service`.
bool Denies(const Policy& policy, const std::string& service);
/// Whether the policy lets anyone who controls `service` route to it: `allow` must cover it.
bool Invites(const Policy& policy, const std::string& service);
/// The other services that the policy's splits and mirrors name.
std::set<std::string> NamedServices(const Policy& policy);

/// Whether a request of `caller` may follow `path`, which leads from the service that it called,
/// through those that delegate, to the one that serves it. Each must admit the caller, and consent
/// to the routes that lead to it.
bool MayFollow(const Registry& registry, const std::string& caller,
               const std::vector<std::string>& path);

/// The admitted callers that `allow` names, or whose proxies have subscribed to the service.
std::set<std::string> KnownCallers(const Registry& registry, const std::string& service);

}  // namespace coterie::mesh
