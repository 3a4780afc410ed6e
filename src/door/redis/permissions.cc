#include "door/redis/permissions.h"

#include <fmt/format.h>

#include <algorithm>

#include "keyspace/data_model.h"
#include "model/redis/reply/text.h"
#include "model/redis/words/command_keys.h"
#include "model/redis/words/key_specs.h"
#include "service/redis/other_database.h"

namespace coterie::door::redis {
namespace {

using access::kRead;
using access::kWrite;
using access::Rights;

constexpr std::uint8_t kBoth = kRead | kWrite;
constexpr std::uint8_t kAny = 0;  // either will do

/// What is needed of the key at words[place], by what the command does to it: who may only write
/// must not be told what was there.
std::uint8_t AccessTo(const Command& command, Words words, std::size_t place) {
  const std::string_view flags = KeyFlags(command.id, words, place);
  if (flags.empty())
    return (command.flags & coterie::redis::kWrite) == 0 ? std::uint8_t{kRead} : kBoth;
  const auto does = [flags](std::string_view what) { return flags.find(what) != flags.npos; };
  std::uint8_t access = kAny;
  if (does("access")) access |= kRead;
  if (does("insert") || does("update") || does("delete")) access |= kWrite;
  return access;
}

/// SORT BY and GET read keys that no word names.
bool ReadsOthers(const Command& command, Words words) {
  if (command.id != CommandId::kSort && command.id != CommandId::kSortRo) return false;
  return std::ranges::any_of(words.subspan(std::min<std::size_t>(2, words.size())),
                             [](auto word) { return IsWord(word, "by") || IsWord(word, "get"); });
}

bool MayTouch(const Rights& rights, std::string_view keyspace, std::uint8_t access,
              std::string_view key) {
  const auto allows = [&](access::Access one) { return rights.AllowsKey(one, keyspace, key); };
  if (access == kAny) return allows(kRead) || allows(kWrite);
  return ((access & kRead) == 0 || allows(kRead)) && ((access & kWrite) == 0 || allows(kWrite));
}

bool MayAll(const Rights& rights, std::string_view keyspace, std::uint8_t access) {
  return ((access & kRead) == 0 || rights.AllowsAll(kRead, keyspace)) &&
         ((access & kWrite) == 0 || rights.AllowsAll(kWrite, keyspace));
}

/// What a pattern's matches begin with.
std::string_view PrefixOf(std::string_view pattern) {
  return pattern.substr(0, pattern.find_first_of("*?[\\"));
}

/// KEYS and SCAN tell names: of those that begin so.
bool MaySearch(const Rights& rights, std::string_view keyspace, const Command& command,
               Words words) {
  std::string_view pattern = "*";
  if (command.id == CommandId::kKeys) pattern = words[1];
  for (std::size_t i = 2; command.id == CommandId::kScan && i + 1 < words.size(); i += 2) {
    if (IsWord(words[i], "match")) pattern = words[i + 1];
  }
  const access::Range range = access::Prefix(PrefixOf(pattern));
  return rights.AllowsRange(kRead, keyspace, range.begin, range.end);
}

/// What is everybody's: clients, users, settings.
bool NeedsAdmin(const Command& command, Words words) {
  const auto is = [&](std::string_view name) { return words.size() > 1 && IsWord(words[1], name); };
  switch (command.id) {
    case CommandId::kAcl:
      return !is("whoami") && !is("cat") && !is("genpass") && !is("help");
    case CommandId::kClient:
      return is("kill") || is("list") || is("unblock") || is("pause") || is("unpause");
    case CommandId::kConfig:
      return !is("get") && !is("help");
    case CommandId::kLatency:
      return is("reset");
    case CommandId::kSlowlog:
      return !is("len") && !is("help");
    default:
      return (command.flags & kAdmin) != 0;
  }
}

/// "get", or "config|get".
std::string FullNameOf(const Command& command, std::string_view subcommand) {
  for (const Subcommand& known : SubcommandsOf(command.id)) {
    if (IsWord(subcommand, known.name)) return fmt::format("{}|{}", command.name, known.name);
  }
  return std::string(command.name);
}

Denial JudgeChannels(const AclRules& rules, ChannelAccess granted, const Command& command,
                     Words words) {
  if (command.id == CommandId::kPubsub) {
    const bool any = rules.decides_channels() ? rules.all_channels() || !rules.channels().empty()
                                              : granted.subscribe;
    if (any || IsWord(words[1], "help")) return {};
    return {Denial::Reason::kCommand, FullNameOf(command, words[1])};
  }
  const bool patterns = command.id == CommandId::kPsubscribe;
  const bool sends = command.id == CommandId::kPublish || command.id == CommandId::kSpublish;
  const bool hears = command.id == CommandId::kSubscribe || command.id == CommandId::kSsubscribe;
  if (!patterns && !sends && !hears) return {};
  const std::size_t end = sends ? 2 : words.size();
  for (std::size_t i = 1; i < end; ++i) {
    const bool allowed = sends ? MayPublish(rules, granted, words[i])
                               : MaySubscribe(rules, granted, words[i], patterns);
    if (!allowed) return {Denial::Reason::kChannel, std::string(words[i])};
  }
  return {};
}

/// What it writes is in another keyspace than the connection's.
bool WritesElsewhere(const Command& command, Words words) {
  const bool copies = command.id == CommandId::kCopy &&
                      std::ranges::any_of(words.subspan(std::min<std::size_t>(3, words.size())),
                                          [](auto word) { return IsWord(word, "db"); });
  return copies || command.id == CommandId::kMove;
}

/// Of a command without a list of keys: what of the whole keyspace it is about.
bool MayAskKeyspace(const Rights& rights, std::string_view keyspace, const Command& command,
                    Words words) {
  switch (command.id) {
    case CommandId::kKeys:
    case CommandId::kScan:
      return MaySearch(rights, keyspace, command, words);
    case CommandId::kDbsize:
    case CommandId::kRandomkey:
      return MayAll(rights, keyspace, kRead);
    case CommandId::kCluster: {
      const bool about_keys = words.size() > 1 && (IsWord(words[1], "countkeysinslot") ||
                                                   IsWord(words[1], "getkeysinslot"));
      return !about_keys || MayAll(rights, keyspace, kRead);
    }
    case CommandId::kFlushdb:
    case CommandId::kFlushall:
      return MayAll(rights, keyspace, kWrite);
    case CommandId::kMulti:
    case CommandId::kExec:
    case CommandId::kDiscard:
    case CommandId::kUnwatch:
      return true;
    case CommandId::kClient: {  // what it tells of others' keys
      const bool all = words.size() > 3 && IsWord(words[1], "tracking") &&
                       std::ranges::any_of(words, [](auto word) { return IsWord(word, "bcast"); });
      return !all || MayAll(rights, keyspace, kRead);
    }
    case CommandId::kCoterie:
      return words.size() < 2 || !IsWord(words[1], "conflicts") || MayAll(rights, keyspace, kRead);
    default:
      return (command.kinds & kDoor) != 0 || MayAll(rights, keyspace, kBoth);
  }
}

}  // namespace

std::string Denial::ErrorText() const {
  switch (reason) {
    case Reason::kNone:
      return "";
    case Reason::kCommand:
      return fmt::format("NOPERM this user has no permissions to run the '{}' command", object);
    case Reason::kKey:
      return "NOPERM this user has no permissions to access one of the keys used as arguments";
    case Reason::kChannel:
      return "NOPERM this user has no permissions to access one of the channels used as arguments";
  }
  return "";
}

std::string Denial::DryRunText() const {
  switch (reason) {
    case Reason::kNone:
      return "OK";
    case Reason::kCommand:
      return fmt::format("This user has no permissions to run the '{}' command", object);
    case Reason::kKey:
      return fmt::format("This user has no permissions to access the '{}' key", object);
    case Reason::kChannel:
      return fmt::format("This user has no permissions to access the '{}' channel", object);
  }
  return "";
}

std::string KeyspaceOfDatabase(const placement::ClusterMap& map, std::int64_t database) {
  constexpr std::int64_t kCreatedBySelect = 16;
  if (database >= 0 && database <= std::int64_t{keyspace::kRedisDatabaseMax}) {
    const auto number = static_cast<std::uint32_t>(database);
    if (const placement::Keyspace* const found = map.FindDatabase(number))
      return found->promise.name;
    if (database < kCreatedBySelect) return keyspace::DefaultKeyspaceOf(number);
  }
  return std::string(access::kEveryKeyspace);
}

std::string TargetKeyspaceOf(const placement::ClusterMap& map, const Command& command,
                             Words words) {
  return KeyspaceOfDatabase(map, ordered::TargetDatabase(command, words).value_or(-1));
}

Denial Judge(const Rights& rights, const AclRules& rules, std::string_view keyspace,
             const Command& command, Words words, ChannelAccess channels, std::string_view target) {
  const CommandId id = command.id;
  const bool logs_in = id == CommandId::kAuth || id == CommandId::kHello ||
                       id == CommandId::kQuit || id == CommandId::kReset;
  if (rights.root() || logs_in) return {};
  const std::string_view subcommand = words.size() > 1 ? words[1] : "";
  const Denial denied{Denial::Reason::kCommand, FullNameOf(command, subcommand)};
  if (!rules.Allows(command, subcommand)) return denied;
  if (NeedsAdmin(command, words) && !rights.administers()) return denied;
  if (Denial channel = JudgeChannels(rules, channels, command, words);
      channel.reason != Denial::Reason::kNone)
    return channel;
  if (command.group == "pubsub") return {};
  if (WritesElsewhere(command, words)) {
    const std::string_view written = words[id == CommandId::kMove ? 1 : 2];
    if (!rights.AllowsKey(kWrite, target, written))
      return {Denial::Reason::kKey, std::string(written)};
  }
  // A script names its keys, and may touch any other; and it runs whatever commands it likes.
  const bool scripts = command.group == "scripting";
  if (scripts && (rules.restricts() || !MayPublish(rules, channels, ""))) return denied;
  if (scripts || ReadsOthers(command, words))
    return MayAll(rights, keyspace, kBoth) ? Denial{} : denied;
  const auto keys = KeyPositions(command, words);
  if (!keys && id == CommandId::kCoterie)
    return MayAskKeyspace(rights, keyspace, command, words) ? Denial{} : denied;
  if (!keys) return MayAll(rights, keyspace, kBoth) ? Denial{} : denied;
  for (std::size_t i = 0; i < keys->size(); ++i) {
    const std::string_view key = words[(*keys)[i]];
    const bool about_key = command.id != CommandId::kCoterie || IsWord(words[1], "siblings") ||
                           IsWord(words[1], "resolve");
    const std::uint8_t access = command.id == CommandId::kCoterie && IsWord(words[1], "resolve")
                                    ? kBoth
                                    : AccessTo(command, words, (*keys)[i]);
    if (about_key && !MayTouch(rights, keyspace, access, key))
      return {Denial::Reason::kKey, std::string(key)};
  }
  if (!keys->empty() && command.id != CommandId::kCoterie) return {};
  return MayAskKeyspace(rights, keyspace, command, words) ? Denial{} : denied;
}

}  // namespace coterie::door::redis
