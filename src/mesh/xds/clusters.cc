// Clusters and their endpoints.
#include <set>
#include <utility>
#include "mesh/splits.h"
#include "mesh/xds/parts.h"
#include "net/resolver.h"

namespace coterie::xds {
namespace {

using mesh::Policy;

// The endpoints of a cluster with TLS have their own name, so that both change together.
constexpr char kMutualTlsSuffix[] = "@mtls";
constexpr std::uint32_t kConnectTimeoutMs = 2000;

void SetProtocol(Cluster& cluster, Policy::Protocol protocol) {
  if (protocol == Policy::Protocol::kTcp) return;
  HttpProtocolOptions options;
  auto& versions = protocol == Policy::Protocol::kHttp
                       ? *options.mutable_use_downstream_protocol_config()
                       : *options.mutable_explicit_http_config();
  if (protocol != Policy::Protocol::kHttp2) versions.mutable_http_protocol_options();
  if (protocol != Policy::Protocol::kHttp1) versions.mutable_http2_protocol_options();
  Override& entry = *cluster.add_typed_extension_protocol_options();
  entry.set_key("envoy.extensions.upstreams.http.v3.HttpProtocolOptions");
  Pack(entry.mutable_value(), "upstreams.http.v3.HttpProtocolOptions", options);
}

Thresholds& SetThresholds(Cluster& cluster, const Policy::CircuitBreaker& breaker) {
  Thresholds& thresholds = *cluster.mutable_circuit_breakers()->add_thresholds();
  thresholds.mutable_max_connections()->set_value(breaker.connections);
  thresholds.mutable_max_pending_requests()->set_value(breaker.pending);
  thresholds.mutable_max_requests()->set_value(breaker.requests);
  return thresholds;
}

void SetOutlierDetection(OutlierDetection& detection, Dialect dialect,
                         const Policy::OutlierEjection& ejection) {
  SetMilliseconds(detection.mutable_interval(), 1000);
  SetMilliseconds(detection.mutable_base_ejection_time(), ejection.duration_ms);
  detection.mutable_max_ejection_percent()->set_value(ejection.max_percent);
  detection.mutable_enforcing_success_rate()->set_value(0);
  detection.mutable_consecutive_5xx()->set_value(ejection.consecutive_errors);
  if (dialect == Dialect::kEnvoy) return;
  // gRPC does not count consecutive errors, only the share of errors in each interval.
  detection.mutable_enforcing_failure_percentage()->set_value(100);
  detection.mutable_failure_percentage_minimum_hosts()->set_value(1);
  detection.mutable_failure_percentage_request_volume()->set_value(ejection.consecutive_errors);
}

/// Adds the next priority. gRPC refuses an address that appears twice, and neither client resolves
/// host names in endpoints.
void AddPriority(ClusterLoadAssignment& assignment, const std::vector<mesh::Endpoint>& endpoints,
                 std::set<runtime::Address>& seen) {
  ClusterLoadAssignment::Group group;
  for (const mesh::Endpoint& endpoint : endpoints) {
    const runtime::Address address{endpoint.address(),
                                   static_cast<std::uint16_t>(endpoint.instance().port())};
    if (address.port == 0 || !net::IsIpAddress(address.host) || !seen.insert(address).second)
      continue;
    ClusterLoadAssignment::LbEndpoint& added = *group.add_lb_endpoints();
    SetAddress(added.mutable_endpoint()->mutable_address(), address);
    added.mutable_load_balancing_weight()->set_value(endpoint.weight());
  }
  if (group.lb_endpoints().empty()) return;
  group.set_priority(assignment.endpoints_size());
  group.mutable_locality()->set_zone(group.priority() == 0 ? "preferred" : "failover");
  group.mutable_load_balancing_weight()->set_value(1);
  *assignment.add_endpoints() = std::move(group);
}

}  // namespace

Resource BuildCluster(const mesh::Registry& registry, const Workload& workload,
                      const std::string& name) {
  const Dialect dialect = workload.dialect;
  const auto policy = registry.PolicyOf(ServiceOf(name));
  const bool mutual_tls =
      registry.UsesMutualTls(policy->service) && !name.ends_with(mesh::kRefusedTag);
  const std::string endpoints = mutual_tls ? name + kMutualTlsSuffix : name;
  Cluster cluster;
  cluster.set_name(name);
  cluster.set_type(Cluster::EDS);
  UseAds(cluster.mutable_eds_cluster_config()->mutable_eds_config());
  cluster.mutable_eds_cluster_config()->set_service_name(endpoints);
  SetMilliseconds(cluster.mutable_connect_timeout(), kConnectTimeoutMs);
  if (policy->balancing == Policy::Balancing::kRingHash) cluster.set_lb_policy(Cluster::RING_HASH);
  Thresholds::Budget& budget =
      *SetThresholds(cluster, policy->circuit_breaker).mutable_retry_budget();
  budget.mutable_budget_percent()->set_value(policy->retry_budget_percent);
  budget.mutable_min_retry_concurrency()->set_value(policy->retry_budget_minimum);
  if (policy->outlier_ejection)
    SetOutlierDetection(*cluster.mutable_outlier_detection(), dialect, *policy->outlier_ejection);
  if (mutual_tls) *cluster.mutable_transport_socket() = ClientTls(workload, policy->service);
  if (dialect == Dialect::kGrpc) {
    cluster.mutable_lrs_server()->mutable_self();
  } else {
    // Most gRPC clients would reject the whole cluster for this policy.
    if (policy->balancing == Policy::Balancing::kLeastRequest)
      cluster.set_lb_policy(Cluster::LEAST_REQUEST);
    SetProtocol(cluster, policy->protocol);
    // By default, Envoy uses ejected instances again once they are more than half.
    cluster.mutable_common_lb_config()->mutable_healthy_panic_threshold();
  }
  return {.name = name, .bytes = cluster.SerializeAsString(), .endpoints = endpoints};
}

Resource BuildEndpoints(const mesh::Registry& registry, const std::string& name,
                        const std::string& site) {
  const mesh::Target target{ServiceOf(name),
                            mesh::Target::Parse(name.substr(0, name.find('@'))).tag};
  std::vector<mesh::Endpoint> endpoints = registry.Available(target);
  std::erase_if(endpoints, [&](const mesh::Endpoint& endpoint) {
    return target.tag == mesh::kRefusedTag ||
           endpoint.mutual_tls() != name.ends_with(kMutualTlsSuffix);
  });
  ClusterLoadAssignment assignment;
  assignment.set_cluster_name(name);
  std::set<runtime::Address> seen;
  if (registry.PolicyOf(target.service)->prefer_local_site) {
    std::vector<mesh::Endpoint> local = endpoints;
    mesh::PreferSite(local, site);
    AddPriority(assignment, local, seen);
  }
  AddPriority(assignment, endpoints, seen);
  return {name, assignment.SerializeAsString()};
}

Resource BuildApplicationCluster(const mesh::Registry& registry, const Workload& workload) {
  Cluster cluster;
  cluster.set_name(kApplicationCluster);
  SetMilliseconds(cluster.mutable_connect_timeout(), kConnectTimeoutMs);
  SetProtocol(cluster, registry.PolicyOf(workload.service)->protocol);
  SetThresholds(cluster, {UINT32_MAX, UINT32_MAX, UINT32_MAX});  // the callers enforce the limits
  ClusterLoadAssignment& assignment = *cluster.mutable_load_assignment();
  assignment.set_cluster_name(kApplicationCluster);
  SetAddress(assignment.add_endpoints()->add_lb_endpoints()->mutable_endpoint()->mutable_address(),
             workload.sidecar->application);
  return {cluster.name(), cluster.SerializeAsString()};
}

}  // namespace coterie::xds
