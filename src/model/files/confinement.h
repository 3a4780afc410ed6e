#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "model/files/rows.h"
#include "placement/cluster_map.h"

// Which nodes may hold the fragments of a chunk, and which should.
namespace coterie::files {

/// Bucket::confined_to or Chunk::confined_to.
using DataCenters = google::protobuf::RepeatedPtrField<std::string>;

/// False for a removed node, unless any is allowed.
bool MayStoreOn(const placement::ClusterMap& map, const DataCenters& confined_to, NodeId node);
/// Those of `nodes` that may store it, in their order.
std::vector<NodeId> KeepAllowed(const placement::ClusterMap& map, const DataCenters& confined_to,
                                std::vector<NodeId> nodes);
/// The nodes that may store the bucket's bytes and are not draining.
std::uint32_t CountNodesFor(const placement::ClusterMap& map, const Bucket& bucket);

/// How badly another fragment on `node` would spread the chunk; lower is better. A chunk avoids
/// depending on one rack, then spreads over data centers, and then over racks.
std::size_t CrowdingOf(const placement::ClusterMap& map, const Chunk& chunk,
                       std::span<const NodeId> holders, NodeId node);
/// The first of `candidates` that may store the chunk, is no holder and has the least crowding; 0:
/// there is none.
NodeId ChooseNodeFor(const placement::ClusterMap& map, const Chunk& chunk,
                     std::span<const NodeId> candidates, std::span<const NodeId> holders);

/// Whether the chunks of a confined bucket stay readable without any one data center, once they are
/// spread as ChooseNodeFor does. False for other buckets.
bool ChunksSurviveDataCenter(const placement::ClusterMap& map, const Bucket& bucket);

}  // namespace coterie::files
