// Route configurations.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <cmath>
#include <set>
#include "mesh/splits.h"
#include "mesh/xds/parts.h"

namespace coterie::xds {
namespace {

void SetPercent(Fraction* fraction, double percent) {
  fraction->set_numerator(std::lround(percent * 10'000));
  fraction->set_denominator(Fraction::MILLION);
}

void SetMatch(Route::Match& match, Dialect dialect, const mesh::Policy::Route& rule) {
  *(rule.exact ? match.mutable_path() : match.mutable_prefix()) = rule.path;
  for (const auto& [name, value] : rule.headers) {
    Route::Header& header = *match.add_headers();
    header.set_name(name);
    // Envoy has deprecated the only form that older gRPC clients know.
    *(dialect == Dialect::kGrpc ? header.mutable_exact_match()
                                : header.mutable_string_match()->mutable_exact()) = value;
  }
}

/// The cluster has no endpoints. The fault turns its 503 into the status of a sidecar's refusal.
void AbortAsForbidden(RouteAction::Weighted::Item& item) {
  HttpFault fault;
  fault.mutable_abort()->set_http_status(403);
  SetPercent(fault.mutable_abort()->mutable_percentage(), 100);
  Override& entry = *item.add_typed_per_filter_config();
  entry.set_key(kFaultFilter);
  Pack(entry.mutable_value(), kFaultType, fault);
}

void SetDestinations(RouteAction& action, Dialect dialect, const mesh::Split& split) {
  if (split.size() == 1 && split.begin()->first.tag != mesh::kRefusedTag) {
    action.set_cluster(split.begin()->first.name());
    return;
  }
  std::uint32_t total = 0;
  for (const auto& [target, weight] : split) {
    RouteAction::Weighted::Item& item = *action.mutable_weighted_clusters()->add_clusters();
    item.set_name(target.name());
    item.mutable_weight()->set_value(weight);
    if (target.tag == mesh::kRefusedTag) AbortAsForbidden(item);
    total += weight;
  }
  if (dialect == Dialect::kGrpc)
    action.mutable_weighted_clusters()->mutable_total_weight()->set_value(total);
}

void SetRetries(RouteAction& action, Dialect dialect, mesh::Handling::Retries retries) {
  if (dialect == Dialect::kGrpc) {
    const std::set<std::string> http_only{"connect-failure", "refused-stream", "reset",
                                          "gateway-error", "5xx"};
    std::erase_if(retries.on, [&](const std::string& on) { return http_only.contains(on); });
  }
  const bool repeats = retries.attempts > 1 && !retries.on.empty();
  if (!repeats && (dialect == Dialect::kGrpc || retries.per_try_timeout_ms == 0)) return;
  RetryPolicy& policy = *action.mutable_retry_policy();
  policy.set_retry_on(fmt::format("{}", fmt::join(retries.on, ",")));
  policy.mutable_num_retries()->set_value(retries.attempts - 1);
  if (dialect == Dialect::kGrpc) return;
  if (retries.per_try_timeout_ms != 0)
    SetMilliseconds(policy.mutable_per_try_timeout(), retries.per_try_timeout_ms);
  Extension& predicate = *policy.add_retry_host_predicate();
  predicate.set_name("envoy.retry_host_predicates.previous_hosts");
  Pack(predicate.mutable_typed_config(), "retry.host.previous_hosts.v3.PreviousHostsPredicate",
       Empty());
  policy.set_host_selection_retry_max_attempts(5);
}

void SetFault(Route& route, const mesh::Handling::Fault& wanted) {
  HttpFault fault;
  if (wanted.delay_ms != 0) {
    SetMilliseconds(fault.mutable_delay()->mutable_fixed_delay(), wanted.delay_ms);
    SetPercent(fault.mutable_delay()->mutable_percentage(), wanted.percent);
  }
  if (wanted.abort_status != 0) {
    fault.mutable_abort()->set_http_status(wanted.abort_status);
    SetPercent(fault.mutable_abort()->mutable_percentage(), wanted.percent);
  }
  if (!fault.has_delay() && !fault.has_abort()) return;
  Override& entry = *route.add_typed_per_filter_config();
  entry.set_key(kFaultFilter);
  Pack(entry.mutable_value(), kFaultType, fault);
}

class RouteBuilder {
 public:
  RouteBuilder(const Workload& workload, const std::string& name)
      : caller_(workload.service), dialect_(workload.dialect) {
    configuration_.set_name(name);
    configuration_.set_ignore_port_in_host_matching(dialect_ == Dialect::kEnvoy);
  }

  void AddService(const mesh::Registry& registry, const std::string& service,
                  const std::string& domain) {
    VirtualHost& host = AddHost(service, domain);
    const auto policy = registry.PolicyOf(service);
    for (const mesh::Policy::Route& rule : policy->routes) {
      Route& route = *host.add_routes();
      SetMatch(*route.mutable_match(), dialect_, rule);
      const mesh::Split split =
          mesh::ResolveSplitFor(registry, caller_, service, rule.handling.split);
      route.set_name(LogName(service, split));
      SetAction(registry, *route.mutable_route(), service, rule.handling, split);
      SetFault(route, rule.handling.fault);
    }
  }

  // The access rules are part of the route, so that a change applies to open connections.
  void AddInbound(const mesh::Registry& registry, const std::string& service) {
    Route& route = *AddHost(service, "*").add_routes();
    route.mutable_match()->set_prefix("");
    if (dialect_ == Dialect::kGrpc) {
      route.mutable_non_forwarding_action();
    } else {
      route.mutable_route()->set_cluster(kApplicationCluster);
      route.mutable_route()->mutable_timeout();
      // The application may close an idle connection just as it is used again.
      route.mutable_route()->mutable_retry_policy()->set_retry_on("reset-before-request");
      route.mutable_route()->mutable_retry_policy()->mutable_num_retries()->set_value(2);
      clusters_.insert(kApplicationCluster);
    }
    RbacPerRoute rules;
    *rules.mutable_rbac() = AccessRules(registry, service);
    Override& entry = *route.add_typed_per_filter_config();
    entry.set_key(kRbacFilter);
    Pack(entry.mutable_value(), "filters.http.rbac.v3.RBACPerRoute", rules);
  }

  Resource Finish() const {
    return {configuration_.name(), configuration_.SerializeAsString(), clusters_};
  }

 private:
  VirtualHost& AddHost(const std::string& name, const std::string& domain) {
    VirtualHost& host = *configuration_.add_virtual_hosts();
    host.set_name(name);
    host.add_domains(domain);
    return host;
  }

  void SetAction(const mesh::Registry& registry, RouteAction& action, const std::string& service,
                 const mesh::Handling& handling, const mesh::Split& split) {
    SetDestinations(action, dialect_, split);
    std::set<std::string> hashed;
    for (const auto& [target, weight] : split) {
      clusters_.insert(target.name());
      const std::string header = registry.PolicyOf(target.service)->hash_header;
      if (!header.empty() && hashed.insert(header).second)
        action.add_hash_policy()->mutable_header()->set_header_name(header);
    }
    SetRetries(action, dialect_, handling.retries);
    if (dialect_ == Dialect::kGrpc) {
      if (handling.timeout_ms != 0)
        SetMilliseconds(action.mutable_max_stream_duration()->mutable_max_stream_duration(),
                        handling.timeout_ms);
      return;
    }
    SetMilliseconds(action.mutable_timeout(), handling.timeout_ms);
    if (!handling.mirror || !mesh::MayMirror(registry, caller_, service, *handling.mirror)) return;
    RouteAction::Mirror& mirror = *action.add_request_mirror_policies();
    mirror.set_cluster(handling.mirror->name());
    SetPercent(mirror.mutable_runtime_fraction()->mutable_default_value(), handling.mirror_percent);
    clusters_.insert(mirror.cluster());
  }

  std::string caller_;
  Dialect dialect_;
  RouteConfiguration configuration_;
  std::set<std::string> clusters_;
};

}  // namespace

Resource BuildRoute(const mesh::Registry& registry, const Workload& workload,
                    const std::string& name) {
  RouteBuilder builder(workload, name);
  builder.AddService(registry, ServiceOf(name), "*");
  return builder.Finish();
}

Resource BuildInboundRoute(const mesh::Registry& registry, const Workload& workload) {
  RouteBuilder builder(workload, kInboundRoute);
  builder.AddInbound(registry, workload.service);
  return builder.Finish();
}

Resource BuildGatewayRoute(const RegistryOf& registry_of, const Workload& workload) {
  RouteBuilder builder(workload, kGatewayRoute);
  for (const auto& [domain, service] : workload.exposed)
    builder.AddService(registry_of(service), service, domain);
  return builder.Finish();
}

}  // namespace coterie::xds
