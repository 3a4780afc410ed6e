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

/// New entries that a group is given by one command.
constexpr std::size_t kDeliveredMax = 2'000;

struct Request {
  std::size_t count = 0;  ///< 0: all
  bool waits = false;
  std::string_view group, consumer;
  bool grouped = false;
  bool acknowledged = false;  ///< NOACK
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
    call.reply.Error(
        "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be "
        "specified.");
    return false;
  }
  request.keys = call.words.subspan(first, rest / 2);
  request.ids = call.words.subspan(first + rest / 2);
  return true;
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
    } else if ((IsWord(call[i], "group") && more >= 2) || IsWord(call[i], "noack")) {
      const bool group = IsWord(call[i], "group");
      if (!grouped) {
        call.reply.Error(fmt::format(
            "ERR The {} option is only supported by XREADGROUP. You called XREAD instead.",
            group ? "GROUP" : "NOACK"));
        return std::nullopt;
      }
      if (!group) {
        request.acknowledged = true;
        continue;
      }
      request.grouped = true;
      request.group = call[i + 1];
      request.consumer = call[i + 2];
      i += 2;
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
                                   const View::Object& stream) {
  if (text == "$") {
    if (!request.grouped) return stream.stream.last;
    call.reply.Error(
        "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of "
        "this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID "
        "would just return an empty result set.");
    return std::nullopt;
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
    const StreamGroup group(call.objects().kv(), source.key, request.group);
    if (source.stream.type == ObjectType::kStream) source.group = group.state();
    if (!source.group) {
      call.reply.Error(
          fmt::format("NOGROUP No such key '{}' or consumer group '{}' in XREADGROUP with GROUP "
                      "option",
                      source.key, request.group));
      return std::nullopt;
    }
  }
  const auto after = ParseAfter(call, request, request.ids[i], source.stream);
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
      group.Deliver(id, {delivery.consumer, call.view.now_ms(), delivery.times + 1});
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
  if (group.read != StreamGroup::State::kUnknown && !HasGapFrom(stream.stream, stream.count, id)) {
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

/// Whether there was something for the client.
bool ReplyToGroup(const Call& call, const Request& request, const Source& source) {
  StreamGroup group(call.objects().kv(), source.key, request.group);
  const std::int64_t now_ms = call.view.now_ms();
  if (source.after != kNew) {
    ReplyKey(call, source.key);
    if (group.See(request.consumer, now_ms)) call.objects().Touch(source.key);
    ReplyHistory(call, request, source, group);
    return true;
  }
  // An EXEC may have read for the same group before.
  StreamGroup::State state = group.state().value_or(*source.group);
  const auto from = Next(state.last);
  if (!from) return false;
  const std::size_t max =
      request.count == 0 ? kDeliveredMax : std::min(request.count, kDeliveredMax);
  const auto entries = Stream(call.objects(), source.key).Between(*from, kLastStreamId, max);
  if (entries.empty()) return false;
  ReplyKey(call, source.key);
  ReplyEntries(call.reply, entries);
  if (group.See(request.consumer, now_ms)) call.objects().Touch(source.key);
  for (const auto& entry : entries) {
    Advance(state, source.stream, entry.id);
    if (!request.acknowledged) {
      group.Deliver(entry.id, {std::string(request.consumer), now_ms, 1});
    }
  }
  group.SetState(state);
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
