#pragma once

#include <string>

#include "base/status.h"
#include "base/time.h"
#include "node/route/directory.h"
#include "runtime/task.h"
#include "service/backup/restore_protocol.h"

namespace coterie::node::backup {

/// Applies `write` to a range or wide-column keyspace. False: an expectation does not hold. It is
/// also true if all the writes are in place already, so a request may be repeated. Errors:
/// kNoKeyspace, kInvalidArgument, and those of a transaction or a schema change.
runtime::Task<Result<bool>> ApplyConditionalWrite(const Directory* directory, std::string keyspace,
                                                  ConditionalWrite write, Instant deadline);

}  // namespace coterie::node::backup
