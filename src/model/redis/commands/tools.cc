// What tools ask of a keyspace: how much a key takes, and which changes are told.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "model/redis/commands/objects.h"
#include "model/redis/commands/sliced_run.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

/// Of each record, besides its key and value: revisions, and where it is found.
constexpr std::int64_t kRecordBytes = 48;

std::int64_t BytesOf(const std::string& record, std::size_t value) {
  return static_cast<std::int64_t>(record.size() + value) + kRecordBytes;
}

/// What the elements take on average of those that are looked at, times how many there are.
std::int64_t BytesOfElements(Objects& objects, std::string_view key, const View::Object& object,
                             std::int64_t samples) {
  constexpr std::int64_t kSamplesMax = 100'000;
  if (samples == 0 || samples > kSamplesMax) samples = kSamplesMax;
  const auto elements = objects.Elements(key, {}, static_cast<std::size_t>(samples));
  if (elements.empty()) return 0;
  std::int64_t bytes = 0;
  for (const auto& [name, value] : elements) {
    bytes += BytesOf(ElementRecord(key, name), value.size());
    if (object.type == ObjectType::kSortedSet) bytes += BytesOf(ScoreRecord(key, 0, name), 0);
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
  const std::string_view key = call[2];
  const View::Object& object = call.view.Find(key);
  if (object.type == ObjectType::kNone) return call.reply.Null();
  std::int64_t bytes = object.expires_at_ms == 0 ? 0 : BytesOf(ExpiryRecord(key), 16);
  if (object.type == ObjectType::kString || call.view.objects() == nullptr) {
    bytes += BytesOf(StringRecord(key), object.value.size());
  } else {
    bytes += BytesOf(HeaderRecord(key), 16);
    bytes += BytesOfElements(call.objects(), key, object, samples);
  }
  call.reply.Integer(bytes);
}

void Memory(const Call& call) {
  if (call.size() >= 3 && IsWord(call[1], "usage")) return MemoryUsage(call);
  call.reply.Error("ERR only MEMORY USAGE is about a keyspace");
}

void GetEvents(const Call& call) {
  const auto record = call.objects().kv().Get(SettingRecord(kEventsSetting));
  const auto classes = record ? ParseEventClasses(record->value) : std::nullopt;
  call.reply.Map(1);
  call.reply.Bulk(kEventsSetting);
  call.reply.Bulk(ToText(classes.value_or(0)));
}

void SetEvents(const Call& call) {
  const auto classes = ParseEventClasses(call[3]);
  if (!classes)
    return call.reply.Error(
        fmt::format("ERR CONFIG SET failed (possibly related to argument '{}') - Invalid event "
                    "class character. Use 'Ag$lshzxeKEtdn'.",
                    call[2]));
  const std::string record = SettingRecord(kEventsSetting);
  if (*classes == 0) {
    call.objects().kv().Erase(record);
  } else {
    std::string text = ToText(*classes);
    const EventClasses new_keys = *ParseEventClasses("n");  // which "A" does not tell
    if (text.starts_with('A') && (*classes & new_keys) != 0) text += 'n';
    call.objects().kv().Put(record, std::move(text));
  }
  call.reply.Ok();
}

void GetScriptCpuLimit(const Call& call) {
  call.reply.Map(1);
  call.reply.Bulk(kScriptCpuSetting);
  call.reply.Bulk(std::to_string(ScriptCpuLimitMs(call.objects().kv())));
}

void SetScriptCpuLimit(const Call& call) {
  const std::int64_t ms = ParseInteger(call[3]).value_or(0);
  if (ms < 1 || ms > kScriptCpuMsMax) {
    return call.reply.Error(
        fmt::format("ERR CONFIG SET failed (possibly related to argument '{}') - argument must be "
                    "between 1 and {} inclusive",
                    kScriptCpuSetting, kScriptCpuMsMax));
  }
  call.objects().kv().Put(SettingRecord(kScriptCpuSetting), std::to_string(ms));
  call.reply.Ok();
}

/// CONFIG GET and SET of the settings that a keyspace has.
void Config(const Call& call) {
  if (call.size() > 2 && IsWord(call[2], kScriptCpuSetting)) {
    if (call.size() == 3 && IsWord(call[1], "get")) return GetScriptCpuLimit(call);
    if (call.size() == 4 && IsWord(call[1], "set")) return SetScriptCpuLimit(call);
  }
  const bool of_events = call.size() > 2 && IsWord(call[2], kEventsSetting);
  if (of_events && call.size() == 3 && IsWord(call[1], "get")) return GetEvents(call);
  if (of_events && call.size() == 4 && IsWord(call[1], "set")) return SetEvents(call);
  call.reply.Error("ERR a keyspace has the settings notify-keyspace-events and script-cpu-limit");
}

}  // namespace

Handler ToolHandler(CommandId id) {
  switch (id) {
    case CommandId::kMemory:
      return Memory;
    case CommandId::kConfig:
      return Config;
    default:
      return nullptr;
  }
}

}  // namespace coterie::redis::ordered
