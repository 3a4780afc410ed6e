#pragma once

#include <cstdint>
#include <map>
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
#include "security/scram.h"

namespace coterie::net {
class Outgoing;
}
namespace coterie::node {
class Backups;
class Commits;
class Events;
class Feeds;
class Logins;
class Queues;
class Sagas;
class Streams;
}  // namespace coterie::node
namespace coterie::sql {
class LiveReads;
}

namespace coterie::door::admin {

/// What the door shows and changes beside the node itself. Whatever is null is not there: requests
/// for it answer kUnimplemented. All must outlive the door.
struct AdminParts {
  node::Control* control = nullptr;
  const node::Directory* directory = nullptr;
  const node::FailureDetector* detector = nullptr;
  node::AccessControl* access = nullptr;
  const node::Lanes* lanes = nullptr;
  node::Commits* commits = nullptr;
  node::Events* events = nullptr;
  node::Feeds* feeds = nullptr;
  node::Queues* queues = nullptr;
  node::Streams* streams = nullptr;
  node::Sagas* sagas = nullptr;
  net::Outgoing* outgoing = nullptr;
  /// Of the whole process, for their counts.
  const std::vector<std::unique_ptr<Door>>* doors = nullptr;
};

/// What operators and tools ask one node, over HTTP/1.1 on its admin port:
///   GET /status   what the node knows, as JSON; served from local knowledge, also without a quorum
///   GET /healthz  200 when it can serve what every keyspace promises, 503 with the reason when not
///   GET /metrics  Prometheus text
///   GET /slow     the last requests that took long, and what they waited for
///   GET /keyspaces, /nodes                       the cluster map as this node knows it
///   GET /keyspaces/NAME/digest, .../conflicts    of a keyspace whose replicas merge
///   GET /keyspaces/NAME/lost                     of a keyspace with a primary
///   GET /keyspaces/NAME/feed, .../follow         its changes (feeds.cc)
///   POST /keyspaces/NAME/txn                    a transaction over range shards
///   GET, POST /keyspaces/NAME/transactions       those with participants outside (transactions.cc)
///   GET, POST /keyspaces/NAME/sagas..., /saga-definitions, /saga-tasks...   sagas (sagas.cc)
///   GET /breakers                                services outside, and whether they are asked
///   GET, POST /streams..., /queues..., GET /groups...   streams, and who consumes them
///   GET, POST /events/NAME...                    what a keyspace of events holds (events.cc)
///   GET, POST, DELETE /views...                  what is kept up to date from changes (views.cc)
///   GET, POST /settings, POST /certificates      what all nodes are told while they run
///   POST /keyspaces/NAME/backup, .../restore     what it holds, block by block (node/backup/)
///   POST /keyspaces, DELETE /keyspaces/NAME, POST /nodes/NAME/drain, DELETE /nodes/NAME
///   GET, POST /users, POST /login, /token, GET /audit   who may do what, and who did
///   POST /fault?to=2&cut=1 | ?to=2&delay_ms=50 | ?heal=1   demo clusters only (403 otherwise)
/// Changes are taken where strangers are not served (or the node is `insecure`), and from no web
/// page.
class AdminDoor final : public Door {
 public:
  AdminDoor(node::Node& node, std::string version, AdminParts parts = {});
  ~AdminDoor() override;

  Acceptor& acceptor() override { return acceptor_; }
  /// The handler; `this` must outlive it.
  net::HttpHandler Http();

 private:
  runtime::Task<net::HttpResponse> Handle(net::HttpRequest request);
  runtime::Task<net::HttpResponse> Serve(net::HttpRequest request);
  /// The same while users are asked for.
  runtime::Task<net::HttpResponse> ServeUser(net::HttpRequest request);
  net::HttpResponse Fault(const net::HttpRequest& request);
  Status CheckMayChange(const net::HttpRequest& request) const;

  // health.cc: "/healthz"
  runtime::Task<net::HttpResponse> Health();
  /// Streams, groups of consumers and queues. Requires, as Policies: whoever changes may do so.
  runtime::Task<net::HttpResponse> Streams(net::HttpRequest request);
  runtime::Task<net::HttpResponse> Events(net::HttpRequest request);
  /// Settings, quotas and revoked certificates.
  runtime::Task<net::HttpResponse> Policies(net::HttpRequest request);
  runtime::Task<net::HttpResponse> Views(net::HttpRequest request);
  runtime::Task<Status> CheckPromises(Instant deadline);

