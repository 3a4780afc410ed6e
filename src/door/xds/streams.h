#pragma once

#include <optional>

#include "mesh/xds/delta.h"
#include "net/grpc.h"
#include "node/access/logins.h"
#include "service/mesh/control_plane.h"

namespace coterie::door::xds {

namespace api = coterie::xds;
using runtime::Task;

/// One gRPC stream of a proxy. The references outlive it.
struct Client {
  mesh::ControlPlane& plane;
  node::Logins& logins;
  net::GrpcStream& stream;
  mesh::Caller caller;
  api::Workload workload{};
  std::optional<api::DeltaTranslator> delta{};  ///< of an incremental stream

  /// Errors: kCancelled (the client has ended the stream), kInvalidArgument.
  Task<Status> Receive(google::protobuf::Message* message) const;
  /// By the workload's token, the `authorization` header or the certificate. Is repeated while the
  /// stream lasts, since tokens expire. Error kPermissionDenied.
  Task<Status> Authenticate();
};

// Each serves one stream, and returns why it ended.
Task<Status> ServeDiscovery(Client* client);
Task<Status> ServeDeltaDiscovery(Client* client);
Task<Status> ServeAccessLogs(Client* client);
Task<Status> ServeLoadReports(Client* client);

}  // namespace coterie::door::xds
