#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "net/http.h"
#include "node/access/access_control.h"
#include "node/kind/events.h"
#include "runtime/world.h"

namespace coterie::door::admin {

/// Who is asked about keyspaces of events, until when, and for whom.
struct EventsHost {
  node::Events* events;
  runtime::World* world;
  Instant deadline;
  std::string user;                             ///< "": nobody was asked
  const node::AccessControl* access = nullptr;  ///< null: there are no users
  /// Whether the client has that permission on a stream of a keyspace, by the rules of KurrentDB's
  /// protocol; "" is all streams. Error: kPermissionDenied.
  std::function<Status(access::Access, std::string_view keyspace, std::string_view stream)> permit;
};
/// "/events/KEYSPACE/...":
///   POST append         {"writes":[{"stream":..,"expected":"any|none|exists|N","events":[
///                       {"type":..,"data":any JSON | "text":..,"metadata":..,"id":..}]}]}
///   POST end            {"stream":..,"expected":..,"tombstone":"1"}
///   GET  read           ?stream=&from=&backward=1&count=&upto=&at_ms=&since_ms=&wait_ms=
///   GET  follow         the same as server-sent events, and those to come
///   GET  streams, subscriptions, verify
runtime::Task<net::HttpResponse> ServeEvents(EventsHost host, net::HttpRequest request);

}  // namespace coterie::door::admin
