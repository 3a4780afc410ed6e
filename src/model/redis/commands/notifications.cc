#include "model/redis/commands/notifications.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "model/redis/commands/objects.h"
#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

// In the order in which Redis writes them; the last three are no part of "A".
constexpr std::string_view kLetters = "g$lshzxetdnKE";
constexpr EventClasses ClassOf(char letter) { return 1u << kLetters.find(letter); }
constexpr EventClasses kGeneric = ClassOf('g'), kExpired = ClassOf('x'), kNew = ClassOf('n');
constexpr EventClasses kByKey = ClassOf('K'), kByEvent = ClassOf('E');
constexpr EventClasses kAllClasses = kNew - 1;

using Touched = Objects::Touched;

void Tell(View& view, EventClasses of, std::string_view event, std::string_view key) {
  const EventClasses wanted = view.events();
  if ((wanted & of) == 0) return;
  const auto add = [&](std::string_view by, std::string_view channel, std::string_view text) {
    view.messages.push_back(
        {fmt::format("__{}@{}__:{}", by, view.database(), channel), std::string(text)});
  };
  if ((wanted & kByKey) != 0) add("keyspace", key, event);
  if ((wanted & kByEvent) != 0) add("keyevent", event, key);
}

EventClasses ClassOfGroup(std::string_view group) {
  if (group == "list") return ClassOf('l');
  if (group == "set") return ClassOf('s');
  if (group == "hash") return ClassOf('h');
  if (group == "sorted-set" || group == "geo") return ClassOf('z');
  if (group == "stream") return ClassOf('t');
  if (group == "generic" || group == "coterie") return kGeneric;
  return ClassOf('$');
}

/// What is done to the only key of a command that changes it, or to any of its keys; "": by its
/// own name.
std::string_view OtherNameOf(const Command& command, Words words) {
  const auto has = [&](std::string_view word) {
    return std::ranges::any_of(words.subspan(1), [&](auto one) { return IsWord(one, word); });
  };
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
    case CommandId::kCopy:
      return "copy_to";
    case CommandId::kMove:
      return "move_from";
    case CommandId::kXreadgroup:
    case CommandId::kXclaim:
    case CommandId::kXautoclaim:
      return "xgroup-createconsumer";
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

void TellOne(Objects& objects, const Command& command, Words words, const Touched& touched) {
  const View::Object& now = objects.Find(touched.key);
  const bool was = touched.type != ObjectType::kNone, is = now.type != ObjectType::kNone;
  if (!was && !is) return;
  if (was && !is && RemovesWhole(command)) return Tell(objects, kGeneric, "del", touched.key);
  // COPY removes what was there first.
  if (!was || command.id == CommandId::kCopy) Tell(objects, kNew, "new", touched.key);
  if (command.id == CommandId::kGetex) {
    const bool persists = now.expires_at_ms == 0;
    return Tell(objects, kGeneric, persists ? "persist" : "expire", touched.key);
  }
  if (command.id == CommandId::kSadd && now.count == touched.count) return;  // they were there
  if (command.id == CommandId::kXgroup) {
    return Tell(objects, ClassOf('t'), "xgroup-" + ToLower(words[1]), touched.key);
  }
  std::string_view other = OtherNameOf(command, words);
  if (command.group == "hash" && command.name.contains("expire")) {
    other = now.count < touched.count ? "hdel" : "hexpire";  // a time in the past removes
  }
  const auto of = command.id == CommandId::kSort ? ClassOf('l') : ClassOfGroup(command.group);
  Tell(objects, of, other.empty() ? command.name : other, touched.key);
  if (command.id == CommandId::kXadd && now.count <= touched.count) {
    Tell(objects, of, "xtrim", touched.key);
  }
  const bool sets = other == "set" || command.id == CommandId::kSet;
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

// What was there is removed first.
void TellRename(Objects& objects, Words words) {
  Tell(objects, kNew, "new", words[2]);
  Tell(objects, kGeneric, "rename_from", words[1]);
  Tell(objects, kGeneric, "rename_to", words[2]);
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

std::string ToText(EventClasses classes) {
  std::string text;
  if ((classes & kAllClasses) == kAllClasses) {
    text = "A";
    classes &= kByKey | kByEvent;
  }
  for (const char letter : kLetters)
    if ((classes & ClassOf(letter)) != 0) text += letter;
  return text;
}

void TellExpired(View& view, std::string_view key) { Tell(view, kExpired, "expired", key); }

void TellFieldsExpired(View& view, std::string_view key, bool last) {
  Tell(view, ClassOf('h'), "hexpired", key);
  if (last) Tell(view, kGeneric, "del", key);
}

void TellChanges(Objects& objects, const Command& command, Words words) {
  if (objects.events() == 0) return;
  const std::vector<Touched> all = objects.TakeTouched();
  if (all.empty() || command.id == CommandId::kPfdebug) return;
  switch (command.id) {
    case CommandId::kRename:
    case CommandId::kRenamenx:
      return TellRename(objects, words);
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
