// OBJECT: how Redis would keep a value that was made as it is now.
#include <algorithm>
#include <string_view>

#include "model/redis/commands/objects.h"
#include "model/redis/commands/stream_words.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

/// Whether a collection is small enough to be in one piece, and so are its elements.
bool IsSmall(Objects& objects, std::string_view key, std::int64_t count, bool values) {
  constexpr std::int64_t kCountMax = 128;
  constexpr std::size_t kBytesMax = 64;
  if (count > kCountMax) return false;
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

std::string_view EncodingOf(const Call& call, const View::Object& object) {
  constexpr std::size_t kEmbeddedMax = 44;
  switch (object.type) {
    case ObjectType::kHash:
      if (!IsSmall(call.objects(), call[2], object.count, true)) return "hashtable";
      return object.fields_due_ms == 0 ? "listpack" : "listpackex";
    case ObjectType::kSortedSet:
      return IsSmall(call.objects(), call[2], object.count, false) ? "listpack" : "skiplist";
    case ObjectType::kSet:
      return IsOfIntegers(call.objects(), call[2], object.count) ? "intset" : "hashtable";
    case ObjectType::kList:
      return "quicklist";
    case ObjectType::kStream:
      return "stream";
    default:
      if (ParseInteger(object.value)) return "int";
      return object.value.size() <= kEmbeddedMax ? "embstr" : "raw";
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
      "    Prints this help."};
  call.reply.Array(std::size(kLines));
  for (const std::string_view line : kLines) call.reply.Simple(line);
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
  if (frequency) {
    return call.reply.Error(
        "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note "
        "that when switching between policies at runtime LRU and LFU data will take some time to "
        "adjust.");
  }
  call.reply.Integer(IsWord(call[1], "refcount") ? 1 : 0);
}

}  // namespace

Handler EncodingHandler(CommandId id) { return id == CommandId::kObject ? ObjectCommand : nullptr; }

}  // namespace coterie::redis::ordered
