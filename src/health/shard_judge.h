#pragma once

#include "client/json.h"
#include "health/cluster_view.h"

namespace coterie::cli {

/// The verdict on the replicas of a keyspace's shards, whatever their data model. `declared`: an
/// element of GET /keyspaces.
KeyspaceView JudgeShards(const Json& declared, const Evidence& evidence);
/// The same if no node gave its cluster map. Only a keyspace with one log can be judged then.
KeyspaceView JudgeShardsWithoutMap(const KeyspaceReport& keyspace, const Evidence& evidence);

}  // namespace coterie::cli
