#pragma once

#include "node/kind/cells.h"
#include "node/route/directory.h"

namespace coterie::node {

/// Cells::conflicts of all reactors of this node. Requires: the directory has cells. Errors: as
/// runtime::Ask.
runtime::Task<Result<Cells::Conflicts>> CollectConflicts(const Directory* directory,
                                                         placement::Keyspace keyspace,
                                                         Instant deadline);

}  // namespace coterie::node
