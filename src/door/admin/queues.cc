// Consumers that share a stream record by record, as JSON.
#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "base/more_errors.h"
#include "door/admin/query.h"
#include "door/admin/reply.h"
#include "door/admin/streams.h"
#include "model/streams/in_order.h"

namespace coterie::door::admin {

using node::Queues;

namespace {

constexpr std::uint64_t kWaitMaxMs = 5000;
constexpr std::uint64_t kLockMaxMs = 12ull * 60 * 60 * 1000;
constexpr std::size_t kSettledMax = 1000;

struct Word {
  std::string_view word;
  Queues::Do what;
};
constexpr std::array kWords = {
    Word{"accept", Queues::Do::kAccept}, Word{"release", Queues::Do::kRelease},
    Word{"reject", Queues::Do::kReject}, Word{"renew", Queues::Do::kRenew}};

std::unexpected<Error> Bad(std::string why) {
  return Fail(ErrorCode::kInvalidArgument, std::move(why));
}

std::string MessagesJson(const std::vector<Queues::Message>& messages) {
  std::string list;
  for (const Queues::Message& message : messages) {
    std::string record = "null";
    if (const auto head = streams::ReadHead(message.record)) {
      streams::RecordReader reader(message.record);
      const auto one = reader.Next();
      if (one) record = RecordJson(*head, *one).value_or("null");
    }
    list += fmt::format(
        R"({}{{"partition":{},"offset":{},"receipt":{},"deliveries":{},"reason":{},"record":{}}})",
        list.empty() ? "" : ",", message.partition, message.offset, message.receipt,
        message.deliveries, Quote(message.reason), record);
  }
  return fmt::format("{{\"messages\":[{}]}}\n", list);
}

Status SetMember(std::string_view name, const simdjson::dom::element& value,
                 Queues::Settlement& out) {
  std::string_view text;
  std::uint64_t number = 0;
  if (name == "do" || name == "reason") {
    if (value.get(text) != simdjson::SUCCESS) return Bad("'do' and 'reason' are texts.");
    if (name == "reason") {
      out.reason = text;
      return Ok();
    }
    const auto* const word = std::ranges::find(kWords, text, &Word::word);
    if (word == kWords.end()) return Bad("'do' is accept, release, reject or renew.");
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
    for (const auto& [name, value] : parts) COT_TRY(SetMember(name, value, settlement));
  }
  return all;
}

/// The default queue belongs to its stream. Any other is a Kafka share group, with its own grants.
Status PermitQueue(const StreamsHost& host, std::string_view stream, std::string_view queue) {
  if (queue == (streams::IsInOrder(stream) ? "default.fifo" : "default")) return Ok();
  return host.permit(access::kRead, "queue", queue);
}

runtime::Task<net::HttpResponse> List(StreamsHost host, std::string stream) {
  const auto all = co_await host.queues->All(stream, host.deadline, "");
  if (!all) co_return Refuse(all.error());
  std::string list;
  for (const Queues::State& one : *all) {
    if (!PermitQueue(host, stream, one.name)) continue;
    list += fmt::format(R"({}{{"name":{},"waiting":{},"given":{},"dead":{},"postponed":{}}})",
                        list.empty() ? "" : ",", Quote(one.name), one.waiting, one.given, one.dead,
                        one.postponed);
  }
  co_return JsonReply(fmt::format("{{\"queues\":[{}]}}\n", list));
}

runtime::Task<net::HttpResponse> Receive(StreamsHost host, Queues::Queue queue, std::string query) {
  Queues::Wish wish;
  const auto number = [&](std::string_view name, std::uint64_t usual, std::uint64_t most) {
    return std::min(Number(Parameter(query, name)).value_or(usual), most);
  };
  wish.max = static_cast<std::uint32_t>(std::max<std::uint64_t>(number("max", 1, 500), 1));
  wish.lock = std::chrono::milliseconds(number("lock_ms", 30'000, kLockMaxMs));
  wish.deliveries_max = static_cast<std::uint32_t>(number("deliveries_max", 5, 1000));
  const Instant until = host.now + std::chrono::milliseconds(number("wait_ms", 0, kWaitMaxMs));
  const auto messages = co_await host.queues->Receive(std::move(queue), wish, until, host.deadline);
  co_return messages ? JsonReply(MessagesJson(*messages)) : Refuse(messages.error());
}

runtime::Task<net::HttpResponse> SettleAll(StreamsHost host, Queues::Queue queue,
                                           std::string body) {
  auto all = ParseSettlements(body);
  if (!all) co_return Refuse(all.error());
  const auto refused =
      co_await host.queues->Settle(std::move(queue), std::move(*all), host.deadline);
  if (!refused) co_return Refuse(refused.error());
  std::string list;
  for (const Queues::Settlement& one : *refused) {
    list += fmt::format(R"({}{{"partition":{},"offset":{}}})", list.empty() ? "" : ",",
                        one.partition, one.offset);
  }
  co_return JsonReply(fmt::format("{{\"refused\":[{}]}}\n", list));
}

runtime::Task<net::HttpResponse> Dead(StreamsHost host, Queues::Queue queue) {
  const auto dead = co_await host.queues->Dead(std::move(queue), host.deadline);
  co_return dead ? JsonReply(MessagesJson(*dead)) : Refuse(dead.error());
}

runtime::Task<net::HttpResponse> Redrive(StreamsHost host, Queues::Queue queue) {
  const auto redriven = co_await host.queues->Redrive(std::move(queue), host.deadline);
  if (!redriven) co_return Refuse(redriven.error());
  co_return JsonReply(fmt::format("{{\"redriven\":{}}}\n", *redriven));
}

}  // namespace

runtime::Task<net::HttpResponse> ServeQueues(StreamsHost host, net::HttpRequest request) {
  if (host.queues == nullptr) {
    co_return Refuse(ErrorCode::kUnimplemented, "This node serves no queues.");
  }
  std::vector<std::string> words;  // the stream, the queue, what to do
  for (std::string_view rest = std::string_view(request.path).substr(8); words.size() < 3;) {
    const std::size_t end = std::min(rest.find('/'), rest.size());
    words.emplace_back(rest.substr(0, end));
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  Status may = host.permit(access::kRead, "stream", words[0]);
  if (may && !words[1].empty()) may = PermitQueue(host, words[0], words[1]);
  if (!may) co_return Refuse(may.error());
  const bool reads = request.method == "GET";
  if (words[1].empty()) {
    if (!reads) co_return WrongMethod("GET");
    net::HttpResponse all = co_await List(host, std::move(words[0]));
    co_return all;
  }
  const std::string what = words[2];
  if (what != "receive" && what != "settle" && what != "dead" && what != "redrive") {
    co_return net::HttpResponse{.status = 404,
                                .body = "/queues/STREAM/NAME/receive, /settle, /dead, /redrive\n"};
  }
  if (reads != (what == "dead")) co_return WrongMethod(what == "dead" ? "GET" : "POST");
  if (what == "receive" && request.events != nullptr) request.events->EndWithClient();
  Queues::Queue queue{std::move(words[0]), std::move(words[1])};
  auto task = what == "receive"  ? Receive(host, std::move(queue), std::move(request.query))
              : what == "settle" ? SettleAll(host, std::move(queue), std::move(request.body))
              : what == "dead"   ? Dead(host, std::move(queue))
                                 : Redrive(host, std::move(queue));
  net::HttpResponse answer = co_await std::move(task);
  co_return answer;
}

}  // namespace coterie::door::admin
