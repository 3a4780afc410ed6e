#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"
#include "node/control/policy.h"
#include "placement/cluster_map.h"

namespace coterie::node {

/// The setting of a Raft keyspace that lets its leaders read under a lease
/// (consensus/raft/read_lease.h).
inline constexpr std::string_view kLeaderLeasesSetting = "leader_leases";
inline constexpr std::string_view kLeaderLeasesHelp =
    "serve linearizable reads under a lease, which assumes that no leader's clock stops";

bool WantsLeaderLeases(const Policy& policy, const std::string& keyspace);

/// The stored form of `value`; "" is the default. Errors: kInvalidConfig; kUnimplemented: the
/// keyspace does not use Raft.
Result<std::string> CheckedLeaderLeases(const keyspace::Promise& promise, std::string_view value);

}  // namespace coterie::node
