#include "door/redis/tracking.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>

#include "door/redis/door_state.h"
#include "model/redis/reply/text.h"
#include "model/redis/words/command_keys.h"

namespace coterie::door::redis {
namespace {

constexpr std::string_view kChannel = "__redis__:invalidate";

bool Overlap(std::string_view a, std::string_view b) {
  return a.starts_with(b) || b.starts_with(a);
}

bool IsIn(Connection& client, const std::string& keyspace) {
  const placement::Keyspace* const of = client.context().keyspace;
  return of != nullptr && of->promise.name == keyspace;
}

/// The keys that a command reads, or that a script may.
std::vector<std::string> KeysRead(const Command& command, Words words) {
  std::vector<std::string> keys;
  if ((command.flags & kRead) == 0 && command.group != "scripting") return keys;
  const auto places = KeyPositions(command, words);
  if (!places) return keys;
  for (const std::size_t place : *places) keys.emplace_back(words[place]);
  return keys;
}

void Info(const TrackingOptions* options, Reply& reply) {
  std::vector<std::string_view> flags = {options == nullptr ? "off" : "on"};
  const auto add = [&](bool has, std::string_view flag) {
    if (has) flags.push_back(flag);
  };
  if (options != nullptr) {
    add(options->broadcast, "bcast");
    add(options->opt_in, "optin");
    add(options->opt_in && options->caching, "caching-yes");
    add(options->opt_out, "optout");
    add(options->opt_out && options->caching, "caching-no");
    add(options->no_loop, "noloop");
    add(options->broken, "broken_redirect");
  }
  reply.Map(3);
  reply.Bulk("flags");
  reply.Set(flags.size());
  for (const std::string_view flag : flags) reply.Bulk(flag);
  reply.Bulk("redirect");
  reply.Integer(options == nullptr ? -1 : static_cast<std::int64_t>(options->redirect));
  reply.Bulk("prefixes");
  reply.Array(options == nullptr ? 0 : options->prefixes.size());
  if (options == nullptr) return;
  for (const std::string& prefix : options->prefixes) reply.Bulk(prefix);
}

}  // namespace

std::size_t Tracking::prefixes() const {
  std::set<std::string_view> all;
  for (const std::uint64_t id : clients_)
    if (const Connection* client = Find(id)) {
      for (const std::string& prefix : client->tracking->prefixes) all.insert(prefix);
    }
  return all.size();
}

Connection* Tracking::Find(std::uint64_t client) const {
  const auto found = door_.connections.find(client);
  const bool tracks = found != door_.connections.end() && found->second->tracking != nullptr;
  return tracks ? found->second : nullptr;
}

// -- what clients ask for

void Tracking::Run(Connection& connection, Words words, Reply& reply) {
  const TrackingOptions* const options = connection.tracking.get();
  if (IsWord(words[1], "trackinginfo")) return Info(options, reply);
  if (IsWord(words[1], "getredir"))
    return reply.Integer(options == nullptr ? -1 : static_cast<std::int64_t>(options->redirect));
  if (IsWord(words[1], "caching")) return Caching(connection, words[2], reply);
  Enable(connection, words, reply);
}

void Tracking::Caching(Connection& connection, std::string_view word, Reply& reply) {
  TrackingOptions* const options = connection.tracking.get();
  if (options == nullptr)
    return reply.Error(
        "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or "
        "OPTOUT mode enabled");
  const bool yes = IsWord(word, "yes");
  if (!yes && !IsWord(word, "no")) return reply.Error("ERR syntax error");
  if (yes && !options->opt_in)
    return reply.Error(
        "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.");
  if (!yes && !options->opt_out)
    return reply.Error(
        "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.");
  options->caching = true;
  reply.Ok();
}

namespace {

/// Redis's error; "": the words behind CLIENT TRACKING ON or OFF are options.
std::string ReadOptions(const DoorState& door, Words words, TrackingOptions& options,
                        std::vector<std::string>& prefixes) {
  bool redirects = false;
  for (std::size_t i = 3; i < words.size(); ++i) {
    const bool more = i + 1 < words.size();
    if (IsWord(words[i], "redirect") && more) {
      if (redirects) return "A client can only redirect to a single other client";
      redirects = true;
      const auto id = ParseInteger(words[++i]);
      if (!id) return "value is not an integer or out of range";
      options.redirect = static_cast<std::uint64_t>(*id);
      if (!door.connections.contains(options.redirect))
        return "The client ID you want redirect to does not exist";
    } else if (IsWord(words[i], "bcast")) {
      options.broadcast = true;
    } else if (IsWord(words[i], "optin")) {
      options.opt_in = true;
    } else if (IsWord(words[i], "optout")) {
      options.opt_out = true;
    } else if (IsWord(words[i], "noloop")) {
      options.no_loop = true;
    } else if (IsWord(words[i], "prefix") && more) {
      prefixes.emplace_back(words[++i]);
    } else {
      return "syntax error";
    }
  }
  return "";
}

/// Redis's error, or "": whether they go with one another, and with what was asked for before.
std::string Contradiction(const TrackingOptions& options, const TrackingOptions* old,
                          const std::vector<std::string>& prefixes) {
  constexpr std::string_view kSwitch =
      "You can't switch {} mode{} before disabling tracking for this client, and then re-enabling "
      "it with a different mode.";
  if (!prefixes.empty() && !options.broadcast)
    return "PREFIX option requires BCAST mode to be enabled";
  if (old != nullptr && old->broadcast != options.broadcast)
    return fmt::format(fmt::runtime(kSwitch), "BCAST", " on/off");
  if (options.broadcast && (options.opt_in || options.opt_out))
    return "OPTIN and OPTOUT are not compatible with BCAST";
  if (options.opt_in && options.opt_out) return "You can't specify both OPTIN mode and OPTOUT mode";
  if (old != nullptr && ((options.opt_in && old->opt_out) || (options.opt_out && old->opt_in)))
    return fmt::format(fmt::runtime(kSwitch), "OPTIN/OPTOUT", "");
  constexpr std::string_view kApart = "Prefixes for a single client must not overlap.";
  for (std::size_t i = 0; i < prefixes.size(); ++i) {
    if (old != nullptr) {
      for (const std::string& one : old->prefixes)
        if (Overlap(prefixes[i], one))
          return fmt::format("Prefix '{}' overlaps with an existing prefix '{}'. {}", prefixes[i],
                             one, kApart);
    }
    for (std::size_t j = i + 1; j < prefixes.size(); ++j)
      if (Overlap(prefixes[i], prefixes[j]))
        return fmt::format("Prefix '{}' overlaps with another provided prefix '{}'. {}",
                           prefixes[i], prefixes[j], kApart);
  }
  return "";
}

}  // namespace

void Tracking::Enable(Connection& connection, Words words, Reply& reply) {
  const bool on = IsWord(words[2], "on");
  auto options = std::make_unique<TrackingOptions>();
  std::vector<std::string> prefixes;
  std::string error = ReadOptions(door_, words, *options, prefixes);
  if (error.empty() && !on && !IsWord(words[2], "off")) error = "syntax error";
  const TrackingOptions* const old = connection.tracking.get();
  if (error.empty() && on) error = Contradiction(*options, old, prefixes);
  if (!error.empty()) return reply.Error("ERR " + error);
  if (!on) {
    Forget(connection);
    return reply.Ok();
  }
  connection.RefreshKeyspace();
  const placement::Keyspace* const keyspace = connection.context().keyspace;
  if (keyspace == nullptr || KindOf(keyspace->promise) != kKv)
    return reply.Error(
        "ERR CLIENT TRACKING is refused: only a keyspace with one order of changes tells of them; "
        "SELECT a raft keyspace first");
  if (old != nullptr) {
    options->prefixes = old->prefixes;
    options->reads = old->reads;
  }
  if (options->broadcast && prefixes.empty()) prefixes.emplace_back();
  for (std::string& prefix : prefixes) options->prefixes.insert(std::move(prefix));
  connection.tracking = std::move(options);
  clients_.insert(connection.id);
  FollowKeyspace(connection, keyspace->promise.name);
  reply.Ok();
}

Tracking::Tracking(DoorState& door)
    : door_(door), memory_(door.world.memory().Charge(runtime::MemoryConsumer::kRedis)) {}

void Tracking::CountMemory() {
  constexpr std::size_t kEntryBytes = 112;  // a node of the map, and its vector of readers
  memory_.Resize(key_bytes_ + (kEntryBytes * keys_) + (sizeof(std::uint64_t) * items_));
}

void Tracking::Forget(Connection& connection) {
  if (connection.tracking == nullptr) return;
  connection.tracking.reset();
  clients_.erase(connection.id);
  if (!clients_.empty()) return;  // its keys go when they change
  keyspaces_.clear();
  keys_ = items_ = key_bytes_ = 0;
  CountMemory();
}

// -- what they read

void Tracking::FollowKeyspace(Connection& connection, const std::string& keyspace) {
  const auto [found, first] = keyspaces_.try_emplace(keyspace);
  if (!first) return;
  found->second.following.Spawn(door_.ordered.Follow(
      connection.context(),
      [this, keyspace](const ordered::Changes& changes) { Take(keyspace, changes); }));
}

bool Tracking::OnCommand(Connection& connection, const Command& command, Words words,
                         Reply& reply) {
  TrackingOptions& options = *connection.tracking;
  const placement::Keyspace& keyspace = *connection.context().keyspace;
  std::vector<std::string> keys = KeysRead(command, words);
  std::shared_ptr<bool>& script_read = connection.context().script_read;
  script_read.reset();
  if (KindOf(keyspace.promise) != kKv) {
    if (keys.empty()) return true;
    reply.Error(
        "ERR CLIENT TRACKING is on, and this keyspace tells of no changes: CLIENT TRACKING OFF, or "
        "SELECT a raft keyspace");
    return false;
  }
  FollowKeyspace(connection, keyspace.promise.name);
  const CommandId id = command.id;
  if (id == CommandId::kMulti) return true;
  if (connection.queueing() && id != CommandId::kExec && id != CommandId::kDiscard) {
    std::ranges::move(keys, std::back_inserter(options.queued));
    return true;
  }
  if (id == CommandId::kExec) keys = std::exchange(options.queued, {});
  options.queued.clear();
  const bool said = std::exchange(options.caching, false);
  if (keys.empty()) return true;
  options.reads = true;
  const bool wanted = !options.broadcast && (options.opt_in ? said : !options.opt_out || !said);
  if (!wanted) return true;
  if (command.group == "scripting") script_read = std::make_shared<bool>(true);
  for (const std::string& key : keys) {
    const bool added = Remember(keyspace.promise.name, key, connection.id);
    if (added && script_read) options.provisional.emplace(key, false);
  }
  if (!options.provisional.empty()) options.running.push_back({script_read, std::move(keys)});
  return true;
}

void Tracking::AfterCommands(Connection& connection) {
  TrackingOptions& options = *connection.tracking;
  auto unread = std::exchange(options.provisional, {});
  for (const TrackingOptions::Running& command : std::exchange(options.running, {})) {
    if (command.read && !*command.read) continue;
    for (const std::string& key : command.keys) {
      const auto kept = unread.extract(key);
      const std::vector<std::string_view> keys = {key};
      if (kept && kept.mapped()) Tell(connection, &keys);
    }
  }
  const placement::Keyspace* const keyspace = connection.context().keyspace;
  if (unread.empty() || keyspace == nullptr) return;
  const auto followed = keyspaces_.find(keyspace->promise.name);
  if (followed == keyspaces_.end()) return;
  for (const auto& [key, changed] : unread) {
    const auto found = followed->second.readers.find(key);
    if (found == followed->second.readers.end()) continue;
    items_ -= std::erase(found->second, connection.id);
    if (found->second.empty()) Erase(followed->second, found);
  }
}

void Tracking::NoteWriteOrder(const std::string& keyspace, const Command& command, Words words) {
  if (keys_ == 0 || (command.flags & kWrite) == 0) return;
  const auto followed = keyspaces_.find(keyspace);
  const auto places = KeyPositions(command, words);
  if (followed == keyspaces_.end() || !places || places->size() < 2) return;
  auto& order = followed->second.write_order;
  order.clear();
  for (const std::size_t place : *places) {
    if (followed->second.readers.contains(words[place])) order.emplace(words[place], place);
  }
}

bool Tracking::Remember(const std::string& keyspace, std::string_view key, std::uint64_t client) {
  Followed& followed = keyspaces_.at(keyspace);
  auto found = followed.readers.find(key);
  if (found == followed.readers.end()) {
    found = followed.readers.emplace(key, Readers()).first;
    ++keys_;
    key_bytes_ += key.size();
  }
  if (std::ranges::find(found->second, client) != found->second.end()) return false;
  found->second.push_back(client);
  ++items_;
  CountMemory();
  while (OverKeyLimit() && followed.readers.size() > 1) DropOne(followed, key);
  return true;
}

bool Tracking::OverKeyLimit() const {
  if (memory_.bytes() > door_.world.memory().pool()->limit() / 4) return true;
  const auto max = ParseInteger(door_.config.at(std::string(kMaxSetting))).value_or(kKeysMax);
  return max > 0 && keys_ > static_cast<std::size_t>(max);
}

void Tracking::EnforceKeyLimit() {
  for (auto& [name, followed] : keyspaces_) {
    while (OverKeyLimit() && !followed.readers.empty()) DropOne(followed, {});
  }
}

void Tracking::InvalidateAll(const std::string& keyspace) {
  if (keyspaces_.contains(keyspace)) TellLost(keyspace, /*flushed=*/true);
}

void Tracking::Erase(Followed& followed, std::map<std::string, Readers, std::less<>>::iterator at) {
  --keys_;
  items_ -= at->second.size();
  key_bytes_ -= at->first.size();
  followed.readers.erase(at);
  CountMemory();
}

// As if it had changed: one after the other, over all of them.
void Tracking::DropOne(Followed& followed, std::string_view but) {
  auto at = followed.readers.upper_bound(followed.last_dropped);
  if (at == followed.readers.end()) at = followed.readers.begin();
  if (at->first == but) ++at;
  if (at == followed.readers.end()) at = followed.readers.begin();
  followed.last_dropped = at->first;
  const std::vector<std::string_view> keys = {followed.last_dropped};
  for (const std::uint64_t id : at->second)
    if (Connection* const client = Find(id)) Tell(*client, &keys);
  Erase(followed, at);
}

// -- what they are told

void Tracking::Take(const std::string& keyspace, const ordered::Changes& changes) {
  if (changes.lost) return TellLost(keyspace);
  Followed& followed = keyspaces_.at(keyspace);
  std::vector<ordered::Changes::Change> tracked;
  std::ranges::copy_if(changes.keys, std::back_inserter(tracked),
                       [&](const auto& change) { return followed.readers.contains(change.key); });
  std::ranges::sort(tracked, {}, [&](const ordered::Changes::Change& change) {
    const auto place = followed.write_order.find(change.key);
    const std::size_t order = place == followed.write_order.end() ? 0 : place->second;
    return std::tuple(change.revision, order, std::string_view(change.key));
  });
  for (const ordered::Changes::Change& change : tracked) {
    const auto found = followed.readers.find(change.key);
    if (found == followed.readers.end()) continue;
    const std::uint64_t writer = door_.ordered.WriterOf(keyspace, change.revision);
    const std::vector<std::string_view> keys = {change.key};
    for (const std::uint64_t id : found->second) {
      Connection* const client = Find(id);
      if (client == nullptr || client->tracking->broadcast) continue;
      if (client->tracking->no_loop && writer == id) continue;
      const auto provisional = client->tracking->provisional.find(change.key);
      if (provisional == client->tracking->provisional.end()) {
        // A client that may no longer read the key drops its cache, and learns nothing more.
        Tell(*client, client->user().MayRead(keyspace, change.key) ? &keys : nullptr, writer == id);
      } else {
        provisional->second = true;
      }
    }
    Erase(followed, found);
  }
  TellPrefixes(keyspace, changes);
}

void Tracking::TellPrefixes(const std::string& keyspace, const ordered::Changes& changes) {
  for (const std::uint64_t id : clients_) {
    Connection* const client = Find(id);
    if (client == nullptr || !client->tracking->broadcast || !IsIn(*client, keyspace)) continue;
    for (const std::string& prefix : client->tracking->prefixes) {
      std::set<std::string_view> matching;
      for (const ordered::Changes::Change& change : changes.keys) {
        if (!change.key.starts_with(prefix)) continue;
        const bool own =
            client->tracking->no_loop && door_.ordered.WriterOf(keyspace, change.revision) == id;
        if (!own) matching.insert(change.key);
      }
      const std::vector<std::string_view> keys(matching.begin(), matching.end());
      if (!keys.empty()) Tell(*client, &keys);
    }
  }
}

void Tracking::TellLost(const std::string& keyspace, bool flushed) {
  Followed& followed = keyspaces_.at(keyspace);
  std::set<std::uint64_t> readers;
  while (!followed.readers.empty()) {
    const auto at = followed.readers.begin();
    readers.insert(at->second.begin(), at->second.end());
    Erase(followed, at);
  }
  for (const std::uint64_t id : clients_) {
    Connection* const client = Find(id);
    if (client == nullptr) continue;
    const bool broadcast = client->tracking->broadcast && client->tracking->reads;
    if (((flushed || broadcast) && IsIn(*client, keyspace)) || readers.contains(id))
      Tell(*client, nullptr);
  }
}

void Tracking::Tell(Connection& client, const std::vector<std::string_view>* keys, bool own_write) {
  TrackingOptions& options = *client.tracking;
  Connection* told = &client;
  std::string out;
  if (options.redirect != 0) {
    const auto found = door_.connections.find(options.redirect);
    options.broken = found == door_.connections.end();
    if (options.broken) {
      if (client.context().protocol == 2) return;
      Reply reply(out, 3);
      reply.Push(2);
      reply.Bulk("tracking-redir-broken");
      reply.Integer(static_cast<std::int64_t>(options.redirect));
      return client.PushBehind({.head = std::move(out)});
    }
    told = found->second;
  }
  const int protocol = told->context().protocol;
  // Of the older protocol there are only messages of channels.
  if (protocol == 2 && (options.redirect == 0 || !told->subscribed())) return;
  Reply reply(out, protocol);
  reply.Push(protocol == 2 ? 3 : 2);
  reply.Bulk(protocol == 2 ? "message" : "invalidate");
  if (protocol == 2) reply.Bulk(kChannel);
  if (keys == nullptr) {
    reply.Null();
  } else {
    reply.Array(keys->size());
    for (const std::string_view key : *keys) reply.Bulk(key);
  }
  told->PushBehind(door_.world.memory().messages().Share(std::move(out)),
                   own_write && told == &client);
}

}  // namespace coterie::door::redis
