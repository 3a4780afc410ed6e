// XREAD and XREADGROUP. Here they do not wait: what they answer is what they would in a MULTI.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "model/redis/commands/stream.h"
#include "model/redis/commands/stream_group.h"
#include "model/redis/commands/stream_words.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

/// The deliveries that fit a transaction that cannot become a large one.
constexpr std::size_t kDeliveredMax = 2'000;
/// A consumer that names no COUNT must advance even if the backlog exceeds the limit of a reply, or
/// the memory of a script.
constexpr std::size_t kDeliveredBytesMax = 4u << 20;

struct Request {
  std::size_t count = 0;  ///< 0: all
  bool waits = false;
  std::string_view group, consumer;
  bool grouped = false;
  bool acknowledged = false;             ///< NOACK
  std::optional<std::int64_t> claim_ms;  ///< CLAIM: entries that were idle so long come first
  Words keys, ids;
};

/// One stream of a request, and where it is read from.
struct Source {
  std::string_view key;
  View::Object stream;
  StreamId after;
  std::optional<StreamGroup::State> group;
};

/// XREADGROUP's ">".
constexpr StreamId kNew = kLastStreamId;

bool ParseStreams(const Call& call, std::size_t first, Request& request) {
  const std::size_t rest = call.size() - first;
  if (rest % 2 != 0) {
    const bool grouped = call.command.id == CommandId::kXreadgroup;
    call.reply.Error(fmt::format(
        "ERR Unbalanced '{}' list of streams: for each stream key an {} must be specified.",
        call.command.name, grouped ? "ID or '>'" : "ID, '+', or '$'"));
    return false;
  }
  request.keys = call.words.subspan(first, rest / 2);
  request.ids = call.words.subspan(first + rest / 2);
  return true;
}

/// GROUP, NOACK or CLAIM at words[i]; moves `i` to its last word. False with the error written.
bool ParseGroupOption(const Call& call, std::size_t& i, Request& request) {
  if (call.command.id != CommandId::kXreadgroup) {
    call.reply.Error(
        fmt::format("ERR The {} option is only supported by XREADGROUP. You called XREAD instead.",
                    ToUpper(call[i])));
    return false;
  }
  if (IsWord(call[i], "noack")) {
    request.acknowledged = true;
    return true;
  }
  if (IsWord(call[i], "group")) {
    request.grouped = true;
    request.group = call[++i];
    request.consumer = call[++i];
    return true;
  }
  request.claim_ms = ParseInteger(call[++i]);
  if (request.claim_ms >= 0) return true;
  call.reply.Error(request.claim_ms ? "ERR min-idle-time must be a positive integer"
                                    : "ERR min-idle-time is not an integer or out of range");
  return false;
}

std::optional<Request> Parse(const Call& call) {
  const bool grouped = call.command.id == CommandId::kXreadgroup;
  Request request;
  for (std::size_t i = 1; i < call.size(); ++i) {
    const std::size_t more = call.size() - i - 1;
    if (IsWord(call[i], "block") && more > 0) {
      const auto ms = ParseInteger(call[++i]);
      if (!ms)
        return call.reply.Error("ERR timeout is not an integer or out of range"), std::nullopt;
      if (*ms < 0) return call.reply.Error("ERR timeout is negative"), std::nullopt;
      request.waits = true;
    } else if (IsWord(call[i], "count") && more > 0) {
      const auto count = ParseInteger(call[++i]);
      if (!count) return call.NotInteger(), std::nullopt;
      request.count = static_cast<std::size_t>(std::max<std::int64_t>(*count, 0));
    } else if (IsWord(call[i], "streams") && more > 0) {
      if (!ParseStreams(call, i + 1, request)) return std::nullopt;
      break;
    } else if ((IsWord(call[i], "group") && more >= 2) || IsWord(call[i], "noack") ||
               (IsWord(call[i], "claim") && more > 0)) {
      if (!ParseGroupOption(call, i, request)) return std::nullopt;
    } else {
      return call.SyntaxError(), std::nullopt;
    }
  }
  if (request.keys.empty()) return call.SyntaxError(), std::nullopt;
  if (!grouped || request.grouped) return request;
  return call.reply.Error("ERR Missing GROUP option for XREADGROUP"), std::nullopt;
}

