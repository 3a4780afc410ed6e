#pragma once

#include "json/writer.h"
#include "placement/cluster_map.h"

// Placement in data centers as JSON. An object has only the members that apply, and is merged into
// another one.
namespace coterie::door::admin {

/// Whether a response has the keys at which shards and spans begin, which are values of rows.
enum class Borders : bool { kHidden, kShown };

/// {"confine_to":["dc1","dc2"],"leaders_in":"dc1","non_voters":[{"name":"dc2","replicas":1}]}
json::Object PlacementJson(const keyspace::Placement& placement);

/// The runs of shards that have their own placement. Keys are hexadecimal, because those of SQL are
/// not text.
json::Array PlacedSpansJson(const placement::ShardList& shards, Borders borders);

/// "spans": those with their own placement; "placements": what each placement survives and costs.
json::Object KeyspacePlacementsJson(const placement::ClusterMap& map,
                                    const placement::Keyspace& keyspace, Borders borders);

}  // namespace coterie::door::admin
