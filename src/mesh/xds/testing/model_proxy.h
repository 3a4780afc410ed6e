#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>
#include "mesh/xds/resource.h"
#include "xds/config.pb.h"

namespace coterie::xds::testing {

/// An Envoy with one upstream, `web`, reduced to what it knows. It keeps that across streams.
class ModelProxy {
 public:
  std::vector<DiscoveryRequest> Connect() {
    nonces_ = {};
    std::vector<DiscoveryRequest> requests{Request(kCluster), Request(kEndpoints),
                                           Request(kListener), Request(kRoute)};
    Node& node = *requests.front().mutable_node();
    node.set_cluster("front");
    node.set_user_agent_name("envoy");
    Struct::Field& upstreams = *node.mutable_metadata()->add_fields();
    upstreams.set_key("upstreams");
    upstreams.mutable_value()->set_string_value("web=127.0.0.1:9001");
    return requests;
  }

  /// Accepts a response, and returns the acknowledgement and the new subscriptions.
  std::vector<DiscoveryRequest> Receive(const DiscoveryResponse& response) {
    const Type type = *std::ranges::find(kTypes, response.type_url(), TypeUrlOf);
    nonces_[type] = response.nonce();
    versions_[type] = response.version_info();
    if (type == kCluster) names_[kEndpoints].clear();
    for (const Any& resource : response.resources()) Take(type, resource.value());
    std::erase_if(ports_,
                  [this](const auto& one) { return !names_[kEndpoints].contains(one.first); });
    if (type == kCluster || type == kListener)
      return {Request(type == kCluster ? kEndpoints : kRoute), Request(type)};
    return {Request(type)};
  }

  /// The ports of the endpoints that its route leads to. nullopt: it names a missing cluster.
  std::optional<std::set<std::uint32_t>> Ports() const {
    if (routed_.empty()) return std::set<std::uint32_t>();
    return ports_.contains(routed_) ? std::optional(ports_.at(routed_)) : std::nullopt;
  }

 private:
  DiscoveryRequest Request(Type type) const {
    DiscoveryRequest request;
    request.set_type_url(std::string(TypeUrlOf(type)));
    request.set_version_info(versions_[type]);
    request.set_response_nonce(nonces_[type]);
    for (const std::string& name : names_[type]) request.add_resource_names(name);
    return request;
  }

  void Take(Type type, const std::string& bytes) {
    if (type == kListener) names_[kRoute] = {"web"};
    if (Cluster cluster; type == kCluster && cluster.ParseFromString(bytes))
      names_[kEndpoints].insert(cluster.name());
    if (RouteConfiguration routes; type == kRoute && routes.ParseFromString(bytes))
      routed_ = routes.virtual_hosts(0).routes(0).route().cluster();
    ClusterLoadAssignment assignment;
    if (type != kEndpoints || !assignment.ParseFromString(bytes)) return;
    std::set<std::uint32_t>& ports = ports_[assignment.cluster_name()] = {};
    for (const auto& group : assignment.endpoints()) {
      for (const auto& one : group.lb_endpoints())
        ports.insert(one.endpoint().address().socket_address().port_value());
    }
  }

  std::array<std::string, kTypes.size()> nonces_;
  std::array<std::string, kTypes.size()> versions_;
  std::array<std::set<std::string>, kTypes.size()> names_;
  std::map<std::string, std::set<std::uint32_t>> ports_;  // by cluster
  std::string routed_;
};

}  // namespace coterie::xds::testing
