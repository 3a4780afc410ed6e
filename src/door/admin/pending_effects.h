#pragma once

#include <string>

#include "door/admin/call.h"

// What a drop would discard: the effects that a keyspace's relay has yet to deliver.

namespace coterie::door::admin {

/// How long a drop waits for them in all, as DROP DATABASE does.
inline constexpr Duration kDropDeliveryTimeout = 10s;

/// False if the call has `force=1`, or the keyspace has no relay that could respond.
bool DropAwaitsEffects(const Call& call, const std::string& keyspace);

/// Waits for the delivery of what the keyspace has committed, and extends the call's deadline by
/// that time. A keyspace that cannot be read until then passes, since it may be beyond repair.
/// Error: kInvalidArgument, a backlog remains at `until`.
runtime::Task<Status> AwaitEffectsBeforeDrop(Call* call, std::string keyspace, Instant until);

}  // namespace coterie::door::admin
