#include "door/consul/request.h"

#include <fmt/format.h>
#include <algorithm>
#include <utility>
#include "node/settings/setting_text.h"
#include "runtime/waits.h"

namespace coterie::door::consul {
namespace {

constexpr Duration kDefaultWait = std::chrono::minutes(5);
constexpr Duration kWaitMax = std::chrono::minutes(10);
constexpr std::size_t kBytesInOneTurn = 64u << 10;
constexpr std::size_t kResponseBytesMax = 64u << 20;

Result<Duration> DurationParameter(const Request& request, std::string_view name, Duration absent) {
  const std::string text = request.Get(name);
  const Result<Duration> duration =
      text.empty() || text == "0" ? absent : node::ParseDuration(text);
  if (!duration) return BadRequest(fmt::format("Invalid {} time", name));
  return *duration == Duration() ? absent : *duration;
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

Result<bool> Admits(const Request& request, const json::Value& response, const json::Object& item) {
  if (response.text().size() > kResponseBytesMax)
    return Fail(ErrorCode::kTooLarge, "The response would exceed 64 MiB.");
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

Task<Status> Request::Read(std::string topic, bool one_key) {
  mesh::Mirror& mirror = host.mesh->mirror();
  const bool stale = Has("stale") || Has("cached") || Has("max_stale");
  if (stale && Has("consistent"))
    co_return BadRequest("A read cannot be both stale and consistent.");
  COT_CO_ASSIGN(const std::uint64_t seen, Number("index"));
  COT_CO_ASSIGN(const Duration asked, DurationParameter(*this, "wait", kDefaultWait));
  COT_CO_ASSIGN(const Duration age_max, DurationParameter(*this, "max_stale", Duration::max()));
  // The jitter keeps clients that started together from returning together.
  const Duration wait = std::min(asked, kWaitMax);
  const Instant until =
      host.world.Now() + wait + Duration(host.world.random().Between(0, wait.count() / 16));
  // Even a stale read is never older than what the client has seen on another node.
  const auto must_sync = [&] {
    return !stale || !mirror.ready() || mirror.age() > age_max || seen > registry().index();
  };
  if (must_sync()) COT_CO_TRY(co_await host.mesh->Sync());
  std::uint64_t checked = seen;
  const auto has_changed = [&] {
    const Record* const record = one_key ? registry().Find(topic) : nullptr;
    index = record == nullptr ? registry().index() : record->modify_index();
    const std::uint64_t since = std::exchange(checked, registry().index());
    return record == nullptr ? registry().ChangedSince(since, topic)
                             : index > seen || seen > checked;
  };
  const Instant began = host.world.Now();
  while (!has_changed()) {
    if (host.world.Now() >= until) {
      index = seen;
      break;
    }
    co_await mirror.changed().WaitUntil(until);
  }
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  runtime::NoteLongPoll(waits, std::min(host.world.Now(), until) - began);
  if (!mirror.ready())
    co_return Fail(ErrorCode::kNoLeader, "The service registry is being loaded.");
  co_return Ok();
}

Task<Status> Request::ReadLocal() const {
  if (host.mesh->mirror().ready()) co_return Ok();
  co_return co_await host.mesh->Sync();
}

Task<Status> Request::ForEach(std::string prefix,
                              std::function<Status(const mesh::Record&)> visit) const {
  const auto range = registry().Scan(prefix);
  const std::vector<mesh::RecordPtr> records(range.begin(), range.end());
  std::size_t bytes = 0;
  for (const mesh::RecordPtr& record : records) {
    if (caller.MayRead(*record) && MatchesParameters(*this, *record)) COT_CO_TRY(visit(*record));
    bytes += record->entry().value().size() + 256;
    if (bytes < kBytesInOneTurn) continue;
    bytes = 0;
    co_await runtime::Yield(host.world.executor());
  }
  co_return Ok();
}

Status Request::Add(json::Array& list, const json::Object& item) const {
  COT_ASSIGN(const bool admitted, Admits(*this, list, item));
  if (admitted) list.Add(item);
  return Ok();
}

Status Request::Add(json::Object& map, const std::string& key, const json::Object& item) const {
  COT_ASSIGN(const bool admitted, Admits(*this, map, item));
  if (admitted) map.Add(key, item);
  return Ok();
}

Response Request::List(std::string prefix,
                       std::function<json::Object(const mesh::Record&)> render) const {
  json::Array list;
  const auto add = [&](const mesh::Record& record) { return Add(list, render(record)); };
  COT_CO_TRY(co_await ForEach(std::move(prefix), add));
  co_return JsonResponse(list);
}

}  // namespace coterie::door::consul
