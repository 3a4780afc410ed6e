// Listeners and their filters.
#include <fmt/format.h>
#include <set>
#include <utility>
#include "mesh/splits.h"
#include "mesh/xds/parts.h"

namespace coterie::xds {
namespace {

constexpr char kHttpManagerFilter[] = "envoy.filters.network.http_connection_manager";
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

/// README.md compares these with Envoy's and Istio's defaults.
void SetEnvoyOptions(HttpConnectionManager& manager) {
  manager.mutable_normalize_path()->set_value(1);  // or "/a/../b" would pass by the route of "/b"
  manager.set_proxy_100_continue(true);
  manager.mutable_http_protocol_options()->set_accept_http_10(true);
  manager.mutable_http_protocol_options()->add_ignore_http_11_upgrade()->set_prefix("TLS/");
}

void AddAccessLog(HttpConnectionManager& manager, bool only_denials) {
  GrpcAccessLog log = AccessLogTo(only_denials ? kDenialLog : "@http");
  log.add_additional_response_headers_to_log("grpc-status");
  log.add_additional_response_trailers_to_log("grpc-status");
  SetFilter(manager.add_access_log(), "envoy.access_loggers.http_grpc",
            "access_loggers.grpc.v3.HttpGrpcAccessLogConfig", log);
  if (!only_denials) return;
  LogFilter::Number& status = *manager.mutable_access_log(0)
                                   ->mutable_filter()
                                   ->mutable_status_code_filter()
                                   ->mutable_comparison()
                                   ->mutable_value();
  status.set_default_value(403);
  status.set_runtime_key("coterie.denied_status");
}

class ListenerBuilder {
 public:
  ListenerBuilder(const std::string& name, const runtime::Address& address) {
    listener_.set_name(name);
    SetAddress(listener_.mutable_address(), address);
    // A second proxy on the same address must fail, and not take half of the connections.
    listener_.mutable_enable_reuse_port();
  }

  Listener& listener() { return listener_; }

  Listener::Chain& AddHttp(const std::string& route, std::uint32_t trusted_hops = 0) {
    HttpConnectionManager manager = HttpManager(route);
    SetEnvoyOptions(manager);
    manager.set_xff_num_trusted_hops(trusted_hops);
    AddAccessLog(manager, route == kInboundRoute);
    route_ = route;
    return AddChain(kHttpManagerFilter, kHttpManagerType, manager);
  }

  /// A gRPC server drains its connections when its listener changes [gRFC A36]. It compares only
  /// the fields that it uses, so `rules_epoch` goes into the name of a filter, not of the chain.
  Listener::Chain& AddGrpcServer(const std::string& rules_epoch) {
    HttpConnectionManager manager = HttpManager(kInboundRoute);
    *manager.mutable_http_filters()->rbegin()->mutable_name() += rules_epoch;
    route_ = kInboundRoute;
    return AddChain(kHttpManagerFilter, kHttpManagerType, manager);
  }

  /// With an empty `log`, connections are not reported.
  Listener::Chain& AddTcp(const std::string& destination, const mesh::Split& split,
                          const std::string& log) {
    TcpProxy proxy;
    proxy.set_stat_prefix(destination);
    for (const auto& [target, weight] : split) {
      TcpProxy::Weighted::Item& item = *proxy.mutable_weighted_clusters()->add_clusters();
      item.set_name(target.name());
      item.set_weight(weight);
      clusters_.insert(item.name());
    }
    if (destination != kApplicationCluster) proxy.mutable_max_connect_attempts()->set_value(3);
    if (!log.empty())
      SetFilter(proxy.add_access_log(), "envoy.access_loggers.tcp_grpc",
                "access_loggers.grpc.v3.TcpGrpcAccessLogConfig", AccessLogTo(log));
    return AddChain("envoy.filters.network.tcp_proxy", "filters.network.tcp_proxy.v3.TcpProxy",
                    proxy);
  }

  Resource Finish() const {
    return {listener_.name(), listener_.SerializeAsString(), clusters_, route_};
  }