  // keyspaces.cc: "/keyspaces..."
  runtime::Task<net::HttpResponse> Keyspaces(net::HttpRequest request);
  runtime::Task<net::HttpResponse> PartOfKeyspace(std::string name, std::string what,
                                                  net::HttpRequest request);
  runtime::Task<net::HttpResponse> CreateKeyspace(std::string body);
  runtime::Task<net::HttpResponse> DropKeyspace(std::string name);
  runtime::Task<net::HttpResponse> Digest(std::string name);
  net::HttpResponse Conflicts(std::string_view name) const;
  runtime::Task<net::HttpResponse> Lost(std::string name);
  runtime::Task<net::HttpResponse> Transact(std::string name, std::string body, std::string id);
  /// The keyspace of that name in `map`, whose replicas merge. Errors: kNoKeyspace, kUnimplemented.
  Result<const placement::Keyspace*> MergingKeyspace(const placement::ClusterMap& map,
                                                     std::string_view name) const;

  // backup.cc: "/keyspaces/NAME/backup", "/keyspaces/NAME/restore"
  runtime::Task<net::HttpResponse> Backup(std::string keyspace, std::string query);
  runtime::Task<net::HttpResponse> Restore(std::string keyspace, net::HttpRequest request);

  // transactions.cc: "/keyspaces/NAME/transactions..."; `rest` begins after that
  runtime::Task<net::HttpResponse> Transactions(std::string keyspace, std::string rest,
                                                net::HttpRequest request);

  // nodes.cc: "/nodes..."
  runtime::Task<net::HttpResponse> Nodes(net::HttpRequest request);
  runtime::Task<net::HttpResponse> ChangeNode(std::string name, std::string what);

  // guard.cc: who asks, and whether it may
  runtime::Task<Result<node::Identity>> Identify(const net::HttpRequest* request);
  /// nullopt: authentication is disabled.
  runtime::Task<Result<std::optional<node::Identity>>> AuthenticatedUser(
      const net::HttpRequest* request);
  runtime::Task<std::optional<net::HttpResponse>> Refusal(const net::HttpRequest* request,
                                                          std::string* user);

  /// Has the file of its owner in the data directory from the day on that users are asked for.
  runtime::Task<void> KeepOwner();

  // users.cc: "/users", "/login", "/token", "/audit"
  runtime::Task<net::HttpResponse> Users(net::HttpRequest request);
  runtime::Task<net::HttpResponse> ChangeUsers(std::string body);
  runtime::Task<net::HttpResponse> LogIn(net::HttpRequest request);
  runtime::Task<net::HttpResponse> MakeToken(net::HttpRequest request);
  runtime::Task<net::HttpResponse> Audit(std::string query);

  Instant Deadline() const;
  /// [{"lane":0,"busy":0.42,"longest_turn_ms":3.1}]: the part of the time since this was asked
  /// before that each reactor had something to do.
  std::string LanesJson();

  /// A log-in under way.
  struct Exchange {
    security::ScramServer server;
    Instant until{};
  };

  node::Node& node_;
  const std::string version_;
  const AdminParts parts_;
  const std::unique_ptr<node::Backups> backups_;  // null: without a directory
  const std::unique_ptr<node::Logins> logins_;    // null: there are no users
  const std::unique_ptr<sql::LiveReads> live_reads_;
  security::OwnerSecret owner_;                // who needs to be no user to look at this node
  std::map<std::string, Exchange> exchanges_;  // by nonce
  const Instant made_;
  std::map<std::size_t, node::LaneLoad> loads_;  // as of the last LanesJson
  const net::GrpcMethods no_methods_;
  net::HttpServer server_;
  runtime::Scope scope_;
  Acceptor acceptor_;  // last: its connections use everything above
};

/// Whether the cluster has been made and the shards that this node is to serve are open.
/// Errors: kNoKeyspace, kNotReplica.
Status CheckKeyspaces(node::Node& node, const AdminParts& parts);
/// The parts of /status and /metrics, for the handlers and their tests.
std::string StatusJson(node::Node& node, std::string_view version, const AdminParts& parts = {},
                       std::string_view lanes = "[]");
std::string MetricsText(node::Node& node, std::string_view version, const AdminParts& parts = {});
std::string SlowJson(const runtime::SlowOperations& slow);
/// /metrics of the node that `host` is of.
std::string MetricsText(const Host& host);

}  // namespace coterie::door::admin
