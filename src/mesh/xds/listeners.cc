// Listeners and their filters.
#include <set>
#include <utility>
#include "mesh/splits.h"
#include "mesh/xds/parts.h"

namespace coterie::xds {
namespace {

constexpr char kHttpManagerType[] =
    "filters.network.http_connection_manager.v3.HttpConnectionManager";

void SetFilter(Filter* filter, const std::string& name, std::string_view type,
               const google::protobuf::Message& settings) {
  filter->set_name(name);
  Pack(filter->mutable_typed_config(), type, settings);
}

HttpConnectionManager HttpManager(const std::string& route) {
  HttpConnectionManager manager;
  manager.set_stat_prefix(route);
  manager.mutable_rds()->set_route_config_name(route);
  UseAds(manager.mutable_rds()->mutable_config_source());
  if (route == kInboundRoute) {
    Rbac deny_all;  // the route overrides it
    deny_all.mutable_rules();
    SetFilter(manager.add_http_filters(), kRbacFilter, "filters.http.rbac.v3.RBAC", deny_all);
    manager.set_forward_client_cert_details(HttpConnectionManager::SANITIZE_SET);
    manager.mutable_set_current_client_cert_details()->set_uri(true);
  } else {
    SetFilter(manager.add_http_filters(), kFaultFilter, kFaultType, HttpFault());
  }
  SetFilter(manager.add_http_filters(), "envoy.filters.http.router",
            "filters.http.router.v3.Router", Empty());
  manager.add_upgrade_configs()->set_upgrade_type("websocket");
  if (route == kGatewayRoute) {
    manager.mutable_use_remote_address()->set_value(1);  // its clients' headers are not trusted
  } else {
    manager.mutable_stream_idle_timeout();  // streams between services may be idle for long
  }
  return manager;
}

GrpcAccessLog AccessLogTo(const std::string& name) {
  GrpcAccessLog log;
  log.mutable_common_config()->set_log_name(name);
  log.mutable_common_config()->set_transport_api_version(V3);
  auto& grpc = *log.mutable_common_config()->mutable_grpc_service()->mutable_envoy_grpc();
  grpc.set_cluster_name(kControlCluster);
  grpc.set_authority("coterie");
  return log;
}

class ListenerBuilder {
 public:
  ListenerBuilder(const std::string& name, const runtime::Address& address)
      : chain_(*listener_.add_filter_chains()) {
    listener_.set_name(name);
    SetAddress(listener_.mutable_address(), address);
    // A second proxy on the same address must fail, and not take half of the connections.
    listener_.mutable_enable_reuse_port();
    chain_.set_name("main");
  }

  void RequireMutualTls(Dialect dialect) {
    listener_.set_traffic_direction(Listener::INBOUND);
    *chain_.mutable_transport_socket() = ServerTls(dialect);
  }

  void AddAccessRules(Rbac rules) {
    rules.set_stat_prefix("inbound");
    SetFilter(chain_.add_filters(), "envoy.filters.network.rbac", "filters.network.rbac.v3.RBAC",
              rules);
  }

  Resource ServeHttp(const std::string& route) {
    HttpConnectionManager manager = HttpManager(route);
    if (route != kInboundRoute) {
      GrpcAccessLog log = AccessLogTo("@http");
      log.add_additional_response_headers_to_log("grpc-status");
      log.add_additional_response_trailers_to_log("grpc-status");
      SetFilter(manager.add_access_log(), "envoy.access_loggers.http_grpc",
                "access_loggers.grpc.v3.HttpGrpcAccessLogConfig", log);
    }
    SetFilter(chain_.add_filters(), "envoy.filters.network.http_connection_manager",
              kHttpManagerType, manager);
    return {.name = listener_.name(), .bytes = listener_.SerializeAsString(), .route = route};
  }

  Resource ServeTcp(const std::string& destination, const mesh::Split& split) {
    TcpProxy proxy;
    proxy.set_stat_prefix(destination);
    std::set<std::string> clusters;
    for (const auto& [target, weight] : split) {
      TcpProxy::Weighted::Item& item = *proxy.mutable_weighted_clusters()->add_clusters();
      item.set_name(target.name());
      item.set_weight(weight);
      clusters.insert(item.name());
    }
    if (destination != kApplicationCluster) {
      proxy.mutable_max_connect_attempts()->set_value(3);
      SetFilter(proxy.add_access_log(), "envoy.access_loggers.tcp_grpc",
                "access_loggers.grpc.v3.TcpGrpcAccessLogConfig", AccessLogTo(destination));
    }
    SetFilter(chain_.add_filters(), "envoy.filters.network.tcp_proxy",
              "filters.network.tcp_proxy.v3.TcpProxy", proxy);
    return {listener_.name(), listener_.SerializeAsString(), std::move(clusters)};
  }

 private:
  Listener listener_;
  Listener::Chain& chain_;
};

}  // namespace

Resource BuildClientListener(const std::string& name) {
  Listener listener;
  listener.set_name(name);
  Pack(listener.mutable_api_listener()->mutable_api_listener(), kHttpManagerType,
       HttpManager(name));
  return {.name = name, .bytes = listener.SerializeAsString(), .route = name};
}

Resource BuildInboundListener(const mesh::Registry& registry, const Workload& workload,
                              const std::string& name, const runtime::Address& address) {
  ListenerBuilder builder(name, address);
  builder.RequireMutualTls(workload.dialect);
  if (workload.dialect == Dialect::kGrpc ||
      registry.PolicyOf(workload.service)->protocol != mesh::Policy::Protocol::kTcp)
    return builder.ServeHttp(kInboundRoute);
  builder.AddAccessRules(AccessRules(registry, workload.service));
  return builder.ServeTcp(kApplicationCluster, {{{kApplicationCluster}, 1}});
}

Resource BuildUpstreamListener(const mesh::Registry& registry, const Workload::Upstream& upstream) {
  ListenerBuilder builder(upstream.service + '@' + ToText(upstream.listen), upstream.listen);
  const auto policy = registry.PolicyOf(upstream.service);
  if (policy->protocol != mesh::Policy::Protocol::kTcp) return builder.ServeHttp(upstream.service);
  const mesh::Split& split = policy->routes.back().handling.split;
  return builder.ServeTcp(upstream.service,
                          mesh::ResolveSplit(registry, upstream.service, split).value_or(split));
}

Resource BuildGatewayListener(const runtime::Address& address) {
  return ListenerBuilder(kGatewayRoute, address).ServeHttp(kGatewayRoute);
}

}  // namespace coterie::xds
