#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include "door/common/host.h"
#include "door/consul/filter.h"
#include "door/consul/render.h"
#include "net/http.h"
#include "node/access/logins.h"
#include "service/mesh/control_plane.h"

namespace coterie::door::consul {

using mesh::Record;
using runtime::Task;
using Response = Task<Result<net::HttpResponse>>;

net::HttpResponse JsonResponse(const json::Value& body, int status = 200);
inline std::unexpected<Error> BadRequest(std::string message) {
  return Fail(ErrorCode::kInvalidArgument, std::move(message));
}

/// One request to Consul's API. It outlives its handler.
struct Request {
  const Host& host;
  const mesh::Host& agent;  ///< this node
  node::Logins& logins;
  net::HttpRequest http;
  mesh::Caller caller;
  std::string name{};  ///< the rest of the path after the route's, decoded
  std::multimap<std::string, std::string, std::less<>> query{};
  Filter filter{};
  std::uint64_t index = 0;        ///< for X-Consul-Index; 0: the response has none
  runtime::Reservation memory{};  ///< of the response while it is being built
  bool lacks_memory = false;

  const mesh::Registry& registry() const { return host.mesh->registry(); }
  const std::string& datacenter() const { return registry().settings().datacenter(); }
  bool Has(std::string_view parameter) const { return query.contains(parameter); }
  /// Empty, or 0, if it is absent.
  std::string Get(std::string_view parameter) const;
  Result<std::uint64_t> Number(std::string_view parameter) const;
  /// A parameter without a value is true.
  Result<bool> Flag(std::string_view parameter) const;

  /// The value of the last header with this name, which is in lower case; empty if there is none.
  std::string Header(std::string_view header) const;
  /// Sets the caller's identity while authentication is enabled. Error kPermissionDenied.
  Task<Status> Authenticate();

  /// Waits until the registry is as current as the request demands. A blocking query then waits for
  /// a change below `topic`, or with `one_key` of exactly that record. Sets `index`. Unless it
  /// asks for stale data, it fails once the node has been cut off for kRegistryTimeout.
  Task<Status> Read(std::string topic, bool one_key = false);
  /// For the agent's endpoints, which also work on a node that is cut off.
  Task<Status> ReadLocal() const;
  Task<Result<mesh::Reply>> Execute(mesh::Command command) const {
    return host.mesh->Execute(&caller, std::move(command));
  }

  /// Waits until there is memory for a response of about `bytes`. Error kOverloaded.
  Task<Status> ReserveResponse(std::size_t bytes);

  /// Visits the records below `prefix` that the client may read and that match `tag` and
  /// `node-meta`, as they are at the call. Other requests run in between.
  Task<Status> ForEach(std::string prefix, std::function<Status(const mesh::Record&)> visit);
  /// Both add `item` if it passes the filter.
  Status Add(json::Array& list, const json::Object& item);
  Status Add(json::Object& map, const std::string& key, const json::Object& item);
  /// The records of ForEach as a filtered list.
  Response List(std::string prefix, std::function<json::Object(const mesh::Record&)> render);
};

using Handler = Response(Request* request);
Handler AgentSelf, AgentMembers, AgentServices, AgentService, AgentChecks, AgentHealthById,
    AgentHealthByName;
Handler RegisterService, DeregisterService, RegisterCheck, DeregisterCheck, SetMaintenance;
Handler PassCheck, WarnCheck, FailCheck, UpdateCheck, StatusLeader, StatusPeers;
Handler CatalogRegister, CatalogDeregister, Datacenters, Nodes, Services, CatalogService,
    CatalogNode, NodeServices;
Handler ServiceHealth, ServiceChecks, NodeChecks, ChecksInState;
Handler GetKeys, PutKey, DeleteKeys, Transact;
Handler CreateSession, DestroySession, RenewSession, SessionInfo, ListSessions;
Handler CreateQuery, UpdateQuery, DeleteQuery, GetQuery, ListQueries, FireEvent, ListEvents;

}  // namespace coterie::door::consul
