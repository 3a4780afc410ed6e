#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>
#include "base/status.h"
#include "mesh/registry.h"
#include "runtime/network.h"
#include "xds/discovery.pb.h"

namespace coterie::xds {

/// In the order in which updates are sent.
enum Type : std::uint8_t { kSecret, kCluster, kEndpoints, kListener, kRoute };
inline constexpr std::array kTypes = {kSecret, kCluster, kEndpoints, kListener, kRoute};
std::string_view TypeUrlOf(Type type);
/// Error kInvalidArgument.
Result<Type> ParseTypeUrl(std::string_view url);
/// Whether each response lists all resources, so that a missing one is removed.
inline bool IsComplete(Type type) { return type == kCluster || type == kListener; }

/// gRPC's clients accept only a subset of Envoy's configuration, and read certificates from files.
enum class Dialect : std::uint8_t { kEnvoy, kGrpc };

/// The cluster of an Envoy's bootstrap that leads to Coterie.
inline constexpr char kControlCluster[] = "@coterie";
inline constexpr char kIdentitySecret[] = "identity";
inline constexpr char kGatewaySecret[] = "@gateway";
inline constexpr std::uint32_t kTrustedHopsMax = 16;
inline constexpr char kTrustSecret[] = "trust";
/// The listener of a gRPC server is named by this and its address.
inline constexpr std::string_view kServerListener = "coterie/server/";

/// The name of the access log in which a sidecar reports the callers that it refuses.
inline constexpr char kDenialLog[] = "@denials";
/// Follows the caller's service in the server name (SNI) that its Envoy sends.
inline constexpr char kCallerSuffix[] = ".caller.coterie";

/// The registry from which a subscriber gets the configuration of a service.
using RegistryOf = std::function<const mesh::Registry&(const std::string& service)>;

/// One serialized resource, with the names of those that it refers to.
struct Resource {
  std::string name;
  std::string bytes;
  std::set<std::string> clusters{};
  std::string route{};      ///< of a listener
  std::string endpoints{};  ///< of a cluster
};
using ResourcePtr = std::shared_ptr<const Resource>;
using Resources = std::map<std::string, ResourcePtr>;

/// What a subscriber says about itself in its bootstrap.
struct Workload {
  struct Upstream {
    std::string service;
    runtime::Address listen;
  };
  struct Sidecar {
    runtime::Address listen;
    runtime::Address application;
  };
  /// Error kInvalidArgument.
  static Result<Workload> Parse(const Node& node);

  Dialect dialect = Dialect::kGrpc;
  std::string service;
  std::string site;
  std::string token;
  // Of an Envoy.
  std::optional<Sidecar> sidecar;
  std::vector<Upstream> upstreams;
  std::optional<runtime::Address> gateway;
  bool gateway_tls = false;                    ///< its bootstrap has the secret kGatewaySecret
  std::uint32_t trusted_hops = 0;              ///< the proxies in front of the gateway
  std::map<std::string, std::string> exposed;  ///< services, by the gateway's host names
};

/// An IP address and a port. Error kInvalidArgument.
Result<runtime::Address> ParseSocketAddress(std::string_view text);
/// The service that a shared resource is about. Names are "web" or "web:80" for listeners and
/// routes, "web/TAG" for clusters, and "web/TAG@mtls" for endpoints.
std::string ServiceOf(std::string_view resource);

// clusters.cc
Resource BuildCluster(const mesh::Registry& registry, const Workload& workload,
                      const std::string& name);
Resource BuildEndpoints(const mesh::Registry& registry, const std::string& name,
                        const std::string& site);
/// The cluster by which a sidecar reaches its application.
Resource BuildApplicationCluster(const mesh::Registry& registry, const Workload& workload);
// routes.cc
Resource BuildRoute(const mesh::Registry& registry, const Workload& workload,
                    const std::string& name);
Resource BuildInboundRoute(const mesh::Registry& registry, const Workload& workload);
Resource BuildGatewayRoute(const RegistryOf& registry_of, const Workload& workload);
// listeners.cc
Resource BuildClientListener(const std::string& name);
Resource BuildInboundListener(const mesh::Registry& registry, const Workload& workload,
                              const std::string& name, const runtime::Address& address);
Resource BuildUpstreamListener(const mesh::Registry& registry, const std::string& caller,
                               const Workload::Upstream& upstream);
Resource BuildGatewayListener(const Workload& workload);
// identity.cc
Resource BuildIdentitySecret(const std::string& certificate, const std::string& key);
Resource BuildTrustSecret(const std::string& roots);

}  // namespace coterie::xds
