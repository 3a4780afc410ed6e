// Diagnostics: slow requests, circuit breakers and the recent log.

#include <chrono>

#include "door/admin/call.h"
#include "net/outgoing.h"
#include "runtime/real/recent_log.h"

namespace coterie::door::admin {
namespace {

using runtime::Waits;

json::Value MillisJson(Duration duration) {
  return json::Value::Fixed(std::chrono::duration<double, std::milli>(duration).count(), 3);
}

json::Object OperationJson(const runtime::SlowOperation& operation) {
  json::Object waited;
  for (std::size_t i = 1; i < Waits::kKinds; ++i) {
    const auto what = static_cast<Waits::For>(i);
    const Duration spent = operation.waits.SpentOn(what);
    if (spent != Duration::zero()) waited.Add(NameOf(what), MillisJson(spent));
  }
  return {{"id", operation.id},
          {"at_ms", operation.at_ms},
          {"door", operation.door},
          {"request", json::ArrayOf(operation.words)},
          {"took_ms", MillisJson(operation.took)},
          {"waited_ms", waited},
          {"outcome", operation.outcome},
          {"client", operation.client},
          {"trace", operation.trace}};
}

}  // namespace

AsyncResponse GetSlow(Call* call) {
  const runtime::SlowOperations& slow = call->node.world().slow();
  json::Array list;
  for (auto one = slow.kept().rbegin(); one != slow.kept().rend(); ++one)
    list.Add(OperationJson(*one));
  co_return JsonReply({{"slow_ms", MillisJson(slow.threshold())}, {"operations", list}});
}

AsyncResponse GetBreakers(Call* call) {
  json::Array list;
  for (const net::Outgoing::Breaker& one : call->parts.outgoing->breakers()) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(one.left).count();
    list.Add({{"service", one.service},
              {"state", ToText(one.state)},
              {"left_ms", left},
              {"calls", one.calls},
              {"failures", one.failures},
              {"refused", one.refused},
              {"under_way", one.under_way}});
  }
  co_return JsonReply({{"breakers", list}});
}

AsyncResponse GetLog(Call* /*call*/) { co_return net::HttpResponse{.body = runtime::RecentLog()}; }

}  // namespace coterie::door::admin
