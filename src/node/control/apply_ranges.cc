#include "node/control/apply_ranges.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "keyspace/traits.h"
#include "node/control/apply_placement.h"
#include "node/control/shard_limit.h"

namespace coterie::node {
namespace {

using placement::Keyspace;
using placement::Shard;
using placement::ShardReplica;

ControlOutcome Refused(ErrorCode code, std::string message) {
  return {.status = Fail(code, std::move(message)), .node = {}, .changed = false};
}
ControlOutcome Changed() { return {.status = Ok(), .node = {}, .changed = true}; }

bool HasWork(const ControlData& data, ShardId shard) {
  const auto found = data.borders.find(shard);
  return found != data.borders.end() && found->second.work != Border::Work::kNone;
}

/// All its replicas are where they are to be.
bool IsAtRest(const ControlData& data, const Shard& shard) {
  return shard.replaced.empty() &&
         std::ranges::all_of(shard.replicas, [&](const ShardReplica& replica) {
           return replica.phase == placement::Phase::kActive &&
                  data.map.nodes.contains(replica.node);
         });
}

ControlOutcome Split(ControlData& data, Keyspace& keyspace, placement::ShardList::Iterator left,
                     const control::ChangeBorder& command) {
  const std::uint32_t shards_max = RangeShardsMax(data.map);
  if (keyspace.shards.size() >= shards_max) {
    return Refused(ErrorCode::kInvalidArgument,
                   fmt::format("a keyspace has at most {} shards", shards_max));
  }
  const ShardId made(data.map.next_shard++);
  const auto next = std::next(left);
  data.founders[made].end = next == keyspace.shards.end() ? std::string() : next->begin;
  data.borders[made] = {.work = Border::Work::kSplit, .kept_until_ms = command.kept_until_ms()};
  Shard right{.id = made, .epoch = Epoch(1), .replicas = left->replicas};
  right.begin = command.at();
  right.non_voters = left->non_voters;
  right.placement = left->placement;
  keyspace.shards.insert(next, std::move(right));
  keyspace.promise.shards = static_cast<std::uint32_t>(keyspace.shards.size());
  return Changed();
}

}  // namespace

bool IsAtWork(const ControlData& data, ShardId shard) {
  if (HasWork(data, shard)) return true;
  const Keyspace* const keyspace = data.map.KeyspaceOf(shard);
  if (keyspace == nullptr || keyspace->promise.partition != keyspace::Partition::kRange) {
    return false;
  }
  const auto here = keyspace->shards.Locate(shard);
  const auto next = std::next(here);
  return next != keyspace->shards.end() && HasWork(data, next->id);
}

void BeginAnew(ControlData& data, ShardId shard) {
  const Keyspace* const keyspace = data.map.KeyspaceOf(shard);
  if (keyspace == nullptr || keyspace->promise.partition != keyspace::Partition::kRange) return;
  const auto here = keyspace->shards.Locate(shard);
  const auto next = std::next(here);
  const bool last = next == keyspace->shards.end();
  data.founders[shard].end = last ? std::string() : next->begin;
  data.borders.erase(shard);
  if (!last) data.borders.erase(next->id);
}

void ForgetShards(ControlData& data, const Keyspace& keyspace) {
  for (const Shard& shard : keyspace.shards) {
    data.founders.erase(shard.id);
    data.borders.erase(shard.id);
  }
  data.range_limits.erase(keyspace.promise.name);
}

ControlOutcome Apply(ControlData& data, const control::ChangeBorder& command) {
  const auto found = data.map.keyspaces.find(command.keyspace());
  if (found == data.map.keyspaces.end()) return Refused(ErrorCode::kNoKeyspace, command.keyspace());
  Keyspace& keyspace = found->second;
  if (keyspace.promise.partition != keyspace::Partition::kRange) {
    return Refused(
        ErrorCode::kUnimplemented,
        fmt::format("Keyspace '{}' is not partitioned by range: its shards neither split "
                    "nor merge.",
                    command.keyspace()));
  }
  const std::string& at = command.at();
  if (at.empty() || at.size() > keyspace::kSplitKeyBytesMax) {
    return Refused(
        ErrorCode::kInvalidArgument,
        fmt::format("A shard begins at a key of 1 to {} bytes.", keyspace::kSplitKeyBytesMax));
  }
  const auto here = std::prev(keyspace.shards.UpperBound(at));
  const bool begins = here->begin == at;
  if (begins != command.merge()) {
    const std::string_view said =
        begins ? "A shard begins at '{}' already." : "No shard begins at '{}'.";
    return Refused(ErrorCode::kInvalidArgument, fmt::format(fmt::runtime(said), at));
  }
  const auto left = begins ? std::prev(here) : here;
  const bool busy = IsAtWork(data, left->id) || IsAtWork(data, here->id) ||
                    !IsAtRest(data, *left) || !IsAtRest(data, *here);
  if (busy) {
    return Refused(ErrorCode::kStaleEpoch, "The shard is being moved, split or merged just now.");
  }
  if (!command.merge()) return Split(data, keyspace, left, command);
  if (auto may = CheckMerge(data.map, keyspace, *left, *here); !may)
    return {.status = std::move(may)};
  data.borders[here->id] = {.work = Border::Work::kMerge, .kept_until_ms = 0};
  return Changed();
}

ControlOutcome EndBorderWork(ControlData& data, std::uint64_t shard_and_flag) {
  const ShardId shard(shard_and_flag & ~kEndsOnlySplit);
  const auto found = data.borders.find(shard);
  if (found == data.borders.end() || found->second.work == Border::Work::kNone) return {};
  if (found->second.work == Border::Work::kSplit) {
    if (found->second.kept_until_ms == 0) {
      data.borders.erase(found);
    } else {
      data.borders.at(shard).work = Border::Work::kNone;
    }
    return Changed();
  }
  if ((shard_and_flag & kEndsOnlySplit) != 0) return {};
  Keyspace& keyspace = data.map.keyspaces.find(data.map.KeyspaceOf(shard)->promise.name)->second;
  keyspace.shards.erase(keyspace.shards.Locate(shard));
  keyspace.promise.shards = static_cast<std::uint32_t>(keyspace.shards.size());
  data.founders.erase(shard);
  data.borders.erase(found);
  return Changed();
}

ControlOutcome Apply(ControlData& data, const control::RangeLimits& command) {
  const Keyspace* const keyspace = data.map.Find(command.keyspace());
  if (keyspace == nullptr) return Refused(ErrorCode::kNoKeyspace, command.keyspace());
  if (keyspace->promise.partition != keyspace::Partition::kRange) {
    return Refused(ErrorCode::kUnimplemented, "It is not partitioned by range.");
  }
  const RangeLimits limits = FromProto(command);
  const auto known = data.range_limits.find(command.keyspace());
  const RangeLimits before = known == data.range_limits.end()
                                 ? DefaultRangeLimits(data.map.active_version)
                                 : known->second;
  if (limits == before) return {};
  data.range_limits[command.keyspace()] = limits;
  return Changed();
}

}  // namespace coterie::node
