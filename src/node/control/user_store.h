#pragma once

#include "access/users.h"
#include "base/status.h"
#include "base/time.h"
#include "placement/cluster_map.h"
#include "runtime/sync.h"
#include "runtime/task.h"

namespace coterie::node {

/// The cluster's users, as the control keyspace has them and this node knows it.
class UserStore {
 public:
  virtual ~UserStore() = default;
  /// The newest that are durable here; never null.
  virtual access::UsersPtr users() const = 0;
  /// The cluster map of the same moment; null: there are no keyspaces.
  virtual placement::ClusterMapPtr map() const { return nullptr; }
  /// Whether the cluster's active version has Feature::kWidenedRights.
  virtual bool stores_widened_rights() const = 0;
  /// Notified after every change of them, and of the cluster map.
  virtual runtime::Notification& changed() = 0;
  /// Answers once users() has every change that was made anywhere before this call. Errors:
  /// kNoLeader, kTimedOut.
  virtual runtime::Task<Status> Newest(Instant deadline) = 0;
  /// As Newest, but changes of the last `age_max` may be missing, which lets the nodes of a large
  /// cluster share one check. Returns how long before the call users() was complete.
  virtual runtime::Task<Result<Duration>> Recent(Duration /*age_max*/, Instant deadline) {
    COT_CO_TRY(co_await Newest(deadline));
    co_return Duration::zero();
  }
  /// Puts `next`, made of the users of the revision that it still names, in their place; answers
  /// once users() has it. Errors: kStaleEpoch: they were changed meanwhile; kInvalidArgument: it
  /// enables authentication while a node is unreachable; and those of Replica::Propose.
  virtual runtime::Task<Status> ReplaceUsers(access::UsersPtr next, Instant deadline) = 0;
};

}  // namespace coterie::node
