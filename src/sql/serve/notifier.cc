#include "sql/serve/notifier.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "resilience/backoff.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kPatience = 2s;
constexpr Duration kSenderPollInterval = 3s;
constexpr Knob kCallBytes("sql.notify_call_bytes", 1u << 20, 32);

/// Clients know their own notifications by their process. Those of other nodes must not look so:
/// here processes are counted from 1.
std::int32_t ProcessOf(NodeId node, std::int32_t process) {
  const std::uint64_t mixed = node.value * 1'000'003 + static_cast<std::uint32_t>(process);
  return static_cast<std::int32_t>(1u << 30 | (mixed & ((1u << 30) - 1)));
}

}  // namespace

Notifier::Notifier(Surroundings around)
    : around_(std::move(around)), start_(around_.world.random().Next()) {
  around_.peers.OnCall(node::Method::kNotify, [this](NodeId from, std::string body, Instant) {
    return Take(from, std::move(body));
  });
}

void Notifier::Tell(std::string_view database, std::span<const Notification> all) {
  const std::vector<NodeId> others = around_.others();
  std::erase_if(lines_, [&](const auto& line) {
    return !line.second.moves && std::ranges::find(others, line.first) == others.end();
  });
  if (others.empty()) return;
  ++last_;
  std::string bytes;
  PutVarint(bytes, last_);
  PutLengthPrefixed(bytes, database);
  PutVarint(bytes, all.size());
  for (const Notification& one : all) {
    PutVarint(bytes, static_cast<std::uint32_t>(one.process));
    PutLengthPrefixed(bytes, one.channel);
    PutLengthPrefixed(bytes, one.payload);
  }
  for (const NodeId node : others) {
    Line& line = lines_[node];
    line.bytes += bytes.size();
    line.parts.push_back({last_, bytes});
    while (line.bytes > kKeptBytesMax && line.parts.size() > 1) {
      line.bytes -= line.parts.front().bytes.size();
      line.parts.pop_front();
    }
    if (!std::exchange(line.moves, true)) scope_.Spawn(Move(node));
  }
}

void Notifier::WatchSenders() {
  if (!std::exchange(watches_, true)) scope_.Spawn(WatchMembers());
}

Task<void> Notifier::WatchMembers() {
  std::uint64_t unseen = around_.next_node();
  for (bool joined = false;; joined = true) {
    const std::uint64_t next = around_.next_node();
    for (const NodeId node : around_.others()) {
      if (watched_.try_emplace(node).second) scope_.Spawn(WatchSender(node, joined));
    }
    // A node that joined and was removed since the last round has only left a gap in the ids.
    bool has_gap = false;
    for (; unseen < next; ++unseen) has_gap = has_gap || !watched_.contains(NodeId(unseen));
    if (has_gap) around_.sender_stopped();
    co_await runtime::Sleep(around_.world.executor(), kSenderPollInterval);
  }
}

// A node that stops loses the notifications that it has not sent yet, which may be its first.
// Only two replies with the same start show that it kept running between them, so all other
// periods are reported.
Task<void> Notifier::WatchSender(NodeId sender, bool joined) {
  // The reports repeat: the node may still commit, and new listeners have not had them.
  constexpr int kFailuresMax = 3, kPollsBetweenReports = 20;
  // It replaces the start of a node that serves no SQL.
  constexpr std::uint64_t kNoNotifier = 0;
  int failures = 0;
  for (bool is_first = true; std::ranges::count(around_.others(), sender) > 0; is_first = false) {
    std::string no_parts;
    PutVarint(no_parts, 0);
    const auto reply = co_await around_.peers.Call(
        sender, node::Method::kNotify, std::move(no_parts), around_.world.Now() + kPatience);
    if (reply || reply.error().code == ErrorCode::kUnimplemented) {
      std::string_view rest = reply ? std::string_view(*reply) : std::string_view();
      const std::uint64_t start = GetVarint(rest).value_or(kNoNotifier);
      Heard& known = watched_[sender];
      const bool is_new = start != known.start || (start == kNoNotifier && failures > 0);
      if (is_new) known = {.start = start, .next = GetVarint(rest).value_or(0) + 1};
      if (is_first ? joined : is_new) around_.sender_stopped();
      failures = 0;
    } else if (++failures % kPollsBetweenReports == kFailuresMax) {
      around_.sender_stopped();
    }
    co_await runtime::Sleep(around_.world.executor(), kSenderPollInterval);
  }
  watched_.erase(sender);
  around_.sender_stopped();
}

Task<void> Notifier::Move(NodeId to) {
  Line& line = lines_[to];
  resilience::Backoff backoff(resilience::kPeerRetry);
  while (!line.parts.empty()) {
    std::string body;
    PutVarint(body, start_);
    std::uint64_t last = 0;
    for (const Part& part : line.parts) {
      if (last != 0 && body.size() + part.bytes.size() > kCallBytes.value()) break;
      body += part.bytes;
      last = part.number;
    }
    const auto taken = co_await around_.peers.Call(to, node::Method::kNotify, std::move(body),
                                                   around_.world.Now() + kPatience);
    const std::vector<NodeId> others = around_.others();
    const bool gone = std::ranges::find(others, to) == others.end();
    const bool serves_no_sql = !taken && taken.error().code == ErrorCode::kUnimplemented;
    if (!taken && !gone && !serves_no_sql) {
      co_await runtime::Sleep(around_.world.executor(), backoff.Next());
      continue;
    }
    backoff.Reset();
    while (!line.parts.empty() && (gone || line.parts.front().number <= last)) {
      line.bytes -= line.parts.front().bytes.size();
      line.parts.pop_front();
    }
  }
  line.moves = false;
}

Task<Result<std::string>> Notifier::Take(NodeId from, std::string body) {
  std::string_view rest = body;
  const auto start = GetVarint(rest);
  if (!start) co_return Fail(ErrorCode::kMalformed, "notifications");
  // A new node gets no notifications until it is in this node's map, so its polls must fail.
  if (rest.empty() && std::ranges::count(around_.others(), from) == 0)
    co_return Fail(ErrorCode::kConnectFailed, "the polling node is not in the cluster map yet");
  while (!rest.empty()) {
    const auto number = GetVarint(rest);
    const auto database = GetLengthPrefixed(rest);
    const auto count = database ? GetVarint(rest) : std::nullopt;
    if (!number || !count) co_return Fail(ErrorCode::kMalformed, "notifications");
    std::vector<Notification> all;
    for (std::uint64_t i = 0; i < *count; ++i) {
      const auto process = GetVarint(rest);
      const auto channel = GetLengthPrefixed(rest);
      const auto payload = channel ? GetLengthPrefixed(rest) : std::nullopt;
      if (!process || !payload) co_return Fail(ErrorCode::kMalformed, "notifications");
      all.push_back({.process = ProcessOf(from, static_cast<std::int32_t>(*process)),
                     .channel = std::string(*channel),
                     .payload = std::string(*payload)});
    }
    // Listeners here can only miss what a notifier has numbered since it was first polled.
    Heard& heard = heard_[from];
    if (heard.start != *start) {
      heard = {.start = *start, .next = *number};
      const auto polled = watched_.find(from);
      if (polled != watched_.end() && polled->second.start == *start)
        heard.next = std::min(heard.next, polled->second.next);
    }
    if (*number < heard.next) continue;  // it has come before
    if (*number > heard.next) around_.missed();
    heard.next = *number + 1;
    around_.deliver(*database, all);
  }
  std::string reply;
  PutVarint(reply, start_);
  PutVarint(reply, last_);
  co_return reply;
}

}  // namespace coterie::sql
