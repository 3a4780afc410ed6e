// What consumers of a group have and have not acknowledged: XACK, XNACK, XPENDING, XCLAIM and
// XAUTOCLAIM.
#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "model/redis/commands/stream.h"
#include "model/redis/commands/stream_group.h"
#include "model/redis/commands/stream_words.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

using Delivery = StreamGroup::Delivery;

/// What is at words[1]. It may change meanwhile, as long as it has the group: that goes with it.
/// Who acknowledges may lose once against a delivery at another node, not again and again.
View::Object StreamOf(const Call& call, const StreamGroup& group) {
  View::Object stream = call.objects().Glance(call[1]);
  const bool there = call.objects().fresh ? group.exists() : group.state().has_value();
  const bool has_it = stream.type == ObjectType::kStream && there;
  return has_it ? stream : call.view.Find(call[1]);
}

/// The group that words[2] names in the stream at words[1]; nullopt with the error written.
std::optional<StreamGroup> FindGroup(const Call& call) {
  StreamGroup group(call.objects(), call[1], call[2]);
  if (!IsStream(call, StreamOf(call, group))) return std::nullopt;
  if (group.exists()) return group;
  call.reply.Error(
      fmt::format("NOGROUP No such key '{}' or consumer group '{}'", call[1], call[2]));
  return std::nullopt;
}

void XAck(const Call& call) {
  StreamGroup group(call.objects(), call[1], call[2]);
  if (!IsStream(call, StreamOf(call, group))) return;
  if (!group.exists()) return call.reply.Integer(0);
  const auto ids = ParseIds(call, call.words.subspan(3));
  if (!ids) return;
  call.reply.Integer(
      std::ranges::count_if(*ids, [&](const StreamId id) { return group.Release(id); }));
}

/// What follows the mode of XNACK.
struct NackRequest {
  Words ids;
  std::optional<std::uint64_t> times;
  bool forced = false;  ///< also entries that are not pending
};

std::optional<NackRequest> ParseNack(const Call& call) {
  const auto refuse = [&call](std::string_view why) { return call.reply.Error(why), std::nullopt; };
  NackRequest request;
  for (std::size_t i = 4; i < call.size(); ++i) {
    const bool more = i + 1 < call.size();
    if (more && IsWord(call[i], "ids")) {
      const std::int64_t count = ParseInteger(call[++i]).value_or(0);
      if (count < 1) return refuse("ERR numids must be a positive integer");
      if (std::cmp_greater(count, call.size() - i - 1))
        return refuse("ERR number of IDs doesn't match numids");
      request.ids = call.words.subspan(i + 1, static_cast<std::size_t>(count));
      i += request.ids.size();
    } else if (more && IsWord(call[i], "retrycount")) {
      const auto times = ParseInteger(call[++i]);
      if (!times) return call.NotInteger(), std::nullopt;
      if (*times < 0) return refuse("ERR Invalid RETRYCOUNT value, must be >= 0");
      request.times = static_cast<std::uint64_t>(*times);
    } else if (IsWord(call[i], "force")) {
      request.forced = true;
    } else {
      return refuse(fmt::format("ERR Unrecognized XNACK option '{}'", call[i]));
    }
  }
  if (request.ids.empty()) return refuse("ERR syntax error, expected IDS keyword");
  return request;
}

void XNack(const Call& call) {
  auto group = FindGroup(call);
  if (!group) return;
  const bool silent = IsWord(call[3], "silent"), fatal = IsWord(call[3], "fatal");
  if (!silent && !fatal && !IsWord(call[3], "fail")) {
    return call.reply.Error("ERR mode must be SILENT, FAIL, or FATAL");
  }
  const auto request = ParseNack(call);
  if (!request) return;
  const auto ids = ParseIds(call, request->ids);
  if (!ids) return;
  // Reading the group guards a new pending entry against the group's removal.
  const bool forced = request->forced && group->state();
  const Stream stream(call.objects(), call[1]);
  std::int64_t released = 0;
  for (const StreamId id : *ids) {
    const auto before = group->Find(id);
    if (!before && !(forced && stream.Find(id))) continue;
    std::uint64_t times = before ? before->times : 0;
    if (silent && times > 0) --times;
    if (fatal) times = std::numeric_limits<std::int64_t>::max();
    group->Disown(id, request->times.value_or(times));
    ++released;
  }
  call.reply.Integer(released);
}

