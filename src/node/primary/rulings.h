#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "coterie/tree.pb.h"
#include "node/control/control.h"
#include "node/host/transport.h"
#include "replication/primary/leases.h"
#include "runtime/scope.h"
#include "runtime/world.h"

namespace coterie::node {

/// What the control keyspace's leader does for shards whose leaders are appointed: confirms
/// primaries, and replaces those that ask no more. Idle on every other node.
class Rulings {
 public:
  /// All outlive it. `lease`: how long a primary may answer unconfirmed.
  Rulings(runtime::World& world, Control& control, NodeId self, Duration lease);
  void Start() { scope_.Spawn(RuleLoop()); }

  /// Renews the leases of the nodes. Returns a serialized peer::PrimaryLeaseAnswer for each
  /// request, with the shards that its node leads. Errors: kNotLeader, and those of
  /// Control::Newest.
  runtime::Task<Result<std::vector<std::string>>> Confirm(tree::LeaseRequests requests,
                                                          Instant deadline);

 private:
  struct Reign {  // from when this node leads the control keyspace until it does not
    Control::Leader leader;
    primary::Leases leases;
    std::map<ShardId, std::pair<std::pair<Term, NodeId>, Instant>> since;
  };
  /// Null: another node leads it, or nobody.
  Reign* Reigning();
  bool RuleAll(Reign& reign);
  runtime::Task<void> RuleLoop();
  runtime::Task<void> Settle(ShardId shard, primary::Change change);

  runtime::World& world_;
  Control& control_;
  const NodeId self_;
  const Duration lease_;
  std::optional<Reign> reign_;
  std::set<ShardId> settling_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
