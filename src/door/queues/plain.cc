// Queues by plain HTTP: a message is a body, and whoever has one names it by its receipt.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>

#include "base/utf8.h"
#include "door/queues/http_reply.h"
#include "door/queues/queues_door.h"
#include "runtime/byte_pacer.h"

namespace coterie::door::queues {

using node::Queues;
using runtime::Task;

namespace {

constexpr std::uint64_t kWaitMaxMs = 20'000;
constexpr std::uint64_t kTimeMaxMs = 12ull * 60 * 60 * 1000;
constexpr std::uint64_t kDelayMaxMs = 10ull * 365 * 24 * 60 * 60 * 1000;
constexpr std::size_t kReceiptsMax = 500;
constexpr std::size_t kReasonBytesMax = 1000;
constexpr std::size_t kLinesMax = 10'000;
constexpr std::size_t kReplyCopies = 4;
constexpr std::uint32_t kPriorityMax = 9;
constexpr std::string_view kHelp =
    "/v1/queues/NAME[/messages, /receive, /ack, /extend, /release, /reject, /dead, /redrive], "
    "/v1/streams/NAME\n";

/// Cuts off what stands before the next '/', which goes as well.
std::string_view NextPart(std::string_view& path) {
  const std::size_t end = std::min(path.find('/'), path.size());
  const std::string_view part = path.substr(0, end);
  path.remove_prefix(std::min(end + 1, path.size()));
  return part;
}

/// nullopt: it is not said.
Result<std::optional<Duration>> TimeOf(const Call& call, std::string_view name,
                                       std::uint64_t most_ms) {
  const auto text = Parameter(call.request.query, name);
  if (!text) return std::nullopt;
  const auto number = Number(*text);
  if (number && *number <= most_ms) return std::chrono::milliseconds(*number);
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("'{}' has up to {} milliseconds.", name, most_ms));
}

Task<net::HttpResponse> ReplyWithMessages(runtime::World* world, std::vector<Message> messages) {
  json::Array list;
  runtime::BytePacer pacer(*world);
  for (const Message& one : messages) {
    json::Object message{{"id", one.id},
                         {"receipt", one.receipt},
                         {"deliveries", one.deliveries},
                         {"sent_ms", one.sent_ms},
                         {"key", one.key},
                         {"body", one.body},
                         {"headers", json::ObjectOf(one.headers)}};
    if (!one.reason.empty()) message.Add("reason", one.reason);
    list.Add(message);
    if (pacer.IsDue(one.body.size())) co_await pacer.Yield();
  }
  co_return JsonReply({{"messages", list}});
}

/// Each partition deduplicates by itself. Without the key, an ID would suppress the messages of
/// just those other keys that share its partition. SQS forms the IDs of message groups in the same
/// way.
std::string DeduplicationIdOf(const Call& call, std::string_view queue,
                              const std::optional<std::string>& key) {
  std::string id = Parameter(call.request.query, "id").value_or("");
  if (id.empty() || !key) return id;
  const node::StreamInfo* const stream = call.options.streams->Find(queue);
  if (stream != nullptr && stream->partitions > 1) id.append(1, '\n').append(*key);
  return id;
}

/// The body, or each of its lines.
Task<net::HttpResponse> Send(Call* call, std::string queue) {
  const auto delay = TimeOf(*call, "delay_ms", kDelayMaxMs);
  if (!delay) co_return Refuse(delay.error());
  const auto key = Parameter(call->request.query, "key");
  const auto priority = Number(Parameter(call->request.query, "priority").value_or("0"));
  if (!priority || *priority > kPriorityMax)
    co_return Refuse(ErrorCode::kInvalidArgument, "'priority' is from 0 to 9.");
  const std::string once = DeduplicationIdOf(*call, queue, key);
  NewMessage message{.body = call->request.body,
                     .key = key,
                     .delay = delay->value_or(Duration::zero()),
                     .priority = static_cast<std::uint32_t>(*priority)};
  std::vector<NewMessage> messages;
  if (Parameter(call->request.query, "lines") == "1") {
    for (std::string_view left = call->request.body; !left.empty();) {
      const std::size_t end = std::min(left.find('\n'), left.size());
      message.body = left.substr(0, end);
      left.remove_prefix(std::min(end + 1, left.size()));
      if (!message.body.empty()) messages.push_back(message);
    }
  } else {
    messages.push_back(message);
  }
  if (messages.empty() || messages.size() > kLinesMax)
    co_return Refuse(ErrorCode::kInvalidArgument, "There are 1 to 10000 messages in a request.");
  const auto ids = co_await call->messages.Send(std::move(queue), messages, call->Deadline(), once);
  co_return ids ? JsonReply({{"ids", json::ArrayOf(*ids)}}) : Refuse(ids.error());
}

Task<net::HttpResponse> Receive(Call* call, std::string queue) {
  const auto lock = TimeOf(*call, "lock_ms", kTimeMaxMs);
  if (!lock) co_return Refuse(lock.error());
  const auto wait = TimeOf(*call, "wait_ms", kWaitMaxMs);
  if (!wait) co_return Refuse(wait.error());
  const std::uint64_t max = Number(Parameter(call->request.query, "max").value_or("1")).value_or(1);
  const Messages::Wish wish{
      .max = static_cast<std::uint32_t>(std::min<std::uint64_t>(max, kReceivedMax)),
      .lock = *lock,
      .wait = *wait,
      .memory = &call->memory};
  auto messages = co_await call->messages.Receive(queue, wish, call->Deadline());
  // The permission may have ended during the wait. The messages come again when their lock expires.
  if (const Status may = call->CheckMay(access::kRead, queue); !may) co_return Refuse(may.error());
  if (!messages) co_return Refuse(messages.error());
  co_return co_await ReplyWithMessages(&call->world, std::move(*messages));
}

Task<net::HttpResponse> Settle(Call* call, std::string queue, Queues::Do what) {
  const auto time = TimeOf(*call, "ms", kTimeMaxMs);
  if (!time) co_return Refuse(time.error());
  if (what == Queues::Do::kRenew && !*time)
    co_return Refuse(ErrorCode::kInvalidArgument, "'ms' says for how long.");
  std::vector<Messages::Settlement> all;
  const std::string said = Parameter(call->request.query, "receipt").value_or("");
  const std::string reason = utf8::Repaired(call->request.body, kReasonBytesMax);
  std::string_view receipts = said;
  while (!receipts.empty() && all.size() <= kReceiptsMax) {
    const std::size_t end = std::min(receipts.find(','), receipts.size());
    all.push_back({.receipt = std::string(receipts.substr(0, end)),
                   .what = what,
                   .time = time->value_or(Duration::zero()),
                   .reason = reason});
    receipts.remove_prefix(std::min(end + 1, receipts.size()));
  }
  if (all.empty() || all.size() > kReceiptsMax)
    co_return Refuse(ErrorCode::kInvalidArgument, "'receipt' names 1 to 500 of them, by commas.");
  const auto refused =
      co_await call->messages.Settle(std::move(queue), std::move(all), call->Deadline());
  co_return refused ? JsonReply({{"refused", json::ArrayOf(*refused)}}) : Refuse(refused.error());
}

Task<net::HttpResponse> Redrive(Call* call, std::string queue) {
  const auto redriven = co_await call->messages.Redrive(std::move(queue), call->Deadline());
  if (!redriven) co_return Refuse(redriven.error());
  co_return JsonReply({{"redriven", *redriven}});
}

Task<net::HttpResponse> Dead(Call* call, std::string queue) {
  auto dead = co_await call->messages.Dead(std::move(queue), call->Deadline());
  if (!dead) co_return Refuse(dead.error());
  std::size_t bytes = 0;
  for (const Message& one : *dead) bytes += one.body.size();
  if (!call->memory.TryGrow(kReplyCopies * bytes)) co_return Refuse(call->memory.Refuse().error());
  co_return co_await ReplyWithMessages(&call->world, std::move(*dead));
}

Task<net::HttpResponse> State(Call* call, std::string queue) {
  const auto state = co_await call->messages.StateOf(queue, call->Deadline());
  if (!state) co_return Refuse(state.error());
  co_return JsonReply({{"name", queue},
                       {"waiting", state->waiting},
                       {"given", state->given},
                       {"dead", state->dead},
                       {"postponed", state->postponed}});
}

/// One that is there stays as it is.
Task<net::HttpResponse> Make(Call* call, std::string queue) {
  node::StreamInfo wanted{.name = queue, .partitions = kPartitions};
  if (const auto priorities = Parameter(call->request.query, "priorities")) {
    // Each level has as many partitions as a queue has without them.
    wanted.settings["queue.priorities"] = *priorities;
    const std::uint64_t levels = std::clamp<std::uint64_t>(Number(*priorities).value_or(1), 1,
                                                           std::uint64_t{kPriorityMax} + 1);
    wanted.partitions *= static_cast<std::uint32_t>(levels);
  }
  const auto made = co_await call->options.streams->Create(std::move(wanted), "", call->Deadline());
  const bool there = made || made.error().code == ErrorCode::kStreamExists;
  call->Note("create queue", queue, there ? Ok() : std::unexpected(made.error()));
  if (!there) co_return Refuse(made.error());
  co_return JsonReply({{"name", queue}});
}

Task<net::HttpResponse> Remove(Call* call, std::string queue) {
  const Status removed = co_await call->options.streams->Remove(queue, call->Deadline());
  call->Note("delete queue", queue, removed);
  if (!removed) co_return Refuse(removed.error());
  co_return JsonReply({{"removed", queue}});
}

struct Verb {
  std::string_view what;  ///< behind the queue's name
  std::string_view method;
  access::Access access;
  Task<net::HttpResponse> (*serve)(Call* call, std::string queue);
};
template <Queues::Do kWhat>
Task<net::HttpResponse> SettleAs(Call* call, std::string queue) {
  return Settle(call, std::move(queue), kWhat);
}
constexpr std::array kVerbs = {
    Verb{"", "GET", access::kRead, State},
    Verb{"", "PUT", access::kAdmin, Make},
    Verb{"", "DELETE", access::kAdmin, Remove},
    Verb{"messages", "POST", access::kWrite, Send},
    Verb{"receive", "POST", access::kRead, Receive},
    Verb{"ack", "POST", access::kRead, SettleAs<Queues::Do::kAccept>},
    Verb{"extend", "POST", access::kRead, SettleAs<Queues::Do::kRenew>},
    Verb{"release", "POST", access::kRead, SettleAs<Queues::Do::kRelease>},
    Verb{"reject", "POST", access::kRead, SettleAs<Queues::Do::kReject>},
    Verb{"dead", "GET", access::kRead, Dead},
    Verb{"redrive", "POST", access::kRead, Redrive},
};

}  // namespace

