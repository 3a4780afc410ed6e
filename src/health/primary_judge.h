#pragma once

#include "client/json.h"
#include "health/cluster_view.h"

namespace coterie::cli {

/// What a primary keyspace, as the map tells it, can do now. It is served while the primary that
/// the map names leads and enough copies are in sync; how many more nodes it can lose goes by
/// those.
KeyspaceView JudgePrimary(const Json& keyspace, const Evidence& evidence);

}  // namespace coterie::cli
