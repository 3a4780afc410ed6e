#include "model/redis/commands/notifications.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "model/redis/commands/objects.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

// In the order in which Redis writes them. "A" stands for those in front of 'n'.
constexpr std::string_view kLetters = "g$lshzxetdanocKESTIV";
constexpr EventClasses ClassOf(char letter) { return 1u << kLetters.find(letter); }
constexpr EventClasses kGeneric = ClassOf('g'), kExpired = ClassOf('x'), kNew = ClassOf('n');
constexpr EventClasses kByKey = ClassOf('K'), kByEvent = ClassOf('E');
constexpr EventClasses kAllClasses = kNew - 1;
constexpr EventClasses kByField = ClassOf('S') | ClassOf('T') | ClassOf('I') | ClassOf('V');

using Touched = Objects::Touched;

void PublishEvent(View& view, char form, std::string_view family, std::string_view channel,
                  std::string_view text) {
  if ((view.events() & ClassOf(form)) == 0) return;
  view.messages.push_back(
      {fmt::format("__{}@{}__:{}", family, view.database(), channel), std::string(text)});
}

void PublishFields(View& view, std::string_view event, std::string_view key, Words fields) {
  std::string list;
  for (const std::string_view field : fields) {
    list += fmt::format("{}{}:{}", list.empty() ? "" : ",", field.size(), field);
  }
  PublishEvent(view, 'S', "subkeyspace", key, fmt::format("{}|{}", event, list));
  PublishEvent(view, 'T', "subkeyevent", event, fmt::format("{}:{}|{}", key.size(), key, list));
  // A line feed ends the key in these channels, so a key that contains one has none.
  if ((view.events() & ClassOf('I')) != 0 && !key.contains('\n')) {
    for (const std::string_view field : fields) {
      PublishEvent(view, 'I', "subkeyspaceitem", fmt::format("{}\n{}", key, field), event);
    }
  }
  PublishEvent(view, 'V', "subkeyspaceevent", fmt::format("{}|{}", event, key), list);
}

void Tell(View& view, EventClasses of, std::string_view event, std::string_view key,
          Words fields = {}) {
  if ((view.events() & of) == 0) return;
  PublishEvent(view, 'K', "keyspace", key, event);
  PublishEvent(view, 'E', "keyevent", event, key);
  if (!fields.empty() && NotifiesFields(view.events())) PublishFields(view, event, key, fields);
}

EventClasses ClassOfGroup(std::string_view group) {
  if (group == "list") return ClassOf('l');
  if (group == "set") return ClassOf('s');
  if (group == "hash") return ClassOf('h');
  if (group == "sorted-set" || group == "geo") return ClassOf('z');
  if (group == "stream") return ClassOf('t');
  if (group == "array") return ClassOf('a');
  if (group == "generic" || group == "coterie") return kGeneric;
  return ClassOf('$');
}

bool HasArgument(Words words, std::string_view word) {
  return std::ranges::any_of(words.subspan(1), [word](auto one) { return IsWord(one, word); });
}

/// What is done to the only key of a command that changes it, or to any of its keys; "": by its
/// own name.
std::string_view OtherNameOf(const Command& command, Words words) {
  const auto has = [words](std::string_view word) { return HasArgument(words, word); };
  switch (command.id) {
    case CommandId::kSetnx:
    case CommandId::kSetex:
    case CommandId::kPsetex:
    case CommandId::kGetset:
    case CommandId::kMset:
    case CommandId::kMsetnx:
    case CommandId::kBitop:
      return "set";
    case CommandId::kIncr:
    case CommandId::kDecr:
    case CommandId::kDecrby:
      return "incrby";
    case CommandId::kBitfield:
      return "setbit";
    case CommandId::kPfmerge:
      return "pfadd";
    case CommandId::kExpireat:
    case CommandId::kPexpire:
    case CommandId::kPexpireat:
    case CommandId::kPexpireif:
      return "expire";
    case CommandId::kMove:
      return "move_from";
    case CommandId::kXreadgroup:
    case CommandId::kXclaim:
    case CommandId::kXautoclaim:
      return "xgroup-createconsumer";
    case CommandId::kXdelex:
    case CommandId::kXackdel:
      return "xdel";
    case CommandId::kHmset:
    case CommandId::kHsetnx:
      return "hset";
    case CommandId::kLpushx:
      return "lpush";
    case CommandId::kRpushx:
      return "rpush";
    case CommandId::kBlpop:
      return "lpop";
    case CommandId::kBrpop:
      return "rpop";
    case CommandId::kLmpop:
    case CommandId::kBlmpop:
      return has("left") ? "lpop" : "rpop";
    case CommandId::kGeoadd:
      return "zadd";
    case CommandId::kZincrby:
      return "zincr";
    case CommandId::kZadd:
      return has("incr") ? "zincr" : "";
    case CommandId::kBzpopmin:
      return "zpopmin";
    case CommandId::kBzpopmax:
      return "zpopmax";
    case CommandId::kZmpop:
    case CommandId::kBzmpop:
      return has("min") ? "zpopmin" : "zpopmax";
    case CommandId::kSort:
      return "sortstore";
    case CommandId::kGeoradius:
    case CommandId::kGeoradiusbymember:
      return "georadiusstore";
    default:
      return "";
  }
}

