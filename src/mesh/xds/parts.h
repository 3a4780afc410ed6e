#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include "mesh/rules.h"
#include "mesh/splits.h"
#include "mesh/xds/resource.h"
#include "xds/config.pb.h"

// What the builders of several resource types share.
namespace coterie::xds {

// Names that begin with '@' are of one subscriber, and cannot be those of a service.
inline constexpr char kApplicationCluster[] = "@application";
inline constexpr char kInboundRoute[] = "@inbound";
inline constexpr char kGatewayRoute[] = "@gateway";
inline constexpr char kFaultFilter[] = "envoy.filters.http.fault";
inline constexpr char kFaultType[] = "filters.http.fault.v3.HTTPFault";
inline constexpr char kRbacFilter[] = "envoy.filters.http.rbac";

/// `extension` is the message's name below `envoy.extensions`.
inline void Pack(Any* any, std::string_view extension, const google::protobuf::Message& message) {
  any->set_type_url(std::string("type.googleapis.com/envoy.extensions.").append(extension));
  any->set_value(message.SerializeAsString());
}

inline void SetMilliseconds(TimeSpan* span, std::uint32_t ms) {
  span->set_seconds(ms / 1000);
  span->set_nanos(static_cast<std::int32_t>(ms % 1000 * 1'000'000));
}

inline void SetAddress(Address* out, const runtime::Address& address) {
  out->mutable_socket_address()->set_address(address.host);
  out->mutable_socket_address()->set_port_value(address.port);
}

/// From the same stream. Without a timeout, since Envoy would then go on with an empty resource.
inline void UseAds(ConfigSource* source) {
  source->mutable_ads();
  source->mutable_initial_fetch_timeout();
  source->set_resource_api_version(V3);
}

/// The destination in access logs. Envoy logs no cluster for a request that reached no instance, so
/// this name says whether the split refuses any.
inline std::string LogName(const std::string& service, const mesh::Split& split) {
  for (const auto& [target, weight] : split) {
    if (target.tag == mesh::kRefusedTag) return mesh::Target{service, target.tag}.name();
  }
  return service;
}

// identity.cc
/// Accepts only servers with the identity of `service`.
Extension ClientTls(const Workload& caller, const std::string& service);
/// Accepts the clients with an identity of this mesh that are among `callers`. For gRPC, those must
/// be all.
Extension ServerTls(Dialect dialect, const mesh::Admission& callers);
/// Accepts any client, with the certificate that the proxy has in its bootstrap.
Extension GatewayTls();
/// Admits the callers that the policy of `service` allows.
Rbac AccessRules(const mesh::Registry& registry, const std::string& service);

}  // namespace coterie::xds
