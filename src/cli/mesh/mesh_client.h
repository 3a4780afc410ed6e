#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>
#include "client/cluster_nodes.h"

namespace coterie::cli {

/// Calls /mesh of the admin API. It finds the nodes once, and stays with one until that fails, so
/// it suits commands that run for long. Blocks.
class MeshClient {
 public:
  /// Errors: as FindNodes.
  static Result<MeshClient> Connect(const ClusterChoice& choice);

  /// `target` is the path below /mesh, with its query. Errors: as CallAdmin.
  Result<Json> Call(const std::string& method, const std::string& target, const Json& body = {});
  /// Returns when every proxy that uses `service` (or any, if that is empty) has accepted the
  /// registry's state at `index`. Errors: kTimedOut, kInvalidConfig (a proxy rejected it).
  Status AwaitProxies(const std::string& service, std::int64_t index, Duration timeout);
  /// Error kInvalidConfig: a proxy may not read the service, or one that its policy routes to.
  Status CheckComplete(const std::string& service);
  /// Where the nodes serve xDS, in random order.
  Result<std::vector<runtime::Address>> XdsAddresses();
  /// A token of the user for a bootstrap file; empty while authentication is disabled.
  Result<std::string> CreateToken();

  void set_timeout(Duration timeout) { timeout_ = timeout; }

 private:
  Result<Json> Send(AdminRequest request);
  void AddXdsAddress(const DoorsReport& listeners);

  std::vector<runtime::Address> nodes_;
  std::set<std::string> xds_;
  Duration timeout_ = kChangePatience;
};

std::string InstancePath(const std::string& service, const std::string& id);

/// An instance as the command line describes it.
struct InstanceOptions {
  std::string id;
  std::vector<std::string> tags;
  std::string site;
  std::uint32_t weight = 1;
  bool mtls = false;
};
/// The body that registers it, without a check.
Json RegistrationOf(const std::string& service, const runtime::Address& address,
                    const InstanceOptions& instance);

}  // namespace coterie::cli