Task<net::HttpResponse> ServePlain(Call* call) {
  std::string_view path = call->request.path;
  path.remove_prefix(std::min<std::size_t>(1, path.size()));
  const std::string_view version = NextPart(path);
  const std::string_view kind = NextPart(path);
  std::string name(NextPart(path));
  const bool known = version == "v1" && (kind == "queues" || kind == "streams") && !name.empty();
  if (!known) co_return net::HttpResponse{.status = 404, .body = std::string(kHelp)};
  call->only_looks = call->request.method == "GET";
  co_await call->Learn(name);
  if (kind == "streams") {
    if (call->request.method != "GET") co_return WrongMethod("GET");
    const Status may = call->CheckMay(access::kRead, name);
    if (!may) co_return Refuse(may.error());
    net::HttpResponse answer = co_await ServeEvents(call, std::move(name));
    co_return answer;
  }
  std::string allowed;
  for (const Verb& verb : kVerbs) {
    if (verb.what != path) continue;
    if (verb.method != call->request.method) {
      allowed += (allowed.empty() ? "" : ", ") + std::string(verb.method);
      continue;
    }
    const Status may = call->CheckMay(verb.access, name);
    if (!may) co_return Refuse(may.error());
    net::HttpResponse answer = co_await verb.serve(call, std::move(name));
    co_return answer;
  }
  if (!allowed.empty()) co_return WrongMethod(std::move(allowed));
  co_return net::HttpResponse{.status = 404, .body = std::string(kHelp)};
}

}  // namespace coterie::door::queues