/// nullopt with the error written.
std::optional<StreamId> ParseAfter(const Call& call, const Request& request, std::string_view text,
                                   const Source& source) {
  if (request.grouped && (text == "$" || text == "+")) {
    call.reply.Error(fmt::format(
        "ERR The {0} ID is meaningless in the context of XREADGROUP: you want to read the history "
        "of this consumer by specifying a proper ID, or use the > ID to get new messages. The {0} "
        "ID would just return an empty result set.",
        text));
    return std::nullopt;
  }
  if (text == "$") return source.stream.stream.last;
  if (text == "+") {
    const auto last = Stream(call.objects(), source.key)
                          .Between({}, kLastStreamId, 1, Stream::Order::kNewestFirst);
    return last.empty() ? StreamId{} : Previous(last.front().id).value_or(StreamId{});
  }
  if (text != ">") return ParseId(call, text);
  if (request.grouped) return kNew;
  call.reply.Error(
      "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> "
      "<consumer> option.");
  return std::nullopt;
}

/// nullopt with the error written.
std::optional<Source> Find(const Call& call, const Request& request, std::size_t i) {
  Source source{.key = request.keys[i], .stream = {}, .after = {}, .group = {}};
  // Who reads for a group at one node may lose against who adds entries at another once, not again
  // and again.
  const bool glance = request.grouped && call.objects().fresh;
  source.stream = glance ? call.objects().Glance(source.key) : call.view.Find(source.key);
  if (!IsStream(call, source.stream)) return std::nullopt;
  if (request.grouped) {
    const StreamGroup group(call.objects(), source.key, request.group);
    if (source.stream.type == ObjectType::kStream) source.group = group.state();
    if (!source.group) {
      call.reply.Error(
          fmt::format("NOGROUP No such key '{}' or consumer group '{}' in XREADGROUP with GROUP "
                      "option",
                      source.key, request.group));
      return std::nullopt;
    }
  }
  const auto after = ParseAfter(call, request, request.ids[i], source);
  if (!after) return std::nullopt;
  source.after = *after;
  return source;
}

/// What a consumer was given before and has not acknowledged.
void ReplyHistory(const Call& call, const Request& request, const Source& source,
                  StreamGroup& group) {
  const Stream stream(call.objects(), source.key);
  const auto from = Next(source.after);
  const auto pending =
      group.Of(request.consumer, from.value_or(kLastStreamId), kLastStreamId, request.count);
  call.reply.Array(pending.size());
  for (const auto& [id, delivery] : pending) {
    const auto entry = stream.Find(id);
    if (entry) {
      ReplyEntry(call.reply, *entry);
      group.Deliver(id, {delivery.consumer, call.view.now_ms(), NextDeliveryCount(delivery.times)});
      continue;
    }
    call.reply.Array(2);  // it was removed
    call.reply.Bulk(ToText(id));
    call.reply.NullArray();
  }
}

/// The group has read as far as `id`.
void Advance(StreamGroup::State& group, const View::Object& stream, StreamId id) {
  if (id <= group.last) return;
  if (group.read != StreamGroup::State::kUnknown && group.last >= stream.stream.first &&
      !HasGapFrom(stream.stream, stream.count, group.last)) {
    ++group.read;
  } else if (stream.stream.added != 0) {
    group.read = EntriesUpTo(stream.stream, stream.count, id);
  }
  group.last = id;
}

void ReplyKey(const Call& call, std::string_view key) {
  if (call.reply.protocol() < 3) call.reply.Array(2);
  call.reply.Bulk(key);
}

/// With CLAIM, an entry also tells how long it was idle and how often it was delivered before.
void ReplyDelivered(const Call& call, const Request& request, const Stream::Entry& entry,
                    std::int64_t idle_ms, std::uint64_t times) {
  ReplyEntry(call.reply, entry, request.claim_ms ? 2 : 0);
  if (!request.claim_ms) return;
  call.reply.Integer(idle_ms);
  call.reply.Integer(static_cast<std::int64_t>(times));
}

