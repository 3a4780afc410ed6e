// What tools ask of a keyspace: how much a key takes, and its settings.
#include <algorithm>
#include <string>
#include <utility>

#include "model/redis/commands/cache_state.h"
#include "model/redis/commands/memory_usage.h"
#include "model/redis/commands/objects.h"
#include "model/redis/commands/pack_chunks.h"
#include "model/redis/commands/settings.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

std::int64_t BytesOf(const std::string& record, std::size_t value) {
  return static_cast<std::int64_t>(record.size() + value) + kStoredRecordBytes;
}

/// What the elements take on average of those that are looked at, times how many there are.
std::int64_t BytesOfElements(Objects& objects, std::string_view key, const View::Object& object,
                             std::int64_t samples) {
  constexpr std::int64_t kSamplesMax = 100'000;
  if (object.packing == Packing::kInline) return std::ssize(object.pack);
  if (samples == 0 || samples > kSamplesMax) samples = kSamplesMax;
  const auto elements =
      objects.Elements(key, {}, static_cast<std::size_t>(samples), /*long_values=*/false);
  if (elements.empty()) return 0;
  std::int64_t bytes = 0;
  for (const auto& [name, value] : elements) {
    if (object.long_values && value.empty()) {
      bytes += static_cast<std::int64_t>(objects.RecordsOf(key).Length(name).value_or(0));
    }
    if (object.packed()) {  // with its share of a chunk's record
      const std::size_t packed = PackedBytes(name, value);
      const auto sharing = std::max<std::size_t>(kPackBytesMax.value() / packed, 1);
      bytes += BytesOf(ElementRecord(object.identity, name), sharing * packed) /
               static_cast<std::int64_t>(sharing);
      continue;
    }
    bytes += BytesOf(ElementRecord(object.identity, name), value.size());
    if (object.type == ObjectType::kSortedSet)
      bytes += BytesOf(ScoreRecord(object.identity, 0, name), 0);
  }
  const auto looked_at = static_cast<std::int64_t>(elements.size());
  return bytes / looked_at * object.count + bytes % looked_at;
}

/// MEMORY USAGE key [SAMPLES n]: what one replica stores of it, before compression.
void MemoryUsage(const Call& call) {
  std::int64_t samples = 5;
  for (std::size_t i = 3; i < call.size(); i += 2) {
    if (!IsWord(call[i], "samples") || i + 1 == call.size()) return call.SyntaxError();
    const auto given = ParseInteger(call[i + 1]);
    if (!given) return call.NotInteger();
    if (*given < 0) return call.SyntaxError();
    samples = *given;
  }
  if (call.view.Find(call[2]).type == ObjectType::kNone) return call.reply.Null();
  call.reply.Integer(EstimateBytes(call.view, call[2], samples));
}

std::int64_t EvictedKeys(KvTransaction& kv) {
  const auto record = kv.Get(SettingRecord(kEvictedKeysSetting));
  return record ? ParseInteger(record->value).value_or(0) : 0;
}

/// What MeasureMemory asks of a shard. The MEMORY STATS of a client does not come here.
void MemoryStats(const Call& call) {
  KvTransaction& kv = call.objects().kv();
  const CacheState* const state = call.view.cache();
  const CacheSettings settings = ReadCacheSettings(kv);
  call.reply.Array(4);
  call.reply.Integer(state != nullptr ? static_cast<std::int64_t>(state->used_bytes) : 0);
  call.reply.Integer(EvictedKeys(kv));
  call.reply.Bulk(std::to_string(settings.maxmemory));
  call.reply.Bulk(settings.policy.name);
}

void Memory(const Call& call) {
  if (call.size() >= 3 && IsWord(call[1], "usage")) return MemoryUsage(call);
  if (IsWord(call[1], "stats") && call.view.objects() != nullptr) return MemoryStats(call);
  call.reply.Error("ERR only MEMORY USAGE is about a keyspace");
}

}  // namespace

std::int64_t EstimateBytes(View& view, std::string_view key, std::int64_t samples) {
  const View::Object& object = view.Find(key);
  std::int64_t bytes = object.expires_at_ms == 0 ? 0 : BytesOf(ExpiryRecord(key), 16);
  if (object.type == ObjectType::kString || view.objects() == nullptr) {
    return bytes + BytesOf(StringRecord(key), object.length());
  }
  bytes += BytesOf(HeaderRecord(key), 16);
  return bytes + BytesOfElements(*view.objects(), key, object, samples);
}

void AddEvictedKeys(KvTransaction& kv, std::uint64_t keys) {
  const std::uint64_t sum = static_cast<std::uint64_t>(EvictedKeys(kv)) + keys;
  kv.Put(SettingRecord(kEvictedKeysSetting), std::to_string(sum));
}

Handler ToolHandler(CommandId id) {
  switch (id) {
    case CommandId::kMemory:
      return Memory;
    case CommandId::kConfig:
      return ConfigureKeyspace;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
