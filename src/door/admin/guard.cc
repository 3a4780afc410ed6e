// Authentication, and the check of a route's permission.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "access/denial.h"
#include "access/file_grants.h"
#include "base/contains.h"
#include "door/admin/browser.h"
#include "door/admin/cluster_json.h"
#include "door/admin/routes.h"
#include "keyspace/streams.h"
#include "node/access/logins.h"
#include "node/kind/change_topics.h"
#include "service/commit/operations.h"

namespace coterie::door::admin {
namespace {

constexpr std::string_view kChallenge = "Basic realm=\"coterie\", charset=\"UTF-8\"";
constexpr std::string_view kBearer = "Bearer ";
constexpr std::string_view kOwner = "(owner of the data directory)";

/// Error kPermissionDenied, which names what `call.user` lacks.
Status CheckPermission(const Route& route, const Call& call) {
  using enum Permission::Scope;
  const Permission& needed = route.permission;
  const std::string& user = call.user->user;
  const access::Rights* const rights = call.parts.access->RightsOf(*call.user);
  if (rights == nullptr || !call.parts.access->RedisRulesOf(*call.user).empty()) {
    return Fail(
        ErrorCode::kPermissionDenied,
        fmt::format("User '{}' was removed, or is restricted to Redis by ACL rules.", user));
  }
  if (rights->administers()) return Ok();
  switch (needed.scope) {
    case kNone:
    case kMonitoring:
    case kUser:
    case kPerObject:
      return Ok();
    case kStream:
      return call.PermitOnStreams(needed.access, "stream", call.name());
    case kGroup:
      return call.PermitOnStreams(needed.access, "group", call.name());
    case kKeyspace:
      // These routes report on a keyspace. Those that return its stored rows are kPerObject.
      if (route.method == "GET" && needed.access == access::kRead &&
          access::MayFollowChanges(*rights, call.name()))
        return Ok();
      for (const access::Access one : {needed.access, needed.also}) {
        if (rights->AllowsAll(one, call.name())) continue;
        const bool needs_admin =
            call.name() == access::kFileGrants && !rights->AllowsAll(access::kAdmin, call.name());
        return Fail(ErrorCode::kPermissionDenied,
                    access::LacksPermission(user, needs_admin ? access::kAdmin : one, "keyspace",
                                            call.name()));
      }
      return Ok();
    case kCluster:
      break;
  }
  return Fail(ErrorCode::kPermissionDenied,
              fmt::format("User '{}' lacks admin permission on the cluster.", user));
}

/// An administrator whose own rate is used up must still be able to find a node and raise it.
bool LiftsLimits(const Route& route, const Call& call) {
  return (route.path == "/status" || route.path == "/users") && call.rights()->administers();
}

/// The members of a request's body that say what it concerns. None of them is ever a secret.
std::string AuditedObject(const Route& route, const net::HttpRequest& request) {
  constexpr std::string_view kNamedInBody[] = {"/users", "/settings", "/keyspaces", "/access-keys",
                                               "/certificates"};
  if (IsRead(request) || !RangeContains(kNamedInBody, route.path)) return "";
  const auto texts = ParseTexts(request.body);
  if (!texts) return "";
  std::string object;
  for (const std::string_view name : {"do", "name", "user", "role", "access", "keyspace"}) {
    const auto found = texts->find(name);
    if (found == texts->end() || found->second.empty()) continue;
    object += fmt::format("{}{}={}", object.empty() ? "" : " ", name, found->second);
  }
  return object;
}

}  // namespace

// Streams, groups and queues are keys of the keyspace `streams`.
Status Call::PermitOnStreams(access::Access access, std::string_view type,
                             std::string_view key) const {
  if (!user) return Ok();
  if (const access::Rights* const rights = parts.access->RightsOf(*user)) {
    bool allowed = rights->AllowsKey(access, keyspace::kStreamKeyspace, key);
    // A change feed's topic can only be read, with the permission on the keyspace that it follows.
    if (const std::string_view followed = node::KeyspaceOfChanges(key); !followed.empty())
      allowed = access == access::kRead && access::MayFollowChanges(*rights, followed);
    if (type == "keyspace") allowed = rights->AllowsAll(access, key);
    if (allowed || rights->administers()) return Ok();
  }
  return Fail(ErrorCode::kPermissionDenied, access::LacksPermission(user->user, access, type, key));
}

// A stream's metadata belongs to it. Other system streams, such as the indexes, can show any
// stream, so they need the whole keyspace.
Status Call::PermitOnEvents(access::Access access, std::string_view stream) const {
  if (!user) return Ok();
  if (stream.starts_with("$$")) stream.remove_prefix(2);
  const bool all = stream.empty() || stream.starts_with('$');
  if (const access::Rights* const rights = parts.access->RightsOf(*user)) {
    const bool allowed =
        all ? rights->AllowsAll(access, name()) : rights->AllowsKey(access, name(), stream);
    if (allowed || rights->administers()) return Ok();
  }
  return Fail(ErrorCode::kPermissionDenied,
              access::LacksPermission(user->user, access, all ? "keyspace" : "stream",
                                      all ? std::string_view(name()) : stream));
}

const access::Rights* Call::rights() const {
  static const access::Rights kNoRights;
  if (parts.access == nullptr || !parts.access->on()) return nullptr;
  const access::Rights* const found = user ? parts.access->RightsOf(*user) : nullptr;
  return found == nullptr ? &kNoRights : found;
}

Status Call::PermitReading(const access::Range& keys) const {
  const access::Rights* const held = rights();
  if (held == nullptr || held->administers() ||
      held->AllowsRange(access::kRead, name(), keys.begin, keys.end))
    return Ok();
  return Fail(ErrorCode::kPermissionDenied,
              access::LacksPermission(user ? user->user : "", access::kRead, name() + " keys",
                                      ToText(keys)));
}

// The data directory's owner, who has no user, and a keyspace's administrator can both back it up.
bool Call::MayQuote(std::string_view keyspace) const {
  const access::Rights* const held = rights();
  return held == nullptr || is_owner || held->administers() ||
         held->AllowsAll(access::kAdmin, keyspace) || held->AllowsAll(access::kRead, keyspace);
}

bool Call::BypassesPolicies(std::string_view keyspace) const {
  const access::Rights* const held = rights();
  return held == nullptr || is_owner || held->BypassesPolicies(keyspace);
}

Borders Call::BordersOf(std::string_view keyspace) const {
  if (!MayQuote(keyspace) || Query("redact") == "1") return Borders::kHidden;
  const access::Rights* const held = rights();
  if (held == nullptr || is_owner || held->AllowsAll(access::kAdmin, keyspace))
    return Borders::kShown;
  // A key of SQL's or of a view's state can quote a row that this reader may not see.
  const auto is_internal = [](const placement::Shard& shard) {
    return !shard.begin.empty() && shard.begin < node::kAfterSqlKeys;
  };
  const placement::ClusterMapPtr map = parts.control->map();
  const placement::Keyspace* const found = map->Find(keyspace);
  return found == nullptr || std::ranges::any_of(found->shards, is_internal) ? Borders::kHidden
                                                                             : Borders::kShown;
}

std::uint64_t Call::UsersRevision() const {
  return parts.access == nullptr ? 0 : parts.access->users().revision;
}

runtime::Task<void> AdminDoor::KeepOwner() {
  const auto& listen = node_.config().listen;
  const auto admin = listen.find("admin");
  if (admin == listen.end()) co_return;
  for (;;) {
    if (node_.users().users()->enabled) scope_.Spawn(owner_.Keep(admin->second));
    co_await node_.users().changed().Wait();
  }
}

Status AdminDoor::CheckMayChange(const Call& call) const {
  COT_TRY(CheckOrigin(call));
  if (parts_.access != nullptr && parts_.access->on()) return Ok();  // the user was authorized
  const runtime::Address address = node::AddressOf(node_.config().listen, "admin");
  const security::Config& security = node_.config().security;
  const bool open = security.AnswersStrangers(address.host, /*nodes=*/false);
  if (node_.config().demo || security.insecure || !open) return Ok();
  return Fail(ErrorCode::kPermissionDenied,
              fmt::format("Changes need a loopback address, a client certificate or "
                          "authentication, and the admin listener at {} is open to anyone.",
                          ToText(address)));
}

runtime::Task<std::optional<net::HttpResponse>> AdminDoor::Authorize(const Route* route, Call* call,
                                                                     std::string* user) {
  using enum Permission::Scope;
  node::AccessControl& access = *parts_.access;
  const net::HttpRequest& request = call->request;
  Permission::Scope scope = route->permission.scope;
  if (scope == kMonitoring) scope = access.users().closed_metrics ? kUser : kNone;
  if (scope == kNone) co_return std::nullopt;
  const std::string_view credentials = call->Header("authorization");
  if (credentials.starts_with(kBearer) && owner_.Is(credentials.substr(kBearer.size()))) {
    *user = kOwner;
    call->is_owner = true;
    const bool for_owner = (route->flags & Route::kForOwner) != 0;
    if (for_owner || (IsRead(request) && scope == kUser)) co_return std::nullopt;
    co_return Refuse(ErrorCode::kPermissionDenied,
                     "Who has the data directory may look at this node, and save what it has; the "
                     "rest is for users.");
  }
  auto identity =
      co_await logins_->Identify(std::string(credentials), request.certificate, request.client);
  if (!identity) {
    net::HttpResponse response = Refuse(identity.error());
    if (identity.error().code == ErrorCode::kPermissionDenied) {
      response.status = 401;
      // It would make the browser ask for a password itself.
      if (call->Header(kConsoleHeader).empty()) response.challenge = kChallenge;
    }
    co_return response;
  }
  *user = identity->user;
  call->user = std::move(*identity);
  // A node without a majority serves reads by the users that it last knew.
  const bool read_only = IsRead(request) || (route->flags & Route::kReadOnly) != 0;
  Status allowed = read_only ? Ok() : access.Current();
  if (allowed) allowed = CheckPermission(*route, *call);
  if (allowed && !LiftsLimits(*route, *call)) allowed = access.AdmitRequest(*call->user);
  if (allowed) co_return std::nullopt;
  co_return Refuse(allowed.error());
}

runtime::Task<net::HttpResponse> AdminDoor::DispatchAuthenticated(const Route* route, Call* call) {
  using enum Permission::Scope;
  std::string user;
  auto response = co_await Authorize(route, call, &user);
  bool refused = response.has_value();
  if (!refused) {
    const std::uint64_t permitted_by = call->UsersRevision();
    response = co_await Dispatch(route, call);
    const Permission::Scope scope = route->permission.scope;
    refused = response->status == 403 && (scope == kPerObject || scope == kStream);
    // A long poll must not return what was written after its permission ended.
    const bool polled = IsRead(call->request) && call->Query("wait_ms") && call->user;
    if (polled && call->UsersRevision() != permitted_by) {
      const Status allowed = CheckPermission(*route, *call);
      if (!allowed) response = Refuse(allowed.error());
      refused = refused || !allowed;
    }
  }
  const net::HttpRequest& request = call->request;
  const bool routine = IsRead(request) || (route->flags & Route::kRoutine) != 0;
  if (refused || (!routine && request.path != "/login")) {
    const std::string object = AuditedObject(*route, request);
    parts_.access->audit().Note({.door = "admin",
                                 .client = request.client,
                                 .user = user,
                                 .action = request.method + " " + request.path,
                                 .object = object,
                                 .outcome = response->status < 300 ? "ok" : response->body,
                                 .refused = refused});
  }
  co_return std::move(*response);
}

}  // namespace coterie::door::admin
