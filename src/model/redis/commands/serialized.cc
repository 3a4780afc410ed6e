// Values in Redis's own format: DUMP and RESTORE.
#include "model/redis/commands/serialized.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "model/redis/commands/array.h"
#include "model/redis/commands/list.h"
#include "model/redis/commands/stream.h"
#include "model/redis/commands/stream_group.h"
#include "model/redis/commands/stream_producers.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

rdb::StreamId ToRdb(StreamId id) { return {id.ms, id.sequence}; }
StreamId FromRdb(rdb::StreamId id) { return {id.ms, id.sequence}; }

rdb::Stream::Group GroupIn(Objects& objects, std::string_view key, const std::string& name) {
  const StreamGroup group(objects, key, name);
  const auto state = group.state().value_or(StreamGroup::State{});
  rdb::Stream::Group out{
      .name = name, .last = ToRdb(state.last), .read = state.read, .consumers = {}};
  for (const auto& [consumer_name, consumer] : group.Consumers()) {
    auto& made = out.consumers.emplace_back();
    made.name = consumer_name;
    made.seen_ms = consumer.seen_ms;
    made.active_ms = consumer.active_ms;
  }
  auto pending = group.Between({}, kLastStreamId, 0);
  for (const auto& [id, delivery] : pending) {
    objects.kv().Tick();
    const auto owner = std::ranges::lower_bound(out.consumers, delivery.consumer, {},
                                                &rdb::Stream::Consumer::name);
    if (delivery.released != 0 || owner == out.consumers.end() || owner->name != delivery.consumer)
      continue;
    owner->pending.push_back({ToRdb(id), delivery.at_ms, delivery.times});
  }
  std::erase_if(pending, [](const auto& one) { return one.second.released == 0; });
  std::ranges::sort(pending, {}, [](const auto& one) { return one.second.released; });
  for (const auto& [id, delivery] : pending) {
    out.released.push_back({ToRdb(id), 0, delivery.times});
  }
  return out;
}

/// Gives entries that IDMPAUTO added before an upgrade the IDs that Redis will look for.
void ReplaceLegacyIds(rdb::Stream& stream) {
  // XIDMPRECORD can give one large entry any number of IDs, so each is hashed only once.
  std::map<rdb::StreamId, std::pair<std::string, std::string>> hashes;
  for (auto& producer : stream.idempotence.producers) {
    for (auto& [name, id] : producer.added) {
      const auto entry = std::ranges::lower_bound(stream.entries, id, {}, &rdb::Stream::Entry::id);
      if (entry == stream.entries.end() || entry->id != id) continue;
      const auto [known, added] = hashes.try_emplace(id);
      if (added) {
        const std::vector<std::string_view> fields(entry->words.begin(), entry->words.end());
        known->second = {LegacyIdempotentIdOf(fields), IdempotentIdOf(fields)};
      }
      if (name == known->second.first) name = known->second.second;
    }
  }
}

rdb::Stream StreamIn(Objects& objects, std::string_view key) {
  const Stream stream(objects, key);
  const StreamState state = stream.state();
  rdb::Stream out{.entries = {},
                  .last = ToRdb(state.last),
                  .first = ToRdb(state.first),
                  .deleted = ToRdb(state.deleted),
                  .added = state.added,
                  .groups = {},
                  .idempotence = StreamProducers(objects, key).Dump()};
  for (const auto& entry : stream.Between({}, kLastStreamId, 0)) {
    const auto words = WordsOf(entry);
    out.entries.push_back({ToRdb(entry.id), {words.begin(), words.end()}});
  }
  for (const auto& name : StreamGroup::NamesOf(objects, key)) {
    out.groups.push_back(GroupIn(objects, key, name));
  }
  ReplaceLegacyIds(out);
  return out;
}