/// Up to `count` entries after `last`, within the limits above.
std::vector<Stream::Entry> UndeliveredEntries(const Call& call, const Stream& stream, StreamId last,
                                              std::size_t count) {
  constexpr std::size_t kEntryOverheadBytes = 64;
  const bool may_be_large = call.objects().kv().may_grow || call.objects().kv().large();
  std::vector<Stream::Entry> entries;
  std::size_t bytes = call.reply.out().size();
  for (auto from = Next(last); from && entries.size() < count; from = Next(entries.back().id)) {
    auto page =
        stream.Between(*from, kLastStreamId, std::min(count - entries.size(), kDeliveredMax));
    for (Stream::Entry& entry : page) {
      bytes += kEntryOverheadBytes + entry.words.size();
      if (entries.size() >= kDeliveredMax && bytes > kDeliveredBytesMax) return entries;
      entries.push_back(std::move(entry));
    }
    if (page.size() < kDeliveredMax || !may_be_large || bytes >= kDeliveredBytesMax) break;
  }
  return entries;
}

/// Whether there was something for the client.
bool ReplyToGroup(const Call& call, const Request& request, const Source& source) {
  StreamGroup group(call.objects(), source.key, request.group);
  const std::int64_t now_ms = call.view.now_ms();
  if (group.See(request.consumer, now_ms)) call.objects().Touch(source.key);
  if (source.after != kNew) {
    ReplyKey(call, source.key);
    ReplyHistory(call, request, source, group);
    return true;
  }
  const Stream stream(call.objects(), source.key);
  std::size_t max = request.count == 0 ? SIZE_MAX : request.count;
  if (request.claim_ms) max = std::min(max, kDeliveredMax);
  StreamGroup::Pending idle;
  if (request.claim_ms) {
    idle = group.Idle(now_ms - *request.claim_ms, max,
                      [&stream](StreamId id) { return stream.Find(id).has_value(); });
  }
  // An EXEC may have read for the same group before.
  StreamGroup::State state = group.state().value_or(*source.group);
  const auto entries = UndeliveredEntries(call, stream, state.last, max - idle.size());
  if (idle.empty() && entries.empty()) return false;
  if (!idle.empty() || !request.acknowledged) group.See(request.consumer, now_ms, true);
  ReplyKey(call, source.key);
  call.reply.Array(idle.size() + entries.size());
  for (const auto& [id, before] : idle) {
    const Stream::Entry entry = stream.Find(id).value_or(Stream::Entry{id, ""});
    ReplyDelivered(call, request, entry, now_ms - before.at_ms, before.times);
    group.Deliver(id, {std::string(request.consumer), now_ms, NextDeliveryCount(before.times)});
  }
  for (const auto& entry : entries) {
    ReplyDelivered(call, request, entry, 0, 0);
    Advance(state, source.stream, entry.id);
    if (!request.acknowledged) group.Deliver(entry.id, {std::string(request.consumer), now_ms, 1});
  }
  if (!entries.empty()) group.SetState(state);
  return true;
}

bool ReplyTo(const Call& call, const Request& request, const Source& source) {
  if (request.grouped) return ReplyToGroup(call, request, source);
  const auto from = Next(source.after);
  if (!from) return false;
  const auto entries =
      Stream(call.objects(), source.key).Between(*from, kLastStreamId, request.count);
  if (entries.empty()) return false;
  ReplyKey(call, source.key);
  ReplyEntries(call.reply, entries);
  return true;
}

void XRead(const Call& call) {
  const auto request = Parse(call);
  if (!request) return;
  std::vector<Source> sources;
  for (std::size_t i = 0; i < request->keys.size(); ++i) {
    auto source = Find(call, *request, i);
    if (!source) return;
    sources.push_back(std::move(*source));
  }
  std::string& out = call.reply.out();
  const std::size_t begin = out.size();
  const auto answered = static_cast<std::size_t>(std::ranges::count_if(
      sources, [&](const Source& source) { return ReplyTo(call, *request, source); }));
  if (answered == 0) return call.reply.NullArray();
  std::string head;
  Reply first(head, call.reply.protocol());
  if (call.reply.protocol() >= 3) {
    first.Map(answered);
  } else {
    first.Array(answered);
  }
  out.insert(begin, head);
}

}  // namespace

Handler StreamReadHandler(CommandId id) {
  return id == CommandId::kXread || id == CommandId::kXreadgroup ? XRead : nullptr;
}

}  // namespace coterie::redis::ordered
