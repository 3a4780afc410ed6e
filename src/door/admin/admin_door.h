#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "door/common/door.h"
#include "net/http.h"
#include "node/access/access_control.h"
#include "node/control/control.h"
#include "node/host/failure_detector.h"
#include "node/kind/lanes.h"
#include "node/node.h"
#include "node/route/directory.h"
#include "runtime/scope.h"
#include "security/owner_secret.h"

namespace coterie::encryption {
class NodeEncryption;
}
namespace coterie::net {
class Outgoing;
}
namespace coterie::node {
class Backups;
class Commits;
class Events;
class Feeds;
class Logins;
class Migrations;
class Queues;
class Relays;
class RestoreMarks;
class Sagas;
class Streams;
}  // namespace coterie::node
namespace coterie::sql {
class LiveReads;
}

namespace coterie::mesh {
class ControlPlane;
}
namespace coterie::files {
class Service;
}

namespace coterie::door::admin {

/// What the door shows and changes beside the node itself. Whatever is null is not there: requests
/// for it answer kUnimplemented. All must outlive the door.
struct AdminParts {
  node::Control* control = nullptr;
  const node::Directory* directory = nullptr;
  const node::FailureDetector* detector = nullptr;
  node::AccessControl* access = nullptr;
  node::Lanes* lanes = nullptr;
  node::ShardClient* shards = nullptr;  ///< null: no backups are made
  node::Commits* commits = nullptr;
  node::Events* events = nullptr;
  node::Feeds* feeds = nullptr;
  files::Service* files = nullptr;  ///< the first reactor's
  mesh::ControlPlane* mesh = nullptr;
  node::Queues* queues = nullptr;
  node::Streams* streams = nullptr;
  node::Sagas* sagas = nullptr;
  net::Outgoing* outgoing = nullptr;
  encryption::NodeEncryption* encryption = nullptr;
  /// Of the whole process, for their counts.
  const std::vector<std::unique_ptr<Door>>* doors = nullptr;
  node::Relays* relays = nullptr;
  node::Migrations* migrations = nullptr;
};

struct AdminState;
struct Call;
struct Route;

/// The administrative HTTP API of one node. routes.cc has its routes and their permissions.
class AdminDoor final : public Door {
 public:
  AdminDoor(node::Node& node, std::string version, AdminParts parts = {});
  ~AdminDoor() override;

  Acceptor& acceptor() override { return acceptor_; }
  /// The handler; `this` must outlive it.
  net::HttpHandler Http();

 private:
  runtime::Task<net::HttpResponse> Handle(net::HttpRequest request);
  runtime::Task<net::HttpResponse> Dispatch(const Route* route, Call* call);

  // guard.cc
  /// Dispatches a request if its user has the route's permission, and writes the audit log.
  runtime::Task<net::HttpResponse> DispatchAuthenticated(const Route* route, Call* call);
  /// Sets `call->user`, and `user` to the name for the audit log. nullopt: the call is allowed.
  runtime::Task<std::optional<net::HttpResponse>> Authorize(const Route* route, Call* call,
                                                            std::string* user);
  Status CheckMayChange(const Call& call) const;
  /// Keeps the owner's secret in the data directory while authentication is enabled.
  runtime::Task<void> KeepOwner();

  node::Node& node_;
  const AdminParts parts_;
  const std::unique_ptr<AdminState> state_;
  const std::unique_ptr<node::Logins> logins_;  // null: there are no users
  security::OwnerSecret owner_;
  const net::GrpcMethods no_methods_;
  net::HttpServer server_;
  runtime::Scope scope_;
  Acceptor acceptor_;  // last: its connections use everything above
};

/// Whether the cluster has been made and the shards that this node is to serve are open.
/// Errors: kNoKeyspace, kNotReplica.
Status CheckKeyspaces(node::Node& node, const AdminParts& parts);
std::string MetricsText(node::Node& node, std::string_view version, const AdminParts& parts);
/// /metrics of the node that `host` is of.
std::string MetricsText(const Host& host);
/// The check of `coterie node remove`, as Host::check_removal. It needs no admin listener.
runtime::Task<Status> CheckRemovalOnHost(const Host* host, NodeId id, Instant deadline);
/// Whether the node has caught up, by the leaders' reports that `coterie status` uses.
runtime::Task<bool> HasCaughtUpOnHost(const Host* host);

}  // namespace coterie::door::admin
