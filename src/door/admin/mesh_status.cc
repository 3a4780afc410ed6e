// /mesh: the lists of services, proxies and traffic, with only what the user may read.
#include <algorithm>
#include <set>
#include <utility>
#include "base/contains.h"
#include "door/admin/call.h"
#include "door/admin/reply.h"
#include "service/mesh/control_plane.h"

namespace coterie::door::admin {
namespace {

bool MayReadService(const Call& call, std::string_view service) {
  return mesh::Caller{*call.parts.access, call.user}.May(access::kRead, mesh::Object::kService,
                                                         service);
}

/// A node that is cut off responds with its last state, and says how old that is.
runtime::Task<Result<json::Object>> ReadRegistry(mesh::ControlPlane* plane) {
  if (!plane->mirror().cut_off() || !plane->mirror().ready()) COT_CO_TRY(co_await plane->Sync());
  co_return json::Object{{"index", plane->registry().index()},
                         {"stale", plane->mirror().cut_off()},
                         {"age_ms", plane->mirror().age() / 1ms}};
}

json::Object InstanceJson(const mesh::Endpoint& endpoint, bool available) {
  const mesh::Instance& instance = endpoint.instance();
  json::Array checks;
  for (const mesh::Record* const owner : {endpoint.record, endpoint.host}) {
    for (const mesh::Check& check : owner->checks())
      checks.Add({{"id", check.id()},
                  {"status", mesh::HealthName(check.status())},
                  {"output", check.output().empty() ? check.notes() : check.output()}});
  }
  return {{"id", instance.id()},
          {"node", instance.host()},
          {"address", ToText(runtime::Address{endpoint.address(),
                                              static_cast<std::uint16_t>(instance.port())})},
          {"tags", json::ArrayOf(instance.tags())},
          {"site", json::OrNull(endpoint.site())},
          {"weight", instance.passing_weight()},
          {"mtls", endpoint.mutual_tls()},
          {"health", mesh::HealthName(endpoint.health())},
          {"available", available},
          {"checks", checks}};
}

json::Array UnreachableNodes(const std::map<std::string, Result<mesh::Report>>& reports) {
  json::Array names;
  for (const auto& [node, report] : reports) {
    if (!report) names.Add(node);
  }
  return names;
}

std::set<std::string> ServedProxies(const std::map<std::string, Result<mesh::Report>>& reports) {
  std::set<std::string> keys;
  for (const auto& [node, report] : reports) {
    if (!report) continue;
    for (const mesh::Report::Proxy& proxy : report->proxies()) {
      if (!proxy.refused() && proxy.acknowledged() > 0) keys.insert(mesh::ProxyKey(proxy));
    }
  }
  return keys;
}

}  // namespace

AsyncResponse ListMeshServices(Call* call) {
  COT_CO_ASSIGN(json::Object body, co_await ReadRegistry(call->parts.mesh));
  const mesh::Registry& registry = call->parts.mesh->registry();
  std::map<std::string, std::pair<std::size_t, std::optional<std::uint64_t>>> found;
  for (const mesh::RecordPtr& record : registry.Scan(mesh::kServices))
    ++found[user_text::Lowercase(record->instance().service())].first;
  for (const mesh::RecordPtr& record : registry.Scan(mesh::kPolicies)) {
    if (!record->policy().json().empty())
      found[record->policy().service()].second = record->policy().version();
  }
  json::Array services;
  for (const auto& [name, counts] : found) {
    if (!MayReadService(*call, name)) continue;
    services.Add({{"name", name},
                  {"instances", counts.first},
                  {"available", registry.Available({name}).size()},
                  {"mtls", registry.UsesMutualTls(name)},
                  {"policy_version", counts.second}});
  }
  co_return JsonReply(body.Add("services", services));
}

AsyncResponse GetMeshService(Call* call) {
  const std::string service = user_text::Lowercase(text::PercentDecode(call->name(), false));
  const mesh::Caller caller{*call->parts.access, call->user};
  COT_CO_TRY(caller.Require(access::kRead, mesh::Object::kService, service));
  COT_CO_ASSIGN(json::Object body, co_await ReadRegistry(call->parts.mesh));
  const mesh::Registry& registry = call->parts.mesh->registry();
  std::set<std::string_view> available;
  for (const mesh::Endpoint& endpoint : registry.Available({service}))
    available.insert(endpoint.record->key());
  const auto render = [&](const mesh::Endpoint& one) {
    return InstanceJson(one, available.contains(one.record->key()));
  };
  co_return JsonReply(body.Add("instances", json::ArrayOf(registry.Endpoints(service), render)));
}

AsyncResponse ListMeshProxies(Call* call) {
  const std::string service = user_text::Lowercase(call->QueryText("service"));
  const auto reports = co_await call->parts.mesh->GatherReports();
  json::Array proxies;
  std::optional<std::uint64_t> acknowledged;
  std::size_t incomplete = 0;
  // A refused proxy is left out once it is served again, and is listed once for all nodes.
  std::set<std::string> listed = ServedProxies(reports);
  for (const auto& [node, report] : reports) {
    if (!report) continue;
    for (const mesh::Report::Proxy& proxy : report->proxies()) {
      if (!service.empty() &&
          !RangeContains(proxy.policies(), service, &mesh::PolicyVersion::service))
        continue;
      if (proxy.refused() && !listed.insert(mesh::ProxyKey(proxy)).second) continue;
      if (RangeContains(proxy.incomplete(), service)) ++incomplete;
      acknowledged = std::min(acknowledged.value_or(UINT64_MAX), proxy.acknowledged());
      if (!MayReadService(*call, proxy.service())) continue;
      json::Array policies;
      for (const mesh::PolicyVersion& policy : proxy.policies()) {
        if (MayReadService(*call, policy.service()))
          policies.Add({{"service", policy.service()}, {"version", policy.version()}});
      }
      proxies.Add({{"id", proxy.id()},
                   {"service", proxy.service()},
                   {"agent", proxy.agent()},
                   {"address", proxy.address()},
                   {"node", node},
                   {"state", mesh::ProxyState(proxy.current(), proxy.rejection())},
                   {"acknowledged", proxy.acknowledged()},
                   {"rejection", json::OrNull(proxy.rejection())},
                   {"policies", policies}});
    }
  }
  co_return JsonReply({{"proxies", proxies},
                       {"acknowledged", acknowledged},
                       {"incomplete", incomplete},
                       {"unreachable", UnreachableNodes(reports)}});
}

AsyncResponse GetMeshTraffic(Call* call) {
  const auto reports = co_await call->parts.mesh->GatherReports();
  json::Array traffic;
  for (const auto& [node, report] : reports) {
    if (!report) continue;
    for (const mesh::Report::Traffic& one : report->traffic()) {
      if (!MayReadService(*call, one.source()) || !MayReadService(*call, one.destination()))
        continue;
      traffic.Add({{"node", node},
                   {"source", one.source()},
                   {"destination", one.destination()},
                   {"requests", one.requests()},
                   {"errors", one.errors()},
                   {"denied", one.denied()},
                   {"latency", json::ArrayOf(one.latency())}});
    }
  }
  co_return JsonReply({{"traffic", traffic}, {"unreachable", UnreachableNodes(reports)}});
}

}  // namespace coterie::door::admin
