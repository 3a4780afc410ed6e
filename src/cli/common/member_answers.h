#pragma once

#include <string>
#include <utility>
#include <vector>

#include "client/cluster_nodes.h"

namespace coterie::cli {

/// A member's name, and what it has answered.
using MemberAnswer = std::pair<std::string, Json>;

/// The same request to every member of a cluster at once; `node` is filled in. Those that fail are
/// left out. Errors: as FindNodes; what the last one said, if all fail. Blocks.
Result<std::vector<MemberAnswer>> AskMembers(const ClusterChoice& choice,
                                             const AdminRequest& request, Duration patience);

}  // namespace coterie::cli