/// Whether it removes whole keys, or replaces them by nothing: then that is all there is to tell.
bool RemovesWhole(const Command& command) {
  return command.group == "string" || command.group == "generic" || command.group == "coterie" ||
         command.group == "bitmap" || command.name.ends_with("store") ||
         command.id == CommandId::kGeoradius || command.id == CommandId::kGeoradiusbymember;
}

/// The fields that a command on a hash has set or removed.
std::vector<std::string_view> ChangedFields(const Command& command, Words words,
                                            const Touched& touched) {
  std::vector<std::string_view> fields(touched.removed_fields.begin(),
                                       touched.removed_fields.end());
  if (command.group != "hash" || command.id == CommandId::kHdel) return fields;
  for (std::size_t i = 2; i < words.size(); i += 2) fields.push_back(words[i]);
  return fields;
}

/// RENAME, COPY and RESTORE remove the old value first, and report that last.
void NotifyArrival(Objects& objects, const Touched& touched, std::string_view renamed,
                   std::string_view event) {
  Tell(objects, kNew, "new", touched.key);
  if (event == "rename_to") Tell(objects, kGeneric, "rename_from", renamed);
  Tell(objects, kGeneric, event, touched.key);
  if (touched.type == ObjectType::kNone) return;
  NotifyReplaced(objects, touched.key, touched.type, objects.TypeOf(touched.key));
}

void TellOne(Objects& objects, const Command& command, Words words, const Touched& touched) {
  const View::Object& now = objects.Find(touched.key);
  const bool was = touched.type != ObjectType::kNone, is = now.type != ObjectType::kNone;
  if (!was && !is) return;
  if (was && !is && RemovesWhole(command)) return Tell(objects, kGeneric, "del", touched.key);
  if (command.id == CommandId::kCopy) return NotifyArrival(objects, touched, "", "copy_to");
  if (command.name.starts_with("restore")) return NotifyArrival(objects, touched, "", "restore");
  const std::string_view other = OtherNameOf(command, words);
  const bool sets = other == "set" || command.id == CommandId::kSet;
  const bool stores = other.ends_with("store") || command.name.ends_with("store");
  if (!was || sets || stores) NotifyReplaced(objects, touched.key, touched.type, now.type);
  if (command.id == CommandId::kGetex) {
    const bool persists = now.expires_at_ms == 0;
    return Tell(objects, kGeneric, persists ? "persist" : "expire", touched.key);
  }
  if (command.id == CommandId::kSadd && now.count == touched.count) return;  // they were there
  if (command.id == CommandId::kXgroup) {
    return Tell(objects, ClassOf('t'), "xgroup-" + ToLower(words[1]), touched.key);
  }
  const auto of = command.id == CommandId::kSort ? ClassOf('l') : ClassOfGroup(command.group);
  Tell(objects, of, other.empty() ? command.name : other, touched.key,
       ChangedFields(command, words, touched));
  if (command.id == CommandId::kXadd && now.count <= touched.count) {
    Tell(objects, of, "xtrim", touched.key);
  }
  if (sets && now.expires_at_ms != 0 && now.expires_at_ms != touched.expires_at_ms)
    Tell(objects, kGeneric, "expire", touched.key);
  if (!is) Tell(objects, kGeneric, "del", touched.key);
}

