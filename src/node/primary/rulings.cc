#include "node/primary/rulings.h"

#include <tuple>
#include <utility>

#include "coterie/peer.pb.h"
#include "keyspace/traits.h"
#include "replication/primary/succession.h"

namespace coterie::node {

namespace {
constexpr Duration kLook = 50ms;
constexpr Duration kNotice = 100ms;  // that this node leads the control keyspace now
constexpr Duration kIdle = 1s;
constexpr Duration kPatience = 2s;
}  // namespace

Rulings::Rulings(runtime::World& world, Control& control, NodeId self, Duration lease)
    : world_(world), control_(control), self_(self), lease_(lease) {}

Rulings::Reign* Rulings::Reigning() {
  const Control::Leader leader = control_.leader();
  if (leader.node != self_) {
    reign_.reset();
  } else if (!reign_ || reign_->leader != leader) {
    reign_.emplace(Reign{leader, primary::Leases(lease_, world_.BootNow()), {}});
  }
  return reign_ ? &*reign_ : nullptr;
}

runtime::Task<Result<std::vector<std::string>>> Rulings::Confirm(tree::LeaseRequests requests,
                                                                 Instant deadline) {
  if (Reigning() == nullptr) co_return Fail(ErrorCode::kNotLeader);
  COT_CO_TRY(co_await control_.Newest(deadline));
  Reign* const reign = Reigning();
  if (reign == nullptr) co_return Fail(ErrorCode::kNotLeader);
  std::map<NodeId, peer::PrimaryLeaseAnswer> answers;
  for (const auto& request : requests.requests()) answers.try_emplace(NodeId(request.node()));
  const placement::ClusterMapPtr map = control_.map();
  for (const auto& [name, keyspace] : map->keyspaces) {
    if (!keyspace::TraitsOf(keyspace.promise).appointed) continue;
    for (const placement::Shard& shard : keyspace.shards) {
      const auto answer = answers.find(shard.leadership.primary);
      if (answer == answers.end() || answer->first == NodeId()) continue;
      auto& held = *answer->second.add_held();
      held.set_shard(shard.id.value);
      held.set_epoch(shard.leadership.epoch.value);
    }
  }
  std::vector<std::string> grants;
  for (const auto& request : requests.requests()) {
    const NodeId node(request.node());
    peer::PrimaryLeaseAnswer& answer = answers[node];
    answer.set_number(reign->leases.Give(node, request.seen(), world_.BootNow()));
    grants.push_back(answer.SerializeAsString());
  }
  co_return grants;
}

/// False: there is nothing to rule over.
bool Rulings::RuleAll(Reign& reign) {
  bool any = false;
  const Instant now = world_.BootNow();
  const placement::ClusterMapPtr map = control_.map();
  for (const auto& [name, keyspace] : map->keyspaces) {
    if (!keyspace::TraitsOf(keyspace.promise).appointed) continue;
    for (const placement::Shard& shard : keyspace.shards) {
      const primary::Leadership& leadership = shard.leadership;
      if (leadership.epoch == Term()) continue;
      any = true;
      const std::pair state(leadership.epoch, leadership.primary);
      auto& [seen, since] = reign.since.try_emplace(shard.id, state, now).first->second;
      if (seen != state) std::tie(seen, since) = std::pair(state, now);
      if (settling_.contains(shard.id)) continue;
      const auto change = primary::Rule(leadership, keyspace.promise, map->GoneOf(shard),
                                        reign.leases, since, lease_ / 4, now);
      if (!change) continue;
      settling_.insert(shard.id);
      scope_.Spawn(Settle(shard.id, *change));
    }
  }
  return any;
}

runtime::Task<void> Rulings::Settle(ShardId shard, primary::Change change) {
  const Instant deadline = world_.Now() + kPatience;
  auto settled = co_await control_.ChangeLeadership(shard, std::move(change), deadline);
  if (!settled && settled.error().code != ErrorCode::kStaleEpoch) {
    world_.log().Info("primary", "shard {}: {}", shard.value, Describe(settled.error()));
  }
  settling_.erase(shard);
}

runtime::Task<void> Rulings::RuleLoop() {
  for (;;) {
    Reign* const reign = Reigning();
    const bool busy = reign != nullptr && RuleAll(*reign);
    // The leases of a new leader count from when it is noticed.
    const Instant next = world_.Now() + (reign == nullptr ? kNotice : busy ? kLook : kIdle);
    co_await control_.changed().WaitUntil(next);
  }
}

}  // namespace coterie::node
