// XINFO.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>

#include "model/redis/commands/stream.h"
#include "model/redis/commands/stream_group.h"
#include "model/redis/commands/stream_producers.h"
#include "model/redis/commands/stream_words.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

constexpr std::int64_t kUnknown = StreamGroup::State::kUnknown;

void Number(Reply& reply, std::string_view name, std::int64_t value) {
  reply.Bulk(name);
  reply.Integer(value);
}

void Id(Reply& reply, std::string_view name, StreamId id) {
  reply.Bulk(name);
  reply.Bulk(ToText(id));
}

void NumberOrNull(Reply& reply, std::string_view name, std::int64_t value) {
  if (value != kUnknown) return Number(reply, name, value);
  reply.Bulk(name);
  reply.Null();
}

/// Entries that the group has yet to be given; null where that cannot be known.
void ReplyLag(Reply& reply, const View::Object& stream, const StreamGroup::State& group) {
  const auto added = static_cast<std::int64_t>(stream.stream.added);
  reply.Bulk("lag");
  if (added == 0 || stream.count == 0) return reply.Integer(0);
  const StreamId first = stream.stream.first;
  if (group.last < first && stream.stream.deleted < first) return reply.Integer(stream.count);
  std::int64_t read = group.read;
  if (read == kUnknown || HasGapFrom(stream.stream, stream.count, group.last)) {
    read = EntriesUpTo(stream.stream, stream.count, group.last);
  }
  if (read == kUnknown) return reply.Null();
  reply.Integer(added - read);
}

std::uint64_t PendingOf(const StreamGroup& group, const auto& consumers) {
  std::uint64_t pending = group.CountDisowned();
  for (const auto& [name, consumer] : consumers) pending += consumer.pending;
  return pending;
}

void ReplyGroups(const Call& call, const View::Object& stream) {
  const auto names = StreamGroup::NamesOf(call.objects(), call[2]);
  Reply& reply = call.reply;
  reply.Array(names.size());
  for (const std::string& name : names) {
    const StreamGroup group(call.objects(), call[2], name);
    const auto state = group.state().value_or(StreamGroup::State{});
    const auto consumers = group.Consumers();
    reply.Map(6);
    reply.Bulk("name");
    reply.Bulk(name);
    Number(reply, "consumers", std::ssize(consumers));
    Number(reply, "pending", static_cast<std::int64_t>(PendingOf(group, consumers)));
    Id(reply, "last-delivered-id", state.last);
    NumberOrNull(reply, "entries-read", state.read);
    ReplyLag(reply, stream, state);
  }
}

void ReplyConsumers(const Call& call) {
  const StreamGroup group(call.objects(), call[2], call[3]);
  if (!group.state()) {
    return call.reply.Error(
        fmt::format("NOGROUP No such consumer group '{}' for key name '{}'", call[3], call[2]));
  }
  const auto consumers = group.Consumers();
  const auto since = [now_ms = call.view.now_ms()](std::int64_t at_ms) {
    return now_ms - std::clamp<std::int64_t>(at_ms, 0, now_ms);
  };
  call.reply.Array(consumers.size());
  for (const auto& [name, consumer] : consumers) {
    call.reply.Map(4);
    call.reply.Bulk("name");
    call.reply.Bulk(name);
    Number(call.reply, "pending", static_cast<std::int64_t>(consumer.pending));
    Number(call.reply, "idle", since(consumer.seen_ms));
    Number(call.reply, "inactive",
           consumer.active_ms == StreamGroup::kNever ? -1 : since(consumer.active_ms));
  }
}

/// What is not acknowledged, of one consumer, or of all, with whose it is.
void ReplyPending(const Call& call, const StreamGroup& group, std::optional<std::string_view> of,
                  std::size_t count) {
  const auto pending =
      of ? group.Of(*of, {}, kLastStreamId, count) : group.Between({}, kLastStreamId, count);
  call.reply.Bulk("pending");
  call.reply.Array(pending.size());
  for (const auto& [id, delivery] : pending) {
    call.reply.Array(of ? 3 : 4);
    call.reply.Bulk(ToText(id));
    if (!of) call.reply.Bulk(delivery.consumer);
    call.reply.Integer(delivery.at_ms);
    call.reply.Integer(static_cast<std::int64_t>(delivery.times));
  }
}

