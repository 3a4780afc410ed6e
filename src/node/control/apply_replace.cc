#include "node/control/apply_replace.h"

#include <fmt/format.h>

#include <memory>
#include <string_view>
#include <utility>

#include "access/revoke.h"
#include "base/text.h"
#include "keyspace/files.h"
#include "keyspace/pbft.h"
#include "keyspace/redis_database.h"
#include "keyspace/staging.h"
#include "keyspace/streams.h"
#include "keyspace/tables.h"
#include "node/control/apply_alter.h"
#include "node/control/apply_policy.h"
#include "node/control/apply_ranges.h"
#include "node/control/hold_names.h"
#include "node/control/restore_settings.h"

namespace coterie::node {
namespace {

std::optional<Replacement> ParseReplacement(std::string_view rest) {
  Replacement parsed;
  parsed.target = text::Cut(rest, ' ');
  const auto shard = text::ParseUnsigned(text::Cut(rest, ' '));
  parsed.keep_displaced = text::Cut(rest, ' ') == "1";
  parsed.take_database = text::Cut(rest, ' ') == "1";
  const auto number = text::ParseUnsigned(rest);
  if (!shard || (number ? *number > keyspace::kNoRedisDatabase : rest != "-")) return std::nullopt;
  parsed.shard = ShardId(*shard);
  if (number) parsed.redis_database = static_cast<std::uint32_t>(*number);
  return parsed;
}

Status CheckReplacement(const placement::ClusterMap& map, const keyspace::Promise& source,
                        const Replacement& wanted) {
  const auto refuse = [&](std::string_view why) {
    return Fail(ErrorCode::kPromiseContradiction,
                fmt::format("'{}' cannot replace '{}': {}.", source.name, wanted.target, why));
  };
  keyspace::Promise named{.name = wanted.target};
  if (keyspace::HoldsRedis(source)) named.partition = source.partition;
  named.redis_database = wanted.redis_database.value_or(0);
  COT_TRY(keyspace::Complete(std::move(named)));
  if (source.name == wanted.target) return refuse("they are the same keyspace");
  if (source.name == kMainKeyspace || wanted.target == kMainKeyspace)
    return refuse("etcd clients use 'main', whose replicas are fixed");
  if (wanted.target == "control" || keyspace::IsStaged(wanted.target))
    return refuse("that name is reserved");
  if (source.name == keyspace::kFilesKeyspace) return refuse("its objects would lose their bytes");
  if (keyspace::IsByzantine(source)) return refuse("a pbft keyspace keeps its name");
  if (keyspace::HoldsStreams(source) && !keyspace::IsStagedFor(source.name, wanted.target))
    return refuse("its streams have other names; use `coterie backup restore --replace`");
  const placement::Keyspace* const target = map.Find(wanted.target);
  if (target == nullptr) return Ok();
  const bool streams = keyspace::HoldsStreams(target->promise);
  if (wanted.keep_displaced && (streams || keyspace::IsByzantine(target->promise) ||
                                map.Find(keyspace::DisplacedName(wanted.shard.value)) != nullptr))
    return refuse("that keyspace cannot be kept under another name");
  if (!streams || wanted.target != keyspace::kStreamKeyspace) return Ok();
  for (const auto& [name, other] : map.keyspaces) {
    if (name != wanted.target && !keyspace::IsStaged(name) && keyspace::HoldsStreams(other.promise))
      return refuse(fmt::format("it lists the streams of keyspace '{}'", name));
  }
  return Ok();
}

/// Frees the target's name. Returns the Redis database that it had; nullopt: there is no target.
std::optional<std::uint32_t> VacateTarget(ControlData& data, const keyspace::Promise& source,
                                          const Replacement& wanted) {
  auto old = data.map.keyspaces.extract(wanted.target);
  if (old.empty()) return std::nullopt;
  keyspace::Promise& promise = old.mapped().promise;
  const std::uint32_t number = std::exchange(promise.redis_database, keyspace::kNoRedisDatabase);
  const bool alike =
      promise.replication == source.replication && promise.partition == source.partition;
  if (!alike) ForgetSettings(data, wanted.target);
  Policy next = *data.policy;
  next.settings.erase({wanted.target, kWantedAck});
  next.settings.erase({wanted.target, kRestoreOwnerSetting});
  data.policy = std::make_shared<const Policy>(std::move(next));
  auto limits = data.range_limits.extract(wanted.target);
  if (wanted.keep_displaced) {
    promise.name = keyspace::DisplacedName(wanted.shard.value);
    old.key() = promise.name;
    data.map.keyspaces.insert(std::move(old));
  } else {
    ForgetShards(data, old.mapped());
  }
  if (alike) data.range_limits.insert(std::move(limits));
  return number;
}

std::uint32_t ClaimRedisDatabase(placement::ClusterMap& map, const Replacement& wanted,
                                 std::optional<std::uint32_t> inherited) {
  if (wanted.redis_database) {
    const placement::Keyspace* const owner = map.FindDatabase(*wanted.redis_database);
    if (owner != nullptr && wanted.take_database)
      map.keyspaces.at(owner->promise.name).promise.redis_database = keyspace::kNoRedisDatabase;
    if (owner == nullptr || wanted.take_database) return *wanted.redis_database;
  }
  if (inherited) return *inherited;
  std::uint32_t number = 0;
  while (map.FindDatabase(number) != nullptr) ++number;
  return number;
}

}  // namespace

std::string ReplacementText(const Replacement& replacement) {
  return fmt::format(
      "{} {} {:d} {:d} {}", replacement.target, replacement.shard.value, replacement.keep_displaced,
      replacement.take_database,
      replacement.redis_database ? std::to_string(*replacement.redis_database) : "-");
}

void MoveKeyspace(ControlData& data, const std::string& from, const std::string& to) {
  if (auto limits = data.range_limits.extract(from)) data.range_limits[to] = limits.mapped();
  Policy next = *data.policy;
  for (const auto& [of, value] : data.policy->settings) {
    if (of.name.starts_with(kHoldSettingPrefix)) {
      // Its owner knows the keyspace by name, and could neither use nor release it.
      if (of.keyspace == to) next.settings.erase(of);
    } else if (of.keyspace == from) {
      next.settings[{to, of.name}] = value;
    }
  }
  data.policy = std::make_shared<const Policy>(std::move(next));
  ForgetSettings(data, from);
  auto moved = data.map.keyspaces.extract(from);
  moved.key() = to;
  moved.mapped().promise.name = to;
  data.map.keyspaces.insert(std::move(moved));
}

ControlOutcome ApplyReplacement(ControlData& data, const control::Setting& command) {
  const std::optional<Replacement> wanted = ParseReplacement(command.value());
  if (!wanted) return {.status = Fail(ErrorCode::kMalformed, command.value())};
  const std::string& from = command.keyspace();
  const placement::Keyspace* const home = data.map.KeyspaceOf(wanted->shard);
  if (home == nullptr || home->promise.name != from) {
    if (home != nullptr && home->promise.name == wanted->target) return {};
    return {.status = Fail(ErrorCode::kNoKeyspace, from)};
  }
  keyspace::Promise& source = data.map.keyspaces.at(from).promise;
  if (Status may = CheckReplacement(data.map, source, *wanted); !may)
    return {.status = std::move(may)};
  source.redis_database = keyspace::kNoRedisDatabase;
  const std::optional<std::uint32_t> inherited = VacateTarget(data, source, *wanted);
  if (!keyspace::HoldsTables(source))
    source.redis_database = ClaimRedisDatabase(data.map, *wanted, inherited);
  MoveKeyspace(data, from, wanted->target);
  access::Users users = *data.users;
  if (access::RemoveGrantsOn(users, from) > 0) {
    ++users.revision;
    data.users = std::make_shared<const access::Users>(std::move(users));
  }
  return {.status = Ok(), .node = {}, .changed = true};
}

}  // namespace coterie::node
