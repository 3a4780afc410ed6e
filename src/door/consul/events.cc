// /v1/event. Events are records of the registry, so all nodes have them in the same order.
#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "door/consul/request.h"
#include "mesh/queries.h"
#include "security/scram.h"

namespace coterie::door::consul {
namespace {

constexpr std::size_t kEventBytesMax = std::size_t{9} << 10U;

bool ConcernsAgent(const Request& request, const mesh::Event& event) {
  const auto matcher = [](const std::string& filter) {
    return [pattern = mesh::CompilePattern(filter)](const std::string& text) {
      return pattern != nullptr && RE2::PartialMatch(text, *pattern);
    };
  };
  if (!event.node_filter().empty() && !matcher(event.node_filter())(request.agent.name()))
    return false;
  if (event.service_filter().empty()) return true;
  const auto is_service = matcher(event.service_filter());
  const auto is_tag = matcher(event.tag_filter());
  // Consul's agents match the instance's ID, which is the service's name by default.
  return std::ranges::any_of(
      request.registry().Scan(mesh::HostKey(request.agent.name())),
      [&](const mesh::RecordPtr& one) {
        return one->has_instance() && is_service(one->instance().id()) &&
               (event.tag_filter().empty() ||
                std::ranges::any_of(one->instance().tags(), std::cref(is_tag)));
      });
}

/// Also sets the index. Clients compute it from each event's ID, to find the last that they saw.
Response RenderEvents(Request* request) {
  const auto range = request->registry().Scan(mesh::kEvents);
  const std::vector<mesh::RecordPtr> records(range.begin(), range.end());
  const std::string name = request->Get("name");
  json::Array list;
  request->index = 1;
  for (const mesh::RecordPtr& record : records) {
    const mesh::Event& event = record->event();
    if ((!name.empty() && name != event.name()) || !request->caller.MayRead(*record)) continue;
    co_await runtime::Yield(request->host.world.executor());
    if (!ConcernsAgent(*request, event)) continue;
    COT_CO_TRY(request->Add(list, EventJson(event, record->create_index())));
    std::string_view id = event.id();
    request->index = GetBigEndian64(id).value_or(0);
    request->index ^= GetBigEndian64(id).value_or(0);
  }
  co_return JsonResponse(list);
}

}  // namespace

Response FireEvent(Request* request) {
  if (request->name.size() + request->http.body.size() > kEventBytesMax)
    co_return Fail(ErrorCode::kTooLarge,
                   "The name and payload of an event may have at most 9 KiB.");
  for (const char* const filter : {"node", "service", "tag"}) {
    if (mesh::CompilePattern(request->Get(filter)) == nullptr)
      co_return BadRequest(fmt::format("Invalid {} filter", filter));
  }
  mesh::Command command;
  mesh::Event& event = *command.mutable_event();
  event.set_id(security::RandomBytes(16));
  event.set_name(request->name);
  event.set_payload(request->http.body);
  event.set_node_filter(request->Get("node"));
  event.set_service_filter(request->Get("service"));
  event.set_tag_filter(request->Get("tag"));
  if (!event.tag_filter().empty() && event.service_filter().empty())
    co_return BadRequest("Cannot provide tag filter without service filter");
  COT_CO_TRY(co_await request->Execute(command));
  co_return JsonResponse(EventJson(event, 0));
}

Response ListEvents(Request* request) {
  COT_CO_ASSIGN(const std::uint64_t seen, request->Number("index"));
  request->query.erase("index");
  COT_CO_TRY(co_await request->Read(mesh::kEvents));
  request->query.emplace("index", std::to_string(request->registry().index()));
  if (auto listed = co_await RenderEvents(request); !listed || request->index != seen)
    co_return listed;
  request->memory.Resize(0);
  COT_CO_TRY(co_await request->Read(mesh::kEvents));
  co_return co_await RenderEvents(request);
}

}  // namespace coterie::door::consul
