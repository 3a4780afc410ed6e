// Who may ask for what, while users are asked for: every request passes here first.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "access/denial.h"
#include "door/admin/admin_door.h"
#include "door/admin/cluster_json.h"
#include "door/admin/query.h"
#include "door/admin/reply.h"
#include "node/access/logins.h"

namespace coterie::door::admin {
namespace {

constexpr std::string_view kChallenge = "Basic realm=\"coterie\", charset=\"UTF-8\"";
constexpr std::string_view kBearer = "Bearer ";
constexpr std::string_view kOwner = "(owner of the data directory)";

struct Needed {
  enum class What : std::uint8_t {
    kNothing,
    kUser,
    kPerObject,  ///< any user; the handler checks the permission on each object that it touches
    kKeyspace,
    kCluster
  };
  What what = What::kCluster;
  access::Access access = access::kAdmin;
  std::string_view keyspace = {};
  access::Access also = access;
};

/// Names the missing permission. `rights` is null for a user who may not use this API at all.
std::string DenialOf(std::string_view user, const Needed& needed, const access::Rights* rights) {
  if (rights == nullptr) {
    return fmt::format("User '{}' was removed, or is restricted to Redis by ACL rules.", user);
  }
  if (needed.what != Needed::What::kKeyspace) {
    return fmt::format("User '{}' lacks admin permission on the cluster.", user);
  }
  const bool has_first = rights->AllowsAll(needed.access, needed.keyspace);
  return access::LacksPermission(user, has_first ? needed.also : needed.access, "keyspace",
                                 needed.keyspace);
}

bool IsRead(const net::HttpRequest& request) {
  return request.method == "GET" || request.method == "HEAD";
}

Needed NeededFor(const net::HttpRequest& request, bool closed_metrics) {
  using enum Needed::What;
  constexpr std::string_view kKeyspaces = "/keyspaces/";
  const std::string_view path = request.path;
  const bool reads = IsRead(request);
  if (path == "/login") return {kNothing};
  if (path == "/token") return {kUser};
  if (path == "/healthz" || path == "/metrics") return {closed_metrics ? kUser : kNothing};
  if (constexpr std::string_view kEvents = "/events/"; path.starts_with(kEvents)) {
    const std::string_view rest = path.substr(kEvents.size());
    const std::string_view name = rest.substr(0, rest.find('/'));
    const std::string_view what = rest.substr(name.size());
    if (what == "/append" || what == "/end" || what == "/read" || what == "/follow")
      return {kPerObject};
    if (rest.ends_with("/encrypt")) return {kKeyspace, access::kAdmin, name};
    return {kKeyspace, reads ? access::kRead : access::kWrite, name};
  }
  if (constexpr std::string_view kViews = "/views/"; reads && path.starts_with(kViews)) {
    const std::string_view rest = path.substr(kViews.size());
    return {kKeyspace, access::kRead, rest.substr(0, rest.find('/'))};
  }
  if (path == "/streams" || path.starts_with("/streams/") || path == "/groups" ||
      path.starts_with("/groups/") || path.starts_with("/queues/")) {
    return {kPerObject};
  }
  if (path.starts_with(kKeyspaces)) {
    const std::string_view rest = path.substr(kKeyspaces.size());
    const std::string_view name = rest.substr(0, rest.find('/'));
    // Who may ask there is known by its signature, to the replicas.
    if (rest.ends_with("/bft")) return {kUser};
    if (rest.ends_with("/txn") || rest.ends_with("/remove"))
      return {kKeyspace, access::kWrite, name, access::kRead};
    // Who may write there may have sagas do so, and work for them; what they do, others decide.
    const std::string_view what = rest.substr(std::min(name.size() + 1, rest.size()));
    const bool sagas =
        what == "sagas" || what.starts_with("sagas/") || what.starts_with("saga-tasks");
    if (sagas && !reads) return {kKeyspace, access::kWrite, name, access::kRead};
    // Grants that are kept apply to a keyspace that is yet to be created.
    if (!reads && Parameter(request.query, "keep_grants")) return {kCluster};
    if (!reads) return {kKeyspace, access::kAdmin, name};
    // These tell of what is in it.
    const bool tells = rest.ends_with("/conflicts") || rest.ends_with("/lost") ||
                       rest.ends_with("/heat") || what == "feed" || what == "follow" ||
                       rest.substr(name.size()).starts_with("/transactions") || sagas;
    return tells ? Needed{kKeyspace, access::kRead, name} : Needed{kUser};
  }
  if (reads &&
      (path == "/status" || path == "/nodes" || path == "/keyspaces" || path == "/settings")) {
    return {kUser};
  }
  return {kCluster};
}

bool IsBackup(const net::HttpRequest& request) {
  return request.path.starts_with("/keyspaces/") && request.path.ends_with("/backup");
}
/// All users, as a backup takes them.
bool IsCopyOfUsers(const net::HttpRequest& request) {
  if (request.path != "/users" || IsRead(request)) return false;
  const auto texts = ParseTexts(request.body);
  return texts && texts->contains("do") && texts->find("do")->second == "copy";
}

/// Whether it changes nothing, here or elsewhere: then it is enough to know who was a user.
bool OnlyLooks(const net::HttpRequest& request) {
  return IsRead(request) || IsBackup(request) || IsCopyOfUsers(request);
}

/// What `status`, `doctor` and `recover` ask: how this node is, and what lies in its data
/// directory.
bool IsForOwner(const net::HttpRequest& request, Needed::What needed) {
  if (IsBackup(request))
    return Parameter(request.query, "alone") || Parameter(request.query, "cut");
  if (request.path == "/users" || request.path == "/audit" || request.path == "/log")
    return OnlyLooks(request);
  return IsRead(request) && needed == Needed::What::kUser;
}

std::string_view HeaderOf(const net::HttpRequest& request, std::string_view wanted) {
  const auto found =
      std::ranges::find(request.headers, wanted, &std::pair<std::string, std::string>::first);
  return found == request.headers.end() ? std::string_view() : found->second;
}

}  // namespace

runtime::Task<void> AdminDoor::KeepOwner() {
  const auto& listen = node_.config().listen;
  const auto admin = listen.find("admin");
  if (admin == listen.end()) co_return;
  for (;;) {
    if (node_.users().users()->enabled) scope_.Spawn(owner_.Keep(admin->second));
    co_await node_.users().changed().Wait();
  }
}

runtime::Task<Result<node::Identity>> AdminDoor::Identify(const net::HttpRequest* request) {
  return logins_->Identify(std::string(HeaderOf(*request, "authorization")), request->certificate,
                           request->client);
}

runtime::Task<Result<std::optional<node::Identity>>> AdminDoor::AuthenticatedUser(
    const net::HttpRequest* request) {
  if (parts_.access == nullptr || !parts_.access->on()) co_return std::nullopt;
  COT_CO_ASSIGN(node::Identity identity, co_await Identify(request));
  co_return identity;
}

runtime::Task<std::optional<net::HttpResponse>> AdminDoor::Refusal(const net::HttpRequest* request,
                                                                   std::string* user) {
  node::AccessControl& access = *parts_.access;
  const Needed needed = NeededFor(*request, access.users().closed_metrics);
  if (needed.what == Needed::What::kNothing) co_return std::nullopt;
  const std::string_view shown = HeaderOf(*request, "authorization");
  if (shown.starts_with(kBearer) && owner_.Is(shown.substr(kBearer.size()))) {
    *user = kOwner;
    if (IsForOwner(*request, needed.what)) co_return std::nullopt;
    co_return Refuse(ErrorCode::kPermissionDenied,
                     "Who has the data directory may look at this node, and save what it has; the "
                     "rest is for users.");
  }
  auto identity = co_await Identify(request);
  if (!identity) {
    net::HttpResponse answer = Refuse(identity.error());
    if (identity.error().code == ErrorCode::kPermissionDenied) {
      answer.status = 401;
      answer.challenge = kChallenge;
    }
    co_return answer;
  }
  *user = identity->user;
  if (const Status current = access.Current(); !current && !OnlyLooks(*request)) {
    co_return Refuse(current.error());
  }
  const access::Rights* const rights = access.RightsOf(*identity);
  const bool here = rights != nullptr && access.RedisRulesOf(*identity).empty();
  const bool may = here && (needed.what == Needed::What::kUser ||
                            needed.what == Needed::What::kPerObject || rights->administers() ||
                            (needed.what == Needed::What::kKeyspace &&
                             rights->AllowsAll(needed.access, needed.keyspace) &&
                             rights->AllowsAll(needed.also, needed.keyspace)));
  if (may) co_return std::nullopt;
  co_return Refuse(ErrorCode::kPermissionDenied,
                   DenialOf(identity->user, needed, here ? rights : nullptr));
}

runtime::Task<net::HttpResponse> AdminDoor::ServeUser(net::HttpRequest request) {
  std::string user;
  auto refusal = co_await Refusal(&request, &user);
  const std::string action = request.method + " " + request.path;
  const std::string client = request.client;
  const bool noted = !IsRead(request) && request.path != "/login";
  const bool per_object = NeededFor(request, false).what == Needed::What::kPerObject;
  bool refused = refusal.has_value();
  if (!refused) {
    refusal = co_await Serve(std::move(request));
    refused = per_object && refusal->status == 403;
  }
  if (!refused && !noted) co_return std::move(*refusal);
  parts_.access->audit().Note({.door = "admin",
                               .client = client,
                               .user = user,
                               .action = action,
                               .object = "",
                               .outcome = refusal->status < 300 ? "ok" : refusal->body,
                               .refused = refused});
  co_return std::move(*refusal);
}

}  // namespace coterie::door::admin
