// CONFIG: a node's settings are its configuration file's. Redis has more than a hundred; clients
// and test suites set some of them by habit.
#include <fmt/format.h>

#include <algorithm>

#include "door/redis/door_state.h"
#include "keyspace/redis_database.h"
#include "model/redis/commands/cache_settings.h"
#include "model/redis/commands/notifications.h"
#include "model/redis/reply/text.h"

namespace coterie::door::redis {
namespace {

std::string Number(auto n) { return fmt::format("{}", n); }

/// How Redis keeps values and watches itself: nothing here is answered otherwise because of them.
/// They may be set to any value, which this node tells until it ends.
constexpr std::pair<std::string_view, std::string_view> kHints[] = {
    {"active-defrag-threshold-lower", "10"},
    {"active-expire-effort", "1"},
    {"activedefrag", "no"},
    {"activerehashing", "yes"},
    {"appendfsync", "always"},
    {"array-slice-size", "4096"},
    {"array-sparse-kmax", "10"},
    {"array-sparse-kmin", "5"},
    {"auto-aof-rewrite-percentage", "100"},
    {"dynamic-hz", "yes"},
    {"hash-max-listpack-entries", "512"},
    {"hash-max-listpack-value", "64"},
    {"hash-max-ziplist-entries", "512"},
    {"hash-max-ziplist-value", "64"},
    {"hll-sparse-max-bytes", "3000"},
    {"hz", "10"},
    {"key-load-delay", "0"},
    {"latency-monitor-threshold", "0"},
    {"latency-tracking", "no"},
    {"lazyfree-lazy-eviction", "no"},
    {"lazyfree-lazy-expire", "no"},
    {"lazyfree-lazy-server-del", "no"},
    {"lazyfree-lazy-user-del", "no"},
    {"lazyfree-lazy-user-flush", "no"},
    {"list-compress-depth", "0"},
    {"list-max-listpack-size", "-2"},
    {"list-max-ziplist-size", "-2"},
    {"loglevel", "notice"},
    {"lua-time-limit", "5000"},
    {"maxmemory-eviction-tenacity", "10"},
    {"rdb-key-save-delay", "0"},
    {"rdbcompression", "yes"},
    {"sanitize-dump-payload", "no"},
    {"set-max-intset-entries", "512"},
    {"set-max-listpack-entries", "128"},
    {"set-max-listpack-value", "64"},
    {"stream-node-max-bytes", "4096"},
    {"stream-node-max-entries", "100"},
    {"zset-max-listpack-entries", "128"},
    {"zset-max-listpack-value", "64"},
    {"zset-max-ziplist-entries", "128"},
    {"zset-max-ziplist-value", "64"},
};
constexpr std::size_t kHintBytesMax = 256;
/// What Redis's own replication, files and evictions are set by: told as where there are none.
constexpr std::pair<std::string_view, std::string_view> kFixed[] = {
    {"acllog-max-len", "128"},
    {"aclfile", ""},
    {"bind", ""},
    {"busy-reply-threshold", "0"},
    {"client-output-buffer-limit", "normal 0 0 0 slave 0 0 0 pubsub 67108864 0 0"},
    {"cluster-require-full-coverage", "yes"},
    {"daemonize", "no"},
    {"dbfilename", ""},
    {"dir", ""},
    {"enable-debug-command", "no"},
    {"enable-module-command", "no"},
    {"logfile", ""},
    {"masterauth", ""},
    {"masteruser", ""},
    {"maxmemory-clients", "0"},
    {"min-replicas-max-lag", "10"},
    {"min-replicas-to-write", "0"},
    {"min-slaves-to-write", "0"},
    {"protected-mode", "yes"},
    {"repl-backlog-size", "0"},
    {"repl-timeout", "60"},
    {"replica-read-only", "yes"},
    {"replicaof", ""},
    {"slave-read-only", "yes"},
    {"slaveof", ""},
    {"stop-writes-on-bgsave-error", "yes"},
    {"supervised", "no"},
    {"syslog-enabled", "no"},
    {"tcp-backlog", "511"},
    {"unixsocket", ""},
};
/// What SLOWLOG notes: the node's `slow_operation`, in microseconds; -1: nothing. May be set, and
/// is so until the node ends.
constexpr std::string_view kSlowerThan = "slowlog-log-slower-than";

/// Redis's default, or enough to cover every keyspace. Monitoring tools report on each number.
std::uint32_t DatabaseCount(const placement::ClusterMap& map) {
  std::uint32_t count = 16;
  for (const auto& [name, keyspace] : map.keyspaces) {
    const std::uint32_t number = keyspace.promise.redis_database;
    if (number != keyspace::kNoRedisDatabase) count = std::max(count, number + 1);
  }
  return count;
}

bool IsHint(std::string_view name) {
  return std::ranges::any_of(kHints, [&](const auto& hint) { return hint.first == name; });
}

void ConfigGet(const DoorState& door, Words words, Reply& reply) {
  std::vector<std::pair<std::string_view, std::string_view>> found;
  for (const auto& [name, value] : door.config) {
    const bool wanted = std::ranges::any_of(words.subspan(2), [&](std::string_view pattern) {
      return GlobMatch(ToLower(pattern), name);
    });
    if (wanted) found.emplace_back(name, value);
  }
  reply.Map(found.size());
  for (const auto& [name, value] : found) {
    reply.Bulk(name);
    reply.Bulk(value);
  }
}

void SetSlowerThan(runtime::SlowOperations& slow, std::int64_t us) {
  constexpr std::int64_t kUsMax = 1'000'000'000'000;
  // 0 is all that had to wait; the others take no time by this node's clock.
  const Duration least = us == 0 ? Duration(1) : std::chrono::microseconds(std::min(us, kUsMax));
  slow.SetThreshold(us < 0 ? Duration::zero() : least);
}

std::string SlowerThan(const runtime::SlowOperations& slow) {
  const Duration threshold = slow.threshold();
  return Number(threshold == Duration::zero() ? -1 : threshold.count() / 1000);
}

std::string_view WhyFixed(std::string_view name) {
  if (ordered::IsCacheSetting(name)) {
    return "only a keyspace with the Redis model evicts keys; convert a raft keyspace with "
           "`coterie keyspace alter NAME --model redis`";
  }
  if (name == ordered::kEventsSetting)
    return "only keyspaces with one order of changes tell of them: SELECT a raft keyspace";
  return "it is fixed by the node's own configuration";
}

/// All of them or none. What is set to what it is already is fine.
void ConfigSet(DoorState& door, Words words, Reply& reply) {
  if (!MayConfigure(door, words, reply)) return;
  for (std::size_t i = 2; i + 1 < words.size(); i += 2) {
    const std::string name = ToLower(words[i]);
    if (name == kSlowerThan) SetSlowerThan(door.world.slow(), *ParseInteger(words[i + 1]));
    door.config[name] = words[i + 1];
  }
  door.tracking.EnforceKeyLimit();
  door.Recall();
  reply.Ok();
}

}  // namespace

bool MayConfigure(const DoorState& door, Words words, Reply& reply) {
  if (words.size() % 2 != 0) return WrongArguments("config|set", reply), false;
  for (std::size_t i = 2; i + 1 < words.size(); i += 2) {
    const std::string name = ToLower(words[i]);
    const auto found = door.config.find(name);
    if (found == door.config.end()) {
      reply.Error(fmt::format(
          "ERR Unknown option or number of arguments for CONFIG SET - '{:.128}'", words[i]));
      return false;
    }
    const std::int64_t least = name == kSlowerThan ? -1 : 0;
    const bool number = name == kSlowerThan || name == Tracking::kMaxSetting;
    const bool settable = number ? ParseInteger(words[i + 1]).value_or(least - 1) >= least
                                 : IsHint(name) && words[i + 1].size() <= kHintBytesMax;
    if (settable || found->second == words[i + 1]) continue;
    reply.Error(fmt::format("ERR CONFIG SET failed (possibly related to argument '{:.128}') - {}",
                            words[i], WhyFixed(name)));
    return false;
  }
  return true;
}

std::map<std::string, std::string, std::less<>> InitialConfig(const RedisDoorOptions& options) {
  const RedisDoorLimits& limits = options.limits;
  std::map<std::string, std::string, std::less<>> config = {
      {"appendonly", "yes"},
      {"save", ""},
      {"databases", ""},
      {"maxclients", ""},
      {"proto-max-bulk-len", Number(limits.bulk_bytes_max)},
      {"client-query-buffer-limit", Number(4 * limits.bulk_bytes_max)},
      {"timeout", "0"},
      {"tcp-keepalive", "0"},
      {"cluster-enabled", "no"},
      {"notify-keyspace-events", ""},
      {"requirepass", ""},
      {std::string(Tracking::kMaxSetting), Number(Tracking::kKeysMax)},
      {"slowlog-max-len", Number(runtime::SlowOperations::kKept)},
      {"io-threads", "1"}};
  for (const auto& [name, value] : kHints) config.emplace(name, value);
  for (const auto& [name, value] : kFixed) config.emplace(name, value);
  for (const std::string_view name : ordered::kCacheSettingNames) {
    config.emplace(name, ordered::CacheSettings().Get(name));
  }
  return config;
}

void RunConfig(DoorState& door, Words words, Reply& reply) {
  door.config["maxclients"] = Number(door.world.connections().max());
  door.config["cluster-enabled"] = door.cluster.IsAnnounced() ? "yes" : "no";
  door.config["databases"] = Number(DatabaseCount(*door.directory.map()));
  door.config[std::string(kSlowerThan)] = SlowerThan(door.world.slow());
  if (IsWord(words[1], "get")) return ConfigGet(door, words, reply);
  if (IsWord(words[1], "set")) return ConfigSet(door, words, reply);
  if (IsWord(words[1], "resetstat")) {
    door.stats = RedisDoorStats{};
    return reply.Ok();
  }
  reply.Error("ERR The server is running without a config file");  // REWRITE
}

}  // namespace coterie::door::redis