void PutStream(Objects& objects, std::string_view key, const rdb::Stream& value) {
  Stream stream(objects, key);
  for (const auto& entry : value.entries) {
    const std::vector<std::string_view> words(entry.words.begin(), entry.words.end());
    stream.Append(FromRdb(entry.id), words);
  }
  StreamState state;
  if (!value.entries.empty()) state = stream.state();
  state.last = FromRdb(value.last);
  state.deleted = FromRdb(value.deleted);
  state.added = value.added;
  stream.SetState(state);
  for (const auto& one : value.groups) {
    StreamGroup group(objects, key, one.name);
    group.SetState({FromRdb(one.last), one.read});
    for (const auto& consumer : one.consumers) {
      group.Put(consumer.name, {.seen_ms = consumer.seen_ms,
                                .active_ms = consumer.active_ms.value_or(consumer.seen_ms)});
      for (const auto& pending : consumer.pending) {
        group.Deliver(
            FromRdb(pending.id),
            {consumer.name, std::max<std::int64_t>(pending.delivered_ms, 0), pending.deliveries});
      }
    }
    for (const auto& pending : one.released) group.Disown(FromRdb(pending.id), pending.deliveries);
  }
  if (value.NeedsRedis8()) StreamProducers(objects, key).Restore(value.idempotence);
}

rdb::Array ArrayIn(Objects& objects, std::string_view key) {
  const Array array(objects, key);
  rdb::Array out{.elements = {}, .next = array.Cursor()};
  array.Visit(0, Array::kEnd - 1, Array::kEnd, [&out](std::uint64_t index, std::string& value) {
    out.elements.emplace_back(index, std::move(value));
    return true;
  });
  return out;
}

void PutArray(Objects& objects, std::string_view key, const rdb::Array& value) {
  Array array(objects, key);
  for (const auto& [index, element] : value.elements) array.Set(index, element);
  if (value.next != 0) array.SetCursor(value.next);
}

/// As rdb::Value has them, of all fields of a hash and their values.
std::vector<std::uint64_t> DeadlinesOf(Objects& objects, std::string_view key,
                                       const std::vector<std::string>& elements) {
  const ElementRecords records = objects.RecordsOf(key);
  const auto dues = objects.kv().Scan(Dues(records.owner(), objects.Find(key).fields_due_ms), 0);
  std::map<std::string, std::uint64_t> by_field;
  for (const auto& entry : dues) {
    const Due due = DueOf(records.owner(), entry.record);
    by_field[records.FullName(std::string(due.field))] = due.at_ms;
  }
  std::vector<std::uint64_t> deadlines;
  for (std::size_t i = 0; i < elements.size() && !dues.empty(); i += 2) {
    deadlines.push_back(by_field[elements[i]]);
  }
  return deadlines;
}

void Dump(const Call& call) {
  const auto& object = call.view.Find(call[1]);
  if (object.type == ObjectType::kNone) return call.reply.Null();
  if (!call.IsOurs(object)) return;
  call.reply.Bulk(rdb::Seal(rdb::Encode(ValueOf(call.objects(), call[1]))));
}

struct Options {
  bool replace = false, absolute = false;
};

std::optional<Options> ParseOptions(const Call& call) {
  Options options;
  bool idle = false, frequency = false;  // accepted: nothing goes by them here
  for (std::size_t i = 4; i < call.size(); ++i) {
    const bool more = i + 1 < call.size();
    if (IsWord(call[i], "replace")) {
      options.replace = true;
    } else if (IsWord(call[i], "absttl")) {
      options.absolute = true;
    } else if (more && IsWord(call[i], "idletime") && !frequency) {
      const auto seconds = ParseInteger(call[++i]);
      if (!seconds) return call.NotInteger(), std::nullopt;
      if (*seconds < 0) {
        return call.reply.Error("ERR Invalid IDLETIME value, must be >= 0"), std::nullopt;
      }
      idle = true;
    } else if (more && IsWord(call[i], "freq") && !idle) {
      const auto value = ParseInteger(call[++i]);
      if (!value) return call.NotInteger(), std::nullopt;
      if (*value < 0 || *value > 255) {
        return call.reply.Error("ERR Invalid FREQ value, must be >= 0 and <= 255"), std::nullopt;
      }
      frequency = true;
    } else {
      return call.SyntaxError(), std::nullopt;
    }
  }
  return options;
}

