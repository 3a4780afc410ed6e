#include "cli/config/keyspace_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/text.h"
#include "keyspace/data_model.h"
#include "keyspace/redis_database.h"
#include "keyspace/sites.h"
#include "keyspace/traits.h"
#include "node/host/config.h"

namespace coterie::cli {
namespace {

constexpr char kEtcdKeyspaceName[] = "main";

/// What stands before the next `separator`, taken off `rest` together with it.
std::string_view Next(std::string_view& rest, char separator) {
  const std::size_t end = std::min(rest.find(separator), rest.size());
  const std::string_view part = rest.substr(0, end);
  rest.remove_prefix(std::min(end + 1, rest.size()));
  return part;
}

Result<std::uint32_t> ParseNumber(std::string_view text) {
  if (const auto number = text::ParseInt<std::uint32_t>(text)) return *number;
  return Fail(ErrorCode::kInvalidConfig, fmt::format("'{}' is not a whole number", text));
}

Status SetPart(std::string name, std::string_view value, keyspace::Promise& promise) {
  std::ranges::replace(name, '-', '_');
  if (name == "replication") {
    COT_ASSIGN(promise.replication, keyspace::ParseReplication(value));
  } else if (name == "model" && value == "redis") {
    COT_ASSIGN(promise.partition, keyspace::ParseDataModel(value));
  } else if (name == "conflict") {
    COT_ASSIGN(promise.conflict, keyspace::ParseConflict(value));
  } else if (name == "durability") {
    COT_ASSIGN(promise.durability, keyspace::ParseDurability(value));
  } else if (name == "replicas") {
    COT_ASSIGN(promise.replicas, ParseNumber(value));
  } else if (name == "read") {
    COT_ASSIGN(promise.read, ParseNumber(value));
  } else if (name == "write") {
    COT_ASSIGN(promise.write, ParseNumber(value));
  } else if (name == "shards") {
    COT_ASSIGN(promise.shards, ParseNumber(value));
  } else if (name == "ack") {
    COT_ASSIGN(promise.ack, keyspace::ParseAck(value));
  } else if (name == "copies") {
    COT_ASSIGN(promise.copies, ParseNumber(value));
  } else if (name == "on_timeout") {
    COT_ASSIGN(promise.on_timeout, keyspace::ParseOnTimeout(value));
  } else if (name == "redis_database") {
    COT_ASSIGN(promise.redis_database, ParseRedisDatabase(value));
  } else if (name == "confine_to" || name == "leaders_in" || name == "non_voters") {
    return Fail(ErrorCode::kInvalidConfig,
                fmt::format("{} cannot be set for a new cluster, whose nodes have not reported "
                            "their data centers yet. Use `coterie keyspace create` once it runs",
                            name));
  } else {
    return Fail(ErrorCode::kInvalidConfig, fmt::format("a keyspace has no '{}'", name));
  }
  return Ok();
}

}  // namespace

Result<keyspace::Promise> ParseKeyspace(std::string_view text) {
  keyspace::Promise promise;
  promise.name = Next(text, ':');
  if (promise.name == kEtcdKeyspaceName) promise.redis_database = keyspace::kNoRedisDatabase;
  while (!text.empty()) {
    std::string_view part = Next(text, ':');
    const std::string_view name = Next(part, '=');
    COT_TRY(SetPart(std::string(name), part, promise));
  }
  if (keyspace::TraitsOf(promise).appointed || keyspace::HasSites(promise)) {
    return Fail(
        ErrorCode::kInvalidConfig,
        fmt::format("'{}' cannot be created with the cluster, because it is a {} keyspace. Use "
                    "`coterie keyspace create` once the cluster runs",
                    promise.name, ToText(promise.replication)));
  }
  return keyspace::Complete(std::move(promise));
}

std::string KeyspaceText(const keyspace::Promise& promise) {
  std::string text = fmt::format("{}:replication={}:replicas={}", promise.name,
                                 ToText(promise.replication), promise.replicas);
  if (keyspace::TraitsOf(promise).has_quorums) {
    text += fmt::format(":read={}:write={}:conflict={}:durability={}", promise.read, promise.write,
                        ToText(promise.conflict), ToText(promise.durability));
  }
  if (keyspace::HoldsRedis(promise)) text += ":model=redis";
  return text + fmt::format(":shards={}:redis-database={}", promise.shards,
                            keyspace::RedisDatabaseText(promise.redis_database));
}

Result<std::uint32_t> ParseRedisDatabase(std::string_view text) {
  if (text == "none") return keyspace::kNoRedisDatabase;
  const Result<std::uint32_t> number = ParseNumber(text);
  if (number && *number <= keyspace::kRedisDatabaseMax) return number;
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("Redis database '{}' is invalid: use a number from 0 to {}, or none.",
                          text, keyspace::kRedisDatabaseMax));
}

void AddProductionKeyspaces(node::NodeConfig& config) {
  if (!config.join.empty()) return;
  std::vector<keyspace::Promise>& all = config.default_keyspaces;
  const auto lists = [&all](std::string_view name) {
    return std::ranges::find(all, name, &keyspace::Promise::name) != all.end();
  };
  const bool has_zero = std::ranges::find(all, 0U, &keyspace::Promise::redis_database) != all.end();
  if (config.listen.contains("redis") && !has_zero && !lists(keyspace::kRedisKeyspace)) {
    const auto replicas =
        static_cast<std::uint32_t>(std::clamp<std::size_t>(config.members.size(), 1, 3));
    all.push_back({.name = keyspace::kRedisKeyspace,
                   .replicas = replicas,
                   .partition = keyspace::Partition::kBySlot,
                   .default_replicas = true});
  }
  if (!lists(kEtcdKeyspaceName)) {
    all.push_back({.name = kEtcdKeyspaceName, .redis_database = keyspace::kNoRedisDatabase});
  }
}

}  // namespace coterie::cli