 private:
  Listener::Chain& AddChain(const std::string& filter, std::string_view type,
                            const google::protobuf::Message& settings) {
    Listener::Chain& chain = *listener_.add_filter_chains();
    chain.set_name("main");
    SetFilter(chain.add_filters(), filter, type, settings);
    return chain;
  }

  Listener listener_;
  std::set<std::string> clusters_;
  std::string route_;
};

/// A suffix that changes whenever a caller of the service may have lost its admission.
std::string RulesEpoch(const mesh::Registry& registry, const std::string& service) {
  const mesh::Record* const record = registry.Find(mesh::PolicyKey(service));
  return fmt::format("/{}/{}", record == nullptr ? 0 : record->policy().narrowed(),
                     !registry.PolicyOf(service)->allow && registry.settings().default_deny());
}

/// Envoy closes the connections of a filter chain that is changed or removed, and of no other. So
/// each known caller has its own, which the server name selects and the certificate must fit.
void AddSidecarChains(ListenerBuilder& builder, const mesh::Registry& registry,
                      const std::string& service) {
  Extension& inspector = *builder.listener().add_listener_filters();
  inspector.set_name("envoy.filters.listener.tls_inspector");
  Pack(inspector.mutable_typed_config(), "filters.listener.tls_inspector.v3.TlsInspector", Empty());
  const auto policy = registry.PolicyOf(service);
  const bool tcp = policy->protocol == mesh::Policy::Protocol::kTcp;
  const mesh::Split application{{mesh::Target{kApplicationCluster}, 1}};
  const auto add = [&](const std::string& name, const mesh::Admission& callers,
                       const std::string& log) {
    Listener::Chain& chain = tcp ? builder.AddTcp(kApplicationCluster, application, log)
                                 : builder.AddHttp(kInboundRoute);
    chain.set_name(name);
    *chain.mutable_transport_socket() = ServerTls(Dialect::kEnvoy, callers);
    return &chain;
  };
  for (const std::string& caller : mesh::KnownCallers(registry, service)) {
    mesh::Admission only;
    only.names.insert(caller);
    add(caller, only, "")->mutable_filter_chain_match()->add_server_names(caller + kCallerSuffix);
  }
  // All other callers share a chain, whose name changes when one of them may have lost admission.
  const std::string others = "@others" + RulesEpoch(registry, service);
  // A TCP server may speak first, so the handshake must refuse. HTTP has its rules in the route.
  add(others, tcp ? mesh::AdmissionOf(registry, service) : mesh::Admission{.all_except = true},
      kDenialLog);
}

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
  builder.listener().set_traffic_direction(Listener::INBOUND);
  if (workload.dialect == Dialect::kEnvoy) {
    AddSidecarChains(builder, registry, workload.service);
  } else {
    *builder.AddGrpcServer(RulesEpoch(registry, workload.service)).mutable_transport_socket() =
        ServerTls(Dialect::kGrpc, mesh::Admission{.all_except = true});
  }
  return builder.Finish();
}

Resource BuildUpstreamListener(const mesh::Registry& registry, const std::string& caller,
                               const Workload::Upstream& upstream) {
  const std::string& service = upstream.service;
  ListenerBuilder builder(service + '@' + ToText(upstream.listen), upstream.listen);
  const auto policy = registry.PolicyOf(service);
  if (policy->protocol == mesh::Policy::Protocol::kTcp) {
    const mesh::Split split =
        mesh::ResolveSplitFor(registry, caller, service, policy->routes.back().handling.split);
    builder.AddTcp(service, split, LogName(service, split));
  } else {
    builder.AddHttp(service);
  }
  return builder.Finish();
}

Resource BuildGatewayListener(const Workload& workload) {
  ListenerBuilder builder(kGatewayRoute, *workload.gateway);
  Listener::Chain& chain = builder.AddHttp(kGatewayRoute, workload.trusted_hops);
  if (workload.gateway_tls) *chain.mutable_transport_socket() = GatewayTls();
  return builder.Finish();
}

}  // namespace coterie::xds
