#include "door/redis/connection_user.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "door/redis/connection.h"
#include "door/redis/door_state.h"
#include "model/redis/reply/text.h"

namespace coterie::door::redis {
namespace {

using runtime::Task;

constexpr std::string_view kDefault = "default";
constexpr std::string_view kWrongPassword =
    "WRONGPASS invalid username-password pair or user is disabled.";
constexpr std::string_view kNotLoggedIn = "NOAUTH Authentication required.";
constexpr std::string_view kHelloFirst =
    "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH "
    "<user> <pass> option can be used to authenticate the client and select the RESP protocol "
    "version at the same time";
constexpr std::string_view kNoPassword =
    "ERR AUTH <password> called without any password configured for the default user. Are you sure "
    "your configuration is correct?";
constexpr std::size_t kDeniedMax = 128;

/// Where the words AUTH, name and password begin in a HELLO; 0: it has none.
std::size_t AuthIn(Words words) {
  for (std::size_t i = 2; i + 2 < words.size(); ++i) {
    if (IsWord(words[i], "auth")) return i;
    if (IsWord(words[i], "setname")) ++i;
  }
  return 0;
}

/// Whether it changes nothing. What a transaction or a script does is not known by its name.
bool OnlyLooks(const Command& command) {
  if ((command.flags & kRead) != 0) return true;
  const bool of_door = command.group == "connection" || command.group == "server";
  return of_door && (command.flags & (kWrite | kAdmin)) == 0;
}

/// Whether it decides how later commands run. If such a one were refused for the user's rate, the
/// rest of its pipeline would run on another keyspace, or unguarded.
bool SetsUpConnection(const Command& command) {
  return command.id == CommandId::kSelect || command.id == CommandId::kClient ||
         command.id == CommandId::kCoterie ||
         (command.group == "transactions" && command.id != CommandId::kExec);
}

std::string_view ReasonText(Denial::Reason reason) {
  if (reason == Denial::Reason::kKey) return "key";
  return reason == Denial::Reason::kChannel ? "channel" : "command";
}

}  // namespace

ConnectionUser::ConnectionUser(DoorState& door, Connection& connection, std::string certificate)
    : door_(door), connection_(connection), certificate_(std::move(certificate)) {}

bool ConnectionUser::IsAsked() const {
  return door_.options.access != nullptr && (door_.options.access->on() || identity_.has_value());
}

std::string_view ConnectionUser::name() const {
  if (identity_) return identity_->user;
  const bool known = IsAsked() && door_.options.access->ByCertificate(certificate_).has_value();
  return known ? std::string_view(certificate_) : kDefault;
}

std::optional<node::Identity> ConnectionUser::Unsaid() const {
  const node::AccessControl& access = *door_.options.access;
  if (auto known = access.ByCertificate(certificate_)) return known;
  const access::User* const user = access.users().Find(kDefault);
  const bool open = user != nullptr && user->any_password && !user->disabled;
  return open ? std::optional(node::Identity{std::string(kDefault), user->since}) : std::nullopt;
}

const AclRules& ConnectionUser::Rules() {
  const access::Users& users = door_.options.access->users();
  if (!rules_ || rules_revision_ != users.revision) {
    const access::User* const user = users.Find(name());
    rules_.emplace(user == nullptr ? "" : user->redis_rules);
    rules_revision_ = users.revision;
  }
  return *rules_;
}

Denial ConnectionUser::JudgeIn(std::string_view keyspace, const access::Rights& rights,
                               const Command& command, Words words) {
  if (command.id == CommandId::kMove || command.id == CommandId::kCopy) {
    return Judge(rights, Rules(), keyspace, command, words, {},
                 TargetKeyspaceOf(*door_.directory.map(), command, words));
  }
  const bool uses_channels = command.group == "pubsub" || command.group == "scripting";
  return Judge(rights, Rules(), keyspace, command, words,
               uses_channels ? Channels(rights) : ChannelAccess());
}

bool ConnectionUser::Judges(const Command& command, Words words, Reply& reply) {
  const CommandId id = command.id;
  if (id == CommandId::kAuth || id == CommandId::kQuit || id == CommandId::kReset) return true;
  node::AccessControl& access = *door_.options.access;
  const auto identity = identity_ ? identity_ : Unsaid();
  const access::Rights* const rights = identity ? access.RightsOf(*identity) : nullptr;
  if (rights == nullptr) {
    if (id == CommandId::kHello && AuthIn(words) != 0) return true;
    reply.Error(id == CommandId::kHello ? kHelloFirst : kNotLoggedIn);
    return false;
  }
  if (const Status current = access.Current(); !current && !OnlyLooks(command)) {
    reply.Error(current.error());
    return false;
  }
  // What was queued was allowed then.
  const std::uint64_t revision = access.users().revision;
  if (id == CommandId::kMulti) transaction_revision_ = revision;
  if (id == CommandId::kExec && transaction_revision_ != revision &&
      connection_.context().transaction != nullptr &&
      connection_.context().transaction->queueing()) {
    reply.Error("EXECABORT Transaction discarded because users or their grants were changed.");
    return false;
  }
  connection_.RefreshKeyspace();
  const placement::Keyspace* const keyspace = connection_.context().keyspace;
  const std::string_view name = keyspace == nullptr ? std::string_view() : keyspace->promise.name;
  Denial denial = JudgeIn(name, *rights, command, words);
  if (denial.reason == Denial::Reason::kNone) return WithinLimits(*identity, command, reply);
  reply.Error(denial.ErrorText());
  const std::string error = denial.ErrorText();
  access.audit().Note({.door = "redis",
                       .client = connection_.peer,
                       .user = identity->user,
                       .action = command.name,
                       .object = denial.object,
                       .outcome = error,
                       .refused = true});
  door_.NoteDenied({std::string(ReasonText(denial.reason)), std::move(denial.object),
                    identity->user, connection_.peer, 1, door_.world.Now()});
  return false;
}

bool ConnectionUser::CountAs(const node::Identity& identity, Reply& reply) {
  if (identity.user == counted_as_) return true;
  Result<node::UserConnection> counted = door_.options.access->Connect(identity);
  if (!counted) {  // clients know these first words, and retry
    reply.Error(fmt::format("ERR max number of clients reached: {}", Describe(counted.error())));
    return false;
  }
  counted_ = std::move(*counted);
  counted_as_ = identity.user;
  return true;
}

// A client with a certificate, or of a default user without a password, never logs in.
bool ConnectionUser::WithinLimits(const node::Identity& identity, const Command& command,
                                  Reply& reply) {
  if (command.id == CommandId::kHello) return true;  // it may name another user
  if (!CountAs(identity, reply)) return false;
  if (SetsUpConnection(command)) return true;
  const Status admitted = door_.options.access->AdmitRequest(identity);
  if (!admitted) reply.Error(admitted.error());
  return admitted.has_value();
}

bool ConnectionUser::Takes(const Command& command, Words words) {
  return command.id == CommandId::kAuth || command.id == CommandId::kAcl ||
         (command.id == CommandId::kHello && AuthIn(words) != 0);
}

const access::Rights* ConnectionUser::CurrentRights() const {
  const auto identity = identity_ ? identity_ : Unsaid();
  return identity ? door_.options.access->RightsOf(*identity) : nullptr;
}

// A running command may point to the connection's keyspace, so that is not refreshed here.
std::string_view ConnectionUser::KeyspaceName() const {
  if (!connection_.keyspace_name.empty()) return connection_.keyspace_name;
  const placement::Keyspace* const keyspace = connection_.context().keyspace;
  return keyspace == nullptr ? std::string_view() : std::string_view(keyspace->promise.name);
}

ChannelAccess ConnectionUser::Channels(const access::Rights& rights) {
  const placement::ClusterMapPtr map = door_.directory.map();
  const std::uint64_t revision = door_.options.access->users().revision;
  const std::string_view keyspace = KeyspaceName();
  if (!channels_ || channels_->users_revision != revision ||
      channels_->map_version != map->version || channels_->keyspace != keyspace) {
    channels_ = KnownChannels{revision, map->version, std::string(keyspace),
                              ChannelAccessOf(rights, *map, keyspace)};
  }
  return channels_->granted;
}

bool ConnectionUser::MayListen() {
  if (!IsAsked()) return true;
  const access::Rights* const rights = CurrentRights();
  if (rights == nullptr) return false;
  if (rights->root()) return true;
  const AclRules& rules = Rules();
  if (connection_.monitors &&
      !(rights->administers() && rules.Allows(RowOf(CommandId::kMonitor), "")))
    return false;
  const bool broadcast = connection_.tracking != nullptr && connection_.tracking->broadcast;
  const std::string_view keyspace = KeyspaceName();
  if (broadcast && !keyspace.empty() && !rights->AllowsAll(access::kRead, keyspace)) return false;
  const ChannelAccess granted = Channels(*rights);
  const auto allows = [&rules, granted](bool pattern) {
    return [&rules, granted, pattern](const std::string& channel) {
      return MaySubscribe(rules, granted, channel, pattern);
    };
  };
  return std::ranges::all_of(connection_.channels, allows(false)) &&
         std::ranges::all_of(connection_.shard_channels, allows(false)) &&
         std::ranges::all_of(connection_.patterns, allows(true));
}

bool ConnectionUser::MaySee(std::string_view channel, std::string_view message) {
  if (!channel.starts_with("__") || !IsAsked()) return true;
  const access::Rights* const rights = CurrentRights();
  return rights != nullptr && MaySeeMessage(*rights, *door_.directory.map(), channel, message);
}

bool ConnectionUser::MayRead(std::string_view keyspace, std::string_view key) {
  if (!IsAsked()) return true;
  const access::Rights* const rights = CurrentRights();
  return rights != nullptr && rights->AllowsKey(access::kRead, keyspace, key);
}

bool ConnectionUser::MayWriteSome(std::string_view keyspace) {
  if (!IsAsked()) return true;
  const access::Rights* const rights = CurrentRights();
  if (rights == nullptr || !door_.options.access->Current()) return false;
  return rights->root() || rights->AllowsSome(access::kWrite, keyspace);
}

bool ConnectionUser::MayReadAll(std::string_view keyspace) {
  if (!IsAsked()) return true;
  const access::Rights* const rights = CurrentRights();
  return rights != nullptr && (rights->root() || rights->AllowsAll(access::kRead, keyspace));
}

bool ConnectionUser::MayWriteAll(std::string_view keyspace) {
  if (!IsAsked()) return true;
  const access::Rights* const rights = CurrentRights();
  if (rights == nullptr || !door_.options.access->Current()) return false;
  return rights->root() || rights->AllowsAll(access::kWrite, keyspace);
}

std::string ConnectionUser::Recheck(const Command& command, Words words) {
  if (!IsAsked()) return "";
  const access::Rights* const rights = CurrentRights();
  if (rights == nullptr) return std::string(kNotLoggedIn);
  return JudgeIn(KeyspaceName(), *rights, command, words).ErrorText();
}

bool ConnectionUser::MayUseAll(std::string_view keyspace) {
  if (!IsAsked()) return true;
  const access::Rights* const rights = CurrentRights();
  if (rights == nullptr || !door_.options.access->Current()) return false;
  // Only the first lane counts requests.
  const access::User* const user = door_.options.access->users().Find(name());
  if (user != nullptr && user->requests_per_second != 0) return false;
  return rights->root() || (!Rules().restricts() && rights->AllowsAll(access::kRead, keyspace) &&
                            rights->AllowsAll(access::kWrite, keyspace) &&
                            MayPublish(Rules(), Channels(*rights), ""));
}

Task<std::string> ConnectionUser::Run(Context context, OwnedWords words) {
  const CommandId id = context.command->id;
  if (id == CommandId::kAuth) return Authenticate(std::move(context), std::move(words));
  if (id == CommandId::kHello) return Hello(std::move(context), std::move(words));
  node::Author author{"redis", connection_.peer, std::string(name())};
  return RunAcl(&door_, std::move(author), context.protocol, context.deadline, std::move(words));
}

Task<bool> ConnectionUser::LogIn(std::string name, std::string password, Reply* reply) {
  auto identity = co_await door_.options.access->LogIn(std::move(name), std::move(password),
                                                       {"redis", connection_.peer});
  if (!identity) reply->Error(kWrongPassword);
  if (!identity || !CountAs(*identity, *reply)) co_return false;
  identity_ = std::move(*identity);
  rules_.reset();
  channels_.reset();
  co_return true;
}

Task<std::string> ConnectionUser::Authenticate(Context context, OwnedWords words) {
  std::string out;
  Reply reply(out, context.protocol);
  if (words.size() > 3) {
    reply.Error("ERR syntax error");
    co_return out;
  }
  const bool named = words.size() == 3;
  const access::Users* const users =
      door_.options.access == nullptr ? nullptr : &door_.options.access->users();
  const access::User* const user = users == nullptr ? nullptr : users->Find(kDefault);
  const bool password = user != nullptr && !user->password.keys.empty();
  if (users == nullptr || users->users.empty() || (!named && !password)) {
    reply.Error(kNoPassword);
    co_return out;
  }
  const bool in = co_await LogIn(named ? words[1] : std::string(kDefault), words.back(), &reply);
  if (in) reply.Ok();
  co_return out;
}

Task<std::string> ConnectionUser::Hello(Context context, OwnedWords words) {
  const std::vector<std::string_view> views(words.begin(), words.end());
  const std::size_t at = AuthIn(views);
  std::string out;
  Reply reply(out, context.protocol);
  if (door_.options.access == nullptr) {
    reply.Error(kWrongPassword);
    co_return out;
  }
  const bool in = co_await LogIn(words[at + 1], words[at + 2], &reply);
  if (!in) co_return out;
  std::vector<std::string_view> rest(views.begin(),
                                     views.begin() + static_cast<std::ptrdiff_t>(at));
  rest.insert(rest.end(), views.begin() + static_cast<std::ptrdiff_t>(at + 3), views.end());
  RunHello(door_, connection_, rest, reply);
  co_return out;
}

void DoorState::NoteDenied(DeniedRecord record) {
  if (!denied.empty()) {
    DeniedRecord& last = denied.front();
    const bool same = last.reason == record.reason && last.object == record.object &&
                      last.user == record.user && last.client == record.client;
    if (same) {
      ++last.count;
      last.at = record.at;
      return;
    }
  }
  denied.push_front(std::move(record));
  if (denied.size() > kDeniedMax) denied.pop_back();
}

}  // namespace coterie::door::redis
