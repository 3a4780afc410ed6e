// ACL: the cluster's users in Redis's words.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "access/change.h"
#include "base/coding.h"
#include "base/feature.h"
#include "door/redis/connection_user.h"
#include "door/redis/door_state.h"
#include "model/redis/reply/text.h"
#include "security/scram.h"

namespace coterie::door::redis {
namespace {

using access::Refusal;
using access::User;
using access::Users;
using runtime::Task;

constexpr std::string_view kDefault = "default";
constexpr std::size_t kPasswordsAtOnce = 2;  // each takes milliseconds

void Categories(Words words, Reply& reply) {
  if (words.size() == 2) {
    reply.Array(AllCategories().size());
    for (const std::string_view category : AllCategories()) reply.Bulk(category);
    return;
  }
  const std::string wanted = ToLower(words[2]);
  if (std::ranges::find(AllCategories(), wanted) == AllCategories().end())
    return reply.Error(fmt::format("ERR Unknown category '{:.128}'", words[2]));
  std::vector<std::string_view> names;
  for (const Command& command : AllCommands()) {
    const auto categories = CategoriesOf(command);
    if (std::ranges::find(categories, wanted) != categories.end()) names.push_back(command.name);
  }
  reply.Array(names.size());
  for (const std::string_view name : names) reply.Bulk(name);
}

void MakePassword(Words words, Reply& reply) {
  constexpr std::int64_t kBitsMax = 4096;
  const auto bits = words.size() > 2 ? ParseInteger(words[2]) : std::optional<std::int64_t>(256);
  if (!bits || *bits <= 0 || *bits > kBitsMax)
    return reply.Error(
        "ERR ACL GENPASS argument must be the number of bits for the output password, a positive "
        "number up to 4096");
  const auto digits = static_cast<std::size_t>((*bits + 3) / 4);
  reply.Bulk(Hex(security::RandomBytes((digits + 1) / 2)).substr(0, digits));
}

void TellUser(const User& user, Reply& reply) {
  const AclRules rules(user.redis_rules);
  reply.Map(6);
  reply.Bulk("flags");
  reply.Set(user.any_password ? 2 : 1);
  reply.Bulk(user.disabled ? "off" : "on");
  if (user.any_password) reply.Bulk("nopass");
  reply.Bulk("passwords");
  reply.Array(user.password.keys.size());
  for (std::size_t i = 0; i < user.password.keys.size(); ++i) reply.Bulk("scram-sha-256");
  reply.Bulk("commands");
  reply.Bulk(rules.commands());
  reply.Bulk("keys");
  reply.Bulk(KeysText(user));
  reply.Bulk("channels");
  std::string channels = rules.all_channels() ? "&*" : "";
  for (const std::string& channel : rules.channels())
    channels += fmt::format("{}&{}", channels.empty() ? "" : " ", channel);
  reply.Bulk(channels);
  reply.Bulk("selectors");
  reply.Array(0);
}

/// Whether the user could run it, in database 0, without running it.
void DryRun(node::AccessControl& access, const placement::ClusterMap& map, Words words,
            Reply& reply) {
  const User* const user = access.users().Find(words[2]);
  if (user == nullptr) return reply.Error(fmt::format("ERR User '{:.128}' not found", words[2]));
  const Command* const command = FindCommand(words[3]);
  if (command == nullptr)
    return reply.Error(fmt::format("ERR Command '{:.128}' not found", words[3]));
  const Words run = words.subspan(3);
  if (!command->AcceptsWords(run.size())) return WrongArguments(command->name, reply);
  const access::Rights rights(access.users(), *user, access.redis_keyspaces());
  const Denial denial =
      Judge(rights, AclRules(user->redis_rules), KeyspaceOfDatabase(map, 0), *command, run,
            ChannelAccessOf(rights, map, ""), TargetKeyspaceOf(map, *command, run));
  if (denial.reason == Denial::Reason::kNone) return reply.Ok();
  reply.Bulk(denial.DryRunText());
}

void Log(DoorState& door, Words words, Reply& reply) {
  if (words.size() > 2 && IsWord(words[2], "reset")) {
    door.denied.clear();
    return reply.Ok();
  }
  const auto wanted = words.size() > 2 ? ParseInteger(words[2]) : std::optional<std::int64_t>(10);
  if (!wanted || *wanted < 0) return reply.Error("ERR value is not an integer or out of range");
  const std::size_t count = std::min(door.denied.size(), static_cast<std::size_t>(*wanted));
  reply.Array(count);
  for (std::size_t i = 0; i < count; ++i) {
    const DeniedRecord& one = door.denied[i];
    reply.Map(7);
    reply.Bulk("count");
    reply.Integer(static_cast<std::int64_t>(one.count));
    reply.Bulk("reason");
    reply.Bulk(one.reason);
    reply.Bulk("context");
    reply.Bulk("toplevel");
    reply.Bulk("object");
    reply.Bulk(one.object);
    reply.Bulk("username");
    reply.Bulk(one.user);
    reply.Bulk("age-seconds");
    const auto age = std::chrono::duration<double>(door.world.Now() - one.at);
    reply.Double(age.count());
    reply.Bulk("client-info");
    reply.Bulk("addr=" + one.client);
  }
}

/// What needs no change of users.
void Tell(DoorState& door, std::string_view user, Words words, Reply& reply) {
  const std::string_view what = words[1];
  if (IsWord(what, "whoami")) return reply.Bulk(user);
  if (IsWord(what, "cat")) return Categories(words, reply);
  if (IsWord(what, "genpass")) return MakePassword(words, reply);
  if (IsWord(what, "help")) return RunServerCommand(door, words, reply, CommandId::kAcl);
  if (IsWord(what, "log")) return Log(door, words, reply);
  if (IsWord(what, "save") || IsWord(what, "load"))
    return reply.Error(
        "ERR There is no ACL file: users are the cluster's, and durable as soon as they are set");
  node::AccessControl& access = *door.options.access;
  const Users& users = access.users();
  if (IsWord(what, "dryrun")) return DryRun(access, *door.directory.map(), words, reply);
  if (IsWord(what, "getuser")) {
    const User* const found = users.Find(words[2]);
    return found == nullptr ? reply.Null() : TellUser(*found, reply);
  }
  reply.Array(users.users.size());
  for (const auto& [name, one] : users.users) {
    reply.Bulk(IsWord(what, "list") ? AclLine(name, one) : name);
  }
}

std::string_view KeyPatternScope(const DoorState& door) {
  return HasFeature(door.directory.map()->active_version, Feature::kRedisDatabaseGrants)
             ? access::kEveryRedisDatabase
             : access::kDefaultRedisDatabases;
}

Refusal SetUser(Users& users, const OwnedWords& words, std::string_view scope, std::string* wrong) {
  const auto found = users.users.find(words[2]);
  User user = found == users.users.end() ? NewAclUser() : found->second;
  const User before = user;
  wrong->clear();
  for (std::size_t i = 3; i < words.size(); ++i) {
    const std::string why = ApplyRule(user, words[i], scope);
    if (why.empty()) continue;
    *wrong = fmt::format("ERR Error in ACL SETUSER modifier '{:.128}': {}", words[i], why);
    return Refusal::kNone;  // with users as they were
  }
  const std::string why = WhyUnenforced(users, words[2], before, user, std::span(words).subspan(3));
  if (!why.empty()) {
    *wrong = "ERR " + why;
    return Refusal::kNone;
  }
  const bool changed = found == users.users.end() || user.password != before.password;
  if (changed) user.since = users.revision + 1;
  users.users.insert_or_assign(words[2], std::move(user));
  return Refusal::kNone;
}

Refusal RemoveUsers(Users& users, const OwnedWords& words, std::int64_t* removed) {
  *removed = 0;
  for (std::size_t i = 2; i < words.size(); ++i) {
    const Refusal refusal = access::RemoveUser(users, words[i]);
    if (refusal == Refusal::kRootNeeded) return refusal;
    *removed += refusal == Refusal::kNone ? 1 : 0;
  }
  return Refusal::kNone;
}

}  // namespace

Task<std::string> RunAcl(DoorState* door, node::Author author, int protocol, Instant deadline,
                         OwnedWords words) {
  const std::string& user = author.user;
  std::string out;
  Reply reply(out, protocol);
  const std::vector<std::string_view> views(words.begin(), words.end());
  const bool sets = IsWord(views[1], "setuser");
  if (!sets && !IsWord(views[1], "deluser")) {
    Tell(*door, user, views, reply);
    co_return out;
  }
  const auto is_password = [](const std::string& word) {
    return word.starts_with('>') || word.starts_with('<');
  };
  if (sets && (words[2].empty() || words[2].size() > access::kNameBytesMax)) {
    reply.Error(fmt::format("ERR {}", access::TextOf(access::Refusal::kNoUserName)));
    co_return out;
  }
  if (sets && HasSpaces(words[2])) {
    reply.Error("ERR Usernames can't contain spaces or null characters");
    co_return out;
  }
  if (std::ranges::count_if(words, is_password) > static_cast<std::ptrdiff_t>(kPasswordsAtOnce)) {
    reply.Error("ERR At most 2 passwords are set or removed at once");
    co_return out;
  }
  if (!sets && std::ranges::find(views, kDefault) != views.end()) {
    reply.Error("ERR The 'default' user cannot be removed");
    co_return out;
  }
  std::string wrong;
  std::int64_t removed = 0;
  const auto changed = co_await door->options.access->Change(
      [&](Users& users) {
        return sets ? SetUser(users, words, KeyPatternScope(*door), &wrong)
                    : RemoveUsers(users, words, &removed);
      },
      deadline, author);
  if (!changed) {
    reply.Error(changed.error());
  } else if (!wrong.empty()) {
    reply.Error(wrong);
  } else if (*changed != access::Refusal::kNone) {
    reply.Error(fmt::format("ERR {}", access::TextOf(*changed)));
  } else if (sets) {
    reply.Ok();
  } else {
    reply.Integer(removed);
  }
  // The reply quotes an invalid rule, which may be a password.
  const std::string outcome = !wrong.empty() ? "invalid rule" : out.starts_with('-') ? out : "ok";
  door->options.access->audit().Note({.door = "redis",
                                      .client = author.client,
                                      .user = user,
                                      .action = sets ? "ACL SETUSER" : "ACL DELUSER",
                                      .object = words[2],
                                      .outcome = outcome});
  co_return out;
}

}  // namespace coterie::door::redis
