// /v1/query.
#include "mesh/queries.h"

#include <algorithm>
#include <utility>

#include "door/consul/request.h"
#include "security/scram.h"

namespace coterie::door::consul {
namespace {

using mesh::QueryChange;

constexpr std::size_t kInstanceJsonBytes = 1024;
constexpr std::size_t kInstancesPerYield = 256;

net::HttpResponse QueryNotFound() { return {.status = 404, .body = "Query not found"}; }

Response SubmitQuery(Request* request, QueryChange::Verb verb, std::string id) {
  mesh::Command command;
  QueryChange& change = *command.mutable_query();
  change.set_verb(verb);
  if (verb != QueryChange::DELETE) {
    COT_CO_ASSIGN(const mesh::Field body, mesh::Field::Parse(request->http.body));
    *change.mutable_query() = mesh::ReadQuery(body);
    COT_CO_TRY(body.Finish());
  }
  change.mutable_query()->set_id(id);
  COT_CO_TRY(co_await request->Execute(std::move(command)));
  if (verb == QueryChange::CREATE) co_return JsonResponse(json::Object{{"ID", id}});
  co_return net::HttpResponse{.status = 200};
}

net::HttpResponse WithQueryMeta(const Request& request, json::Object body) {
  std::string level = request.Has("consistent") ? "consistent" : "leader";
  if (request.Has("stale")) level = "stale";
  return JsonResponse(body.Add({{"Index", 0},
                                {"LastContact", 0},
                                {"KnownLeader", !request.host.mesh->mirror().cut_off()},
                                {"ConsistencyLevel", level}}));
}

/// The keys of the selected instances in random order, except that those of the nearest node lead.
std::vector<std::string> OrderedInstances(const Request& request, const mesh::Query& query) {
  std::vector<std::string> keys;
  for (const mesh::Endpoint& endpoint : mesh::SelectInstances(request.registry(), query)) {
    if (!request.caller.MayRead(*endpoint.record)) continue;
    keys.push_back(endpoint.record->key());
    keys.back().swap(keys[request.host.world.random().Below(keys.size())]);
  }
  const std::string nearest = request.Get("near").empty() ? query.near() : request.Get("near");
  const std::string host = mesh::HostKey(nearest == "_agent" ? request.agent.name() : nearest);
  std::ranges::partition(keys, [&host](const std::string& key) { return key.starts_with(host); });
  return keys;
}

Response ExecuteQuery(Request* request, const mesh::Query* query) {
  COT_CO_ASSIGN(const std::uint64_t limit, request->Number("limit"));
  COT_CO_ASSIGN(const bool connect, request->Flag("connect"));
  if (connect) co_return BadRequest("The parameter 'connect' is not supported.");
  std::vector<std::string> keys = OrderedInstances(*request, *query);
  if (limit != 0 && limit < keys.size()) keys.resize(limit);
  COT_CO_TRY(co_await request->ReserveResponse(keys.size() * kInstanceJsonBytes));
  json::Array nodes;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if ((i + 1) % kInstancesPerYield == 0) co_await runtime::Yield(request->host.world.executor());
    const Record* const record = request->registry().Find(keys[i]);
    if (record == nullptr || !request->caller.MayRead(*record)) continue;
    COT_CO_TRY(request->Add(
        nodes, HealthJson(request->registry().EndpointOf(*record), request->datacenter())));
  }
  co_return WithQueryMeta(*request, {{"Service", query->service()},
                                     {"Nodes", nodes},
                                     {"DNS", json::Object{{"TTL", query->ttl_text()}}},
                                     {"Datacenter", request->datacenter()},
                                     {"Failovers", 0}});
}

}  // namespace

Response CreateQuery(Request* request) {
  return SubmitQuery(request, QueryChange::CREATE, UuidText(security::RandomBytes(16)));
}
Response UpdateQuery(Request* request) {
  return SubmitQuery(request, QueryChange::UPDATE, request->name);
}
Response DeleteQuery(Request* request) {
  return SubmitQuery(request, QueryChange::DELETE, request->name);
}

Response ListQueries(Request* request) {
  COT_CO_TRY(co_await request->Read(mesh::kQueries));
  co_return co_await request->List(mesh::kQueries, QueryJson);
}

Response GetQuery(Request* request) {
  const std::string& path = request->name;
  const bool executes = path.ends_with("/execute");
  const bool resolves = executes || path.ends_with("/explain");
  if (resolves) request->query.erase("index");  // as in Consul, these two never block
  COT_CO_TRY(co_await request->Read(mesh::kQueries));
  std::optional<Record> found;
  if (resolves) {
    found = mesh::ResolveQuery(request->registry(), path.substr(0, path.rfind('/')));
  } else if (const Record* const stored = request->registry().Find(mesh::QueryKey(path))) {
    found = *stored;
  }
  if (!found) co_return QueryNotFound();
  if (executes) co_return co_await ExecuteQuery(request, &found->query());
  COT_CO_TRY(request->caller.Require(access::kRead, mesh::Object::kQuery, found->query().name()));
  if (resolves) co_return WithQueryMeta(*request, {{"Query", QueryJson(*found)}});
  co_return JsonResponse(json::Array().Add(QueryJson(*found)));
}

}  // namespace coterie::door::consul
