// Consumers that share a stream record by record, as JSON.
#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "door/admin/call.h"
#include "door/common/record_json.h"
#include "model/streams/in_order.h"
#include "node/kind/queues.h"

namespace coterie::door::admin {

using node::Queues;

namespace {

constexpr std::uint64_t kQueueWaitMaxMs = 5000;
constexpr std::uint64_t kLockMaxMs = 12ull * 60 * 60 * 1000;
constexpr std::size_t kSettledMax = 1000;

struct SettleAction {
  std::string_view word;
  Queues::Do what;
};
constexpr std::array kSettleActions = {
    SettleAction{"accept", Queues::Do::kAccept}, SettleAction{"release", Queues::Do::kRelease},
    SettleAction{"reject", Queues::Do::kReject}, SettleAction{"renew", Queues::Do::kRenew}};

net::HttpResponse MessagesReply(const std::vector<Queues::Message>& messages) {
  json::Array list;
  for (const Queues::Message& message : messages) {
    json::Value record;
    if (const auto head = streams::ReadHead(message.record)) {
      streams::RecordReader reader(message.record);
      const auto one = reader.Next();
      if (one) record = json::Value::Raw(RecordJson(*head, *one).value_or(""));
    }
    list.Add({{"partition", message.partition},
              {"offset", message.offset},
              {"receipt", message.receipt},
              {"deliveries", message.deliveries},
              {"reason", message.reason},
              {"record", record}});
  }
  return JsonReply({{"messages", list}});
}

Status SetSettlementMember(std::string_view name, const simdjson::dom::element& value,
                           Queues::Settlement& out) {
  std::string_view text;
  std::uint64_t number = 0;
  if (name == "do" || name == "reason") {
    if (value.get(text) != simdjson::SUCCESS) return Bad("'do' and 'reason' are texts.");
    if (name == "reason") {
      out.reason = text;
      return Ok();
    }
    const auto* const word = std::ranges::find(kSettleActions, text, &SettleAction::word);
    if (word == kSettleActions.end()) return Bad("'do' is accept, release, reject or renew.");
    out.what = word->what;
    return Ok();
  }
  if (value.get(number) != simdjson::SUCCESS) return Bad(fmt::format("'{:.64}': no number", name));
  if (name == "partition") {
    out.partition = static_cast<std::uint32_t>(number);
  } else if (name == "offset") {
    out.offset = static_cast<std::int64_t>(number);
  } else if (name == "receipt") {
    out.receipt = number;
  } else if (name == "ms" && number <= kLockMaxMs) {
    out.time = std::chrono::milliseconds(number);
  } else {
    return Bad(
        "A message is settled by 'partition', 'offset', 'receipt' and 'do', with 'ms' (up "
        "to 12 hours) and 'reason'.");
  }
  return Ok();
}

Result<std::vector<Queues::Settlement>> ParseSettlements(std::string_view body) {
  simdjson::dom::parser parser;
  simdjson::dom::object members;
  simdjson::dom::array list;
  if (parser.parse(body.data(), body.size()).get(members) != simdjson::SUCCESS ||
      members["messages"].get(list) != simdjson::SUCCESS) {
    return Bad("The body must be a JSON object with 'messages'.");
  }
  std::vector<Queues::Settlement> all;
  for (const simdjson::dom::element one : list) {
    simdjson::dom::object parts;
    if (one.get(parts) != simdjson::SUCCESS) return Bad("A message must be a JSON object.");
    if (all.size() == kSettledMax) return Bad("There are more than 1000 messages.");
    Queues::Settlement& settlement = all.emplace_back();
    for (const auto& [name, value] : parts) COT_TRY(SetSettlementMember(name, value, settlement));
  }
  return all;
}

/// The default queue belongs to its stream. Any other is a Kafka share group, with its own grants.
Result<Queues::Queue> PermittedQueue(const Call& call, const std::string& name) {
  if (name != (streams::IsInOrder(call.name()) ? "default.fifo" : "default")) {
    COT_TRY(call.PermitOnStreams(access::kRead, "queue", name));
  }
  return Queues::Queue{call.name(), name};
}

/// The queue in the path.
Result<Queues::Queue> PermittedQueue(const Call& call) {
  if (call.arguments[1].empty()) return Bad("The queue's name is empty.");
  return PermittedQueue(call, call.arguments[1]);
}

}  // namespace

AsyncResponse ListQueues(Call* call) {
  COT_CO_ASSIGN(const auto all, co_await call->parts.queues->All(call->name(), call->deadline, ""));
  json::Array list;
  for (const Queues::State& one : all) {
    if (!PermittedQueue(*call, one.name)) continue;
    list.Add({{"name", one.name},
              {"waiting", one.waiting},
              {"given", one.given},
              {"dead", one.dead},
              {"postponed", one.postponed}});
  }
  co_return JsonReply({{"queues", list}});
}

AsyncResponse ReceiveMessages(Call* call) {
  COT_CO_ASSIGN(const Queues::Queue queue, PermittedQueue(*call));
  if (call->request.events != nullptr) call->request.events->EndWithClient();
  const auto number = [call](std::string_view name, std::uint64_t absent, std::uint64_t most) {
    return static_cast<std::uint32_t>(std::min(call->QueryNumber(name).value_or(absent), most));
  };
  Queues::Wish wish;
  wish.max = std::max(number("max", 1, 500), 1u);
  wish.lock = call->QueryMs("lock_ms", 30'000, kLockMaxMs);
  wish.deliveries_max = number("deliveries_max", 5, 1000);
  const Instant until = call->Now() + call->QueryMs("wait_ms", 0, kQueueWaitMaxMs);
  COT_CO_ASSIGN(const auto messages,
                co_await call->parts.queues->Receive(queue, wish, until, call->deadline));
  // The permission may have ended during the wait. The messages come again when their lock expires.
  COT_CO_TRY(call->PermitOnStreams(access::kRead, "stream", queue.stream));
  COT_CO_TRY(PermittedQueue(*call));
  co_return MessagesReply(messages);
}

AsyncResponse SettleMessages(Call* call) {
  COT_CO_ASSIGN(const Queues::Queue queue, PermittedQueue(*call));
  COT_CO_ASSIGN(auto all, ParseSettlements(call->request.body));
  COT_CO_ASSIGN(const auto refused,
                co_await call->parts.queues->Settle(queue, std::move(all), call->deadline));
  json::Array list;
  for (const Queues::Settlement& one : refused) {
    list.Add({{"partition", one.partition}, {"offset", one.offset}});
  }
  co_return JsonReply({{"refused", list}});
}

AsyncResponse GetDeadLetters(Call* call) {
  COT_CO_ASSIGN(const Queues::Queue queue, PermittedQueue(*call));
  COT_CO_ASSIGN(const auto dead, co_await call->parts.queues->Dead(queue, call->deadline));
  co_return MessagesReply(dead);
}

AsyncResponse RedriveQueue(Call* call) {
  COT_CO_ASSIGN(const Queues::Queue queue, PermittedQueue(*call));
  COT_CO_ASSIGN(const auto redriven, co_await call->parts.queues->Redrive(queue, call->deadline));
  co_return JsonReply({{"redriven", redriven}});
}

}  // namespace coterie::door::admin
