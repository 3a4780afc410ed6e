#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "model/state_machine.h"
#include "runtime/task.h"

namespace coterie::node {

/// What a replica knows of its shard right now.
struct ReplicaStatus {
  NodeId self;
  NodeId leader;  ///< 0: unknown
  Term term;
  LogIndex commit;
  LogIndex applied;
  LogIndex last;
  bool leading = false;
  bool learner = false;
};

/// A replica's part in its shard's group, for operators. The members are those of the newest
/// configuration that it has: the leader's decides, and not the map, which moves before the group
/// does or after it.
struct GroupView {
  std::string_view role;  ///< "leader", "follower", "candidate" or "learner"
  std::vector<NodeId> voters;
  std::vector<NodeId> outgoing;  ///< who have a say until a change of voters is over
  std::vector<NodeId> learners;
  std::map<NodeId, LogIndex> match;  ///< on the leader: how far each has the log
};

/// One copy of an ordered shard on this node, as doors use it. Requests may be made on any replica:
/// one that does not lead passes them on.
class Replica {
 public:
  virtual ~Replica() = default;

  /// Puts `command` into the log and answers what applying it here gave.
  /// Errors: kNoLeader, kOverloaded, kProposalDropped, kTooLarge (not applied); kTimedOut,
  /// kLeaderChanged, kStopped (unknown).
  virtual runtime::Task<Result<std::unique_ptr<model::StateMachine::Answer>>> Propose(
      std::string command, Instant deadline) = 0;

  /// Answers when this replica's state is at least as new as every write acknowledged anywhere
  /// before this call: reading it then is linearizable [Raft-thesis §6.4]. Errors: kNoLeader,
  /// kTimedOut (not applied).
  virtual runtime::Task<Status> ReadBarrier(Instant deadline) = 0;
  /// True if ReadBarrier would pass without waiting, so that the caller may read now.
  virtual bool TryReadBarrier() { return false; }
  /// As ReadBarrier, but up to `entries` of the log may be missing here.
  virtual runtime::Task<Status> ReadBarrierWithin(std::uint64_t /*entries*/, Instant deadline) {
    return ReadBarrier(deadline);
  }

  /// Applies at once what is committed here. A replica where nobody waits gathers that for some
  /// milliseconds; a reader that asks for no barrier calls this to see what the replica knows.
  virtual void CatchUp() = 0;

  /// Hands leadership to `to`, and answers when it leads. Errors: kNotLeader, kBadTransferee,
  /// kTimedOut.
  virtual runtime::Task<Status> TransferLeadership(NodeId to, Instant deadline) = 0;

  virtual ReplicaStatus status() const = 0;
  virtual GroupView group() const = 0;
  /// As AppointedReplica::relays; empty where leaders are elected.
  virtual std::map<NodeId, NodeId> relays() const { return {}; }
};

}  // namespace coterie::node
