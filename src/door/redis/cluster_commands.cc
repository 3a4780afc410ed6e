#include "door/redis/cluster_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <initializer_list>
#include <utility>
#include <vector>

#include "base/knob.h"
#include "door/redis/door_state.h"
#include "model/redis/reply/reply_limits.h"
#include "model/redis/reply/text.h"
#include "model/redis/types/gather.h"
#include "service/redis/shards/across_shards.h"
#include "service/redis/shards/shard_routing.h"

namespace coterie::door::redis {
namespace {

using node::RedisClusterMode;
using runtime::Task;

constexpr std::string_view kClusterDisabled = "ERR This instance has cluster support disabled";
/// How long a question about the slots waits for an election. ioredis gives up after a second.
constexpr Duration kTopologyWait = 700ms;
constexpr Knob kSlotScanKeys{"redis.slot_scan_keys", 1000, 2};

bool IsAnyOf(std::string_view word, std::initializer_list<std::string_view> names) {
  return std::ranges::any_of(names, [word](std::string_view name) { return IsWord(word, name); });
}

bool ListsSlots(std::string_view subcommand) {
  return IsAnyOf(subcommand, {"slots", "shards", "nodes"});
}

bool NeedsTopology(std::string_view subcommand) {
  return ListsSlots(subcommand) || IsAnyOf(subcommand, {"info", "replicas", "slaves", "myshardid"});
}

bool ScansSlot(std::string_view subcommand) {
  return IsAnyOf(subcommand, {"countkeysinslot", "getkeysinslot"});
}

/// These libraries send CLUSTER to any server, and become cluster clients if it succeeds. Then they
/// refuse SELECT and keys of several slots, which would break their standalone applications.
bool DetectsClusterMode(const Connection& connection) {
  const std::string& library = connection.library_name;
  return library == "rueidis" || library == "valkey" || library.starts_with("SE.Redis") ||
         connection.name.contains("(SE.Redis-");
}

bool HasClusterCommands(Connection& connection) {
  connection.RefreshKeyspace();
  const RedisClusterMode mode = connection.cluster.mode;
  return mode == RedisClusterMode::kYes ||
         (mode == RedisClusterMode::kAuto && !DetectsClusterMode(connection));
}

/// Redis's error for the arguments of COUNTKEYSINSLOT or GETKEYSINSLOT; "" if they are valid.
std::string_view SlotArgumentsError(const OwnedWords& words) {
  const auto slot = ParseInteger(words[2]);
  const auto count = words.size() > 3 ? ParseInteger(words[3]) : 0;
  if (!slot || !count) return "ERR value is not an integer or out of range";
  if (*slot >= 0 && *slot < placement::kHashSlots && *count >= 0) return {};
  return words.size() > 3 ? "ERR Invalid slot or number of keys" : "ERR Invalid slot";
}

}  // namespace

RedisClusterMode ClusterCommands::ModeOf(const placement::Keyspace* keyspace) const {
  if (keyspace == nullptr) return RedisClusterMode::kNo;
  if (!door_.options.policy) return node::RedisClusterModeOf({}, *keyspace);
  return node::RedisClusterModeOf(*door_.options.policy(), *keyspace);
}

bool ClusterCommands::IsAnnounced() const {
  const placement::ClusterMapPtr map = door_.directory.map();
  return ModeOf(map->FindDatabase(0)) == RedisClusterMode::kYes;
}

bool ClusterCommands::MustWait(Connection& connection, Words words) const {
  if (!HasClusterCommands(connection)) return false;
  if (ScansSlot(words[1])) return true;
  return NeedsTopology(words[1]) && !door_.sentinel.cut_off() &&
         !door_.slot_masters.KnowsLeaders(connection.context());
}

void ClusterCommands::Answer(Connection& connection, CommandId id, Words words,
                             Reply& reply) const {
  if (!HasClusterCommands(connection)) return reply.Error(kClusterDisabled);
  if (id != CommandId::kCluster) {
    // No slot is ever being migrated, so ASKING has nothing to change.
    if (id != CommandId::kAsking) connection.cluster.reads_anywhere = id == CommandId::kReadonly;
    return reply.Ok();
  }
  const std::string_view what = words[1];
  if (NeedsTopology(what)) return Describe(connection, words, reply);
  if (IsWord(what, "help")) return RunHelp(RowOf(id), reply);
  if (IsWord(what, "keyslot")) return reply.Integer(placement::HashSlot(words[2]));
  if (IsWord(what, "myid")) return reply.Bulk(ClusterNodeId(door_.directory.self()));
  if (ScansSlot(what)) {
    return reply.Error(fmt::format("ERR CLUSTER {} is not allowed inside MULTI", ToUpper(what)));
  }
  reply.Error(
      fmt::format("ERR CLUSTER {} is not supported: slots and leaders are assigned automatically. "
                  "See `coterie status` and `coterie node --help`.",
                  ToUpper(what)));
}

void ClusterCommands::Describe(Connection& connection, Words words, Reply& reply) const {
  const std::string_view what = words[1];
  const bool cut_off = door_.sentinel.cut_off();
  // It would name itself as every master. A client that gets an error asks the next node.
  if (cut_off && ListsSlots(what)) {
    return reply.Error("CLUSTERDOWN This node does not reach a majority of the cluster");
  }
  if (ListsSlots(what)) connection.cluster.knows_slots = true;
  const ClusterTopology topology =
      door_.slot_masters.TopologyOf(connection.context(), connection.cluster.mode);
  if (IsWord(what, "slots")) return topology.ReplySlots(reply);
  if (IsWord(what, "shards")) return topology.ReplyShards(reply);
  if (IsWord(what, "nodes")) return topology.ReplyNodes(reply);
  if (IsWord(what, "info")) return topology.ReplyInfo(cut_off, reply);
  if (IsWord(what, "myshardid")) {
    return reply.Bulk(ClusterNodeId(topology.MasterOf(door_.directory.self())));
  }
  topology.ReplyReplicas(words[2], reply);
}

bool ClusterCommands::IsSentToEachMaster(const ClusterClient& client, const Context& context) {
  if (client.mode != RedisClusterMode::kYes || !IsSharded(*context.keyspace)) return false;
  const CommandId id = context.command->id;
  return id == CommandId::kKeys || id == CommandId::kScan || id == CommandId::kDbsize ||
         id == CommandId::kRandomkey || id == CommandId::kFunction;
}

Task<std::string> ClusterCommands::Run(Context context, OwnedWords words) {
  if (context.forwarded) co_return door_.slot_masters.ServeLeader(context);
  // A connection outlives the command that it awaits.
  Connection& connection = *door_.connections.at(context.client);
  const CommandId id = context.command->id;
  if (id == CommandId::kFunction) {
    co_return co_await RunFunctionCommand(std::move(context), std::move(words));
  }
  if (id != CommandId::kCluster) {
    co_return co_await RunOnOwnShards(std::move(context), std::move(words),
                                      connection.cluster.reads_anywhere);
  }
  if (ScansSlot(words[1])) co_return co_await ScanSlot(std::move(context), std::move(words));
  co_await door_.slot_masters.AwaitLeaders(context, door_.world.Now() + kTopologyWait);
  std::string out;
  Reply reply(out, context.protocol);
  Answer(connection, id, std::vector<std::string_view>(words.begin(), words.end()), reply);
  co_return out;
}

// Keys are stored in the order of their names, so the whole shard is scanned.
Task<std::string> ClusterCommands::ScanSlot(Context context, OwnedWords words) {
  std::string out;
  Reply reply(out, context.protocol);
  if (const std::string_view error = SlotArgumentsError(words); !error.empty()) {
    reply.Error(error);
    co_return out;
  }
  const bool lists = words.size() > 3;
  const auto slot = static_cast<std::uint32_t>(ParseInteger(words[2]).value_or(0));
  const std::int64_t wanted = lists ? ParseInteger(words[3]).value_or(0) : INT64_MAX;
  context.command = &RowOf(CommandId::kScan);
  if (IsSharded(*context.keyspace)) context.shard = ShardOfSlot(*context.keyspace, slot);
  WorkingMemory memory(door_.world, context.memory);
  std::string keys;
  std::int64_t found = 0;
  std::optional<std::string> last;  // keys come in order, and a scan that restarts repeats some
  for (std::string cursor; cursor != "0" && found < wanted;) {
    context.deadline = door_.world.Now() + door_.options.RequestTimeout();
    OwnedWords scan = {"SCAN", cursor.empty() ? "0" : cursor, "COUNT",
                       std::to_string(kSlotScanKeys.value())};
    const std::string page = co_await door_.ordered.Run(context, std::move(scan));
    const auto parts = ElementsOf(page);
    const auto names = parts && parts->size() == 2 ? ElementsOf(parts->back()) : std::nullopt;
    if (!names) co_return page;
    cursor = BytesOf(parts->front());
    for (const std::string_view name : *names) {
      if (found == wanted || placement::HashSlot(BytesOf(name)) != slot) continue;
      if (last && BytesOf(name) <= *last) continue;
      last = BytesOf(name);
      ++found;
      if (lists) keys += name;
    }
    const Status reserved = memory.Reserve(keys.capacity());
    if (!reserved || ExceedsReplyLimit(keys)) {
      reply.Error(reserved ? ReplyTooLarge() : reserved.error());
      co_return out;
    }
    co_await runtime::Yield(door_.world.executor());
  }
  lists ? reply.Array(static_cast<std::size_t>(found)) : reply.Integer(found);
  co_return out + keys;
}

// During an election, nodes disagree on whose keys a shard's are, and the sum would be wrong.
Task<std::string> ClusterCommands::RunOnOwnShards(Context context, OwnedWords words,
                                                  bool as_replica) {
  const bool known = co_await door_.slot_masters.AwaitLeaders(context, context.deadline);
  if (!known) {
    std::string out;
    Reply(out).Error(Error{ErrorCode::kNoLeader, Outcome::kNotApplied,
                           "a shard of keyspace " + context.keyspace->promise.name});
    co_return out;
  }
  const ClusterTopology topology = door_.slot_masters.TopologyOf(context, RedisClusterMode::kYes);
  const NodeId self = door_.directory.self();
  std::vector<ShardId> shards = topology.ShardsOf(as_replica ? topology.MasterOf(self) : self);
  co_return co_await RunAcrossShards(&door_.world,
                                     std::bind_front(&OrderedCommands::Run, &door_.ordered),
                                     std::move(context), std::move(words), std::move(shards));
}

// The first master that gets the command applies it to all shards. The client then sends it to the
// other masters, and must not see an error because it has taken effect already.
Task<std::string> ClusterCommands::RunFunctionCommand(Context context, OwnedWords words) {
  constexpr std::string_view kLibrary = "-ERR Library '";
  constexpr std::string_view kOk = "+OK\r\n";
  std::string reply = co_await door_.ordered.Run(context, words);
  if (IsWord(words[1], "delete") && reply == "-ERR Library not found\r\n")
    co_return std::string(kOk);
  if (!reply.starts_with("-ERR Library ") || !reply.ends_with(" already exists\r\n"))
    co_return reply;
  context.protocol = 2;
  if (IsWord(words[1], "restore")) {
    OwnedWords dump = {"FUNCTION", "DUMP"};
    const std::string stored = co_await door_.ordered.Run(context, std::move(dump));
    co_return BytesOf(stored) == words[2] ? std::string(kOk) : reply;
  }
  const std::string name = reply.substr(kLibrary.size(), reply.rfind('\'') - kLibrary.size());
  OwnedWords list = {"FUNCTION", "LIST", "LIBRARYNAME", name, "WITHCODE"};
  const std::string listed = co_await door_.ordered.Run(context, std::move(list));
  for (const std::string_view library :
       ElementsOf(listed).value_or(std::vector<std::string_view>())) {
    const auto fields = ElementsOf(library);
    if (!fields || fields->empty() || BytesOf(fields->back()) != words.back()) continue;
    reply.clear();
    Reply(reply).Bulk(name);
    break;
  }
  co_return reply;
}

}  // namespace coterie::door::redis
