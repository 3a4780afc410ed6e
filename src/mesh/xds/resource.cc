#include "mesh/xds/resource.h"

#include <fmt/format.h>
#include <algorithm>
#include <array>
#include "net/resolver.h"

namespace coterie::xds {
namespace {

constexpr std::size_t kWorkloadItemsMax = 1024;

std::string_view MetadataOf(const Node& node, std::string_view key) {
  for (const Struct::Field& field : node.metadata().fields()) {
    if (field.key() == key) return field.value().string_value();
  }
  return "";
}

/// Reads "SERVICE=VALUE,SERVICE=VALUE" into a map from values to services.
Result<std::map<std::string, std::string>> ParseServiceList(std::string_view list) {
  std::map<std::string, std::string> services;
  while (!list.empty()) {
    std::string_view value = text::Cut(list, ',');
    const std::string_view service = text::Cut(value, '=');
    COT_TRY(mesh::CheckServiceName(service));
    if (value.empty() || value.size() > 255 || text::PercentEncode(value, ":[]*") != value)
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("The address or host name for '{}' is not valid.", service));
    if (!services.emplace(value, service).second)
      return Fail(ErrorCode::kInvalidArgument, fmt::format("'{}' is given twice.", value));
    if (services.size() > kWorkloadItemsMax)
      return Fail(ErrorCode::kInvalidArgument,
                  "A proxy has at most 1,024 upstreams or host names.");
  }
  return services;
}

}  // namespace

std::string_view TypeUrlOf(Type type) {
  constexpr auto kUrls = std::to_array<std::string_view>({
      "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret",
      "type.googleapis.com/envoy.config.cluster.v3.Cluster",
      "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment",
      "type.googleapis.com/envoy.config.listener.v3.Listener",
      "type.googleapis.com/envoy.config.route.v3.RouteConfiguration",
  });
  return kUrls[type];
}

Result<Type> ParseTypeUrl(std::string_view url) {
  const auto* const type = std::ranges::find(kTypes, url, TypeUrlOf);
  if (type == kTypes.end())
    return Fail(ErrorCode::kInvalidArgument,
                "Only listeners, routes, clusters, endpoints and secrets of xDS v3 are served.");
  return *type;
}

Result<runtime::Address> ParseSocketAddress(std::string_view text) {
  auto address = runtime::ParseAddress(text);
  if (address && address->port != 0 && net::IsIpAddress(address->host)) return address;
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("'{}' is not an IP address with a port.",
                          text::PercentEncode(text.substr(0, 80), ":[]")));
}

std::string ServiceOf(std::string_view resource) {
  return user_text::Lowercase(resource.substr(0, resource.find_first_of(":/@")));
}

Result<Workload> Workload::Parse(const Node& node) {
  Workload workload;
  workload.service = node.cluster();
  if (workload.service.empty())
    return Fail(ErrorCode::kInvalidArgument,
                "The bootstrap must name the client's service in node.cluster.");
  COT_TRY(mesh::CheckServiceName(workload.service));
  workload.site = node.locality().zone().substr(0, 255);
  workload.token = MetadataOf(node, "token");
  if (node.user_agent_name() != "envoy") return workload;
  workload.dialect = Dialect::kEnvoy;
  if (const std::string_view listen = MetadataOf(node, "listen"); !listen.empty()) {
    COT_ASSIGN(workload.sidecar.emplace().listen, ParseSocketAddress(listen));
    COT_ASSIGN(workload.sidecar->application, ParseSocketAddress(MetadataOf(node, "app")));
  }
  COT_ASSIGN(const auto upstreams, ParseServiceList(MetadataOf(node, "upstreams")));
  for (const auto& [address, service] : upstreams) {
    COT_ASSIGN(workload.upstreams.emplace_back(service).listen, ParseSocketAddress(address));
  }
  workload.gateway_tls = !MetadataOf(node, "tls_gateway").empty();
  const std::string_view gateway =
      MetadataOf(node, workload.gateway_tls ? "tls_gateway" : "gateway");
  if (!gateway.empty()) {
    const std::string_view given = MetadataOf(node, "trusted_hops");
    const auto hops = given.empty() ? 0 : text::ParseUnsigned(given);
    if (!hops || *hops > kTrustedHopsMax)
      return Fail(ErrorCode::kInvalidArgument, "The number of trusted hops must be from 0 to 16.");
    workload.trusted_hops = static_cast<std::uint32_t>(*hops);
    COT_ASSIGN(workload.gateway, ParseSocketAddress(gateway));
    COT_ASSIGN(workload.exposed, ParseServiceList(MetadataOf(node, "expose")));
  }
  return workload;
}

}  // namespace coterie::xds
