#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "client/cluster_nodes.h"
#include "client/json.h"
#include "keyspace/explain.h"
#include "keyspace/placement.h"

// Placement in data centers, as clients of the admin API read and change it.
namespace coterie::cli {

/// The flags --confine-to, --leaders-in and --non-voters as given.
struct PlacementFlags {
  std::string confine_to;
  std::string leaders_in;
  std::string non_voters;
};
inline constexpr char kConfineToHelp[] =
    "store the data only in these data centers, separated by commas; none: in any";
inline constexpr char kLeadersInHelp[] =
    "raft: the data center whose replicas lead while one can; none: any";
inline constexpr char kNonVotersHelp[] =
    "raft: data centers that get only non-voting replicas, for stale reads, as NAME or NAME=COUNT";
/// Error kInvalidArgument.
Result<keyspace::Placement> ParsePlacement(const PlacementFlags& flags);

/// Of a keyspace's "promise", or of an element of its "spans".
keyspace::Placement PlacementFromJson(const Json& object);
/// Adds the parts that are set to the body of a request.
void AddPlacement(const keyspace::Placement& placement, Json& body);
/// What the keyspace survives and costs, as sections of `keyspace explain`.
std::vector<keyspace::Explanation::Section> PlacementSections(const Json& keyspace);

/// Gives the keys from `begin_hex` up to `end_hex` a placement, or with the default the keyspace's,
/// and waits up to `timeout` for the replicas to move. Returns the keyspace's "spans". Blocks.
Result<Json> PlaceSpan(const ClusterChoice& cluster, std::string_view keyspace,
                       std::string_view begin_hex, std::string_view end_hex,
                       const keyspace::Placement& placement, Duration timeout);

}  // namespace coterie::cli
