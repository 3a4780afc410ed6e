// OBJECT: how Redis would keep a value that was made as it is now.
#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "model/redis/commands/cache_state.h"
#include "model/redis/commands/list.h"
#include "model/redis/commands/objects.h"
#include "model/redis/commands/settings.h"
#include "model/redis/commands/stream_words.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

bool HasLongElement(Objects& objects, std::string_view key) {
  const View::Object& object = objects.Find(key);
  if (!object.long_values) return false;
  return !objects.kv()
              .ScanNames(WithPrefix(Scores(object.identity).begin + 'v'), 1,
                         KvTransaction::From::kFirst)
              .empty();
}

/// Whether a collection is small enough to be in one piece, and so are its elements.
bool IsSmall(Objects& objects, std::string_view key, std::int64_t count, bool values) {
  constexpr std::int64_t kCountMax = 128;
  constexpr std::size_t kBytesMax = 64;
  if (count > kCountMax || HasLongElement(objects, key)) return false;
  return std::ranges::all_of(objects.Elements(key), [&](const Objects::Element& element) {
    return element.first.size() <= kBytesMax && (!values || element.second.size() <= kBytesMax);
  });
}

bool IsOfIntegers(Objects& objects, std::string_view key, std::int64_t count) {
  constexpr std::int64_t kCountMax = 512;
  if (count > kCountMax) return false;
  return std::ranges::all_of(objects.Elements(key), [](const Objects::Element& element) {
    return ParseInteger(element.first).has_value();
  });
}

bool IsShortList(Objects& objects, std::string_view key) {
  constexpr std::size_t kBytesMax = 8192, kBytesPerElement = 2;
  if (std::cmp_greater(objects.Find(key).count, kBytesMax / kBytesPerElement) ||
      HasLongElement(objects, key))
    return false;
  std::size_t bytes = 0;
  List(objects, key).Visit(List::End::kHead, [&bytes](const List::Element& element) {
    bytes += element.value.size() + kBytesPerElement;
    return bytes <= kBytesMax;
  });
  return bytes <= kBytesMax;
}

std::string_view EncodingOf(const Call& call, const View::Object& object) {
  constexpr std::size_t kEmbeddedMax = 44;
  switch (object.type) {
    case ObjectType::kHash:
      if (!IsSmall(call.objects(), call[2], object.count, true)) return "hashtable";
      return object.fields_due_ms == 0 ? "listpack" : "listpackex";
    case ObjectType::kSortedSet:
      return IsSmall(call.objects(), call[2], object.count, false) ? "listpack" : "skiplist";
    case ObjectType::kSet:
      if (IsOfIntegers(call.objects(), call[2], object.count)) return "intset";
      return IsSmall(call.objects(), call[2], object.count, false) ? "listpack" : "hashtable";
    case ObjectType::kList:
      return IsShortList(call.objects(), call[2]) ? "listpack" : "quicklist";
    case ObjectType::kArray:
      return "sliced-array";
    case ObjectType::kStream:
      return "stream";
    default:
      if (object.length() > kEmbeddedMax) return "raw";
      return ParseInteger(call.view.BytesOf(call[2])) ? "int" : "embstr";
  }
}

void Help(const Call& call) {
  constexpr std::string_view kLines[] = {
      "OBJECT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
      "ENCODING <key>",
      "    Return the kind of internal representation used in order to store the value",
      "    associated with a <key>.",
      "FREQ <key>",
      "    Return the access frequency index of the <key>. The returned integer is",
      "    proportional to the logarithm of the recent access frequency of the key.",
      "IDLETIME <key>",
      "    Return the idle time of the <key>, that is the approximated number of",
      "    seconds elapsed since the last access to the key.",
      "REFCOUNT <key>",
      "    Return the number of references of the value associated with the specified",
      "    <key>.",
      "HELP",
      "    Print this help."};
  call.reply.Array(std::size(kLines));
  for (const std::string_view line : kLines) call.reply.Simple(line);
}

/// FREQ or IDLETIME. Only the Redis model records accesses.
void ReplyAccesses(const Call& call, bool frequency) {
  const CacheState* const cache = call.view.cache();
  const bool counts = cache != nullptr && ReadCacheSettings(call.objects().kv()).policy.order ==
                                              EvictionOrder::kLeastFrequentlyUsed;
  if (frequency != counts) {
    return call.reply.Error(
        std::string(counts ? "ERR An LFU maxmemory policy is selected, idle time"
                           : "ERR An LFU maxmemory policy is not selected, access frequency") +
        " not tracked. Please note that when switching between policies at runtime LRU and LFU "
        "data will take some time to adjust.");
  }
  if (cache == nullptr) return call.reply.Integer(0);
  const AccessTable::Hash hash = AccessTable::HashOf(call[2]);
  call.reply.Integer(frequency ? cache->accesses.Frequency(hash)
                               : cache->accesses.IdleTime(hash) / Duration(1s));
}

void ObjectCommand(const Call& call) {
  if (call.size() == 2 && IsWord(call[1], "help")) return Help(call);
  const bool encoding = IsWord(call[1], "encoding"), frequency = IsWord(call[1], "freq");
  const bool known =
      encoding || frequency || IsWord(call[1], "refcount") || IsWord(call[1], "idletime");
  if (call.size() != 3 || !known) return WrongSubcommand(call);
  const View::Object& object = call.view.Find(call[2]);
  if (object.type == ObjectType::kNone) return call.reply.Null();
  if (!call.IsOurs(object)) return;
  if (encoding) return call.reply.Bulk(EncodingOf(call, object));
  if (IsWord(call[1], "refcount")) return call.reply.Integer(1);
  ReplyAccesses(call, frequency);
}

}  // namespace

Handler EncodingHandler(CommandId id) { return id == CommandId::kObject ? ObjectCommand : nullptr; }

}  // namespace coterie::redis::ordered
