#include "model/redis/commands/cache_state.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "model/redis/commands/objects.h"
#include "model/redis/reply/text.h"
#include "model/redis/words/command_keys.h"

namespace coterie::redis::ordered {
namespace {

// Where no policy uses them, accesses serve only OBJECT IDLETIME, and must cost next to nothing.
constexpr std::size_t kUnusedTableBytes = 256U << 10U;
constexpr std::size_t kUnusedEventBytes = 16U << 10U;
constexpr std::size_t kUsedEventBytes = 1U << 20U;

/// As in Redis, looking at a key's type, TTL or size is no access. A script's calls count instead
/// of its declared keys.
bool TouchesKeys(const Command& command) {
  switch (command.id) {
    case CommandId::kExists:
    case CommandId::kType:
    case CommandId::kTtl:
    case CommandId::kPttl:
    case CommandId::kExpiretime:
    case CommandId::kPexpiretime:
    case CommandId::kObject:
    case CommandId::kMemory:
      return false;
    default:
      return (command.flags & kNoScript) == 0 || command.group != "scripting";
  }
}

}  // namespace

bool AddsData(const Command& command, Words words) {
  if (words.size() > 1 && command.id == CommandId::kXgroup) {
    return IsWord(words[1], "create") || IsWord(words[1], "createconsumer");
  }
  if (words.size() > 1 && command.id == CommandId::kFunction) {
    return IsWord(words[1], "load") || IsWord(words[1], "restore");
  }
  return (command.flags & kOom) != 0;
}

void CacheState::Configure(const CacheSettings& settings, std::size_t table_bytes_max) {
  settings_ = settings;
  const bool used = settings.policy.uses_accesses();
  accesses.Configure(settings, used ? table_bytes_max : kUnusedTableBytes);
  events_bytes_max_ = used ? kUsedEventBytes : kUnusedEventBytes;
}

void CacheState::Apply(Event event, AccessTable::Hash hash, std::uint64_t value) {
  switch (event) {
    case Event::kUsed:
    case Event::kUsedVolatile:
      return accesses.Touch(hash, event == Event::kUsedVolatile);
    case Event::kRemoved:
      return accesses.Forget(hash);
    case Event::kFlushed:
      return accesses.Clear();
    case Event::kIdleTime:
      return accesses.SetIdleTime(hash, value);
    case Event::kFrequency:
      return accesses.SetFrequency(hash, static_cast<std::uint8_t>(value));
  }
}

void CacheState::Record(Event event, AccessTable::Hash hash, std::uint64_t value) {
  Apply(event, hash, value);
  std::string& out = events_.encoded;
  if (out.size() >= events_bytes_max_) {
    events_.complete = false;
    return;
  }
  const bool first = out.empty();
  out.push_back(static_cast<char>(event));
  PutFixed32(out, hash);
  if (event >= Event::kIdleTime) PutVarint(out, value);
  if (first && on_events) on_events();
}

CacheState::Events CacheState::TakeEvents() { return std::exchange(events_, {}); }

bool CacheState::ApplyEvents(std::string_view encoded) {
  while (!encoded.empty()) {
    const auto event = static_cast<Event>(encoded.front());
    encoded.remove_prefix(1);
    const auto hash = GetFixed32(encoded);
    if (event > Event::kFrequency || !hash || *hash == 0) return false;
    const auto value = event >= Event::kIdleTime ? GetVarint(encoded) : std::uint64_t{0};
    if (!value) return false;
    Apply(event, *hash, *value);
  }
  return true;
}

void CacheState::NoteRemoval(std::string_view key) {
  if (events_.complete || settings_.policy.uses_accesses()) {
    Record(Event::kRemoved, AccessTable::HashOf(key));
  }
}

void CacheState::NoteKey(Objects& objects, const Command& command, std::string_view key) {
  const View::Object* const object = objects.Loaded(key);
  if (object == nullptr) return;  // the command ended before it needed the key
  const bool writes = MayChange(command);
  if (object->type == ObjectType::kNone) {
    if (writes) NoteRemoval(key);
    return;
  }
  bool counts = true;
  if (counts_only_changes()) {
    // Consumer groups change without their key.
    if (!writes || (command.group != "stream" && !objects.modified_keys.contains(key))) return;
  } else if (JobAccesses* const job = objects.accesses) {
    const bool ignored = job->no_touch && command.id != CommandId::kTouch;
    if (ignored && !writes) return;
    const bool repeated = ++job->attempt <= job->counted &&
                          settings_.policy.order == EvictionOrder::kLeastFrequentlyUsed;
    job->counted = std::max(job->counted, job->attempt);
    counts = !ignored && !repeated;
  }
  // A new key always needs an entry, or it would be the first to be evicted.
  const AccessTable::Hash hash = AccessTable::HashOf(key);
  if (!counts && accesses.ColdnessOf(hash) != AccessTable::kUnknown) return;
  Record(object->expires_at_ms != 0 ? Event::kUsedVolatile : Event::kUsed, hash);
}

void CacheState::NoteRead(Objects& objects, std::string_view key) {
  if (!objects.kv().error()) NoteKey(objects, RowOf(CommandId::kGet), key);
}

void CacheState::NoteStringRead(std::string_view key, bool expires) {
  if (!events_.complete && !settings_.policy.uses_accesses()) return accesses.NoteGap();
  if (counts_only_changes()) return;
  Record(expires ? Event::kUsedVolatile : Event::kUsed, AccessTable::HashOf(key));
}

void CacheState::NoteRestore(Words words) {
  for (std::size_t i = 4; i + 1 < words.size(); ++i) {
    const std::int64_t value = ParseInteger(words[i + 1]).value_or(-1);
    const bool idle = IsWord(words[i], "idletime");
    if (value < 0 || (!idle && !IsWord(words[i], "freq"))) continue;
    Record(idle ? Event::kIdleTime : Event::kFrequency, AccessTable::HashOf(words[1]),
           static_cast<std::uint64_t>(value));
  }
}

void CacheState::NoteCommand(Objects& objects, const Command& command, Words words) {
  if (!events_.complete && !settings_.policy.uses_accesses()) return accesses.NoteGap();
  if (!TouchesKeys(command) || objects.kv().error()) return;
  if (command.id == CommandId::kFlushdb || command.id == CommandId::kFlushall) {
    return Record(Event::kFlushed, 1);
  }
  if (command.first > 0 && command.first == command.last && (command.flags & kMovable) == 0) {
    NoteKey(objects, command, words[static_cast<std::size_t>(command.first)]);
  } else if (const auto places = KeyPositions(command, words)) {
    const bool renames = command.id == CommandId::kRename || command.id == CommandId::kRenamenx;
    const View::Object* const source = renames ? objects.Loaded(words[1]) : nullptr;
    const bool moved = source != nullptr && source->type == ObjectType::kNone;
    const std::uint8_t frequency = moved ? accesses.Frequency(AccessTable::HashOf(words[1])) : 0;
    for (const std::size_t place : *places) NoteKey(objects, command, words[place]);
    if (frequency != 0) Record(Event::kFrequency, AccessTable::HashOf(words[2]), frequency);
  }
  if (command.id == CommandId::kRestore && objects.modified_keys.contains(words[1])) {
    NoteRestore(words);
  }
  objects.modified_keys.clear();
}

}  // namespace coterie::redis::ordered
