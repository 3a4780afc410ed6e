// Reads the records that model/redis/commands/README.md specifies, as far as people need them.

#include "door/admin/lost_records.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <string_view>

#include "base/coding.h"
#include "base/ordered_double.h"

namespace coterie::door::admin {
namespace {

/// The first byte of a collection's header.
enum class ObjectType : std::uint8_t {
  kNone = 0,
  kHash = 2,
  kSet = 3,
  kSortedSet = 4,
  kList = 5,
  kStream = 6,
};

constexpr std::string_view kRedisRecords("\0redis/", 7);
constexpr std::size_t kNumberBytes = 8;

std::uint64_t FirstNumberOf(std::string_view bytes) { return GetBigEndian64(bytes).value_or(0); }

/// A record's name, taken apart: `\0redis/` kind `/` key, and for some kinds an element.
struct RecordName {
  std::string_view kind;
  std::string_view key;
  std::string_view element{};
};

std::optional<RecordName> ParseRecordName(std::string_view record) {
  const std::size_t slash = record.find('/', kRedisRecords.size());
  if (!record.starts_with(kRedisRecords) || slash == std::string_view::npos) return std::nullopt;
  const std::string_view kind = record.substr(0, slash).substr(kRedisRecords.size());
  std::string_view rest = record.substr(slash + 1);
  if (kind != "e" && kind != "s") return RecordName{kind, rest};
  const auto length = GetBigEndian64(rest);
  if (!length || *length > rest.size()) return std::nullopt;
  return RecordName{kind, rest.substr(0, *length), rest.substr(*length)};
}

std::string StreamEntryText(std::string_view id, std::string_view value) {
  const std::uint64_t ms = GetBigEndian64(id).value_or(0);
  std::string text = fmt::format("entry {}-{}", ms, FirstNumberOf(id));
  while (const auto word = GetLengthPrefixed(value)) text += fmt::format(" {}", *word);
  return text;
}

/// An element's record does not say what it belongs to. `type` is kNone if no header was lost with
/// it: then an element that existed was changed, which only hashes, lists and sorted sets allow.
std::string ElementText(ObjectType type, bool scored, const RecordName& name,
                        const node::LostWrite& write) {
  const std::string_view element = name.element;
  if (type == ObjectType::kNone) {
    const auto is_text = [](char c) { return c != '\0'; };
    const bool position = element.size() == kNumberBytes && !std::ranges::all_of(element, is_text);
    type = position ? ObjectType::kList : scored ? ObjectType::kSortedSet : ObjectType::kHash;
  }
  if (type == ObjectType::kList) {
    return write.removed ? "a list element removed" : "list element " + write.value;
  }
  if (type == ObjectType::kStream) {
    return StreamEntryText(element, write.value) + (write.removed ? " removed" : "");
  }
  const std::string text =
      fmt::format("{} {}", type == ObjectType::kHash ? "field" : "member", element);
  if (write.removed) return text + " removed";
  if (type == ObjectType::kSortedSet && write.value.size() == kNumberBytes) {
    return fmt::format("{} with score {}", text, FromOrderedBits(FirstNumberOf(write.value)));
  }
  return type == ObjectType::kSet ? text : fmt::format("{} = {}", text, write.value);
}

std::string ExpiryText(const node::LostWrite& write) {
  if (write.removed) return "expiry removed";
  const std::uint64_t at_ms = FirstNumberOf(write.value);
  return at_ms == 0 ? "expiry of fields changed" : fmt::format("expires at {} ms", at_ms);
}

/// What the writes tell about one key.
struct Collection {
  ObjectType type = ObjectType::kNone;
  bool scored = false;
  std::vector<LogIndex> removed_at{};
};

std::string TextOf(const RecordName& name, const Collection& of, const node::LostWrite& write) {
  if (name.kind == "h") return write.removed ? "(removed)" : "";
  if (name.kind == "k") return write.removed ? "(removed)" : write.value;
  if (name.kind.size() > 1) {  // a script, a library, a function or a setting
    return fmt::format("{} {}", name.kind, write.removed ? "removed" : "stored");
  }
  if (write.removed && std::ranges::find(of.removed_at, write.index) != of.removed_at.end()) {
    return "";
  }
  if (name.kind == "x") return ExpiryText(write);
  if (name.kind == "e") return ElementText(of.type, of.scored, name, write);
  const bool of_group = name.element.starts_with('g') && of.type != ObjectType::kSortedSet;
  return of_group ? fmt::format("consumer group {} changed", name.element.substr(1)) : "";
}

}  // namespace

std::vector<std::optional<RedisChange>> RedisChangesOf(const std::vector<node::LostWrite>& writes) {
  std::map<std::string_view, Collection> collections;
  for (const node::LostWrite& write : writes) {
    const auto name = ParseRecordName(write.key);
    if (!name) continue;
    Collection& collection = collections[name->key];
    collection.scored = collection.scored || (name->kind == "s" && write.value.empty());
    if (name->kind != "h") continue;
    if (write.removed) collection.removed_at.push_back(write.index);
    if (!write.value.empty()) collection.type = static_cast<ObjectType>(write.value.front());
  }
  std::vector<std::optional<RedisChange>> changes;
  for (const node::LostWrite& write : writes) {
    std::optional<RedisChange>& change = changes.emplace_back();
    const auto name = ParseRecordName(write.key);
    if (name) change = {std::string(name->key), TextOf(*name, collections[name->key], write)};
  }
  return changes;
}

}  // namespace coterie::door::admin