void Restore(const Call& call) {
  const auto options = ParseOptions(call);
  if (!options) return;
  if (!options->replace && call.view.Find(call[1]).type != ObjectType::kNone) {
    return call.reply.Error("BUSYKEY Target key name already exists.");
  }
  auto ttl = ParseInteger(call[2]);
  if (!ttl) return call.NotInteger();
  if (*ttl < 0) return call.reply.Error("ERR Invalid TTL value, must be >= 0");
  rdb::Dialect dialect{};
  auto payload = rdb::Open(call[3], &dialect);
  if (!payload) return call.reply.Error("ERR DUMP payload version or checksum are wrong");
  const auto value = rdb::Decode(*payload, dialect);
  if (!value) return call.reply.Error("ERR Bad data format");
  call.reply.Ok();
  call.view.Remove(call[1]);
  const bool relative = *ttl != 0 && !options->absolute;
  if (relative && __builtin_add_overflow(*ttl, call.view.now_ms(), &*ttl)) ttl = 0;
  const auto at_ms = static_cast<std::uint64_t>(*ttl);
  if (call.view.Past(at_ms)) return;
  PutValue(call.objects(), call[1], *value);
  call.objects().modified_keys.emplace(call[1]);
  if (at_ms != 0) call.view.SetExpiry(call[1], at_ms);
}

}  // namespace

rdb::Value ValueOf(Objects& objects, std::string_view key) {
  const View::Object object = objects.Find(key);
  rdb::Value out;
  switch (object.type) {
    case ObjectType::kList:
      out.type = rdb::Value::Type::kList;
      List(objects, key).Visit(List::End::kHead, [&](const List::Element& element) {
        out.elements.push_back(element.value);
        return true;
      });
      break;
    case ObjectType::kSet:
      out.type = rdb::Value::Type::kSet;
      for (auto& element : objects.Elements(key)) out.elements.push_back(std::move(element.first));
      break;
    case ObjectType::kHash:
      out.type = rdb::Value::Type::kHash;
      for (auto& [field, value] : objects.Elements(key)) {
        out.elements.push_back(std::move(field));
        out.elements.push_back(std::move(value));
      }
      if (object.fields_due_ms != 0) out.deadlines = DeadlinesOf(objects, key, out.elements);
      break;
    case ObjectType::kSortedSet:
      out.type = rdb::Value::Type::kSortedSet;
      for (auto& [member, score] : objects.Elements(key)) {
        out.scored.emplace_back(std::move(member), DecodeScore(score));
      }
      break;
    case ObjectType::kStream:
      out.type = rdb::Value::Type::kStream;
      out.stream = StreamIn(objects, key);
      break;
    case ObjectType::kArray:
      out.type = rdb::Value::Type::kArray;
      out.array = ArrayIn(objects, key);
      break;
    default:
      out.string = objects.BytesOf(key);
  }
  return out;
}

void PutValue(Objects& objects, std::string_view key, const rdb::Value& value) {
  switch (value.type) {
    case rdb::Value::Type::kString:
      return objects.PutString(key, value.string, 0);
    case rdb::Value::Type::kList:
      for (const auto& element : value.elements) {
        List(objects, key).Push(List::End::kTail, element);
      }
      return;
    case rdb::Value::Type::kSet:
      for (const auto& element : value.elements) objects.Put(key, ObjectType::kSet, element, "");
      return;
    case rdb::Value::Type::kHash:
      for (std::size_t i = 0; i < value.elements.size(); i += 2) {
        const std::uint64_t at_ms = value.deadlines.empty() ? 0 : value.deadlines[i / 2];
        if (objects.Past(at_ms)) continue;
        objects.Put(key, ObjectType::kHash, value.elements[i], value.elements[i + 1]);
        if (at_ms != 0) objects.SetFieldExpiry(key, value.elements[i], at_ms);
      }
      return;
    case rdb::Value::Type::kSortedSet:
      for (const auto& [member, score] : value.scored) objects.PutScore(key, member, score);
      return;
    case rdb::Value::Type::kStream:
      return PutStream(objects, key, value.stream);
    case rdb::Value::Type::kArray:
      return PutArray(objects, key, value.array);
  }
}

Handler SerializedHandler(CommandId id) {
  switch (id) {
    case CommandId::kDump:
      return Dump;
    case CommandId::kRestore:
    case CommandId::kRestoreAsking:
      return Restore;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
