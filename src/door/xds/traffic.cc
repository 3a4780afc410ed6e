// The services by which proxies report their traffic: Envoy's access logs and gRPC's load reports.
#include <algorithm>
#include "door/xds/streams.h"
#include "mesh/names.h"
#include "mesh/rules.h"
#include "mesh/splits.h"

namespace coterie::door::xds {
namespace {

bool HasFailed(const api::AccessLogs::Response& response) {
  // The only header and trailer that is logged is grpc-status.
  const auto grpc_error = [](const api::AccessLogs::Header& status) {
    return status.value() != "0";
  };
  const std::uint32_t code = response.response_code().value();
  return code == 0 || code >= 500 || std::ranges::any_of(response.response_headers(), grpc_error) ||
         std::ranges::any_of(response.response_trailers(), grpc_error);
}

/// A failed handshake leaves only the server name, which anyone can choose. So that counts only if
/// the registry knows the caller.
std::string RefusedCaller(const Client& client, const api::AccessLogs::Tls& tls) {
  const std::string prefix = mesh::SpiffeId("");
  for (const api::AccessLogs::Tls::Name& name :
       tls.peer_certificate_properties().subject_alt_name()) {
    if (name.uri().starts_with(prefix) && mesh::IsServiceName(name.uri().substr(prefix.size())))
      return name.uri().substr(prefix.size());
  }
  const std::string& service = client.workload.service;
  const mesh::Registry& registry = client.plane.registry();
  std::string claimed =
      tls.tls_sni_hostname().substr(0, tls.tls_sni_hostname().rfind(api::kCallerSuffix));
  if (registry.Find(mesh::CallersPrefix(service) + claimed) != nullptr ||
      mesh::Denies(*registry.PolicyOf(service), claimed))
    return claimed;
  return "(unknown)";
}

/// A sidecar's log also has the application's own refusals, and connections that it admitted.
void CountDenials(const Client& client, const api::AccessLogs& logs) {
  const auto count = [&client](const api::AccessLogs::Entry& entry) {
    const std::string caller = RefusedCaller(client, entry.common_properties().tls_properties());
    ++client.plane.proxies().TrafficOf(caller, client.workload.service).denied;
  };
  for (const api::AccessLogs::Entry& entry : logs.http_logs().log_entry()) {
    if (entry.response().response_code_details().starts_with("rbac_access_denied")) count(entry);
  }
  for (const api::AccessLogs::Entry& entry : logs.tcp_logs().log_entry()) {
    if (entry.common_properties().downstream_transport_failure_reason().contains(
            "CERTIFICATE_VERIFY_FAILED"))
      count(entry);
  }
}

void CountLogs(const Client& client, const std::string& log_name, const api::AccessLogs& logs) {
  if (log_name == api::kDenialLog) {
    CountDenials(client, logs);
    return;
  }
  mesh::Proxies& proxies = client.plane.proxies();
  for (const api::AccessLogs::Entry& entry : logs.http_logs().log_entry()) {
    const std::string& route = entry.common_properties().route_name();
    mesh::Proxies::Traffic& traffic =
        proxies.TrafficOf(client.workload.service, api::ServiceOf(route));
    ++traffic.requests;
    if (route.ends_with(mesh::kRefusedTag) && entry.response().response_code().value() == 403 &&
        entry.response().response_code_details() == "fault_filter_abort")
      ++traffic.denied;
    if (HasFailed(entry.response())) ++traffic.errors;
    const api::TimeSpan& took = entry.common_properties().duration();
    traffic.latency.Observe(1s * std::clamp<std::int64_t>(took.seconds(), 0, 3600) +
                            Duration(std::max(took.nanos(), 0)));
  }
  for (const api::AccessLogs::Entry& entry : logs.tcp_logs().log_entry()) {
    mesh::Proxies::Traffic& traffic =
        proxies.TrafficOf(client.workload.service, api::ServiceOf(log_name));
    ++traffic.requests;
    const api::AccessLogs::Flags& flags = entry.common_properties().response_flags();
    if (log_name.ends_with(mesh::kRefusedTag) && flags.no_healthy_upstream()) ++traffic.denied;
    if (flags.no_healthy_upstream() || flags.upstream_connection_failure() ||
        flags.upstream_overflow())
      ++traffic.errors;
  }
}

void CountLoad(const Client& client, const api::LoadStatsRequest& report) {
  for (const api::LoadStatsRequest::ClusterStats& cluster : report.cluster_stats()) {
    mesh::Proxies::Traffic& traffic = client.plane.proxies().TrafficOf(
        client.workload.service, api::ServiceOf(cluster.cluster_name()));
    traffic.requests += cluster.total_dropped_requests();
    traffic.errors += cluster.total_dropped_requests();
    for (const api::LoadStatsRequest::Counts& counts : cluster.upstream_locality_stats()) {
      traffic.requests += counts.total_successful_requests() + counts.total_error_requests();
      traffic.errors += counts.total_error_requests();
    }
  }
}

}  // namespace

Task<Status> ServeAccessLogs(Client* client) {
  api::AccessLogs logs;
  COT_CO_TRY(co_await client->Receive(&logs));
  COT_CO_ASSIGN(client->workload, api::Workload::Parse(logs.identifier().node()));
  const std::string log_name = logs.identifier().log_name();
  for (;;) {
    COT_CO_TRY(co_await client->Authenticate());
    CountLogs(*client, log_name, logs);
    co_await runtime::Yield(client->plane.world().executor());
    COT_CO_TRY(co_await client->Receive(&logs));
  }
}

Task<Status> ServeLoadReports(Client* client) {
  api::LoadStatsRequest report;
  COT_CO_TRY(co_await client->Receive(&report));
  COT_CO_ASSIGN(client->workload, api::Workload::Parse(report.node()));
  COT_CO_TRY(co_await client->Authenticate());
  api::LoadStatsResponse wanted;
  wanted.set_send_all_clusters(true);
  wanted.mutable_load_reporting_interval()->set_seconds(1);
  co_await client->stream.Send(wanted.SerializeAsString());
  for (;;) {
    COT_CO_TRY(co_await client->Authenticate());
    CountLoad(*client, report);
    co_await runtime::Yield(client->plane.world().executor());
    COT_CO_TRY(co_await client->Receive(&report));
  }
}

}  // namespace coterie::door::xds
