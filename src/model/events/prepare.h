#pragma once

#include <cstdint>
#include <string>

#include "base/status.h"
#include "coterie/events.pb.h"

namespace coterie::events {

/// Looks at a request before it enters the log, and adds what the log needs to know and events only
/// say in JSON: what they correlate with, and what is to be kept of a stream. Errors:
/// kInvalidArgument, kUnimplemented ($acl).
Status Prepare(Request& request);

/// Lets the events of each write share engine records. The command carries the sizes, so that all
/// replicas write the same bytes.
void StoreInRuns(Append& append);

/// Adds the end of a stream that is as `expected`: what there is of it goes, and after a tombstone
/// nothing is appended to it any more. `id`: of the event that says so.
void AddRemoval(const std::string& stream, std::int64_t expected, bool tombstone, std::string id,
                Append& append);

}  // namespace coterie::events
