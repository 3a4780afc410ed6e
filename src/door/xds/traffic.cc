// The services by which proxies report their traffic: Envoy's access logs and gRPC's load reports.
#include <algorithm>
#include "door/xds/streams.h"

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

void CountLogs(const Client& client, const std::string& log_name, const api::AccessLogs& logs) {
  mesh::Proxies& proxies = client.plane.proxies();
  for (const api::AccessLogs::Entry& entry : logs.http_logs().log_entry()) {
    mesh::Proxies::Traffic& traffic =
        proxies.TrafficOf(client.workload.service, entry.common_properties().route_name());
    ++traffic.requests;
    if (HasFailed(entry.response())) ++traffic.errors;
    const api::TimeSpan& took = entry.common_properties().duration();
    traffic.latency.Observe(1s * std::clamp<std::int64_t>(took.seconds(), 0, 3600) +
                            Duration(std::max(took.nanos(), 0)));
  }
  for (const api::AccessLogs::Entry& entry : logs.tcp_logs().log_entry()) {
    mesh::Proxies::Traffic& traffic = proxies.TrafficOf(client.workload.service, log_name);
    ++traffic.requests;
    const api::AccessLogs::Flags& flags = entry.common_properties().response_flags();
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
