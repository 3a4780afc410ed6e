#include "door/admin/admin_door.h"

#include <fmt/format.h>

#include <algorithm>

#include "door/admin/history.h"
#include "door/admin/other_nodes.h"
#include "door/admin/reply_memory.h"
#include "door/admin/routes.h"
#include "door/admin/verify_runs.h"
#include "door/common/host.h"
#include "node/access/logins.h"
#include "node/route/shard_client.h"
#include "runtime/waits.h"
#include "service/backup/backups.h"
#include "service/backup/restore_marks.h"
#include "service/files/file_storage.h"
#include "sql/views/live.h"
#include "storage/backup_block.h"

namespace coterie::door::admin {
namespace {

constexpr std::string_view kName = "admin";
constexpr std::size_t kRequestBytesMax = storage::kBackupBlockBytesMax;

/// Error kUnimplemented if the route needs a part that this node was not given.
Status CheckParts(const AdminParts& parts, std::string_view route) {
  const bool has_map = parts.control && parts.directory;
  const std::pair<std::string_view, bool> needs[] = {
      {"/keyspaces", has_map},
      {"/keyspaces/NAME/feed", parts.feeds},
      {"/keyspaces/NAME/follow", parts.feeds},
      {"/keyspaces/NAME/saga", parts.sagas},
      {"/keyspaces/NAME/transactions", parts.commits},
      {"/buckets", parts.files},
      {"/mesh", parts.mesh},
      {"/cluster", has_map},
      {"/session", has_map},
      {"/keyspaces/NAME/sql", parts.doors},
      {"/keyspaces/NAME/cql", parts.doors},
      {"/cql", parts.doors},
      {"/statements", parts.doors},
      {"/verify", has_map},
      {"/views", has_map && parts.directory->ranges() && parts.feeds},
      {"/nodes", parts.control},
      {"/settings", parts.control},
      {"/backup-schedules", parts.control},
      {"/breakers", parts.outgoing},
      {"/streams", parts.streams && parts.control},
      {"/groups", parts.streams},
      {"/queues", parts.queues},
      {"/events", parts.events},
      {"/users", parts.access},
      {"/login", parts.access},
      {"/audit", parts.access}};
  for (const auto& [prefix, present] : needs) {
    if (!present && route.starts_with(prefix)) {
      return Fail(ErrorCode::kUnimplemented, fmt::format("This node does not serve {}.", prefix));
    }
  }
  return Ok();
}

/// The other routes describe the cluster, which operators need most when memory is short.
bool ReadsUsersData(const Route& route) {
  using enum Permission::Scope;
  const Permission::Scope scope = route.permission.scope;
  return scope == kPerObject || scope == kStream || scope == kGroup || scope == kKeyspace;
}

std::shared_ptr<node::Backups> NewBackups(node::Node& node, const AdminParts& parts) {
  return std::make_shared<node::Backups>(
      node::Backups::Host{node.world(), *parts.shards, node.operators(), node.ordered(),
                          parts.streams, parts.feeds, parts.files});
}

AdminParts PartsOf(const Host& host) {
  return {.control = &host.control,
          .directory = &host.shards.directory(),
          .detector = &host.detector,
          .access = &host.access,
          .lanes = host.lanes,
          .shards = &host.shards,
          .commits = &host.commits,
          .events = host.events,
          .feeds = host.feeds,
          .files = &host.files->On(0),
          .mesh = host.mesh,
          .queues = host.queues,
          .streams = host.streams,
          .sagas = host.sagas,
          .outgoing = host.outgoing,
          .encryption = host.encryption,
          .doors = &host.doors,
          .relays = host.relays,
          .migrations = host.migrations};
}

}  // namespace

AdminDoor::AdminDoor(node::Node& node, std::string version, AdminParts parts)
    : node_(node),
      parts_(parts),
      state_(std::make_unique<AdminState>(
          AdminState{.version = std::move(version), .started = node.world().Now()})),
      logins_(parts.access == nullptr
                  ? nullptr
                  : std::make_unique<node::Logins>(node.world(), *parts.access, "admin")),
      owner_(node.world(), node.config().data_dir),
      server_(node.world(), {.body_bytes_max = kRequestBytesMax, .door = kName}, no_methods_,
              Http()),
      acceptor_(node.world(), kName, server_, Acceptor::From::kOperator) {
  state_->live_reads = std::make_shared<sql::LiveReads>(node.world().executor());
  state_->history = std::make_shared<HistorySampler>(node.world(), parts.lanes);
  if (node.config().keeps_history) state_->history->Start();
  state_->verify_runs = std::make_shared<VerifyRuns>(node.world());
  if (parts.shards != nullptr) {
    state_->backups = NewBackups(node, parts);
    state_->backups->holds().StartExpiry();
    state_->restore_marks = std::make_shared<node::RestoreMarks>(
        node.world(), parts.shards->directory().control(), node.operators());
  }
  if (parts_.access != nullptr) scope_.Spawn(KeepOwner());
}

AdminDoor::~AdminDoor() = default;

std::unique_ptr<Door> NewDoor(const Host& host) {
  return std::make_unique<AdminDoor>(host.node, std::string(host.version), PartsOf(host));
}

std::string MetricsText(const Host& host) {
  return MetricsText(host.node, host.version, PartsOf(host));
}

runtime::Task<Status> CheckRemovalOnHost(const Host* host, NodeId id, Instant deadline) {
  const AdminParts parts = PartsOf(*host);
  AdminState state{.backups = NewBackups(host->node, parts)};
  Call call{.node = host->node, .parts = parts, .state = state, .deadline = deadline};
  // The caller has the role root, and the other nodes show their status only to a user.
  if (host->access.on()) call.user = host->access.ByCertificate("root");
  co_return co_await CheckRemoval(&call, id);
}

runtime::Task<bool> HasCaughtUpOnHost(const Host* host) {
  const AdminParts parts = PartsOf(*host);
  AdminState state;
  Call call{.node = host->node, .parts = parts, .state = state, .deadline = Instant::max()};
  // The other nodes show their status only to a user.
  if (host->access.on()) call.user = host->access.ByCertificate("root");
  co_return co_await HasCaughtUp(&call);
}

net::HttpHandler AdminDoor::Http() {
  return [this](net::HttpRequest request) { return Handle(std::move(request)); };
}

runtime::Task<net::HttpResponse> AdminDoor::Handle(net::HttpRequest request) {
  Call call{.node = node_, .parts = parts_, .state = *state_, .request = std::move(request)};
  const Route route = FindRoute(call.request, call.arguments);
  // Unlike other names in paths, that of a consumer group can have any character.
  if (route.permission.scope == Permission::Scope::kGroup)
    call.arguments.front() = text::PercentDecode(call.name(), false);
  const bool open = parts_.access == nullptr || !parts_.access->on();
  auto served = open ? Dispatch(&route, &call) : DispatchAuthenticated(&route, &call);
  net::HttpResponse response = co_await std::move(served);
  AddCondition(node_.world().conditions(), response.body);
  co_return response;
}

runtime::Task<net::HttpResponse> AdminDoor::Dispatch(const Route* route, Call* call) {
  Status allowed = CheckParts(parts_, route->path);
  if (allowed && !IsRead(call->request) && (route->flags & Route::kAnyOrigin) == 0) {
    allowed = CheckMayChange(*call);
  }
  if (!allowed) co_return Refuse(allowed.error());
  call->deadline = call->Now() + node_.config().request_timeout;
  const std::string_view target = call->Header(kNodeHeader);
  // Every node serves every bucket, and another one would judge this node's connection by the
  // bucket's policy instead of the client's.
  const bool under_policy = route->path.starts_with("/buckets") &&
                            route->permission.scope == Permission::Scope::kPerObject;
  const bool elsewhere = !under_policy && parts_.control != nullptr && !target.empty() &&
                         target != node_.config().name;
  Handler& handler = elsewhere ? ForwardToNode : route->handler;
  const Instant began = call->Now();
  // Every route that polls takes its time from this parameter.
  const Duration asked = call->QueryMs("wait_ms", 0, UINT32_MAX);
  if (asked > Duration::zero()) net::ReleaseWhileWaiting(call->request.memory);
  Result<net::HttpResponse> response = co_await handler(call);
  if (response && IsRead(call->request) && ReadsUsersData(*route)) {
    const Status fits = CheckReplyFits(call->request, response->body.size());
    if (!fits) response = std::unexpected(fits.error());
  }
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  runtime::NoteLongPoll(waits, std::min<Duration>(call->Now() - began, asked));
  co_return response ? std::move(*response) : Refuse(response.error());
}

std::string_view Call::Header(std::string_view key) const {
  const auto found =
      std::ranges::find(request.headers, key, &std::pair<std::string, std::string>::first);
  return found == request.headers.end() ? std::string_view() : found->second;
}

}  // namespace coterie::door::admin
