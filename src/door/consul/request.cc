#include "door/consul/request.h"

#include <fmt/format.h>
#include <algorithm>
#include <optional>
#include <utility>
#include "node/settings/setting_text.h"
#include "runtime/waits.h"

namespace coterie::door::consul {
namespace {

constexpr Duration kDefaultWait = std::chrono::minutes(5);
constexpr Duration kWaitMax = std::chrono::minutes(10);
constexpr Duration kRecheckInterval = 5s;
constexpr std::size_t kBytesInOneTurn = 64u << 10;
constexpr std::size_t kResponseBytesMax = 64u << 20;
// While it grows, as the body, and in the connection's buffer.
constexpr std::size_t kResponseCopies = 3;

Result<Duration> DurationParameter(const Request& request, std::string_view name, Duration absent) {
  const std::string text = request.Get(name);
  const Result<Duration> duration =
      text.empty() || text == "0" ? absent : node::ParseDuration(text);
  if (!duration) return BadRequest(fmt::format("Invalid {} time", name));
  return *duration == Duration() ? absent : *duration;
}

/// How old the registry may be for a read.
struct Freshness {
  bool stale = false;
  Duration wanted = Duration::max();     ///< beyond it, the node asks the leader
  Duration tolerated = Duration::max();  ///< if the leader is unreachable
};

Result<Freshness> FreshnessOf(const Request& request) {
  Freshness freshness;
  freshness.stale = request.Has("stale") || request.Has("cached") || request.Has("max_stale");
  if (freshness.stale && request.Has("consistent"))
    return BadRequest("A read cannot be both stale and consistent.");
  COT_ASSIGN(const Duration age_max, DurationParameter(request, "max_stale", Duration::max()));
  Duration if_error = Duration::zero();
  const std::string directives =
      request.Has("cached") ? user_text::Lowercase(request.Header("cache-control")) : "";
  for (std::string_view rest = directives; !rest.empty();) {
    std::string_view value = user_text::Trimmed(text::Cut(rest, ','));
    const std::string_view name = text::Cut(value, '=');
    if (name == "must-revalidate") freshness.wanted = Duration::zero();
    if (name != "max-age" && name != "stale-if-error") continue;
    const auto seconds = text::ParseUnsigned(value);
    if (!seconds) return BadRequest("Invalid Cache-Control header.");
    const Duration age =
        1s * static_cast<std::int64_t>(std::min<std::uint64_t>(*seconds, UINT32_MAX));
    if (name == "max-age") {
      freshness.wanted = std::min(freshness.wanted, age);
    } else {
      if_error = age;
    }
  }
  freshness.tolerated = std::min(age_max, std::max(freshness.wanted, if_error));
  freshness.wanted = std::min(age_max, freshness.wanted);
  return freshness;
}

Task<Status> Refresh(mesh::ControlPlane* plane, Freshness freshness) {
  if (plane->mirror().age() <= freshness.wanted) co_return Ok();
  Status synced = co_await plane->Sync();
  if (plane->mirror().age() <= freshness.tolerated) co_return Ok();
  co_return synced;
}

/// Returns when the subscription is notified, or at `until`. The holder of a lock learns of its
/// loss only by its blocking query, so that must not stay silent on a node that hears of no
/// changes.
Task<Status> AwaitChange(Request* request, mesh::Subscription* subscription, Freshness freshness,
                         Instant until) {
  mesh::ControlPlane& plane = *request->host.mesh;
  const Duration silence_max = freshness.stale
                                   ? std::max(freshness.tolerated, mesh::kRegistryTimeout)
                                   : mesh::kRegistryTimeout;
  if (plane.mirror().age() >= silence_max)
    co_return Fail(ErrorCode::kNoLeader, "The service registry is unreachable from this node.");
  // The control plane reports a mirror that lags, but not a token that expires.
  const bool rechecks = request->host.access.on() || !plane.mirror().shard();
  const Instant wake = rechecks ? std::min(until, plane.world().Now() + kRecheckInterval) : until;
  const std::uint64_t index = plane.registry().index();
  const bool notified = co_await subscription->wake().WaitUntil(wake);
  plane.world().metrics().counter(Metric::kWakeups, {"consul"}).Add();
  if (notified && index != plane.registry().index()) co_return Ok();
  // Without a keyspace, the mirror has no age.
  if (!freshness.stale && !plane.mirror().shard()) COT_CO_TRY(co_await plane.Sync());
  co_return co_await request->Authenticate();
}

bool MatchesParameters(const Request& request, const mesh::Record& record) {
  if (!record.has_instance() && !record.has_host()) return true;
  return std::ranges::all_of(request.query, [&](const auto& parameter) {
    if (parameter.first != "tag" && parameter.first != "node-meta") return true;
    const mesh::Endpoint endpoint = record.has_host() ? mesh::Endpoint{&record, &record}
                                                      : request.registry().EndpointOf(record);
    std::string_view value = parameter.second;
    if (parameter.first == "tag")
      return record.has_host() || value.empty() || endpoint.HasTag(value);
    const std::string_view name = text::Cut(value, ':');
    return mesh::LabelOf(endpoint.host->host().meta(), name) == value;
  });
}

/// A guess at its size as JSON.
std::size_t RenderedBytes(const mesh::Record& record, bool with_value) {
  if (!record.has_entry()) return 1024;
  return 128 + record.key().size() + (with_value ? record.entry().value().size() / 3 * 4 : 0);
}

Result<bool> Admits(Request& request, const json::Value& response, const json::Object& item) {
  if (response.text().size() > kResponseBytesMax)
    return Fail(ErrorCode::kTooLarge, "The response would exceed 64 MiB.");
  const std::size_t bytes = kResponseCopies * (response.text().size() + item.text().size());
  if (bytes > request.memory.bytes() && !request.memory.TryGrow(bytes - request.memory.bytes())) {
    request.lacks_memory = true;
    return request.memory.Refuse();
  }
  return request.filter ? request.filter(item.text()) : true;
}

}  // namespace

net::HttpResponse JsonResponse(const json::Value& body, int status) {
  return {.status = status, .content_type = "application/json", .body = body.text()};
}

std::string Request::Get(std::string_view parameter) const {
  return Has(parameter) ? query.lower_bound(parameter)->second : "";
}

Result<std::uint64_t> Request::Number(std::string_view parameter) const {
  const std::string text = Get(parameter);
  if (const auto number = text::ParseUnsigned(text); number || text.empty())
    return number.value_or(0);
  return BadRequest(fmt::format("Invalid {}", parameter));
}

Result<bool> Request::Flag(std::string_view parameter) const {
  if (Get(parameter).empty()) return Has(parameter);
  if (const auto flag = node::ParseBool(Get(parameter))) return *flag;
  return BadRequest(fmt::format("Invalid value for ?{}", parameter));
}

std::string Request::Header(std::string_view header) const {
  std::string found;
  for (const auto& [key, value] : http.headers) {
    if (key == header) found = value;
  }
  return found;
}

Task<Status> Request::Authenticate() {
  if (!host.access.on()) co_return Ok();
  const std::string token = Get("token").empty() ? Header("x-consul-token") : Get("token");
  std::string authorization = token.empty() ? Header("authorization") : "Bearer " + token;
  const bool by_token = authorization.starts_with("Bearer ");
  Result<node::Identity> identity =
      co_await logins.Identify(std::move(authorization), http.certificate, http.client);
  // By these words, clients tell a token that must be replaced from one that lacks a permission.
  if (!identity && by_token)
    co_return Fail(ErrorCode::kPermissionDenied, "ACL not found: " + identity.error().message);
  COT_CO_ASSIGN(caller.identity, std::move(identity));
  co_return Ok();
}

Task<Status> Request::Read(std::string topic, bool one_key) {
  mesh::Mirror& mirror = host.mesh->mirror();
  COT_CO_ASSIGN(const Freshness freshness, FreshnessOf(*this));
  COT_CO_ASSIGN(const std::uint64_t seen, Number("index"));
  COT_CO_ASSIGN(const Duration asked, DurationParameter(*this, "wait", kDefaultWait));
  // The jitter keeps clients that started together from returning together.
  const Duration wait = std::min(asked, kWaitMax);
  const Instant until =
      host.world.Now() + wait + Duration(host.world.random().Between(0, wait.count() / 16));
  // Even a stale read is never older than what the client has seen on another node.
  if (!freshness.stale || !mirror.ready() || seen > registry().index()) {
    COT_CO_TRY(co_await host.mesh->Sync());
  } else {
    COT_CO_TRY(co_await Refresh(host.mesh, freshness));
  }
  std::uint64_t checked = seen;
  const auto has_changed = [&] {
    const Record* const record = one_key ? registry().Find(topic) : nullptr;
    index = record == nullptr ? registry().index() : record->modify_index();
    const std::uint64_t since = std::exchange(checked, registry().index());
    return record == nullptr ? registry().ChangedSince(since, topic)
                             : index > seen || seen > checked;
  };
  const Instant began = host.world.Now();
  Status waited;
  std::optional<mesh::Subscription> subscription;
  while (waited && !has_changed()) {
    if (host.world.Now() >= until) {
      index = seen;
      break;
    }
    if (!subscription) {
      subscription.emplace(mirror.subscriptions());
      one_key ? subscription->AddTopic(topic) : subscription->AddPrefix(topic);
      net::ReleaseWhileWaiting(http.memory);
    }
    waited = co_await AwaitChange(this, &*subscription, freshness, until);
    // The registry's log may not reach back to the last check any more.
    if (!subscription->TakeChanged()) checked = registry().index();
  }
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  runtime::NoteLongPoll(waits, std::min(host.world.Now(), until) - began);
  COT_CO_TRY(waited);
  if (seen != 0) {
    COT_CO_TRY(co_await Refresh(host.mesh, freshness));
    // A user who has lost the login meanwhile must get an error, and not an empty list.
    COT_CO_TRY(co_await Authenticate());
  }
  if (!mirror.ready())
    co_return Fail(ErrorCode::kNoLeader, "The service registry is being loaded.");
  co_return Ok();
}

Task<Status> Request::ReadLocal() const {
  if (host.mesh->mirror().ready()) co_return Ok();
  co_return co_await host.mesh->Sync();
}

Task<Status> Request::ReserveResponse(std::size_t bytes) {
  // One change can end many blocking queries at once.
  if (Has("index")) co_await host.world.memory().messages().Pace(host.world.executor(), bytes);
  Status reserved = co_await memory.Grow(kResponseCopies * std::min(bytes, kResponseBytesMax),
                                         host.world.Now() + mesh::kRegistryTimeout);
  lacks_memory = !reserved;
  co_return reserved;
}

Task<Status> Request::ForEach(std::string prefix,
                              std::function<Status(const mesh::Record&)> visit) {
  const auto range = registry().Scan(prefix);
  std::vector<mesh::RecordPtr> records(range.begin(), range.end());
  // Without coordinates, all that is known is that a node is nearest to itself.
  if (const std::string nearest = Get("near"); !nearest.empty()) {
    const std::string key = mesh::HostKey(nearest == "_agent" ? agent.name() : nearest);
    const auto near = [&key](const mesh::RecordPtr& one) { return one->key().starts_with(key); };
    const auto first = std::ranges::find_if(records, near);  // the records are in key order
    std::rotate(records.begin(), first, std::find_if_not(first, records.end(), near));
  }
  std::size_t bytes = 0;
  const bool with_values = !Has("keys");
  for (const mesh::RecordPtr& record : records) bytes += RenderedBytes(*record, with_values);
  COT_CO_TRY(co_await ReserveResponse(std::exchange(bytes, 0)));
  for (const mesh::RecordPtr& record : records) {
    if (caller.MayRead(*record) && MatchesParameters(*this, *record)) COT_CO_TRY(visit(*record));
    bytes += record->entry().value().size() + 256;
    if (bytes < kBytesInOneTurn) continue;
    bytes = 0;
    co_await runtime::Yield(host.world.executor());
  }
  co_return Ok();
}

Status Request::Add(json::Array& list, const json::Object& item) {
  COT_ASSIGN(const bool admitted, Admits(*this, list, item));
  if (admitted) list.Add(item);
  return Ok();
}

Status Request::Add(json::Object& map, const std::string& key, const json::Object& item) {
  COT_ASSIGN(const bool admitted, Admits(*this, map, item));
  if (admitted) map.Add(key, item);
  return Ok();
}

Response Request::List(std::string prefix,
                       std::function<json::Object(const mesh::Record&)> render) {
  json::Array list;
  const auto add = [&](const mesh::Record& record) { return Add(list, render(record)); };
  COT_CO_TRY(co_await ForEach(std::move(prefix), add));
  co_return JsonResponse(list);
}

}  // namespace coterie::door::consul