void ReplySummary(const Call& call, const StreamGroup& group) {
  call.reply.Array(4);
  const auto first = group.Between({}, kLastStreamId, 1);
  const auto last = group.LastPending();
  if (first.empty() || !last) {
    call.reply.Integer(0);
    call.reply.Null();
    call.reply.Null();
    return call.reply.NullArray();
  }
  auto consumers = group.Consumers();
  std::erase_if(consumers, [](const auto& one) { return one.second.pending == 0; });
  std::uint64_t all = group.CountDisowned();
  for (const auto& [name, consumer] : consumers) all += consumer.pending;
  call.reply.Integer(static_cast<std::int64_t>(all));
  call.reply.Bulk(ToText(first.front().first));
  call.reply.Bulk(ToText(*last));
  call.reply.Array(consumers.size());
  for (const auto& [name, consumer] : consumers) {
    call.reply.Array(2);
    call.reply.Bulk(name);
    call.reply.Bulk(std::to_string(consumer.pending));
  }
}

/// "[IDLE ms] start end count [consumer]".
struct PendingQuery {
  std::int64_t idle_ms = 0;
  IdRange range;
  std::int64_t count = 0;
  std::optional<std::string_view> consumer;
};

std::optional<PendingQuery> ParseQuery(const Call& call) {
  if (call.size() < 6 || call.size() > 9) return call.SyntaxError(), std::nullopt;
  PendingQuery query;
  std::size_t at = 3;
  if (IsWord(call[at], "idle")) {
    const auto idle = ParseInteger(call[at + 1]);
    if (!idle) return call.NotInteger(), std::nullopt;
    if (call.size() < 8) return call.SyntaxError(), std::nullopt;
    query.idle_ms = *idle;
    at += 2;
  }
  const auto count = ParseInteger(call[at + 2]);
  if (!count) return call.NotInteger(), std::nullopt;
  query.count = *count;
  const auto range = ParseIdRange(call, call[at], call[at + 1]);
  if (!range) return std::nullopt;
  query.range = *range;
  if (at + 3 < call.size()) query.consumer = call[at + 3];
  return query;
}

/// Those that the query asks for, however many were delivered too lately.
StreamGroup::Pending Select(const Call& call, const StreamGroup& group, const PendingQuery& query) {
  constexpr Knob kPage{"redis.idle_page", 256};
  StreamGroup::Pending out;
  const auto wanted = static_cast<std::size_t>(std::max<std::int64_t>(query.count, 0));
  std::optional<StreamId> from = query.range.first;
  for (std::size_t max = wanted; from && out.size() < wanted;
       max = std::min(2 * max, kPage.value())) {
    auto page = query.consumer ? group.Of(*query.consumer, *from, query.range.last, max)
                               : group.Between(*from, query.range.last, max);
    from = page.size() < max ? std::nullopt : Next(page.back().first);
    for (auto& pending : page) {
      const std::int64_t idle = call.view.now_ms() - pending.second.at_ms;
      if (query.idle_ms != 0 && idle < query.idle_ms && pending.second.released == 0) continue;
      if (out.size() < wanted) out.push_back(std::move(pending));
    }
  }
  return out;
}

void XPending(const Call& call) {
  std::optional<PendingQuery> query;
  if (call.size() != 3) {
    query = ParseQuery(call);
    if (!query) return;
  }
  const auto group = FindGroup(call);
  if (!group) return;
  if (!query) return ReplySummary(call, *group);
  const auto pending = Select(call, *group, *query);
  call.reply.Array(pending.size());
  for (const auto& [id, delivery] : pending) {
    call.reply.Array(4);
    call.reply.Bulk(ToText(id));
    call.reply.Bulk(delivery.consumer);
    const std::int64_t idle_ms = std::max<std::int64_t>(call.view.now_ms() - delivery.at_ms, 0);
    call.reply.Integer(delivery.released != 0 ? -1 : idle_ms);
    call.reply.Integer(static_cast<std::int64_t>(delivery.times));
  }
}

/// What an entry becomes when it is claimed.
struct Claim {
  std::string_view consumer;
  std::int64_t idle_ms = 0;  ///< that it must have had
  std::int64_t at_ms = 0;
  std::optional<std::uint64_t> times;
  bool forced = false;  ///< also if nobody has it
  bool ids_only = false;
  StreamId last;
};