/// LMOVE and its like: what came is told before what went.
void TellMove(Objects& objects, Words words, bool from_left, bool to_left,
              const std::vector<Touched>& all) {
  const EventClasses list = ClassOf('l');
  for (const Touched& touched : all) {
    if (touched.key != words[2]) continue;
    if (touched.type == ObjectType::kNone) Tell(objects, kNew, "new", words[2]);
  }
  Tell(objects, list, to_left ? "lpush" : "rpush", words[2]);
  Tell(objects, list, from_left ? "lpop" : "rpop", words[1]);
  if (objects.Find(words[1]).type == ObjectType::kNone) Tell(objects, kGeneric, "del", words[1]);
}

void TellRename(Objects& objects, Words words, const std::vector<Touched>& all) {
  for (const Touched& touched : all) {
    if (touched.key == words[2]) NotifyArrival(objects, touched, words[1], "rename_to");
  }
}

void TellSmove(Objects& objects, Words words, const std::vector<Touched>& all) {
  const EventClasses set = ClassOf('s');
  Tell(objects, set, "srem", words[1]);
  if (objects.Find(words[1]).type == ObjectType::kNone) Tell(objects, kGeneric, "del", words[1]);
  for (const Touched& touched : all) {
    if (touched.key != words[2] || words[1] == words[2]) continue;
    if (touched.type == ObjectType::kNone) Tell(objects, kNew, "new", words[2]);
    if (touched.count != objects.Find(words[2]).count) Tell(objects, set, "sadd", words[2]);
  }
}

}  // namespace

std::optional<EventClasses> ParseEventClasses(std::string_view text) {
  EventClasses classes = 0;
  for (const char letter : text) {
    if (letter == 'A') {
      classes |= kAllClasses;
    } else if (kLetters.find(letter) != kLetters.npos) {
      classes |= ClassOf(letter);
    } else {
      return std::nullopt;
    }
  }
  return classes;
}

std::string ToExactText(EventClasses classes) {
  std::string text;
  if ((classes & kAllClasses) == kAllClasses) {
    text = "A";
    classes &= ~kAllClasses;
  }
  for (const char letter : kLetters)
    if ((classes & ClassOf(letter)) != 0) text += letter;
  return text;
}

std::string ToText(EventClasses classes) {
  if ((classes & kAllClasses) == kAllClasses) classes &= ~(kNew | ClassOf('o') | ClassOf('c'));
  return ToExactText(classes);
}

bool NotifiesFields(EventClasses classes) { return (classes & kByField) != 0; }

void Notify(View& view, char event_class, std::string_view event, std::string_view key,
            Words fields) {
  if (view.events() != 0) Tell(view, ClassOf(event_class), event, key, fields);
}

void NotifyReplaced(View& view, std::string_view key, ObjectType before, ObjectType after) {
  if (before == ObjectType::kNone) return Notify(view, 'n', "new", key);
  Notify(view, 'o', "overwritten", key);
  if (before != after) Notify(view, 'c', "type_changed", key);
}

void TellExpired(View& view, std::string_view key) { Tell(view, kExpired, "expired", key); }

void TellEvicted(View& view, std::string_view key) { Tell(view, ClassOf('e'), "evicted", key); }

void TellFieldsExpired(View& view, std::string_view key, Words fields, bool last) {
  Tell(view, ClassOf('h'), "hexpired", key, fields);
  if (last) Tell(view, kGeneric, "del", key);
}

void TellChanges(Objects& objects, const Command& command, Words words) {
  if (objects.events() == 0) return;
  const std::vector<Touched> all = objects.TakeTouched();
  if (all.empty() || command.id == CommandId::kPfdebug) return;
  if (FieldExpiryHandler(command.id) != nullptr || ExpiringStringHandler(command.id) != nullptr)
    return;
  switch (command.id) {
    case CommandId::kRename:
    case CommandId::kRenamenx:
      return TellRename(objects, words, all);
    case CommandId::kSmove:
      return TellSmove(objects, words, all);
    case CommandId::kRpoplpush:
    case CommandId::kBrpoplpush:
      return TellMove(objects, words, false, true, all);
    case CommandId::kLmove:
    case CommandId::kBlmove:
      return TellMove(objects, words, IsWord(words[3], "left"), IsWord(words[4], "left"), all);
    default:
      for (const Touched& touched : all) TellOne(objects, command, words, touched);
  }
}

}  // namespace coterie::redis::ordered
