#include <fmt/format.h>
#include <algorithm>
#include <utility>
#include <vector>
#include "check/log.h"
#include "json/writer.h"
#include "verify/protocols/admin_http.h"
#include "verify/protocols/event_connection.h"
#include "verify/workloads/log.h"

namespace coterie::verify {
namespace {

/// The scratch keyspace has no other events, so its global order is a log whose offsets are the
/// positions minus 1.
class EventHttpConnection final : public EventConnection {
 public:
  EventHttpConnection(const Target& to, std::size_t endpoint)
      : EventConnection(to), node_(to.endpoints[endpoint]) {}

 private:
  static std::int64_t GlobalOffset(const cli::Json& position) {
    return std::max<std::int64_t>(position.Int(), 0) - 1;
  }

  std::string Path(std::string_view operation) const {
    const auto& keyspace = target().keyspace;
    return fmt::format("/events/{}/{}", keyspace ? keyspace->name : "", operation);
  }

  json::Object WriteJson(std::span<const check::Action> sends) const {
    const check::Action& first = sends.front();
    std::string expected = "any";
    if (!first.positions.empty())
      expected =
          first.positions.front() == 0 ? "none" : std::to_string(first.positions.front() - 1);
    json::Array events;
    for (const check::Action& action : sends)
      events.Add({{"type", kVerifyEventType}, {"id", EventId(action)}, {"data", action.value}});
    return {{"stream", EventStreamName(target(), first.key)},
            {"expected", expected},
            {"events", events}};
  }

  Task<Status> Append(check::Call* call) override {
    std::vector<std::span<check::Action>> batches;
    json::Array writes;
    for (std::span<check::Action> left(call->actions); !left.empty();) {
      std::size_t size = 1;
      while (size < left.size() && left[size].key == left.front().key) ++size;
      batches.push_back(left.first(size));
      if (left.front().key != kGlobalLog) writes.Add(WriteJson(batches.back()));
      left = left.subspan(size);
    }
    net::HttpRequest request{
        .method = "POST", .path = Path("append"), .body = json::Object{{"writes", writes}}.text()};
    COT_CO_ASSIGN(const cli::Json response,
                  co_await CallAdminApi(&target(), node_, std::move(request)));
    if (response["revisions"].items().size() + 1 != batches.size())
      co_return FailUnknown(ErrorCode::kMalformed, "The response does not match the request.");
    for (std::size_t i = 0; i + 1 < batches.size(); ++i)
      COT_CO_TRY(PlaceSends(batches[i], response["revisions"][i].Int()));
    co_return PlaceSends(batches.back(), GlobalOffset(response["position"]));
  }

  Task<Status> Poll(check::Action* poll) override {
    const bool global = poll->key == kGlobalLog;
    net::HttpRequest request{.method = "GET",
                             .path = Path("read"),
                             .query = fmt::format("count={}&from={}", kEventPageSize,
                                                  poll->position.value_or(0) + (global ? 1 : 0))};
    if (!global) request.query += "&stream=" + EventStreamName(target(), poll->key);
    // A request that may wait is served from the node's own replica.
    if (poll->f == check::kLogPoll) request.query += "&wait_ms=1";
    COT_CO_ASSIGN(const cli::Json response,
                  co_await CallAdminApi(&target(), node_, std::move(request)));
    if (response["events"].kind() != cli::Json::Kind::kArray)
      co_return Fail(ErrorCode::kMalformed, "The response does not match the request.");
    for (const cli::Json& event : response["events"].items()) {
      COT_CO_TRY(AddEvent(*poll, global ? GlobalOffset(event["position"]) : event["revision"].Int(),
                          ParseLogValue(event["data"].ToText())));
    }
    if (response["more"].Bool()) poll->f = check::kLogPoll;
    co_return Ok();
  }

  const runtime::Address node_;
};

class EventHttpDriver final : public Driver {
 public:
  explicit EventHttpDriver(const Target& target) : target_(target) {}

  Task<Status> SetUp() override {
    for (std::size_t endpoint = 0; endpoint < target_.endpoints.size(); ++endpoint) {
      check::Call call{
          .actions = {
              {.f = std::string(check::kLogRead), .key = std::string(kGlobalLog), .position = 0}}};
      EventHttpConnection connection(target_, endpoint);
      COT_CO_TRY(co_await connection.Execute(&call));
    }
    co_return Ok();
  }

  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t endpoint,
                                                    std::size_t /*client*/) override {
    co_return std::make_unique<EventHttpConnection>(target_, endpoint);
  }

  Task<Status> TearDown() override { co_return Ok(); }  // the events go with the scratch keyspace

 private:
  const Target& target_;
};

}  // namespace

std::unique_ptr<Driver> NewEventHttpDriver(const Target& target) {
  return std::make_unique<EventHttpDriver>(target);
}

}  // namespace coterie::verify
