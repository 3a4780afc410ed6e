#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "door/redis/door_state.h"
#include "door/redis/rdb_export.h"
#include "door/redis/version.h"
#include "keyspace/redis_database.h"
#include "model/redis/reply/text.h"

namespace coterie::door::redis {
namespace {

constexpr std::string_view kSyntax = "ERR syntax error";
constexpr std::string_view kNoUsers =
    "ERR AUTH is refused: this node has no users and listens only on loopback; connect "
    "without a password";

bool IsPlainName(std::string_view name) {
  return std::ranges::all_of(name, [](char c) { return c >= '!' && c <= '~'; });
}

bool IsClientType(std::string_view word) {
  return std::ranges::any_of(
      std::initializer_list<std::string_view>{"normal", "pubsub", "master", "replica", "slave"},
      [&](std::string_view type) { return IsWord(word, type); });
}

bool SetName(Connection& connection, std::string_view name, Reply& reply) {
  if (!IsPlainName(name)) {
    reply.Error("ERR Client names cannot contain spaces, newlines or special characters.");
    return false;
  }
  connection.name = name;
  return true;
}

std::int64_t Seconds(Duration duration) {
  return std::chrono::duration_cast<std::chrono::seconds>(duration).count();
}

std::string FlagsOf(Connection& client) {
  std::string flags;
  const auto add = [&](bool has, char flag) {
    if (has) flags += flag;
  };
  const TrackingOptions* const tracking = client.tracking.get();
  add(client.monitors, 'O');
  add(client.subscribed(), 'P');
  add(client.queueing(), 'x');
  add(client.blocked(), 'b');
  add(client.cluster.reads_anywhere, 'r');
  add(tracking != nullptr, 't');
  add(tracking != nullptr && tracking->broken, 'R');
  add(tracking != nullptr && tracking->broadcast, 'B');
  add(client.context().no_touch, 'T');
  return flags.empty() ? "N" : flags;
}

/// One line of CLIENT LIST.
std::string Describe(const DoorState& door, Connection& client) {
  const Instant now = door.world.Now();
  client.HearOfIt();
  return fmt::format(
      "id={} addr={} name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} multi={} qbuf={} "
      "qbuf-free={} omem={} tot-mem={} events=r cmd={} user={} redir={} resp={} lib-name={} "
      "lib-ver={}{}\n",
      client.id, client.peer, client.name, Seconds(now - client.since),
      Seconds(now - client.last_command_at), FlagsOf(client),
      keyspace::SignedRedisDatabase(client.database), client.channels.size(),
      client.patterns.size(), client.shard_channels.size(),
      client.queueing() ? static_cast<std::int64_t>(client.queued()) : -1, client.input_bytes(),
      client.input_capacity() - client.input_bytes(), client.output_bytes(),
      sizeof(Connection) + client.input_capacity() + client.output_bytes(),
      client.last_command == nullptr ? "NULL" : client.last_command->name, client.user().name(),
      client.tracking == nullptr ? -1 : static_cast<std::int64_t>(client.tracking->redirect),
      client.context().protocol, client.library_name, client.library_version,
      door.place == nullptr ? "" : fmt::format(" lane={}", client.lane()));
}

void List(DoorState& door, Words words, Reply& reply) {
  std::string text;
  if (words.size() >= 4 && IsWord(words[2], "id")) {
    for (const std::string_view word : words.subspan(3)) {
      const auto id = ParseInteger(word);
      if (!id || *id < 1) return reply.Error("ERR Invalid client ID");
      const auto found = door.connections.find(static_cast<std::uint64_t>(*id));
      if (found != door.connections.end()) text += Describe(door, *found->second);
    }
  } else if (words.size() == 4 && IsWord(words[2], "type")) {
    const bool subscribers = IsWord(words[3], "pubsub");
    if (!IsClientType(words[3]))
      return reply.Error(fmt::format("ERR Unknown client type '{:.128}'", words[3]));
    for (const auto& [id, client] : door.connections) {
      const bool listed =
          subscribers ? client->subscribed() : IsWord(words[3], "normal") && !client->subscribed();
      if (listed) text += Describe(door, *client);
    }
  } else if (words.size() == 2) {
    for (const auto& [id, client] : door.connections) text += Describe(door, *client);
  } else {
    return reply.Error(kSyntax);
  }
  reply.Verbatim(text);
}

void End(Connection& self, Connection& client) {
  if (&client == &self) {
    client.CloseAfterReply();
  } else {
    client.Close();
  }
}

/// CLIENT KILL address, and CLIENT KILL <filter> <value> ...
void Kill(DoorState& door, Connection& self, Words words, Reply& reply) {
  if (words.size() == 3) {
    for (const auto& [id, client] : door.connections) {
      if (client->peer != words[2]) continue;
      End(self, *client);
      return reply.Ok();
    }
    return reply.Error("ERR No such client");
  }
  std::optional<std::uint64_t> id;
  std::optional<std::string> address;
  std::optional<bool> subscribers;
  std::optional<std::string> user;
  std::int64_t age_seconds = 0;
  bool skip_me = true;
  bool nobody = false;
  if (words.size() % 2 != 0) return reply.Error(kSyntax);
  for (std::size_t i = 2; i + 1 < words.size(); i += 2) {
    const std::string_view value = words[i + 1];
    if (IsWord(words[i], "id")) {
      const auto number = ParseInteger(value);
      if (!number || *number < 1) return reply.Error("ERR client-id should be greater than 0");
      id = static_cast<std::uint64_t>(*number);
    } else if (IsWord(words[i], "addr")) {
      address = value;
    } else if (IsWord(words[i], "type")) {
      if (!IsClientType(value))
        return reply.Error(fmt::format("ERR Unknown client type '{:.128}'", value));
      const bool served = IsWord(value, "normal") || IsWord(value, "pubsub");
      if (!served) nobody = true;
      subscribers = IsWord(value, "pubsub");
    } else if (IsWord(words[i], "maxage")) {
      const auto seconds = ParseInteger(value);
      if (!seconds) return reply.Error("ERR maxage is not an integer or out of range");
      if (*seconds < 1) return reply.Error("ERR maxage should be greater than 0");
      age_seconds = *seconds;
    } else if (IsWord(words[i], "laddr")) {
      nobody = true;  // addresses of ours are not kept
    } else if (IsWord(words[i], "user")) {
      const node::AccessControl* const access = door.options.access;
      const bool known = value == "default" || (access != nullptr && access->users().Find(value));
      if (!known) return reply.Error(fmt::format("ERR No such user '{:.128}'", value));
      user = value;
    } else if (IsWord(words[i], "skipme") && (IsWord(value, "yes") || IsWord(value, "no"))) {
      skip_me = IsWord(value, "yes");
    } else {
      return reply.Error(kSyntax);
    }
  }
  std::int64_t killed = 0;
  for (const auto& [number, client] : door.connections) {
    if (nobody || (id && number != *id)) continue;
    if (address && client->peer != *address) continue;
    if (subscribers && client->subscribed() != *subscribers) continue;
    if (user && client->user().name() != *user) continue;
    if (Seconds(door.world.Now() - client->since) < age_seconds) continue;
    if (client == &self && skip_me) continue;
    End(self, *client);
    ++killed;
  }
  reply.Integer(killed);
}

void ReplyModeCommand(Connection& connection, std::string_view mode, Reply& reply) {
  if (IsWord(mode, "on")) {
    connection.reply_mode = Connection::ReplyMode::kOn;
    return reply.Ok();
  }
  if (IsWord(mode, "off")) {
    connection.reply_mode = Connection::ReplyMode::kOff;
  } else if (IsWord(mode, "skip")) {
    if (connection.reply_mode != Connection::ReplyMode::kOff)
      connection.reply_mode = Connection::ReplyMode::kSkipNext;
  } else {
    return reply.Error(kSyntax);
  }
}

void SetInfo(Connection& connection, Words words, Reply& reply) {
  if (!IsPlainName(words[3]))
    return reply.Error(fmt::format("ERR {} cannot contain spaces, newlines or special characters.",
                                   ToLower(words[2])));
  if (IsWord(words[2], "lib-name")) {
    connection.library_name = words[3];
  } else if (IsWord(words[2], "lib-ver")) {
    connection.library_version = words[3];
  } else {
    return reply.Error(fmt::format("ERR Unrecognized option '{}'", words[2]));
  }
  reply.Ok();
}

/// CLIENT PAUSE milliseconds [ALL|WRITE]: of the clients of this node.
void PauseClients(DoorState& door, Words words, Reply& reply) {
  constexpr std::int64_t kMsMax = 86'400'000;
  const auto ms = ParseInteger(words[2]);
  if (!ms) return reply.Error("ERR timeout is not an integer or out of range");
  if (*ms < 0) return reply.Error("ERR timeout is negative");
  const bool writes = words.size() == 4 && IsWord(words[3], "write");
  if (words.size() > 4 || (words.size() == 4 && !writes && !IsWord(words[3], "all")))
    return reply.Error("ERR CLIENT PAUSE mode must be WRITE or ALL");
  const Instant until = door.world.Now() + std::chrono::milliseconds(std::min(*ms, kMsMax));
  const bool paused = door.pause.until > door.world.Now();
  // What was asked for before holds as well.
  door.pause.all = !writes || (paused && door.pause.all);
  door.pause.until = std::max(door.pause.until, until);
  door.Recall();
  reply.Ok();
}

void EndPause(DoorState& door, Reply& reply) {
  door.pause.until = {};
  door.pause.over.NotifyAll();
  reply.Ok();
}

void Unblock(const DoorState& door, Words words, Reply& reply) {
  const bool error = words.size() == 4 && IsWord(words[3], "error");
  const bool known =
      error || words.size() == 3 || (words.size() == 4 && IsWord(words[3], "timeout"));
  if (!known) return reply.Error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  const auto id = ParseInteger(words[2]);
  if (!id) return reply.Error("ERR value is not an integer or out of range");
  const auto found = door.connections.find(static_cast<std::uint64_t>(*id));
  if (found == door.connections.end() || !found->second->blocked()) return reply.Integer(0);
  found->second->Unblock(error ? "UNBLOCKED client unblocked via CLIENT UNBLOCK" : "");
  reply.Integer(1);
}

void Switch(std::string_view word, Reply& reply) {
  if (!IsWord(word, "on") && !IsWord(word, "off")) return reply.Error(kSyntax);
  reply.Ok();
}

void Select(Connection& connection, std::string_view word, Reply& reply) {
  const auto number = ParseInteger(word);
  if (!number) return reply.Error("ERR value is not an integer or out of range");
  if (*number < INT32_MIN || *number > INT32_MAX)
    return reply.Error(fmt::format("ERR value is out of range, value must between {} and {}",
                                   INT32_MIN, INT32_MAX));
  if (*number < 0 || !connection.SelectDatabase(static_cast<std::uint32_t>(*number)))
    return reply.Error("ERR DB index is out of range");
  reply.Ok();
}

void Ping(Connection& connection, Words words, Reply& reply) {
  if (words.size() > 2) return WrongArguments("ping", reply);
  if (connection.subscribed() && reply.protocol() == 2) {
    reply.Array(2);
    reply.Bulk("pong");
    return reply.Bulk(words.size() == 2 ? words[1] : std::string_view());
  }
  if (words.size() == 2) return reply.Bulk(words[1]);
  reply.Simple("PONG");
}

}  // namespace

bool Pause::HoldsOne(Words words) const {
  if (words.empty()) return false;
  const Command* const row = FindCommand(words[0]);
  if (row == nullptr || row->id == CommandId::kClient) return false;  // it may end the pause
  const bool publishes = row->id == CommandId::kPublish || row->id == CommandId::kSpublish;
  return all || publishes || (MayChange(*row) && row->id != CommandId::kConfig);
}

void WrongArguments(std::string_view command, Reply& reply) {
  reply.Error(fmt::format("ERR wrong number of arguments for '{}' command", command));
}

void UnknownSubcommand(Words words, Reply& reply) {
  reply.Error(
      fmt::format("ERR unknown subcommand '{:.128}'. Try {} HELP.", words[1], ToUpper(words[0])));
}

void RunHello(DoorState& door, Connection& connection, Words words, Reply& reply) {
  int protocol = connection.context().protocol;
  if (words.size() > 1) {
    const auto version = ParseInteger(words[1]);
    if (!version) return reply.Error("ERR Protocol version is not an integer or out of range");
    if (*version != 2 && *version != 3) return reply.Error("NOPROTO unsupported protocol version");
    protocol = static_cast<int>(*version);
  }
  for (std::size_t i = 2; i < words.size();) {
    if (IsWord(words[i], "auth") && i + 2 < words.size()) return reply.Error(kNoUsers);
    if (!IsWord(words[i], "setname") || i + 1 >= words.size())
      return reply.Error(fmt::format("ERR Syntax error in HELLO option '{}'", words[i]));
    if (!SetName(connection, words[i + 1], reply)) return;
    i += 2;
  }
  connection.context().protocol = protocol;
  Reply answer(reply.out(), protocol);
  answer.Map(7);
  answer.Bulk("server");
  answer.Bulk("redis");
  answer.Bulk("version");
  answer.Bulk(kReportedVersion);
  answer.Bulk("proto");
  answer.Integer(protocol);
  answer.Bulk("id");
  answer.Integer(static_cast<std::int64_t>(connection.id));
  answer.Bulk("mode");
  answer.Bulk(door.cluster.IsAnnounced() ? "cluster" : "standalone");
  answer.Bulk("role");
  answer.Bulk(door.sentinel.cut_off() ? "replica" : "master");
  answer.Bulk("modules");
  answer.Array(0);
}

void RunClient(DoorState& door, Connection& connection, Words words, Reply& reply) {
  const std::size_t n = words.size();
  const std::string_view what = words[1];
  const auto is = [&](std::string_view name, std::size_t size) {
    return n == size && IsWord(what, name);
  };
  if (is("id", 2)) return reply.Integer(static_cast<std::int64_t>(connection.id));
  if (is("getname", 2)) {
    return connection.name.empty() ? reply.Null() : reply.Bulk(connection.name);
  }
  if (is("setname", 3)) {
    if (SetName(connection, words[2], reply)) reply.Ok();
    return;
  }
  if (is("setinfo", 4)) return SetInfo(connection, words, reply);
  if (is("info", 2)) return reply.Verbatim(Describe(door, connection));
  if (IsWord(what, "list")) return List(door, words, reply);
  if (IsWord(what, "kill") && n >= 3) return Kill(door, connection, words, reply);
  if (is("reply", 3)) return ReplyModeCommand(connection, words[2], reply);
  if (is("no-evict", 3)) return Switch(words[2], reply);
  if (is("no-touch", 3)) {
    const bool on = IsWord(words[2], "on");
    if (on || IsWord(words[2], "off")) connection.context().no_touch = on;
    return Switch(words[2], reply);
  }
  if (IsWord(what, "unblock")) return Unblock(door, words, reply);
  if (IsWord(what, "pause")) return PauseClients(door, words, reply);
  if (is("unpause", 2)) return EndPause(door, reply);
  if (IsWord(what, "tracking") || IsWord(what, "trackinginfo") || IsWord(what, "getredir") ||
      IsWord(what, "caching"))
    return door.tracking.Run(connection, words, reply);
  RunServerCommand(door, words, reply, CommandId::kClient);  // HELP
}

bool RunDoorCommand(DoorState& door, Connection& connection, Words words, Reply& reply) {
  switch (connection.last_command->id) {
    case CommandId::kPing:
      Ping(connection, words, reply);
      return true;
    case CommandId::kEcho:
      reply.Bulk(words[1]);
      return true;
    case CommandId::kSelect:
      Select(connection, words[1], reply);
      return true;
    case CommandId::kHello:
      RunHello(door, connection, words, reply);
      return true;
    case CommandId::kAuth:
      reply.Error(kNoUsers);
      return true;
    case CommandId::kQuit:
      connection.CloseAfterReply();
      reply.Ok();
      return true;
    case CommandId::kReset:
      connection.Reset();
      Reply(reply.out(), 2).Simple("RESET");
      return true;
    case CommandId::kClient:
      RunClient(door, connection, words, reply);
      return true;
    case CommandId::kSubscribe:
    case CommandId::kPsubscribe:
    case CommandId::kUnsubscribe:
    case CommandId::kPunsubscribe:
    case CommandId::kSsubscribe:
    case CommandId::kSunsubscribe:
    case CommandId::kPubsub:
      RunPubSubCommand(door, connection, words, reply);
      return true;
    case CommandId::kCoterie:
      return RunCoterie(door, connection, words, reply);
    case CommandId::kAsking:
    case CommandId::kCluster:
    case CommandId::kReadonly:
    case CommandId::kReadwrite:
      door.cluster.Answer(connection, connection.last_command->id, words, reply);
      return true;
    case CommandId::kMonitor:
      if (!std::exchange(connection.monitors, true)) ++door.monitors;
      door.Recall();
      reply.Ok();
      return true;
    case CommandId::kReplconf:
      RunReplconf(connection, words, reply);
      return true;
    case CommandId::kWait:
    case CommandId::kWaitaof:
      RunWait(connection, words, reply);
      return true;
    default:
      RunServerCommand(door, words, reply, connection.last_command->id);
      return true;
  }
}

}  // namespace coterie::door::redis
