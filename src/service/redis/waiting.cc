#include "service/redis/waiting.h"

#include <optional>
#include <utility>

#include "base/coding.h"
#include "model/redis/reply/text.h"
#include "model/redis/words/command_keys.h"
#include "service/redis/raft.h"

namespace coterie::redis::ordered {
namespace {

constexpr std::string_view kListens = "listens";

}  // namespace

Awaited AwaitedBy(const Command& command, const OwnedWords& words) {
  const std::vector<std::string_view> views(words.begin(), words.end());
  const auto places = SourcesOf(command, views);
  const ObjectType popped = command.group == "list" ? ObjectType::kList : ObjectType::kSortedSet;
  return {.key = places.empty() ? "" : words[places.back()],
          .type = ReadsStreams(command) ? ObjectType::kStream : popped,
          .grouped = command.id == CommandId::kXreadgroup};
}

std::string EncodeListens(const Listens& listens) {
  std::string out(kListens);
  PutVarint(out, static_cast<std::uint64_t>(listens.since));
  if (listens.ends) out += '\1';
  return out;
}

std::optional<Listens> DecodeListens(std::string_view operation) {
  if (!operation.starts_with(kListens)) return std::nullopt;
  operation.remove_prefix(kListens.size());
  const auto since = GetVarint(operation);
  if (!since || (!operation.empty() && operation != "\1")) return std::nullopt;
  return Listens{static_cast<std::int64_t>(*since), !operation.empty()};
}

std::string EncodeHeld(const Held& held) {
  std::string out(1, static_cast<char>(held.type));
  PutVarint(out, static_cast<std::uint64_t>(held.count));
  PutVarint(out, static_cast<std::uint64_t>(held.revision));
  return out;
}

std::optional<Held> DecodeHeld(std::string_view bytes) {
  if (bytes.empty()) return std::nullopt;
  const auto type = static_cast<ObjectType>(bytes.front());
  bytes.remove_prefix(1);
  const auto count = GetVarint(bytes);
  const auto revision = GetVarint(bytes);
  if (!count || !revision || !bytes.empty()) return std::nullopt;
  return Held{type, static_cast<std::int64_t>(*count), static_cast<std::int64_t>(*revision)};
}

// A change of a collection writes its header or its key record, so these are all there is to watch.
// They are watched before they are looked at.
runtime::Task<std::string> RaftJobs::Listen(std::string key, Listens listens, Instant until) {
  runtime::Notification changed(world_.executor());
  std::string out;
  Reply reply(out);
  std::optional<kv::Revision> looked_at;
  for (;;) {
    node::KvKeyspace* const keyspace = keyspace_();
    if (keyspace == nullptr) {
      reply.Error(Error{ErrorCode::kNotReplica, Outcome::kNotApplied, "it has just moved"});
      co_return out;
    }
    const auto watch = [&](std::string record) {
      return keyspace->store().Watch({.key = std::move(record), .no_delete = !listens.ends},
                                     changed);
    };
    Objects objects(keyspace->store(), surroundings());
    const std::string header = objects.HeadRecord(key);
    const auto watcher = watch(header);
    // The key may be converted meanwhile.
    const auto converted = objects.HasKeyRecord(key) ? nullptr : watch(StringRecord(key));
    const View::Object& object = objects.Find(key);
    const auto record = objects.kv().Peek(header);
    const bool stream = object.type == ObjectType::kStream;
    const bool there = stream || object.count > 0;
    const auto count = stream ? static_cast<std::int64_t>(object.stream.added) : object.count;
    if (there && record && record->mod_revision > listens.since) {
      reply.Bulk(EncodeHeld({object.type, count, record->mod_revision}));
      co_return out;
    }
    const std::int64_t gone = there || !listens.ends ? 0 : objects.kv().LastChange(header);
    if (gone > listens.since) {
      reply.Bulk(EncodeHeld({ObjectType::kNone, 0, gone}));
      co_return out;
    }
    // The Redis model also wakes watchers for other keys, but it remembers deletions.
    if (looked_at && !listens.ends && object.type == ObjectType::kNone &&
        (!objects.redis_model() || objects.kv().LastChange(header) > *looked_at)) {
      reply.Bulk(EncodeHeld({ObjectType::kNone, 0, listens.since}));
      co_return out;
    }
    looked_at = keyspace->store().revision();
    const bool in_time = co_await changed.WaitUntil(until);
    if (in_time) continue;
    reply.Null();
    co_return out;
  }
}

}  // namespace coterie::redis::ordered
