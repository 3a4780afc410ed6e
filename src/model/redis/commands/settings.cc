#include "model/redis/commands/settings.h"

#include <fmt/format.h>

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "model/redis/commands/cache_state.h"
#include "model/redis/commands/objects.h"
#include "model/redis/commands/sliced_run.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

bool IsKeyspaceSetting(std::string_view name) {
  return IsWord(name, kEventsSetting) || IsWord(name, kScriptCpuSetting) || IsCacheSetting(name);
}

std::string SettingText(KvTransaction& kv, const std::string& name) {
  if (name == kScriptCpuSetting) return std::to_string(ScriptCpuLimitMs(kv));
  if (name != kEventsSetting) return ReadCacheSettings(kv).Get(name);
  const auto record = kv.Get(SettingRecord(kEventsSetting));
  const auto classes = record ? ParseEventClasses(record->value) : std::nullopt;
  return ToText(classes.value_or(0));
}

/// What CONFIG SET does with one value.
struct SettingChange {
  std::string refusal;                ///< why the value is not valid; "": it is
  std::optional<std::string> stored;  ///< nullopt: the default, which has no record
};

SettingChange ChangeEvents(std::string_view value) {
  const auto classes = ParseEventClasses(value);
  if (!classes)
    return {"Invalid event class character. Use 'Ag$lshzxeKEtdnocaSTIV'.", std::nullopt};
  if (*classes == 0) return {};
  return {"", ToExactText(*classes)};
}

SettingChange ChangeScriptCpuLimit(std::string_view value) {
  const std::int64_t ms = ParseInteger(value).value_or(0);
  if (ms >= 1 && ms <= kScriptCpuMsMax) return {"", std::to_string(ms)};
  return {fmt::format("argument must be between 1 and {} inclusive", kScriptCpuMsMax),
          std::nullopt};
}

SettingChange ChangeSetting(const std::string& name, std::string_view value) {
  if (name == kEventsSetting) return ChangeEvents(value);
  if (name == kScriptCpuSetting) return ChangeScriptCpuLimit(value);
  CacheSettings settings;
  SettingChange change{settings.Set(name, value), settings.Get(name)};
  if (change.stored == CacheSettings().Get(name)) change.stored.reset();
  return change;
}

void GetSettings(const Call& call) {
  call.reply.Map(call.size() - 2);
  for (const std::string_view word : call.words.subspan(2)) {
    const std::string name = ToLower(word);
    call.reply.Bulk(name);
    call.reply.Bulk(SettingText(call.objects().kv(), name));
  }
}

void SetSettings(const Call& call) {
  std::map<std::string, std::optional<std::string>> records;
  for (std::size_t i = 2; i < call.size(); i += 2) {
    const std::string name = ToLower(call[i]);
    SettingChange change = ChangeSetting(name, call[i + 1]);
    const bool first = records.emplace(SettingRecord(name), std::move(change.stored)).second;
    if (first && change.refusal.empty()) continue;
    return call.reply.Error(
        fmt::format("ERR CONFIG SET failed (possibly related to argument '{}') - {}", call[i],
                    first ? change.refusal : "duplicate parameter"));
  }
  KvTransaction& kv = call.objects().kv();
  for (auto& [record, stored] : records) {
    stored ? kv.Put(record, std::move(*stored)) : kv.Erase(record);
  }
  call.reply.Ok();
}

}  // namespace

CacheSettings ReadCacheSettings(KvTransaction& kv) {
  CacheSettings settings;
  for (const std::string_view name : kCacheSettingNames) {
    if (const auto record = kv.Peek(SettingRecord(name))) settings.Set(name, record->value);
  }
  return settings;
}

void ConfigureKeyspace(const Call& call) {
  const bool sets = IsWord(call[1], "set");
  bool valid = call.size() > 2 && (sets ? call.size() % 2 == 0 : IsWord(call[1], "get"));
  for (std::size_t i = 2; valid && i < call.size(); i += sets ? 2 : 1) {
    valid = IsKeyspaceSetting(call[i]);
  }
  if (!valid) return call.reply.Error("ERR the keyspace has no such setting");
  sets ? SetSettings(call) : GetSettings(call);
}

}  // namespace coterie::redis::ordered
