#pragma once

#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "coterie/events.pb.h"
#include "node/kind/replica.h"
#include "runtime/task.h"

namespace coterie::node {

/// This node's replica of a keyspace of events.
class EventReplica {
 public:
  virtual ~EventReplica() = default;

  /// Reads are answered here, linearizable unless the request says that what is known here will do;
  /// all else by the replica that leads, unless the request says that it was passed on. What the
  /// state refuses is an error, too, not applied, but for appends to streams that were not as
  /// expected: those are told in the answer. Errors besides: kNoLeader, kNotLeader, kOverloaded,
  /// kDiskFull, kProposalDropped, kTooLarge (not applied); kTimedOut, kLeaderChanged,
  /// kConnectionClosed (perhaps unknown).
  virtual runtime::Task<Result<events::Reply>> Ask(events::Request request, Instant deadline) = 0;
  virtual Replica& replica() = 0;
};

}  // namespace coterie::node
