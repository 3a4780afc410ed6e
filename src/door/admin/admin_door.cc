#include "door/admin/admin_door.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "access/denial.h"
#include "clock/wall_interval.h"
#include "door/admin/events.h"
#include "door/admin/json_text.h"
#include "door/admin/proven.h"
#include "door/admin/query.h"
#include "door/admin/reply.h"
#include "door/admin/sagas.h"
#include "door/admin/settings.h"
#include "door/admin/streams.h"
#include "door/admin/views.h"
#include "door/common/host.h"
#include "keyspace/streams.h"
#include "node/access/logins.h"
#include "node/backup/backups.h"
#include "node/host/transport.h"
#include "node/kind/change_topics.h"
#include "node/kind/kv_keyspace.h"
#include "node/route/router.h"
#include "runtime/real/recent_log.h"
#include "runtime/turns.h"
#include "sql/views/live.h"
#include "storage/backup_block.h"

namespace coterie::door::admin {
namespace {

constexpr std::string_view kName = "admin";
constexpr std::size_t kBodyBytesMax = storage::kBackupBlockBytesMax;
/// How busy a reactor is, is told of this time at least.
constexpr Duration kLoadTime = 1s;

net::HttpResponse RefusedWith(int status, const Error& error) {
  return {.status = status, .body = Describe(error) + "\n"};
}

/// As StreamsHost::permit. Streams, groups and queues are keys of the keyspace `streams`.
Status PermitOnStreams(node::AccessControl& control, const node::Identity& user,
                       access::Access access, std::string_view type, std::string_view name) {
  if (const access::Rights* const rights = control.RightsOf(user)) {
    bool allowed = rights->AllowsKey(access, keyspace::kStreamKeyspace, name);
    // A change feed's topic can only be read, with the permission on the keyspace that it follows.
    if (const std::string_view followed = node::KeyspaceOfChanges(name); !followed.empty())
      allowed = access == access::kRead && rights->AllowsAll(access, followed);
    if (type == "keyspace") allowed = rights->AllowsAll(access, name);
    if (allowed || rights->administers()) return Ok();
  }
  return Fail(ErrorCode::kPermissionDenied, access::LacksPermission(user.user, access, type, name));
}

/// As EventsHost::permit. A stream's metadata belongs to it. Other system streams, such as the
/// indexes, can show any stream, so they need the whole keyspace.
Status PermitOnEvents(node::AccessControl& control, const node::Identity& user,
                      access::Access access, std::string_view keyspace, std::string_view stream) {
  if (stream.starts_with("$$")) stream.remove_prefix(2);
  const bool all = stream.empty() || stream.starts_with('$');
  if (const access::Rights* const rights = control.RightsOf(user)) {
    const bool allowed =
        all ? rights->AllowsAll(access, keyspace) : rights->AllowsKey(access, keyspace, stream);
    if (allowed || rights->administers()) return Ok();
  }
  return Fail(ErrorCode::kPermissionDenied,
              access::LacksPermission(user.user, access, all ? "keyspace" : "stream",
                                      all ? keyspace : stream));
}

}  // namespace

AdminDoor::AdminDoor(node::Node& node, std::string version, AdminParts parts)
    : node_(node),
      version_(std::move(version)),
      parts_(parts),
      backups_(parts.directory == nullptr ? nullptr
                                          : std::make_unique<node::Backups>(node::Backups::Host{
                                                node.world(), *parts.directory, node.operators(),
                                                node.ordered(), parts.streams, parts.feeds})),
      logins_(parts.access == nullptr
                  ? nullptr
                  : std::make_unique<node::Logins>(node.world(), *parts.access, "admin")),
      live_reads_(std::make_unique<sql::LiveReads>(node.world().executor())),
      owner_(node.world(), node.config().data_dir),
      made_(node.world().Now()),
      server_(node.world(), {.body_bytes_max = kBodyBytesMax, .door = kName}, no_methods_, Http()),
      acceptor_(node.world(), kName, server_, Acceptor::From::kOperator) {
  if (parts_.access != nullptr) scope_.Spawn(KeepOwner());
}

AdminDoor::~AdminDoor() = default;

namespace {
AdminParts PartsOf(const Host& host) {
  return {.control = &host.control,
          .directory = &host.router.directory(),
          .detector = &host.detector,
          .access = &host.access,
          .lanes = host.lanes,
          .commits = &host.commits,
          .events = host.events,
          .feeds = host.feeds,
          .queues = host.queues,
          .streams = host.streams,
          .sagas = host.sagas,
          .outgoing = host.outgoing,
          .doors = &host.doors};
}
}  // namespace

std::unique_ptr<Door> NewDoor(const Host& host) {
  return std::make_unique<AdminDoor>(host.node, std::string(host.version), PartsOf(host));
}

std::string MetricsText(const Host& host) {
  return MetricsText(host.node, host.version, PartsOf(host));
}

net::HttpHandler AdminDoor::Http() {
  return [this](net::HttpRequest request) { return Handle(std::move(request)); };
}

runtime::Task<net::HttpResponse> AdminDoor::Handle(net::HttpRequest request) {
  const bool open = parts_.access == nullptr || !parts_.access->on();
  auto served = open ? Serve(std::move(request)) : ServeUser(std::move(request));
  net::HttpResponse response = co_await std::move(served);
  AddCondition(node_.world().conditions(), response.body);
  co_return response;
}

runtime::Task<net::HttpResponse> AdminDoor::Serve(net::HttpRequest request) {
  const std::string_view path = request.path;
  const bool changes = request.method != "GET" && request.method != "HEAD";
  if (path == "/fault") {
    if (request.method != "POST") co_return net::HttpResponse{.status = 405, .body = "POST only\n"};
    co_return Fault(request);
  }
  if (path == "/keyspaces" || path.starts_with("/keyspaces/") || path == "/nodes" ||
      path.starts_with("/nodes/")) {
    if (parts_.control == nullptr) {
      co_return Refuse(ErrorCode::kUnimplemented, "This node keeps no cluster map.");
    }
    if (changes) {
      if (Status may = CheckMayChange(request); !may) co_return Refuse(may.error());
    }
    const bool nodes = path.starts_with("/nodes");
    auto task = nodes ? Nodes(std::move(request)) : Keyspaces(std::move(request));
    net::HttpResponse response = co_await std::move(task);
    co_return response;
  }
  if (path == "/streams" || path.starts_with("/streams/") || path == "/groups" ||
      path.starts_with("/groups/") || path.starts_with("/queues/") ||
      path.starts_with("/events/") || path == "/settings" || path == "/certificates" ||
      path == "/views" || path.starts_with("/views/")) {
    if (changes) {
      if (Status may = CheckMayChange(request); !may) co_return Refuse(may.error());
    }
    const bool policies = path == "/settings" || path == "/certificates";
    auto task = policies                       ? Policies(std::move(request))
                : path.starts_with("/events/") ? Events(std::move(request))
                : path.starts_with("/views")   ? Views(std::move(request))
                                               : Streams(std::move(request));
    net::HttpResponse response = co_await std::move(task);
    co_return response;
  }
  if (path == "/users" || path == "/login" || path == "/token" || path == "/audit") {
    if (parts_.access == nullptr) co_return Refuse(ErrorCode::kUnimplemented, "users");
    if (path == "/users" && changes) {
      if (Status may = CheckMayChange(request); !may) co_return Refuse(may.error());
    }
    auto task = path == "/login"   ? LogIn(std::move(request))
                : path == "/token" ? MakeToken(std::move(request))
                : path == "/audit" ? Audit(std::move(request.query))
                                   : Users(std::move(request));
    net::HttpResponse response = co_await std::move(task);
    co_return response;
  }
  if (changes) co_return net::HttpResponse{.status = 405, .body = "GET only\n"};
  if (path == "/status") {
    co_return net::HttpResponse{.content_type = std::string(kJsonType),
                                .body = StatusJson(node_, version_, parts_, LanesJson())};
  }
  if (path == "/metrics") {
    co_return net::HttpResponse{.content_type = "text/plain; version=0.0.4",
                                .body = MetricsText(node_, version_, parts_)};
  }
  if (path == "/breakers" && parts_.outgoing != nullptr) {
    co_return JsonReply(BreakersJson(*parts_.outgoing));
  }
  if (path == "/log") co_return net::HttpResponse{.body = runtime::RecentLog()};
  if (path == "/slow") co_return JsonReply(SlowJson(node_.world().slow()));
  if (path == "/healthz") co_return co_await Health();
  co_return net::HttpResponse{.status = 404,
                              .body =
                                  "/status /healthz /metrics /slow /breakers /keyspaces /nodes "
                                  "/settings /certificates /streams /views "
                                  "/groups /events/NAME /users /login /token /audit /log /fault\n"};
}

runtime::Task<net::HttpResponse> AdminDoor::Streams(net::HttpRequest request) {
  const auto identified = co_await AuthenticatedUser(&request);
  if (!identified) co_return Refuse(identified.error());
  const std::optional<node::Identity>& user = *identified;
  const StreamsHost host{
      .streams = parts_.streams,
      .queues = parts_.queues,
      .control = parts_.control,
      .now = node_.world().Now(),
      .now_ms = static_cast<std::int64_t>(clock::MiddleMs(node_.world().WallNow())),
      .deadline = Deadline(),
      .permit = [this, &user](access::Access access, std::string_view type, std::string_view name) {
        return user ? PermitOnStreams(*parts_.access, *user, access, type, name) : Ok();
      }};
  auto served = request.path.starts_with("/queues/") ? ServeQueues(host, std::move(request))
                                                     : ServeStreams(host, std::move(request));
  net::HttpResponse response = co_await std::move(served);
  co_return response;
}

runtime::Task<net::HttpResponse> AdminDoor::Events(net::HttpRequest request) {
  if (parts_.events == nullptr) co_return Refuse(ErrorCode::kUnimplemented, "events");
  const auto identified = co_await AuthenticatedUser(&request);
  if (!identified) co_return Refuse(identified.error());
  const std::optional<node::Identity>& user = *identified;
  const EventsHost host{
      .events = parts_.events,
      .world = &node_.world(),
      .deadline = Deadline(),
      .user = user ? user->user : "",
      .access = parts_.access,
      .permit = [this, &user](access::Access access, std::string_view keyspace,
                              std::string_view stream) {
        return user ? PermitOnEvents(*parts_.access, *user, access, keyspace, stream) : Ok();
      }};
  net::HttpResponse response = co_await ServeEvents(host, std::move(request));
  co_return response;
}

runtime::Task<net::HttpResponse> AdminDoor::Views(net::HttpRequest request) {
  const bool whole = parts_.control != nullptr && parts_.directory != nullptr &&
                     parts_.directory->ranges() != nullptr && parts_.feeds != nullptr;
  if (!whole) co_return Refuse(ErrorCode::kUnimplemented, "views");
  const ViewsHost host{
      .control = {.views = {&node_.world(), parts_.directory, parts_.feeds, parts_.events},
                  .control = parts_.control,
                  .operators = &node_.operators()},
      .live = live_reads_.get(),
      .access = parts_.access,
      .cluster = node_.kv(node::kMainShard)->cluster_id(),
      .deadline = Deadline()};
  net::HttpResponse response = co_await ServeViews(host, std::move(request));
  co_return response;
}

runtime::Task<net::HttpResponse> AdminDoor::Policies(net::HttpRequest request) {
  const bool reads = request.method == "GET" || request.method == "HEAD";
  if (request.path == "/certificates") {
    if (request.method != "POST") co_return WrongMethod("POST");
    net::HttpResponse revoked =
        co_await RevokeCertificates(&node_, std::move(request.body), Deadline());
    co_return revoked;
  }
  if (parts_.control == nullptr) co_return Refuse(ErrorCode::kUnimplemented, "settings");
  const placement::ClusterMapPtr map = parts_.control->map();
  if (reads) co_return JsonReply(SettingsJson(node_, *map));
  if (request.method != "POST") co_return WrongMethod("GET, POST");
  net::HttpResponse set = co_await ChangeSetting(&node_, map, std::move(request.body), Deadline());
  co_return set;
}

std::string AdminDoor::LanesJson() {
  const runtime::TurnStats& turns = runtime::Turns();
  std::vector<node::LaneLoad> loads{
      {.lane = 0, .busy = turns.wall.sum(), .longest = turns.longest, .at = node_.world().Now()}};
  if (parts_.lanes != nullptr) loads = parts_.lanes->loads();
  std::string list;
  for (const node::LaneLoad& load : loads) {
    node::LaneLoad& before =
        loads_.try_emplace(load.lane, node::LaneLoad{.at = made_}).first->second;
    const double passed = static_cast<double>(std::max((load.at - before.at).count(), 1l));
    const double busy = static_cast<double>((load.busy - before.busy).count()) / passed;
    list += fmt::format(R"({}{{"lane":{},"busy":{:.2f},"longest_turn_ms":{:.1f}}})",
                        list.empty() ? "" : ",", load.lane, std::min(busy, 1.0),
                        static_cast<double>(load.longest.count()) / 1e6);
    if (load.at - before.at >= kLoadTime) before = load;
  }
  return "[" + list + "]";
}

Instant AdminDoor::Deadline() const { return node_.world().Now() + node_.config().request_timeout; }

Status AdminDoor::CheckMayChange(const net::HttpRequest& request) const {
  // A page that a browser on this machine shows could send here, too; browsers say where from.
  for (const auto& [name, value] : request.headers) {
    if (name == "origin") {
      return Fail(ErrorCode::kPermissionDenied, "Web pages may not change a cluster.");
    }
  }
  if (parts_.access != nullptr && parts_.access->on()) return Ok();  // who asks was looked at
  const runtime::Address address = node::AddressOf(node_.config().listen, kName);
  const security::Config& security = node_.config().security;
  const bool open = security.AnswersStrangers(address.host, /*nodes=*/false);
  if (node_.config().demo || security.insecure || !open) return Ok();
  return Fail(ErrorCode::kPermissionDenied,
              fmt::format("Changes need a loopback address, a client certificate or "
                          "authentication, and the admin listener at {} is open to anyone.",
                          ToText(address)));
}

net::HttpResponse AdminDoor::Fault(const net::HttpRequest& request) {
  if (!node_.config().demo) {
    return RefusedWith(403, Error{ErrorCode::kRefusedOutsideDemo, Outcome::kNotApplied, {}});
  }
  if (Number(Parameter(request.query, "heal")) == 1) {
    node_.transport().Heal();
    if (parts_.directory != nullptr) (void)Misbehave(*parts_.directory, "honest");
    return {.body = "healed\n"};
  }
  if (const auto behaviour = Parameter(request.query, "byzantine"); behaviour) {
    const Status done = parts_.directory == nullptr ? Status(Fail(ErrorCode::kUnimplemented))
                                                    : Misbehave(*parts_.directory, *behaviour);
    return done ? net::HttpResponse{.body = "ok\n"} : RefusedWith(400, done.error());
  }
  const auto to = Number(Parameter(request.query, "to"));
  const auto cut_text = Parameter(request.query, "cut");
  const auto delay_text = Parameter(request.query, "delay_ms");
  const auto cut = Number(cut_text);
  const auto delay_ms = Number(delay_text);
  const bool readable = cut.has_value() == cut_text.has_value() &&
                        delay_ms.has_value() == delay_text.has_value() && cut.value_or(0) <= 1 &&
                        delay_ms.value_or(0) <= 60000;
  if (!to || (!cut && !delay_ms) || !readable) {
    return RefusedWith(400,
                       Error{ErrorCode::kInvalidArgument, Outcome::kNotApplied,
                             "to=<node id> with cut=0|1 or delay_ms=0..60000, byzantine=<how>, "
                             "or heal=1"});
  }
  for (const node::PeerStatus& peer : node_.transport().peers()) {
    if (peer.id.value != *to) continue;
    node::LinkFault fault = peer.fault;
    if (cut) fault.cut = *cut != 0;
    if (delay_ms) fault.delay = std::chrono::milliseconds(*delay_ms);
    node_.transport().SetFault(peer.id, fault);
    return {.body = "ok\n"};
  }
  return RefusedWith(400, Error{ErrorCode::kInvalidArgument, Outcome::kNotApplied, "no such peer"});
}

}  // namespace coterie::door::admin
