#pragma once

#include "node/control/apply.h"

namespace coterie::node {

// What becomes of the shards of keyspaces that are partitioned by range. Each command is refused,
// and changes nothing, while something else is under way with the same shards (kStaleEpoch).

/// A new shard, whose keys the one before still has; or a shard that is to go. Errors: kNoKeyspace,
/// kUnimplemented (it is not partitioned by range), kInvalidArgument, kStaleEpoch.
ControlOutcome Apply(ControlData& data, const control::ChangeBorder& command);
/// A flag beside the shard's ID in Command.end_border_work. Without it, a late duplicate of a
/// split's end would end a merge that has begun since, and remove the shard with its data.
inline constexpr std::uint64_t kEndsOnlySplit = std::uint64_t{1} << 63U;
/// The log of the shard before says that this is done.
ControlOutcome EndBorderWork(ControlData& data, std::uint64_t shard_and_flag);
ControlOutcome Apply(ControlData& data, const control::RangeLimits& command);

/// Whether the shard is being split or merged, so that its replicas must stay where they are.
bool IsAtWork(const ControlData& data, ShardId shard);
/// Its group begins anew, with nothing: what was under way with it is over.
void BeginAnew(ControlData& data, ShardId shard);
/// Forgets what is known of a keyspace's shards beside the map.
void ForgetShards(ControlData& data, const placement::Keyspace& keyspace);

}  // namespace coterie::node
