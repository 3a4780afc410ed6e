#pragma once

#include <string>
#include <vector>

#include "base/buffer.h"
#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "coterie/streams.pb.h"
#include "node/kind/replica.h"
#include "runtime/task.h"

namespace coterie::streams {
class Store;
}

namespace coterie::node {

/// Is told that a partition which it watches may have more than before.
class StreamWatcher {
 public:
  virtual ~StreamWatcher() = default;
  virtual void OnChange() = 0;
};

/// This node's replica of one shard of a keyspace of streams.
class StreamReplica {
 public:
  virtual ~StreamReplica() = default;

  /// Answered by the replica that leads, wherever that is, unless the request says that it was
  /// passed on; lists of streams by any. Commands are proposed before this suspends, if this one
  /// leads. What the state refuses is an error, too, not applied. Errors besides: kNoLeader,
  /// kNotLeader, kOverloaded, kDiskFull, kProposalDropped (not applied); kTimedOut, kLeaderChanged,
  /// kConnectionClosed (perhaps unknown).
  virtual runtime::Task<Result<streams::Reply>> Ask(streams::Request request, Instant deadline) = 0;

  // As Ask, but the batches stay outside the messages, which would copy them. These are not
  // forwarded: a follower fails with kNotLeader.

  virtual runtime::Task<Result<streams::Reply>> Append(streams::Partition partition, Buffer batch,
                                                       Instant deadline) = 0;
  /// Does not wait for records. `*batches` outlives the call, and gets the reply's batches.
  virtual runtime::Task<Result<streams::Reply>> Fetch(streams::Partition partition,
                                                      streams::Fetch fetch, BufferChain* batches,
                                                      Instant deadline) = 0;

  /// Has `watcher` told when the partition changes, and when the replica begins or ceases to lead;
  /// until Unwatch. `partition`: a streams::layout::PartitionName.
  virtual void Watch(const std::string& partition, StreamWatcher& watcher) = 0;
  virtual void Unwatch(const std::string& partition, StreamWatcher& watcher) = 0;

  virtual Replica& replica() = 0;
  virtual const streams::Store& store() const = 0;
  /// The replicas that lack something that was applied here a second or two ago. Requires: this one
  /// leads.
  virtual std::vector<NodeId> Lagging() const = 0;
  /// Hands leadership to `to`, if this one leads and `to` could.
  virtual runtime::Task<void> HandOver(NodeId to, Instant deadline) = 0;
};

}  // namespace coterie::node