/// Gives the entry to the claim's consumer, and answers it; false: it stays where it is.
bool Take(const Call& call, StreamGroup& group, const Claim& claim, const Stream::Entry& entry,
          const std::optional<Delivery>& before) {
  const std::int64_t now_ms = call.view.now_ms();
  if (!before && !claim.forced) return false;
  const bool owned = before && before->released == 0;
  if (owned && claim.idle_ms != 0 && now_ms - before->at_ms < claim.idle_ms) return false;
  group.See(claim.consumer, now_ms, true);
  // As if whoever forced it had been given it once.
  std::uint64_t times = before ? before->times : 1;
  if (!claim.ids_only) times = NextDeliveryCount(times);
  group.Deliver(entry.id, {std::string(claim.consumer), claim.at_ms, claim.times.value_or(times)});
  if (claim.ids_only) {
    call.reply.Bulk(ToText(entry.id));
  } else {
    ReplyEntry(call.reply, entry);
  }
  return true;
}

/// The number behind an option of XCLAIM; nullopt with the error written.
std::optional<std::int64_t> ParseOption(const Call& call, std::size_t i, std::string_view name) {
  const auto number = ParseInteger(call[i]);
  if (!number) {
    call.reply.Error(fmt::format("ERR Invalid {} option argument for XCLAIM", name));
  }
  return number;
}

/// XCLAIM's options from words[i] on; false with the error written.
bool ParseClaim(const Call& call, std::size_t i, Claim& claim) {
  const std::int64_t now_ms = call.view.now_ms();
  std::optional<std::int64_t> at_ms;
  for (; i < call.size(); ++i) {
    const bool more = i + 1 < call.size();
    if (IsWord(call[i], "force")) {
      claim.forced = true;
    } else if (IsWord(call[i], "justid")) {
      claim.ids_only = true;
    } else if (more && (IsWord(call[i], "idle") || IsWord(call[i], "time"))) {
      const bool idle = IsWord(call[i], "idle");
      at_ms = ParseOption(call, ++i, idle ? "IDLE" : "TIME");
      if (!at_ms) return false;
      if (idle && __builtin_sub_overflow(now_ms, *at_ms, &*at_ms)) at_ms = now_ms;
    } else if (more && IsWord(call[i], "retrycount")) {
      const auto times = ParseOption(call, ++i, "RETRYCOUNT");
      if (!times) return false;
      if (*times >= 0) claim.times = static_cast<std::uint64_t>(*times);
    } else if (more && IsWord(call[i], "lastid")) {
      const auto last = ParseId(call, call[++i]);
      if (!last) return false;
      claim.last = *last;
    } else {
      return call.reply.Error(fmt::format("ERR Unrecognized XCLAIM option '{}'", call[i])), false;
    }
  }
  claim.at_ms = at_ms && *at_ms >= 0 && *at_ms <= now_ms ? *at_ms : now_ms;
  return true;
}

void SeeClaimant(const Call& call, StreamGroup& group) {
  // Reading the group guards a new consumer against the group's removal.
  if (!group.Find(call[3])) static_cast<void>(group.state());
  if (group.See(call[3], call.view.now_ms())) call.objects().Touch(call[1]);
}

/// An array whose size is known when its elements are written.
void InsertArray(const Call& call, std::size_t at, std::size_t size) {
  std::string head;
  Reply(head, call.reply.protocol()).Array(size);
  call.reply.out().insert(at, head);
}

void XClaim(const Call& call) {
  auto group = FindGroup(call);
  if (!group) return;
  Claim claim{.consumer = call[3]};
  const auto idle = ParseInteger(call[4]);
  if (!idle) return call.reply.Error("ERR Invalid min-idle-time argument for XCLAIM");
  claim.idle_ms = std::max<std::int64_t>(*idle, 0);
  std::vector<StreamId> ids;
  std::size_t i = 5;
  for (; i < call.size(); ++i) {
    const auto id = ParseStreamId(call[i], 0);
    if (!id) break;
    ids.push_back(*id);
  }
  if (!ParseClaim(call, i, claim)) return;
  if (claim.last != StreamId{} || claim.forced) {
    StreamGroup::State state = group->state().value_or(StreamGroup::State{});
    if (claim.last > state.last) {
      state.last = claim.last;
      group->SetState(state);
    }
  }
  SeeClaimant(call, *group);
  const Stream stream(call.objects(), call[1]);
  const std::size_t begin = call.reply.out().size();
  std::size_t taken = 0;
  for (const StreamId id : ids) {
    const auto entry = stream.Find(id);
    if (entry) {
      taken += Take(call, *group, claim, *entry, group->Find(id)) ? 1 : 0;
    } else {
      group->Release(id);
    }
  }
  InsertArray(call, begin, taken);
}

