#pragma once

#include "node/control/apply.h"

// The schemas of wide-column keyspaces in the cluster map.
namespace coterie::node {

void ToProto(const placement::TableSchema& schema, control::TableSchema* out);
placement::TableSchema FromProto(const control::TableSchema& from);

/// Errors: kNoKeyspace, kTooLarge; kStaleEpoch: another change came first.
ControlOutcome Apply(ControlData& data, const control::ChangeSchema& command);

/// Puts the shards of a new wide-column keyspace on the same nodes as those of an existing one with
/// as many shards and replicas. Drivers compute the replicas of all keyspaces from one token ring.
void PlaceAlike(const placement::ClusterMap& map, placement::Keyspace& created);

}  // namespace coterie::node
