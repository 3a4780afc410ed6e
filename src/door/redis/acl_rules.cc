// Redis's ACL rules in the cluster's terms: keys and passwords are grants and verifiers, which hold
// at every door; commands and channels are this door's own.
#include "door/redis/acl_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>

#include "access/change.h"
#include "base/text.h"
#include "model/redis/reply/text.h"
#include "security/saslprep.h"
#include "security/scram.h"

namespace coterie::door::redis {
namespace {

struct Row {
  std::string_view command;
  std::string_view categories;
};
constexpr Row kRows[] = {
#define COT_ACL(command, categories) {command, categories},
#include "door/redis/acl_categories.inc"
#undef COT_ACL
};
static_assert(std::ranges::is_sorted(kRows, {}, &Row::command));

/// Subcommands whose categories differ from those of their command.
struct SubcommandGroup {
  CommandId command;
  std::string_view names;
  std::string_view categories;
};
constexpr SubcommandGroup kSubcommandGroups[] = {
    {CommandId::kAcl, "deluser dryrun getuser list load log save setuser users",
     "admin slow dangerous"},
    {CommandId::kClient,
     "caching getname getredir help id info no-touch reply setinfo setname tracking trackinginfo",
     "slow connection"},
    {CommandId::kClient, "kill list no-evict pause unblock unpause",
     "admin slow dangerous connection"},
    {CommandId::kConfig, "get resetstat rewrite set", "admin slow dangerous"},
    {CommandId::kCoterie, "conflicts siblings", "read string slow"},
    {CommandId::kCoterie, "resolve", "write string slow"},
    {CommandId::kFunction, "dump help kill list stats", "slow scripting"},
    {CommandId::kFunction, "delete flush load restore", "write slow scripting"},
    {CommandId::kLatency, "doctor graph histogram history latest reset", "admin slow dangerous"},
    {CommandId::kMemory, "usage", "read slow"},
    {CommandId::kModule, "list load loadex unload", "admin slow dangerous"},
    {CommandId::kObject, "encoding freq idletime refcount", "keyspace read slow"},
    {CommandId::kObject, "help", "keyspace slow"},
    {CommandId::kPubsub, "channels numpat numsub shardchannels shardnumsub", "pubsub slow"},
    {CommandId::kScript, "debug exists flush help kill load", "slow scripting"},
    {CommandId::kSlowlog, "get len reset", "admin slow dangerous"},
    {CommandId::kXgroup, "create createconsumer delconsumer destroy setid", "write stream slow"},
    {CommandId::kXgroup, "help", "stream slow"},
    {CommandId::kXinfo, "consumers groups stream", "read stream slow"},
    {CommandId::kXinfo, "help", "stream slow"}};

constexpr std::string_view kCategories[] = {
    "keyspace",  "read",       "write",       "set",      "sortedset",   "list",
    "hash",      "string",     "array",       "bitmap",   "hyperloglog", "geo",
    "stream",    "pubsub",     "admin",       "fast",     "slow",        "blocking",
    "dangerous", "connection", "transaction", "scripting"};

constexpr std::size_t kRulesMax = 8u << 10;
constexpr std::size_t kPasswordsMax = 8;

/// Whether `word`, in any case, is one of the lower-case words of `list`.
bool IsListed(std::string_view list, std::string_view word) {
  return std::ranges::any_of(text::SplitAtSpaces(list),
                             [word](auto listed) { return IsWord(word, listed); });
}

bool IsKeyPatternGrant(const access::Grant& grant) {
  return grant.keyspace == access::kEveryKeyspace ||
         grant.keyspace == access::kEveryRedisDatabase ||
         grant.keyspace == access::kDefaultRedisDatabases;
}

bool HasAllKeys(const access::User& user) {
  constexpr std::uint8_t kReadWrite = access::kRead | access::kWrite;
  return std::ranges::any_of(user.grants, [](const access::Grant& grant) {
    return IsKeyPatternGrant(grant) && grant.keys == access::Prefix("") &&
           (grant.access & kReadWrite) == kReadWrite;
  });
}

/// What a pattern matches, if that is one key or all that begin so.
std::optional<access::Range> RangeOf(std::string_view pattern) {
  const bool prefix = pattern.ends_with('*');
  if (prefix) pattern.remove_suffix(1);
  if (pattern.find_first_of("*?[\\") != std::string_view::npos) return std::nullopt;
  return prefix ? access::Prefix(pattern) : access::OneKey(pattern);
}

std::string AddKeys(access::User& user, std::string_view pattern, std::uint8_t access,
                    std::string_view scope) {
  if (HasSpaces(pattern)) return "Syntax error";
  if (pattern != "*" && HasAllKeys(user)) {
    return "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not "
           "have any effect. Try 'resetkeys' to start with an empty list of patterns";
  }
  const auto range = RangeOf(pattern);
  if (!range) {
    return "Here a pattern is one key, or '*' behind what keys begin with: others are refused";
  }
  const auto same = std::ranges::find_if(user.grants, [&](const access::Grant& grant) {
    return grant.keyspace == scope && grant.keys == *range;
  });
  if (same != user.grants.end()) {
    same->access |= access;
  } else {
    user.grants.push_back({std::string(scope), *range, access});
  }
  return "";
}

std::string AddPassword(access::User& user, std::string_view password) {
  if (user.password.keys.empty()) {
    user.password = security::MakePassword(password);
  } else if (user.password.keys.size() >= kPasswordsMax) {
    return "A user has 8 passwords at most";
  } else if (!security::FindPassword(user.password, password)) {
    security::AddPassword(user.password, password);
  }
  user.any_password = false;
  return "";
}

std::string RemovePassword(access::User& user, std::string_view password) {
  const auto remove = [&user](std::string_view text) {
    const auto found = security::FindPassword(user.password, text);
    if (found)
      user.password.keys.erase(user.password.keys.begin() + static_cast<std::ptrdiff_t>(*found));
    return found.has_value();
  };
  if (!remove(password))
    return "The password you are trying to remove from the user does not exist";
  if (const std::string normal = security::SaslPrep(password); normal != password) remove(normal);
  return "";
}

void ResetKeys(access::User& user) {
  for (access::Grant& grant : user.grants) grant.access &= access::kAdmin;
  std::erase_if(user.grants, [](const access::Grant& grant) { return grant.access == 0; });
}

/// %R~x, %W~x, %RW~x.
std::string AddKeysByAccess(access::User& user, std::string_view rule, std::string_view scope) {
  const std::size_t tilde = rule.find('~');
  const std::string kinds = ToUpper(rule.substr(1, tilde == rule.npos ? 0 : tilde - 1));
  std::uint8_t access = 0;
  if (kinds.find('R') != std::string::npos) access |= access::kRead;
  if (kinds.find('W') != std::string::npos) access |= access::kWrite;
  if (access == 0 || kinds.find_first_not_of("RW") != std::string::npos) return "Syntax error";
  return AddKeys(user, rule.substr(tilde + 1), access, scope);
}

/// Rules of commands and channels; nullopt: it is none.
std::optional<std::string> ApplyOwnRule(access::User& user, std::string_view rule) {
  AclRules rules(user.redis_rules);
  const bool all = IsWord(rule, "allcommands");
  if (all || IsWord(rule, "nocommands") || rule.starts_with('+') || rule.starts_with('-')) {
    if (rule.find('|') != std::string_view::npos)
      return "Rules for single subcommands are refused here";
    const std::string_view word = all ? "+@all" : IsWord(rule, "nocommands") ? "-@all" : rule;
    if (!rules.AddCommandRule(word)) return "Unknown command or category name in ACL";
  } else if (IsWord(rule, "allchannels") || rule == "&*") {
    rules.SetChannels(true, {});
  } else if (IsWord(rule, "resetchannels")) {
    rules.SetChannels(false, {});
  } else if (rule.starts_with('&')) {
    if (rules.all_channels()) {
      return "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and "
             "does not have any effect. Try 'resetchannels' to start with an empty list of "
             "channels";
    }
    if (HasSpaces(rule)) return "Syntax error";
    std::vector<std::string> channels = rules.channels();
    channels.emplace_back(rule.substr(1));
    rules.SetChannels(false, std::move(channels));
  } else {
    return std::nullopt;
  }
  std::string text = rules.ToText();
  if (text.size() > kRulesMax) return "The rules of a user may have 8 KiB";
  user.redis_rules = std::move(text);
  return "";
}

/// Whether a rule adds a command or category before any rule has decided all commands.
bool AddsToEarlierCommands(std::span<const std::string> rules) {
  for (const std::string& rule : rules) {
    if (IsListed("+@all -@all allcommands nocommands reset", rule)) return false;
    if (rule.starts_with('+')) return true;
  }
  return false;
}

}  // namespace

std::span<const std::string_view> AllCategories() { return kCategories; }

std::vector<std::string_view> CategoriesOf(const Command& command) {
  const auto* const row = std::ranges::lower_bound(kRows, command.name, {}, &Row::command);
  if (row == std::end(kRows) || row->command != command.name) return {};
  return text::SplitAtSpaces(row->categories);
}

AclRules::AclRules(std::string_view text)
    : allowed_(AllCommands().size(), true),
      subcommands_allowed_(std::size(kSubcommandGroups), true) {
  for (const std::string_view word : text::SplitAtSpaces(text)) {
    if (word == "resetchannels") {
      all_channels_ = false;
    } else if (word == "&*" && all_channels_) {
      all_channels_stated_ = true;
    } else if (word.starts_with('&')) {
      channels_.emplace_back(word.substr(1));
    } else {
      AddCommandRule(word);
    }
  }
}

bool AclRules::Allows(const Command& command, std::string_view subcommand) const {
  for (std::size_t i = 0; i < std::size(kSubcommandGroups); ++i) {
    const SubcommandGroup& group = kSubcommandGroups[i];
    if (group.command == command.id && IsListed(group.names, subcommand)) {
      return subcommands_allowed_[i];
    }
  }
  return allowed_[static_cast<std::size_t>(command.id)];
}

bool AclRules::AddCommandRule(std::string_view rule) {
  const bool allow = rule.starts_with('+');
  const std::string name = ToLower(rule.substr(1));
  const auto set = [&](const Command& command) {
    allowed_[static_cast<std::size_t>(command.id)] = allow;
  };
  for (std::size_t i = 0; i < std::size(kSubcommandGroups); ++i) {
    const SubcommandGroup& group = kSubcommandGroups[i];
    const bool named = name.starts_with('@')
                           ? name == "@all" || IsListed(group.categories, name.substr(1))
                           : name == RowOf(group.command).name;
    if (named) subcommands_allowed_[i] = allow;
  }
  if (name == "@all") {
    std::ranges::for_each(AllCommands(), set);
    commands_ = allow ? "+@all" : "-@all";
    return true;
  }
  if (name.starts_with('@')) {
    const std::string_view category = std::string_view(name).substr(1);
    if (std::ranges::find(kCategories, category) == std::end(kCategories)) return false;
    for (const Command& command : AllCommands()) {
      const auto categories = CategoriesOf(command);
      if (std::ranges::find(categories, category) != categories.end()) set(command);
    }
  } else {
    const Command* const command = FindCommand(name);
    if (command == nullptr) return false;
    set(*command);
  }
  // The same rule again takes the place of what it said before.
  std::string kept;
  for (const std::string_view word : text::SplitAtSpaces(commands_)) {
    if (word.substr(1) != name) kept += fmt::format("{}{}", kept.empty() ? "" : " ", word);
  }
  commands_ = fmt::format("{} {}{}", kept, allow ? '+' : '-', name);
  return true;
}

void AclRules::SetChannels(bool all, std::vector<std::string> channels) {
  all_channels_ = all_channels_stated_ = all;
  channels_ = std::move(channels);
}

bool AclRules::AllowsChannel(std::string_view channel, bool literally) const {
  return all_channels_ || std::ranges::any_of(channels_, [&](const std::string& pattern) {
           return literally ? pattern == channel : GlobMatch(pattern, channel);
         });
}

std::string AclRules::ToText() const {
  std::string text = commands_ == "+@all" ? "" : commands_;
  // Earlier releases ignore this word, and allow all channels too.
  if (all_channels_stated_) text += text.empty() ? "&*" : " &*";
  if (all_channels_) return text;
  text += text.empty() ? "resetchannels" : " resetchannels";
  for (const std::string& channel : channels_) text += " &" + channel;
  return text;
}

std::string ApplyRule(access::User& user, std::string_view rule, std::string_view scope) {
  if (IsWord(rule, "on") || IsWord(rule, "off")) {
    user.disabled = IsWord(rule, "off");
    return "";
  }
  if (IsWord(rule, "nopass") || IsWord(rule, "resetpass")) {
    user.password = {};
    user.any_password = IsWord(rule, "nopass");
    return "";
  }
  if (IsWord(rule, "reset")) {
    user.grants.clear();
    user.password = {};
    const access::User fresh = NewAclUser();
    user.any_password = fresh.any_password;
    user.disabled = fresh.disabled;
    user.redis_rules = fresh.redis_rules;
    return "";
  }
  if (IsWord(rule, "resetkeys")) {
    ResetKeys(user);
    return "";
  }
  if (IsWord(rule, "allkeys")) rule = "~*";
  if (rule.starts_with('~'))
    return AddKeys(user, rule.substr(1), access::kRead | access::kWrite, scope);
  if (rule.starts_with('%')) return AddKeysByAccess(user, rule, scope);
  if (rule.starts_with('>')) return AddPassword(user, rule.substr(1));
  if (rule.starts_with('<')) return RemovePassword(user, rule.substr(1));
  if (rule.starts_with('#') || rule.starts_with('!'))
    return "Hashes of passwords are refused: they are kept as SCRAM-SHA-256; give the password";
  if (rule.starts_with('(') || IsWord(rule, "clearselectors"))
    return "Selectors are refused here: a role of the cluster does what they do";
  return ApplyOwnRule(user, rule).value_or("Syntax error");
}

bool HasSpaces(std::string_view text) {
  return text.find_first_of(std::string_view(" \t\n\v\f\r\0", 7)) != std::string_view::npos;
}

std::string WhyUnenforced(const access::Users& users, std::string_view name,
                          const access::User& before, const access::User& after,
                          std::span<const std::string> rules) {
  const bool unrestricted = !after.disabled && after.any_password &&
                            !AclRules(after.redis_rules).restricts() && HasAllKeys(after);
  if (name == "default" && !users.enabled && !unrestricted) {
    return "The 'default' user cannot be restricted while authentication is disabled, because "
           "every client has full access; run 'coterie auth enable' first";
  }
  const bool restricts =
      AclRules(after.redis_rules).restricts() && after.redis_rules != before.redis_rules;
  if (restricts && after.roles.contains(access::kRoot)) {
    return "A user with the role 'root' may use every command and channel; revoke the role first";
  }
  // A user that another protocol created has all commands, where one of Redis starts with none.
  if (name != "default" && AclRules(before.redis_rules).commands() == "+@all" &&
      AddsToEarlierCommands(rules)) {
    return "The user may use all commands, so adding some would not restrict it; begin with -@all";
  }
  const bool resets = std::ranges::any_of(rules, [](const std::string& rule) {
    return IsWord(rule, "reset") || IsWord(rule, "resetkeys");
  });
  if (resets && !after.roles.empty()) {
    return "The user would keep the keys that its roles grant; revoke the roles first";
  }
  return "";
}

access::User NewAclUser() {
  access::User user;
  user.disabled = true;
  user.redis_rules = "-@all resetchannels";
  return user;
}

std::string KeysText(const access::User& user) {
  std::string text;
  for (const access::Grant& grant : user.grants) {
    const std::uint8_t access = grant.access & (access::kRead | access::kWrite);
    if (access == 0 || !IsKeyPatternGrant(grant)) continue;
    const char* const kind = access == access::kRead    ? "%R~"
                             : access == access::kWrite ? "%W~"
                                                        : "~";
    const bool one = grant.keys == access::OneKey(grant.keys.begin);
    text +=
        fmt::format("{}{}{}{}", text.empty() ? "" : " ", kind, grant.keys.begin, one ? "" : "*");
  }
  return text;
}

std::string AclLine(const std::string& name, const access::User& user) {
  const AclRules rules(user.redis_rules);
  std::string line = fmt::format("user {} {}", name, user.disabled ? "off" : "on");
  if (user.any_password) line += " nopass";
  for (std::size_t i = 0; i < user.password.keys.size(); ++i) line += " #scram-sha-256";
  if (const std::string keys = KeysText(user); !keys.empty()) line += " " + keys;
  if (rules.all_channels()) {
    line += " &*";
  } else {
    line += " resetchannels";
    for (const std::string& channel : rules.channels()) line += " &" + channel;
  }
  return line + " " + rules.commands();
}

}  // namespace coterie::door::redis
