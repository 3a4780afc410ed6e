#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "node/control/policy.h"
#include "runtime/sync.h"
#include "runtime/task.h"

namespace coterie::node {

/// What only operators ask of the control keyspace, beside node::Control.
class OperatorControl {
 public:
  virtual ~OperatorControl() = default;
  /// The newest that is durable here; never null.
  virtual PolicyPtr policy() const = 0;
  /// Notified after every change of it, and of the cluster map.
  virtual runtime::Notification& changed() = 0;

  // Errors of all: those of node::Control; and, not applied, what is named. They answer once this
  // node knows the change.

  /// `value` "": the usual one again. Errors: kNoKeyspace, kInvalidArgument.
  virtual runtime::Task<Status> Set(SettingName setting, std::string value, Instant deadline) = 0;
  /// A machine that drains is to stay after all: replicas that have left it may come back. kNoNode:
  /// it has left already.
  virtual runtime::Task<Status> UndrainNode(NodeId node, Instant deadline) = 0;
  /// One machine may join with the secret of that digest until then, in seconds since the epoch.
  virtual runtime::Task<Status> AddJoinToken(std::string digest, std::uint64_t until_s,
                                             Instant deadline) = 0;
  /// Has `told` called whenever a machine has asked this node to be taken into the cluster: its
  /// name and peer address, by its own word, and what came of it. One; it outlives this.
  using Asked =
      std::function<void(const std::string& name, const std::string& address, const Status& taken)>;
  virtual void OnAsked(Asked told) = 0;
  /// A drained node stays a member while this returns true for it, for data that is not in shards.
  void RetainNodes(std::function<bool(NodeId)> retains) { retains_ = std::move(retains); }
  bool Retains(NodeId node) const { return retains_ && retains_(node); }
  /// What a join token's digest is of.
  static std::string DigestOf(std::string_view secret);

  /// Certificates of that name that begin to be valid before then are void.
  virtual runtime::Task<Status> Revoke(std::string name, std::uint64_t before_s,
                                       Instant deadline) = 0;

  /// The format version at which the cluster is held (version_hold.h); 0: it is not held.
  virtual std::uint32_t held_version() const = 0;
  /// Holds the active version. Error kInvalidArgument: it has risen meanwhile.
  virtual runtime::Task<Status> HoldVersion(Instant deadline) = 0;
  /// Activates the version of this node, and ends a hold. Error kInvalidArgument: a node is older,
  /// or its version is not known.
  virtual runtime::Task<Status> FinalizeUpgrade(Instant deadline) = 0;

 private:
  std::function<bool(NodeId)> retains_;
};

}  // namespace coterie::node
