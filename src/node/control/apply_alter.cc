#include "node/control/apply_alter.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <string_view>
#include <tuple>
#include <utility>

#include "access/revoke.h"
#include "base/feature.h"
#include "keyspace/alteration.h"
#include "keyspace/data_model.h"
#include "keyspace/pbft.h"
#include "keyspace/placement_rules.h"
#include "keyspace/redis_database.h"
#include "keyspace/redis_patterns.h"
#include "keyspace/tables.h"
#include "keyspace/traits.h"
#include "node/control/apply_placement.h"
#include "node/control/apply_policy.h"
#include "node/control/apply_ranges.h"
#include "node/control/apply_replace.h"
#include "placement/plan.h"
#include "replication/primary/ack_change.h"

namespace coterie::node {
namespace {

using keyspace::Ack;
using keyspace::OnTimeout;
using keyspace::Promise;

ControlOutcome Refused(Error error) {
  return {.status = std::unexpected(std::move(error)), .node = {}, .changed = false};
}

/// What may change, as numbers that do not depend on the program.
struct Part {
  std::string_view name;
  std::uint32_t (*get)(const Promise& promise);
  void (*set)(Promise& promise, std::uint32_t value);
};
template <auto kMember>
constexpr Part PartOf(std::string_view name) {
  return {name, [](const Promise& promise) { return static_cast<std::uint32_t>(promise.*kMember); },
          [](Promise& promise, std::uint32_t value) {
            using Member = std::remove_reference_t<decltype(promise.*kMember)>;
            promise.*kMember = static_cast<Member>(std::min(value, 255U));
          }};
}
constexpr Part kParts[] = {PartOf<&Promise::replicas>("replicas"),
                           PartOf<&Promise::read>("read"),
                           PartOf<&Promise::write>("write"),
                           PartOf<&Promise::durability>("durability"),
                           PartOf<&Promise::ack>("ack"),
                           PartOf<&Promise::copies>("copies"),
                           PartOf<&Promise::on_timeout>("on_timeout")};
constexpr std::string_view kRevision = "as_of";
/// Not among kParts, whose values are cut to a byte. Nodes before version 10 refuse the name.
constexpr std::string_view kRedisDatabasePart = "redis_database";
/// Clears Promise::default_replicas, which no keyspace has before version 11.
constexpr std::string_view kChosenReplicasPart = "chosen_replicas";
/// Converts the keyspace to the Redis model, from version 11 on.
constexpr std::string_view kRedisModelPart = "redis_model";
/// From version 13 on.
constexpr std::string_view kClosedToPatternsPart = "closed_to_redis_patterns";
/// Followed by the name of a data center. No replicas remove it from the keyspace.
constexpr std::string_view kDataCenterPart = "data_center:";

/// The parts of the placement, whose values are text without spaces. From version 11 on.
struct PlacementPart {
  std::string_view name;
  std::string (*get)(const keyspace::Placement& placement);
  Status (*set)(keyspace::Placement& placement, std::string_view text);
};
constexpr PlacementPart kPlacementParts[] = {
    {"confine_to", keyspace::ConfinedToText, keyspace::SetConfinedTo},
    {"leaders_in", [](const keyspace::Placement& placement) { return placement.leaders_in; },
     keyspace::SetLeadersIn},
    {"non_voters", keyspace::NonVotersText, keyspace::SetNonVoters}};

/// The inverse of AlterationText, as cluster `version` reads it. False: it is none.
bool Change(std::string_view text, std::uint32_t version, Promise& promise,
            std::uint64_t& revision) {
  while (!text.empty()) {
    const std::string_view word = text.substr(0, text.find(' '));
    text.remove_prefix(std::min(word.size() + 1, text.size()));
    const std::size_t equals = word.find('=');
    if (equals == std::string_view::npos) return false;
    const std::string_view name = word.substr(0, equals);
    const auto* const placed = std::ranges::find(kPlacementParts, name, &PlacementPart::name);
    if (placed != std::end(kPlacementParts) && version >= 11) {
      if (!placed->set(promise.placement, word.substr(equals + 1))) return false;
      continue;
    }
    std::uint64_t value = 0;
    const char* const end = word.data() + word.size();
    const auto parsed = std::from_chars(word.data() + equals + 1, end, value);
    if (parsed.ec != std::errc() || parsed.ptr != end) return false;
    const auto* const part = std::ranges::find(kParts, name, &Part::name);
    if (name == kRevision) {
      revision = value;
    } else if (name == kRedisDatabasePart && version >= 10 && value <= keyspace::kNoRedisDatabase) {
      promise.redis_database = static_cast<std::uint32_t>(value);
    } else if (name == kChosenReplicasPart && version >= 11) {
      promise.default_replicas = false;
    } else if (name == kRedisModelPart && version >= 11) {
      promise.partition = keyspace::Partition::kBySlot;
    } else if (name == kClosedToPatternsPart &&
               HasFeature(version, Feature::kClosedToRedisPatterns)) {
      promise.closed_to_redis_patterns = value != 0;
    } else if (name.starts_with(kDataCenterPart) && keyspace::HoldsTables(promise) &&
               value <= keyspace::kReplicasMax) {
      const std::string data_center(name.substr(kDataCenterPart.size()));
      promise.data_centers[data_center] = static_cast<std::uint32_t>(value);
      if (value == 0) promise.data_centers.erase(data_center);
    } else if (part != std::end(kParts)) {
      part->set(promise, static_cast<std::uint32_t>(std::min<std::uint64_t>(value, 255)));
    } else {
      return false;
    }
  }
  return true;
}

/// Whether there is room for so many replicas, and failure domains for so many acknowledgements.
Status HasRoom(const placement::ClusterMap& map, Promise promise) {
  if (!keyspace::HoldsTables(promise)) promise.partition = keyspace::Partition::kUsual;
  promise.shards = 1;
  const auto placed = placement::Place(map, promise, ShardId(map.next_shard));
  if (!placed) return std::unexpected(placed.error());
  return Ok();
}

/// The primary has seen to it that all in sync have what was acknowledged.
Status ChangeAck(ControlData& data, const Promise& to, std::uint64_t revision,
                 primary::Leadership& leadership) {
  const auto wanted = data.policy->settings.find({to.name, kWantedAck});
  const bool is_wanted = wanted != data.policy->settings.end() && wanted->second == AckText(to);
  if (!is_wanted || !primary::ChangeAck(leadership, to, revision)) {
    return Fail(ErrorCode::kStaleEpoch, "who leads the shard, or what is wanted, has changed");
  }
  Policy next = *data.policy;
  next.settings.erase({to.name, kWantedAck});
  data.policy = std::make_shared<const Policy>(std::move(next));
  return Ok();
}

}  // namespace

std::string AlterationText(const Promise& from, const Promise& to, std::uint64_t revision) {
  std::string text;
  const auto add = [&](std::string_view name, const auto& value) {
    text += fmt::format("{}{}={}", text.empty() ? "" : " ", name, value);
  };
  for (const Part& part : kParts) {
    if (part.get(from) != part.get(to)) add(part.name, part.get(to));
  }
  if (from.redis_database != to.redis_database) add(kRedisDatabasePart, to.redis_database);
  if (from.default_replicas && !to.default_replicas) add(kChosenReplicasPart, 1);
  if (keyspace::ConvertsToRedis(from, to)) add(kRedisModelPart, 1);
  if (from.closed_to_redis_patterns != to.closed_to_redis_patterns)
    add(kClosedToPatternsPart, to.closed_to_redis_patterns ? 1 : 0);
  if (from.data_centers != to.data_centers) {
    auto all = to.data_centers;
    for (const auto& [name, replicas] : from.data_centers) all.try_emplace(name, 0);
    for (const auto& [name, replicas] : all) add(std::string(kDataCenterPart) + name, replicas);
  }
  for (const PlacementPart& part : kPlacementParts) {
    if (part.get(from.placement) != part.get(to.placement)) add(part.name, part.get(to.placement));
  }
  if (revision > 0) add(kRevision, revision);
  return text;
}

std::string AckText(const Promise& promise) {
  return fmt::format("{} {} {}", ToText(promise.ack), promise.copies, ToText(promise.on_timeout));
}

std::optional<Promise> WantedOf(const Policy& policy, const Promise& now) {
  const auto told = policy.settings.find({now.name, kWantedAck});
  if (told == policy.settings.end() || told->second == AckText(now)) return std::nullopt;
  for (const Ack ack : {Ack::kSync, Ack::kSemiSync, Ack::kAsync}) {
    for (const OnTimeout on_timeout : {OnTimeout::kBlock, OnTimeout::kDegrade}) {
      for (std::uint32_t copies = 0; copies < now.replicas; ++copies) {
        Promise promise = now;
        promise.ack = ack;
        promise.copies = copies;
        promise.on_timeout = on_timeout;
        if (AckText(promise) == told->second) return promise;
      }
    }
  }
  return std::nullopt;  // a newer program's, or for more replicas than there are by now
}

ControlOutcome AlterPromise(ControlData& data, const control::Setting& command) {
  const auto found = data.map.keyspaces.find(command.keyspace());
  if (found == data.map.keyspaces.end()) {
    return Refused({ErrorCode::kNoKeyspace, Outcome::kNotApplied, command.keyspace()});
  }
  placement::Keyspace& keyspace = found->second;
  Promise wanted = keyspace.promise;
  std::uint64_t revision = 0;
  if (!Change(command.value(), data.map.active_version, wanted, revision)) {
    return Refused({ErrorCode::kMalformed, Outcome::kNotApplied, command.value()});
  }
  if (wanted.replicas != keyspace.promise.replicas) wanted.default_replicas = false;
  auto to = keyspace::Altered(keyspace.promise, std::move(wanted));
  if (!to) return Refused(std::move(to.error()));
  if (*to == keyspace.promise) return {};
  const placement::Keyspace* const owner = data.map.FindDatabase(to->redis_database);
  if (owner != nullptr && owner != &keyspace) {
    return Refused({ErrorCode::kPromiseContradiction, Outcome::kNotApplied,
                    fmt::format("Redis database {0} belongs to keyspace '{1}'. Free it first with "
                                "`coterie keyspace alter {1} --redis-database none`.",
                                to->redis_database, owner->promise.name)});
  }
  Promise renumbered = keyspace.promise;
  renumbered.redis_database = to->redis_database;
  renumbered.partition = to->partition;
  renumbered.closed_to_redis_patterns = to->closed_to_redis_patterns;
  if (*to == renumbered) {  // no replica moves
    keyspace.promise = std::move(renumbered);
    return {.status = Ok(), .node = {}, .changed = true};
  }
  if (to->name == kMainKeyspace) {
    return Refused({ErrorCode::kPromiseContradiction, Outcome::kNotApplied,
                    "The replicas of 'main' are fixed: every node has one, and up to seven "
                    "vote."});
  }
  const bool grows = to->replicas != keyspace.promise.replicas && keyspace::MovesSeldom(*to);
  if (grows && data.map.active_version < 8) {
    return Refused({ErrorCode::kUnimplemented, Outcome::kNotApplied,
                    "More replicas of a pbft keyspace: not before all nodes run this version."});
  }
  if (Status fits = CheckAlteredPlacement(data.map, keyspace, *to); !fits)
    return Refused(std::move(fits.error()));
  if (Status room = HasRoom(data.map, *to); !room) return Refused(std::move(room.error()));
  if (keyspace::ChangesAck(keyspace.promise, *to)) {
    Status changed = ChangeAck(data, *to, revision, keyspace.shards.front().leadership);
    if (!changed) return Refused(std::move(changed.error()));
  }
  // Whoever works by the old numbers is told of the new ones.
  if (keyspace::TraitsOf(*to).has_quorums) {
    for (std::size_t i = 0; i < keyspace.shards.size(); ++i) ++keyspace.shards[i].epoch;
  }
  keyspace.promise = std::move(*to);
  return {.status = Ok(), .node = {}, .changed = true};
}

void CloseEarlierKeyspacesToRedisPatterns(placement::ClusterMap& map, std::uint32_t version) {
  if (HasFeature(map.active_version, Feature::kClosedToRedisPatterns) ||
      !HasFeature(version, Feature::kClosedToRedisPatterns))
    return;
  for (auto& [name, one] : map.keyspaces) {
    one.promise.closed_to_redis_patterns = keyspace::HasEtcdModel(one.promise) &&
                                           name != kMainKeyspace &&
                                           !keyspace::IsDefaultRedisName(name);
  }
}

std::string RenamingText(std::string_view name, ShardId replaces) {
  return fmt::format("{} {}", name, replaces.value);
}

ControlOutcome RenameKeyspace(ControlData& data, const control::Setting& command) {
  std::map<std::string, placement::Keyspace, std::less<>>& all = data.map.keyspaces;
  const std::string& from = command.keyspace();
  const auto found = all.find(from);
  if (found == all.end()) return Refused({ErrorCode::kNoKeyspace, Outcome::kNotApplied, from});
  const std::string_view text = command.value();
  const std::size_t space = std::min(text.find(' '), text.size());
  std::uint64_t replaces = 0;
  const char* const end = text.data() + text.size();
  const auto parsed = std::from_chars(std::min(text.data() + space + 1, end), end, replaces);
  if (parsed.ec != std::errc() || parsed.ptr != end) {
    return Refused({ErrorCode::kMalformed, Outcome::kNotApplied, command.value()});
  }
  Promise promise = found->second.promise;
  promise.name = text.substr(0, space);
  if (promise.partition != keyspace::Partition::kRange) {
    return Refused({ErrorCode::kUnimplemented, Outcome::kNotApplied,
                    "Only a keyspace that is partitioned by range can take another name."});
  }
  const auto before = all.find(promise.name);
  const ShardId there = before == all.end() ? ShardId() : before->second.shards.front().id;
  if (there != ShardId(replaces) || before == found) {
    return Refused({ErrorCode::kStaleEpoch, Outcome::kNotApplied,
                    fmt::format("'{}' is another keyspace by now", promise.name)});
  }
  if (before != all.end()) promise.redis_database = before->second.promise.redis_database;
  // Its shards may be others by now than it was declared with: the name is what is to be checked.
  const std::string name = promise.name;
  auto sound = keyspace::Complete({.name = name});
  if (!sound) return Refused(std::move(sound.error()));
  if (before != all.end()) {
    ForgetShards(data, before->second);
    all.erase(before);
  }
  found->second.promise = std::move(promise);
  MoveKeyspace(data, from, name);
  return {.status = Ok(), .node = {}, .changed = true};
}

ControlOutcome RenameWithGrants(ControlData& data, const control::Setting& command) {
  const std::string& from = command.keyspace();
  const std::string to = command.value().substr(0, command.value().find(' '));
  const placement::Keyspace* const found = data.map.Find(from);
  if (found == nullptr || command.value() != RenamingText(to, found->shards.front().id))
    return Refused({ErrorCode::kNoKeyspace, Outcome::kNotApplied, from});
  control::Setting plain = command;
  plain.set_value(RenamingText(to, ShardId()));
  ControlOutcome outcome = RenameKeyspace(data, plain);
  if (!outcome.changed) return outcome;
  access::Users next = *data.users;
  access::RemoveGrantsOn(next, to);
  const auto rename = [&](std::vector<access::Grant>& grants) {
    for (access::Grant& grant : grants) {
      if (grant.keyspace == from) grant.keyspace = to;
    }
    std::ranges::sort(grants, {},
                      [](const access::Grant& one) { return std::tie(one.keyspace, one.keys); });
  };
  for (auto& [name, user] : next.users) rename(user.grants);
  for (auto& [name, role] : next.roles) rename(role.grants);
  if (auto record = next.databases.extract(from)) next.databases[to] = std::move(record.mapped());
  ++next.revision;
  data.users = std::make_shared<const access::Users>(std::move(next));
  return outcome;
}

void PrepareAnew(ControlData& data, const std::string& keyspace) {
  const auto found = data.map.keyspaces.find(keyspace);
  if (found == data.map.keyspaces.end()) return;
  primary::Leadership& leadership = found->second.shards.front().leadership;
  if (leadership.epoch != Term()) ++leadership.revision;
}

}  // namespace coterie::node