/// XAUTOCLAIM's options; nullopt with the error written.
std::optional<std::size_t> ParseAutoClaim(const Call& call, Claim& claim) {
  constexpr std::int64_t kCountMax = std::numeric_limits<std::int64_t>::max() / 16;
  std::int64_t count = 100;
  for (std::size_t i = 6; i < call.size(); ++i) {
    if (i + 1 < call.size() && IsWord(call[i], "count")) {
      const auto given = ParseInteger(call[++i]);
      if (!given || *given < 1 || *given > kCountMax) {
        return call.reply.Error("ERR COUNT must be > 0"), std::nullopt;
      }
      count = *given;
    } else if (IsWord(call[i], "justid")) {
      claim.ids_only = true;
    } else {
      return call.SyntaxError(), std::nullopt;
    }
  }
  return static_cast<std::size_t>(count);
}

void XAutoClaim(const Call& call) {
  constexpr std::size_t kSmallCountMax = 1'000;  // fits a transaction that cannot become large
  // Beyond that, it stops before the reply or a script's memory would reach its limit.
  constexpr std::size_t kLargeCountMax = 50'000;
  constexpr std::size_t kClaimedBytesMax = 4u << 20;
  constexpr std::size_t kLooksPerEntry = 10;
  Claim claim{.consumer = call[3], .at_ms = call.view.now_ms()};
  const auto idle = ParseInteger(call[4]);
  if (!idle) return call.reply.Error("ERR Invalid min-idle-time argument for XAUTOCLAIM");
  claim.idle_ms = std::max<std::int64_t>(*idle, 0);
  const auto start = ParseStart(call, call[5]);
  if (!start) return;
  const auto count = ParseAutoClaim(call, claim);
  if (!count) return;
  auto group = FindGroup(call);
  if (!group) return;
  SeeClaimant(call, *group);

  const bool may_be_large = call.objects().kv().may_grow || call.objects().kv().large();
  std::size_t left = std::min(*count, may_be_large ? kLargeCountMax : kSmallCountMax);
  const std::size_t looks_max = left * kLooksPerEntry;
  const Stream stream(call.objects(), call[1]);
  auto pending = group->Between(*start, kLastStreamId, left + 1);
  const auto stays = [&claim](const auto& one) {
    return claim.idle_ms != 0 && claim.at_ms - one.second.at_ms < claim.idle_ms;
  };
  if (pending.size() > left && std::ranges::any_of(pending, stays)) {
    pending = group->Between(*start, kLastStreamId, looks_max + 1);
  }
  call.reply.Array(3);
  const std::size_t begin = call.reply.out().size();
  std::size_t taken = 0, looks = 0;
  std::vector<StreamId> gone;
  for (; looks < std::min(pending.size(), looks_max) && left > 0; ++looks) {
    if (taken >= kSmallCountMax && call.reply.out().size() > kClaimedBytesMax) break;
    const auto& [id, delivery] = pending[looks];
    const auto entry = stream.Find(id);
    if (!entry) {
      group->Release(id);
      gone.push_back(id);
      --left;
    } else if (Take(call, *group, claim, *entry, delivery)) {
      ++taken;
      --left;
    }
  }
  InsertArray(call, begin, taken);
  std::string next;
  Reply(next).Bulk(ToText(looks < pending.size() ? pending[looks].first : StreamId{}));
  call.reply.out().insert(begin, next);
  call.reply.Array(gone.size());
  for (const StreamId id : gone) call.reply.Bulk(ToText(id));
}

}  // namespace

Handler StreamClaimHandler(CommandId id) {
  switch (id) {
    case CommandId::kXack:
      return XAck;
    case CommandId::kXnack:
      return XNack;
    case CommandId::kXpending:
      return XPending;
    case CommandId::kXclaim:
      return XClaim;
    case CommandId::kXautoclaim:
      return XAutoClaim;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
