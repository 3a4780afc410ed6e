#pragma once

#include <string>

#include "base/status.h"
#include "keyspace/promise.h"
#include "model/streams/settings.h"
#include "node/control/control.h"
#include "runtime/world.h"

// The stream settings confine.to and leaders.in. A stream has the placement of its keyspace, so the
// settings choose the keyspace when the stream is created.
namespace coterie::node {

/// Returns the name of the keyspace for a new stream, and creates it if necessary. Streams with the
/// same placement share one. Errors: kInvalidArgument, the placement is invalid or cannot be met;
/// those of MakeNeededKeyspace.
runtime::Task<Result<std::string>> KeyspaceForStream(runtime::World* world, Control* control,
                                                     streams::Settings settings, Instant deadline);

/// Whether the settings that differ from those in `before` state what the keyspace has. Error
/// kInvalidArgument.
Status CheckStreamPlacement(const streams::Settings& settings, const streams::Settings& before,
                            const keyspace::Promise& home);

}  // namespace coterie::node