void ReplyFullGroups(const Call& call, const View::Object& stream, std::size_t count) {
  const auto names = StreamGroup::NamesOf(call.objects(), call[2]);
  Reply& reply = call.reply;
  reply.Bulk("groups");
  reply.Array(names.size());
  for (const std::string& name : names) {
    const StreamGroup group(call.objects(), call[2], name);
    const auto state = group.state().value_or(StreamGroup::State{});
    const auto consumers = group.Consumers();
    reply.Map(8);
    reply.Bulk("name");
    reply.Bulk(name);
    Id(reply, "last-delivered-id", state.last);
    NumberOrNull(reply, "entries-read", state.read);
    ReplyLag(reply, stream, state);
    Number(reply, "pel-count", static_cast<std::int64_t>(PendingOf(group, consumers)));
    Number(reply, "nacked-count", static_cast<std::int64_t>(group.CountDisowned()));
    ReplyPending(call, group, std::nullopt, count);
    reply.Bulk("consumers");
    reply.Array(consumers.size());
    for (const auto& [consumer_name, consumer] : consumers) {
      reply.Map(5);
      reply.Bulk("name");
      reply.Bulk(consumer_name);
      Number(reply, "seen-time", consumer.seen_ms);
      Number(reply, "active-time", consumer.active_ms);
      Number(reply, "pel-count", static_cast<std::int64_t>(consumer.pending));
      ReplyPending(call, group, consumer_name, count);
    }
  }
}

void ReplyEdge(const Call& call, std::string_view name, Stream::Order order) {
  const auto found = Stream(call.objects(), call[2]).Between({}, kLastStreamId, 1, order);
  call.reply.Bulk(name);
  if (found.empty()) return call.reply.Null();
  ReplyEntry(call.reply, found.front());
}

void ReplyProducers(const Call& call) {
  const StreamProducers producers(call.objects(), call[2]);
  const StreamProducers::Summary& summary = producers.summary();
  const StreamProducers::Tracked tracked = producers.CountTracked();
  Number(call.reply, "idmp-duration", static_cast<std::int64_t>(summary.seconds));
  Number(call.reply, "idmp-maxsize", static_cast<std::int64_t>(summary.size));
  Number(call.reply, "pids-tracked", tracked.producers);
  Number(call.reply, "iids-tracked", tracked.ids);
  Number(call.reply, "iids-added", static_cast<std::int64_t>(summary.added));
  Number(call.reply, "iids-duplicates", static_cast<std::int64_t>(summary.duplicates));
}

/// "STREAM key [FULL [COUNT n]]".
void ReplyStream(const Call& call, const View::Object& stream) {
  constexpr std::int64_t kPiece = 100;  // what Redis would keep together
  const bool full = call.size() > 3;
  std::int64_t count = 10;
  if (full) {
    const bool counted = call.size() == 6 && IsWord(call[4], "count");
    if (!IsWord(call[3], "full") || (call.size() != 4 && !counted)) return WrongSubcommand(call);
    if (counted) {
      const auto given = ParseInteger(call[5]);
      if (!given) return call.NotInteger();
      count = *given < 0 ? 10 : *given;
    }
  }
  const std::int64_t pieces = (stream.count + kPiece - 1) / kPiece;
  Reply& reply = call.reply;
  reply.Map(full ? 15 : 16);
  Number(reply, "length", stream.count);
  Number(reply, "radix-tree-keys", pieces);
  Number(reply, "radix-tree-nodes", pieces + 1);
  Id(reply, "last-generated-id", stream.stream.last);
  Id(reply, "max-deleted-entry-id", stream.stream.deleted);
  Number(reply, "entries-added", static_cast<std::int64_t>(stream.stream.added));
  Id(reply, "recorded-first-entry-id", stream.stream.first);
  ReplyProducers(call);
  if (full) {
    reply.Bulk("entries");
    ReplyEntries(reply, Stream(call.objects(), call[2])
                            .Between({}, kLastStreamId, static_cast<std::size_t>(count)));
    return ReplyFullGroups(call, stream, static_cast<std::size_t>(count));
  }
  Number(reply, "groups", std::ssize(StreamGroup::NamesOf(call.objects(), call[2])));
  ReplyEdge(call, "first-entry", Stream::Order::kOldestFirst);
  ReplyEdge(call, "last-entry", Stream::Order::kNewestFirst);
}

void Help(const Call& call) {
  constexpr std::string_view kLines[] = {
      "XINFO <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
      "CONSUMERS <key> <groupname>",
      "    Show consumers of <groupname>.",
      "GROUPS <key>",
      "    Show the stream consumer groups.",
      "STREAM <key> [FULL [COUNT <count>]",
      "    Show information about the stream.",
      "HELP",
      "    Print this help."};
  call.reply.Array(std::size(kLines));
  for (const std::string_view line : kLines) call.reply.Simple(line);
}

void XInfo(const Call& call) {
  if (call.size() == 2 && IsWord(call[1], "help")) return Help(call);
  if (call.size() < 3) return WrongSubcommand(call);
  const View::Object stream = call.view.Find(call[2]);
  if (stream.type == ObjectType::kNone) return call.reply.Error("ERR no such key");
  if (!IsStream(call, stream)) return;
  if (IsWord(call[1], "consumers") && call.size() == 4) return ReplyConsumers(call);
  if (IsWord(call[1], "groups") && call.size() == 3) return ReplyGroups(call, stream);
  if (IsWord(call[1], "stream")) return ReplyStream(call, stream);
  WrongSubcommand(call);
}

}  // namespace

Handler StreamInfoHandler(CommandId id) { return id == CommandId::kXinfo ? XInfo : nullptr; }

}  // namespace coterie::redis::ordered
