#pragma once

#include <optional>
#include "client/admin_session.h"
#include "verify/guarantees/costs.h"
#include "verify/run/target.h"

namespace coterie::cli {

/// Writes a key of the target's scratch keyspace several times with Redis's protocol, and counts
/// the fsyncs of the nodes at `target.admin` meanwhile. nullopt: a request failed. Blocks.
std::optional<verify::SyncCount> CountSyncs(AdminSession& session, const verify::Target& target);

}  // namespace coterie::cli
