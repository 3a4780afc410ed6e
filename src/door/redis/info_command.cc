// INFO: what this node can tell, by the names that tools look for.
#include "door/redis/info_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>

#include "base/knob.h"
#include "clock/hybrid.h"
#include "clock/wall_interval.h"
#include "door/redis/door_state.h"
#include "door/redis/version.h"
#include "keyspace/redis_database.h"
#include "model/redis/reply/text.h"
#include "model/redis/words/range_kind.h"
#include "node/control/control.h"
#include "node/kind/lanes.h"
#include "service/redis/cache/memory_use.h"

namespace coterie::door::redis {
namespace {

std::string Human(std::uint64_t bytes) {
  constexpr std::string_view kUnits = "BKMGT";
  double value = static_cast<double>(bytes);
  std::size_t unit = 0;
  for (; value >= 1024 && unit + 1 < kUnits.size(); ++unit) value /= 1024;
  return unit == 0 ? fmt::format("{}B", bytes) : fmt::format("{:.2f}{}", value, kUnits[unit]);
}

// -- keys

/// What another lane has told of a shard; null: none has it.
const node::LaneShard* BesideOf(const DoorState& door, ShardId shard) {
  return door.options.lanes == nullptr ? nullptr : door.options.lanes->Find(shard);
}

std::uint64_t CellKeysHere(const DoorState& door, const placement::Keyspace& keyspace) {
  std::uint64_t keys = 0;
  if (door.directory.cells() == nullptr) return 0;
  for (const placement::Shard& shard : keyspace.shards) {
    const node::LaneShard* const beside = BesideOf(door, shard.id);
    if (beside != nullptr) keys += beside->keys;
    if (door.directory.cells()->Serves(shard))
      keys += door.directory.cells()->store().KeyCount(shard.id);
  }
  return keys;
}

/// Counting takes at most a hundredth of the time, however often INFO is sent.
Instant NextCountAfter(DoorState& door, Instant begun) {
  const Instant now = door.world.Now();
  return now + Duration(1s) + 100 * (now - begun);
}

runtime::Task<void> CountKeys(DoorState* door, placement::ClusterMapPtr map, std::string keyspace) {
  constexpr Duration kPauseAfterError = 10s;
  const Instant begun = door->world.Now();
  Context context{.command = &RowOf(CommandId::kDbsize),
                  .keyspace = map->Find(keyspace),
                  .map = map,
                  .deadline = begun + door->options.RequestTimeout()};
  OwnedWords words = {"DBSIZE"};
  const std::string reply = co_await door->ordered.Run(context, std::move(words));
  const bool counted = reply.starts_with(':');
  std::optional<ordered::ExpiringKeys> expiring;
  if (counted) {
    context.deadline = door->world.Now() + door->options.RequestTimeout();
    expiring = co_await door->ordered.CountExpiring(std::move(context));
  }
  KeyCount& count = door->key_counts[keyspace];
  count.again = counted ? NextCountAfter(*door, begun) : door->world.Now() + kPauseAfterError;
  door->keys_counted.NotifyAll();
  if (!counted) co_return;
  const std::string_view number = std::string_view(reply).substr(1, reply.size() - 3);
  count.keys = static_cast<std::uint64_t>(ParseInteger(number).value_or(0));
  if (expiring) count.expiring = *expiring;
}

/// Scans the shards of a leaderless keyspace that this reactor has.
runtime::Task<Result<ordered::ExpiringKeys>> CountExpiringHere(DoorState* door,
                                                               placement::ClusterMapPtr map,
                                                               std::string keyspace) {
  constexpr Knob kKeysPerTurn{"redis.info_keys", 200, 2};
  node::Cells& replicas = *door->directory.cells();
  ordered::ExpiringKeys found;
  for (const placement::Shard& shard : map->Find(keyspace)->shards) {
    for (std::string after; replicas.Serves(shard);) {
      cells::Store& store = replicas.store();
      const std::vector<std::string> keys = store.Keys(shard.id, after, kKeysPerTurn.value());
      const auto now_ms = static_cast<std::int64_t>(store.wall_ms());
      for (const std::string& key : keys) {
        found.Add(store.ExpiresAt(shard.id, key).value_or(0), now_ms);
      }
      if (keys.size() < kKeysPerTurn.value()) break;
      after = keys.back();
      co_await runtime::Yield(door->world.executor());
    }
  }
  co_return found;
}

runtime::Task<void> CountExpiringCells(DoorState* door, placement::ClusterMapPtr map,
                                       std::string keyspace) {
  const Instant begun = door->world.Now();
  ordered::ExpiringKeys found = *co_await CountExpiringHere(door, map, keyspace);
  for (std::size_t i = 1; door->lanes != nullptr && i < door->lanes->size(); ++i) {
    LaneDoor* const there = door->lanes->at(i).get();
    const ordered::ExpiringKeys more = *co_await runtime::Ask<ordered::ExpiringKeys>(
        door->place->here().lane, there->lane, Instant::max(),
        [there, map, keyspace] { return CountExpiringHere(there->state, map, keyspace); });
    found.count += more.count;
    found.ttl_sum_ms += more.ttl_sum_ms;
  }
  door->key_counts[keyspace] = {.expiring = found, .again = NextCountAfter(*door, begun)};
  door->keys_counted.NotifyAll();
}

bool StartDueCounts(DoorState& door) {
  const placement::ClusterMapPtr map = door.directory.map();
  bool started = false;
  for (const auto& [name, keyspace] : map->keyspaces) {
    const std::uint8_t kind = KindOf(keyspace.promise);
    const bool leaderless = (kind & kCells) != 0 && CellKeysHere(door, keyspace) > 0;
    if (kind != kKv && kind != kRanges && !leaderless) continue;
    if (keyspace.promise.redis_database == keyspace::kNoRedisDatabase) continue;
    KeyCount& count = door.key_counts[name];
    if (count.again > door.world.Now()) continue;
    count.again = Instant::max();
    door.upkeep.Spawn((leaderless ? CountExpiringCells : CountKeys)(&door, map, name));
    started = true;
  }
  return started;
}

std::string KeyspaceLines(DoorState& door) {
  StartDueCounts(door);
  const placement::ClusterMapPtr map = door.directory.map();
  std::map<std::uint32_t, KeyCount> counts;
  for (const auto& [name, keyspace] : map->keyspaces) {
    const std::uint32_t database = keyspace.promise.redis_database;
    if (database == keyspace::kNoRedisDatabase) continue;
    KeyCount& count = counts[database] = door.key_counts[name];
    if ((KindOf(keyspace.promise) & kCells) != 0) count.keys = CellKeysHere(door, keyspace);
  }
  std::string text;
  for (const auto& [database, count] : counts) {
    if (count.keys == 0) continue;
    text += fmt::format("db{}:keys={},expires={},avg_ttl={}\r\n", database, count.keys,
                        std::min(count.expiring.count, count.keys), count.expiring.mean_ttl_ms());
  }
  return text;
}

// -- sections

std::string ServerLines(DoorState& door) {
  const auto uptime =
      std::chrono::duration_cast<std::chrono::seconds>(door.world.Now() - door.started).count();
  return fmt::format(
      "redis_version:{}\r\nredis_mode:{}\r\nserver_name:coterie\r\nnode_id:{}\r\n"
      "arch_bits:64\r\nmultiplexing_api:epoll\r\nrun_id:{:040x}\r\nserver_time_usec:{}\r\n"
      "uptime_in_seconds:{}\r\nuptime_in_days:{}\r\nhz:10\r\nio_threads_active:0\r\n",
      kReportedVersion, door.cluster.IsAnnounced() ? "cluster" : "standalone",
      door.directory.self().value, door.directory.self().value,
      clock::MiddleUs(door.world.DateNow()), uptime, uptime / 86400);
}

std::string ClientLines(DoorState& door) {
  const auto count = [&](auto is) {
    return std::ranges::count_if(door.connections, [&](auto& one) { return is(*one.second); });
  };
  std::size_t input = 0, output = 0;
  for (const auto& [id, client] : door.connections) {
    input = std::max(input, client->input_capacity());
    output = std::max(output, client->output_bytes());
  }
  return fmt::format(
      "connected_clients:{}\r\ncluster_connections:0\r\nmaxclients:{}\r\n"
      "client_recent_max_input_buffer:{}\r\nclient_recent_max_output_buffer:{}\r\n"
      "blocked_clients:{}\r\ntracking_clients:{}\r\npubsub_clients:{}\r\n",
      door.connections.size(), door.world.connections().max(), input, output,
      count([](const Connection& client) { return client.blocked(); }), door.tracking.clients(),
      count([](const Connection& client) { return client.subscribed(); }));
}

std::string MemoryLines(DoorState& door) {
  std::size_t buffers = 0;
  for (const auto& [id, client] : door.connections)
    buffers += client->input_capacity() + client->output_bytes();
  const std::uint64_t used = MemoryOf(door);
  return fmt::format(
      "used_memory_rss:{0}\r\nused_memory_rss_human:{1}\r\nused_memory_peak:{2}\r\n"
      "used_memory_peak_human:{3}\r\nclient_buffers_bytes:{4}\r\nmem_clients_normal:{4}\r\n"
      "mem_fragmentation_ratio:1.00\r\n",
      used, Human(used), door.memory_peak, Human(door.memory_peak), buffers);
}

/// The fields of a section that describe the selected database. Those that are not known are left
/// out. Tools compare used_memory with maxmemory, so in a cache it is what that limits.
std::string DatabaseLines(DoorState& door, std::string_view section,
                          const std::optional<MemoryUse>& use) {
  if (section == "stats" && use) return fmt::format("evicted_keys:{}\r\n", use->evicted_keys);
  if (section != "memory") return "";
  const bool cache = use && (use->maxmemory != 0 || use->policy != MemoryUse().policy);
  const std::uint64_t used = cache ? use->used_bytes : MemoryOf(door);
  std::string text = fmt::format("used_memory:{}\r\nused_memory_human:{}\r\n", used, Human(used));
  if (!use) return text;
  if (use->used_bytes > 0) text += fmt::format("used_memory_dataset:{}\r\n", use->used_bytes);
  return text + fmt::format("maxmemory:{}\r\nmaxmemory_human:{}\r\nmaxmemory_policy:{}\r\n",
                            use->maxmemory, Human(use->maxmemory), use->policy);
}

/// What was written before an answer is in the log: there is nothing to save.
std::string PersistenceLines() {
  return "loading:0\r\nasync_loading:0\r\nrdb_changes_since_last_save:0\r\n"
         "rdb_bgsave_in_progress:0\r\nrdb_last_bgsave_status:ok\r\naof_enabled:1\r\n"
         "aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0\r\naof_last_bgrewrite_status:ok\r\n"
         "aof_last_write_status:ok\r\n";
}

void UpdateRates(DoorState& door) {
  const std::chrono::duration<double> passed = door.world.Now() - door.rates.at;
  if (passed < std::chrono::duration<double>(1)) return;
  const RedisDoorStats& old = door.rates.stats;
  const auto each = [&](std::uint64_t now, std::uint64_t before) {
    return static_cast<double>(now - std::min(now, before)) / passed.count();
  };
  door.rates.commands_per_s = each(door.stats.commands, old.commands);
  door.rates.input_kbps = each(door.stats.input_bytes, old.input_bytes) / 1024;
  door.rates.output_kbps = each(door.stats.output_bytes, old.output_bytes) / 1024;
  door.rates.stats = door.stats;
  door.rates.at = door.world.Now();
}

std::string StatLines(DoorState& door) {
  UpdateRates(door);
  const RedisDoorStats& stats = door.stats;
  return fmt::format(
      "total_connections_received:{}\r\ntotal_commands_processed:{}\r\n"
      "instantaneous_ops_per_sec:{:.0f}\r\ntotal_net_input_bytes:{}\r\n"
      "total_net_output_bytes:{}\r\ninstantaneous_input_kbps:{:.2f}\r\n"
      "instantaneous_output_kbps:{:.2f}\r\nrejected_connections:{}\r\n"
      "expired_keys:{}\r\n"
      "keyspace_hits:{}\r\nkeyspace_misses:{}\r\npubsub_channels:{}\r\npubsub_patterns:{}\r\n"
      "published_messages:{}\r\ntracking_total_keys:{}\r\ntracking_total_items:{}\r\n"
      "tracking_total_prefixes:{}\r\ntotal_error_replies:{}\r\nforwarded_commands:{}\r\n",
      door.acceptor.accepted(), stats.commands, door.rates.commands_per_s, stats.input_bytes,
      stats.output_bytes, door.rates.input_kbps, door.rates.output_kbps, door.acceptor.refused(),
      stats.expired_keys, door.records.hits(), door.records.misses(), door.publisher.channels(),
      door.publisher.patterns(), door.publisher.messages(), door.tracking.keys(),
      door.tracking.items(), door.tracking.prefixes(), stats.errors,
      door.options.router->passed_on());
}

/// How far XREAD is behind on this node, and for whom it waits, of each leaderless keyspace.
std::string StreamLines(const DoorState& door) {
  std::string text;
  if (door.directory.cells() == nullptr) return text;
  const std::uint64_t now_ms = door.directory.cells()->store().wall_ms();
  const placement::ClusterMapPtr map = door.directory.map();
  for (const auto& [name, keyspace] : map->keyspaces) {
    if ((KindOf(keyspace.promise) & kCells) == 0) continue;
    std::optional<NodeId> waits_for;
    std::uint64_t oldest_ms = now_ms;
    for (const placement::Shard& shard : keyspace.shards) {
      const node::LaneShard* const beside = BesideOf(door, shard.id);
      if (beside == nullptr && !door.directory.cells()->Serves(shard)) continue;
      const bool quiescent = beside == nullptr && door.directory.cells()->IsQuiescent(shard.id);
      const std::uint64_t ms =
          quiescent
              ? now_ms
              : clock::PhysicalMs(beside != nullptr ? beside->stable
                                                    : door.directory.cells()->StableTime(shard));
      if (waits_for && ms >= oldest_ms) continue;
      waits_for =
          beside != nullptr ? beside->waits_for : door.directory.cells()->StableWaitsFor(shard);
      oldest_ms = std::min(ms, now_ms);
    }
    if (!waits_for) continue;
    const auto waits = map->nodes.find(*waits_for);
    text += fmt::format("streams_{}:behind_ms={},waits_for={}\r\n", name, now_ms - oldest_ms,
                        waits == map->nodes.end() ? "" : waits->second.name);
  }
  return text;
}

std::string CpuLines(DoorState& door) {
  return fmt::format("used_cpu_sys:0.000000\r\nused_cpu_user:{:.6f}\r\n",
                     std::chrono::duration<double>(door.world.Usage().cpu).count());
}

std::string CommandLines(const DoorState& door, bool latency) {
  std::string text;
  for (const Command& command : AllCommands()) {
    const Histogram* const took = door.records.DurationOf(command.id);
    const std::uint64_t calls = took == nullptr ? 0 : CommandRecords::CallsIn(*took);
    if (calls == 0) continue;
    const double us = std::chrono::duration<double, std::micro>(took->sum()).count();
    if (latency) {
      text += fmt::format("latency_percentiles_usec_{}:p50={},p99={},p99.9={}\r\n", command.name,
                          CommandRecords::MicrosecondsOf(*took, 0.5),
                          CommandRecords::MicrosecondsOf(*took, 0.99),
                          CommandRecords::MicrosecondsOf(*took, 0.999));
    } else {
      text += fmt::format(
          "cmdstat_{}:calls={},usec={:.0f},usec_per_call={:.2f},rejected_calls=0,"
          "failed_calls={}\r\n",
          command.name, calls, us, us / static_cast<double>(calls),
          door.records.FailuresOf(command.id));
    }
  }
  return text;
}

std::string ErrorLines(const DoorState& door) {
  std::string text;
  for (const auto& [code, count] : door.records.errors())
    text += fmt::format("errorstat_{}:count={}\r\n", code, count);
  return text;
}

std::string ConditionLines(const DoorState& door) {
  std::string holding;
  for (const auto& [key, condition] : door.world.conditions().all()) {
    const std::string_view name = InfoOf(key.first).name;
    if (holding.ends_with(name)) continue;  // of another subject
    holding += fmt::format("{}{}", holding.empty() ? "" : ",", name);
  }
  const bool healthy = door.world.conditions().critical() == nullptr && !door.sentinel.cut_off();
  return fmt::format("healthy:{}\r\nconditions:{}\r\n", healthy ? 1 : 0, holding);
}

struct Section {
  std::string_view name;   ///< as it is asked for, in lower case
  std::string_view title;  ///< as it is told
  bool usual;              ///< told also if nothing is asked for
  std::string (*lines)(DoorState& door);
};
constexpr Section kSections[] = {
    {"server", "Server", true, ServerLines},
    {"clients", "Clients", true, ClientLines},
    {"memory", "Memory", true, MemoryLines},
    {"persistence", "Persistence", true, [](DoorState&) { return PersistenceLines(); }},
    {"stats", "Stats", true, StatLines},
    {"replication", "Replication", true,
     [](DoorState& door) {
       return door.sentinel.InfoLines() +
              "connected_slaves:0\r\nmaster_failover_state:no-failover\r\n" + StreamLines(door);
     }},
    {"cpu", "CPU", true, CpuLines},
    {"modules", "Modules", true, [](DoorState&) { return std::string(); }},
    {"commandstats", "Commandstats", false,
     [](DoorState& door) { return CommandLines(door, false); }},
    {"errorstats", "Errorstats", true, [](DoorState& door) { return ErrorLines(door); }},
    {"latencystats", "Latencystats", false,
     [](DoorState& door) { return CommandLines(door, true); }},
    {"cluster", "Cluster", true,
     [](DoorState& door) {
       return fmt::format("cluster_enabled:{}\r\n", door.cluster.IsAnnounced() ? 1 : 0);
     }},
    {"coterie", "Coterie", true, [](DoorState& door) { return ConditionLines(door); }},
    {"keyspace", "Keyspace", true, KeyspaceLines},
};

bool IsWanted(const Section& section, Words words) {
  const auto asks = [&](std::string_view word) {
    return IsWord(word, section.name) || IsWord(word, "all") || IsWord(word, "everything") ||
           (section.usual && IsWord(word, "default"));
  };
  return words.size() == 1 ? section.usual : std::ranges::any_of(words.subspan(1), asks);
}

void WriteInfo(DoorState& door, Words words, const std::optional<MemoryUse>& use, Reply& reply) {
  for (const auto& [id, client] : door.connections) client->HearOfIt();
  std::string text;
  for (const Section& section : kSections) {
    if (!IsWanted(section, words)) continue;
    if (!text.empty()) text += "\r\n";
    text += fmt::format("# {}\r\n{}{}", section.title, DatabaseLines(door, section.name, use),
                        section.lines(door));
  }
  reply.Verbatim(text);
}

}  // namespace

bool StartKeyCounts(DoorState& door, Words words) {
  const auto* const section = std::ranges::find(kSections, &KeyspaceLines, &Section::lines);
  return IsWanted(*section, words) && StartDueCounts(door);
}

runtime::Task<void> AwaitKeyCounts(DoorState* door) {
  const Instant until = door->world.Now() + Duration(100ms);
  const auto counting = [](const auto& one) { return one.second.again == Instant::max(); };
  for (bool in_time = true; in_time && std::ranges::any_of(door->key_counts, counting);) {
    in_time = co_await door->keys_counted.WaitUntil(until);
  }
}

std::uint64_t MemoryOf(DoorState& door) {
  const std::uint64_t used = door.world.Usage().resident_bytes;
  door.memory_peak = std::max(door.memory_peak, used);
  return used;
}

void RunInfo(DoorState& door, Words words, Reply& reply) {
  WriteInfo(door, words, MemoryUse(), reply);
}

bool ReportsKeyspaceMemory(const placement::Keyspace* keyspace, Words words) {
  if (keyspace == nullptr || !keyspace::HoldsRedis(keyspace->promise)) return false;
  return std::ranges::any_of(kSections, [words](const Section& section) {
    return (section.name == "memory" || section.name == "stats") && IsWanted(section, words);
  });
}

runtime::Task<std::string> RunInfoAfterCounting(DoorState* door, Context context,
                                                OwnedWords words) {
  const std::vector<std::string_view> views(words.begin(), words.end());
  std::optional<MemoryUse> use = MemoryUse();
  if (ReportsKeyspaceMemory(context.keyspace, views)) {
    use = co_await MeasureMemory(&door->world, &door->ordered, context);
  }
  co_await AwaitKeyCounts(door);
  std::string out;
  Reply reply(out, context.protocol);
  WriteInfo(*door, views, use, reply);
  co_return out;
}

}  // namespace coterie::door::redis
