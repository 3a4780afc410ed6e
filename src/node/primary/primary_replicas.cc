#include "node/primary/primary_replicas.h"

#include <algorithm>
#include <vector>

#include "keyspace/traits.h"
#include "node/control/apply_alter.h"
#include "placement/sites.h"
#include "replication/primary/succession.h"

namespace coterie::node {

namespace {

constexpr Duration kHurry = 5ms;  // while nobody leads
constexpr Duration kLook = 50ms;
constexpr Duration kReplicasIdle = 1s;
constexpr Duration kControlTimeout = 2s;
// Steps that a replica takes at once, each after the one before.
constexpr int kStepsMax = 4;
// A copy that is not in sync gets there when it is so close; one that is leaves when it is so far.
constexpr std::uint64_t kLevelEntries = 256;
constexpr std::uint64_t kLateEntries = 16384;

}  // namespace

template <class Work>
runtime::Task<Status> PrimaryReplicas::OnFirstReactor(Work work) const {
  if (host_.locator == nullptr || host_.locator->index() == 0) co_return co_await work(host_.node);
  auto run = [node = host_.node, work = std::move(work)](const Reactor&) mutable {
    return work(node);
  };
  co_return co_await host_.locator->Ask<void>(0, Instant::max(), std::move(run));
}

runtime::Task<void> PrimaryReplicas::FollowLoop() {
  for (;;) {
    const Instant next = host_.world.Now() + FollowMap();
    co_await host_.control.changed().WaitUntil(next);
  }
}

Duration PrimaryReplicas::FollowMap() {
  Duration pause = kReplicasIdle;
  const placement::ClusterMapPtr map = host_.control.map();
  for (const auto& [name, keyspace] : map->keyspaces) {
    if (!keyspace::TraitsOf(keyspace.promise).appointed) continue;
    for (const placement::Shard& shard : keyspace.shards) {
      if (shard.leadership.epoch == Term()) continue;
      if (host_.locator != nullptr && host_.locator->ReactorOf(shard.id) != host_.locator->index())
        continue;
      AppointedReplica* const replica = host_.logs.appointed(shard.id);
      if (replica != nullptr) {
        Carry(keyspace, shard, *replica, here_[shard.id]);
        MindRelays(*map, *replica, here_[shard.id]);
      }
      const bool here = std::ranges::find(shard.replicas, host_.self,
                                          &placement::ShardReplica::node) != shard.replicas.end();
      const bool settled = !here || (replica != nullptr && replica->state().leader != NodeId());
      pause = std::min(pause, settled ? kLook : kHurry);
    }
  }
  std::erase_if(here_, [&](const auto& one) {
    return !one.second.asking && !one.second.rewinding && map->FindShard(one.first) == nullptr;
  });
  return pause;
}

void PrimaryReplicas::Carry(const placement::Keyspace& keyspace, const placement::Shard& shard,
                            AppointedReplica& replica, Here& here) {
  for (int steps = 0; steps < kStepsMax && !here.rewinding; ++steps) {
    const AppointedReplica::State state = replica.state();
    const primary::Step step = primary::NextStep(
        shard.leadership, {.self = host_.self,
                           .epoch = state.epoch,
                           .leader = state.leader,
                           .leads = state.leads,
                           .spent = state.spent,
                           .settled = state.settled,
                           .heir = state.heir,
                           .position = {host_.self, state.last_epoch, state.last}});
    if (const auto* follow = std::get_if<primary::Follow>(&step)) {
      replica.Appoint(follow->epoch, follow->primary);
      continue;
    }
    if (const auto* rewind = std::get_if<primary::Rewind>(&step)) {
      here.rewinding = true;
      scope_.Spawn(Rewind(shard.id, rewind->after));
    } else if (const auto* change = std::get_if<primary::Change>(&step)) {
      Ask(shard.id, here, *change);
    }
    break;
  }
  MindInSync(keyspace, shard, replica, here);
}

void PrimaryReplicas::MindInSync(const placement::Keyspace& keyspace, const placement::Shard& shard,
                                 AppointedReplica& replica, Here& here) {
  const AppointedReplica::State state = replica.state();
  if (!state.leads || state.epoch != shard.leadership.epoch) {
    here.ack_change = {};
    return;
  }
  const auto wanted_promise = WantedOf(*host_.policy(), keyspace.promise);
  here.ack_change.Follow(wanted_promise);
  const auto quorum_of = [&](const std::vector<NodeId>& members) {
    return AppointedReplica::Quorum{members,
                                    here.ack_change.NeededOf(keyspace.promise, members.size())};
  };
  const primary::InSync::Agreed agreed = [&](const std::vector<NodeId>& members) {
    return replica.AgreedBy(quorum_of(members));
  };
  const primary::InSync::Log log{host_.self, state.commit, state.begun};
  here.in_sync.Follow(shard.leadership);
  std::optional<primary::SetInSync> wanted;
  if (state.leader == host_.self) {
    std::vector<primary::InSync::Copy> copies;
    for (const AppointedReplica::Copy& copy : replica.copies()) {
      const std::uint64_t behind = state.last - std::min(copy.match, state.last);
      // A group goes idle only when all copies have answered and have everything. That can be
      // before the map counts one that has just returned.
      const bool answers = state.idle || copy.silent_for < host_.lease;
      copies.push_back({.node = copy.node,
                        .answers = answers && behind < kLateEntries,
                        .level = copy.replicating && behind < kLevelEntries});
    }
    wanted = here.in_sync.Next(keyspace.promise, log, copies, agreed);
  }
  std::vector<AppointedReplica::Quorum> quorums;
  for (const auto& members : here.in_sync.counted()) quorums.push_back(quorum_of(members));
  replica.SetQuorums(quorums);
  if (wanted) return Ask(shard.id, here, *wanted);
  const bool ready = quorums.size() == 1 && state.leader == host_.self &&
                     here.ack_change.IsReady(shard.leadership.in_sync, log, agreed);
  if (!ready || std::exchange(here.asking, true)) return;
  scope_.Spawn(ChangeAck(shard.id, keyspace.promise, *wanted_promise, shard.leadership.revision));
}

void PrimaryReplicas::MindRelays(const placement::ClusterMap& map, AppointedReplica& replica,
                                 Here& here) {
  const AppointedReplica::State state = replica.state();
  if (state.leader != host_.self) {
    here.cascade = {};
    return;
  }
  if (state.idle) return;
  // Less than a lease: whoever is gone around stays in sync.
  const Duration patience = host_.lease * 2 / 5;
  std::vector<primary::Cascade::Copy> copies;
  for (const AppointedReplica::Copy& copy : replica.copies()) {
    const bool late = copy.match.value + kLateEntries < state.last.value;
    copies.push_back({.node = copy.node,
                      .site = placement::SiteOf(map, copy.node),
                      .answers = copy.silent_for < patience,
                      .streams = copy.replicating && !late});
  }
  const std::string site = placement::SiteOf(map, host_.self);
  replica.SetRelays(here.cascade.Next(site, copies, replica.relays(), host_.world.Now()));
}

void PrimaryReplicas::Ask(ShardId shard, Here& here, primary::Change change) {
  if (std::exchange(here.asking, true)) return;
  scope_.Spawn(AskControl(shard, std::move(change)));
}

runtime::Task<void> PrimaryReplicas::AskControl(ShardId shard, primary::Change change) {
  const Instant deadline = host_.world.Now() + kControlTimeout;
  const Status done = co_await OnFirstReactor([shard, change, deadline](NodeParts node) {
    return node.control->ChangeLeadership(shard, change, deadline);
  });
  if (!done && done.error().code != ErrorCode::kStaleEpoch) {
    host_.world.log().Info("primary", "shard {}: {}", shard.value, Describe(done.error()));
  }
  here_[shard].asking = false;
}

runtime::Task<void> PrimaryReplicas::ChangeAck(ShardId shard, keyspace::Promise from,
                                               keyspace::Promise to, std::uint64_t revision) {
  const Instant deadline = host_.world.Now() + kControlTimeout;
  const SettingName promise{to.name, kPromiseSetting};
  const Status done = co_await OnFirstReactor(
      [promise, text = AlterationText(from, to, revision), deadline](NodeParts node) {
        return node.operators->Set(promise, text, deadline);
      });
  if (!done && done.error().code != ErrorCode::kStaleEpoch) {
    host_.world.log().Info("primary", "shard {}: {}", shard.value, Describe(done.error()));
  }
  here_[shard].asking = false;
}

runtime::Task<void> PrimaryReplicas::Rewind(ShardId shard, LogIndex after) {
  AppointedReplica* const replica = host_.logs.appointed(shard);
  auto keep = [this, shard, after](std::vector<AppointedReplica::Dropped> tail) {
    return OnFirstReactor([shard, after, dropped = std::move(tail)](NodeParts node) mutable {
      return node.lost->Keep(shard, after, std::move(dropped));
    });
  };
  const Status done = co_await replica->Rewind(after, std::move(keep));
  if (!done) {
    host_.world.log().Error("primary", "shard {}: {}", shard.value, Describe(done.error()));
    co_await runtime::Sleep(host_.world.executor(), kReplicasIdle);
  }
  here_[shard].rewinding = false;
}

}  // namespace coterie::node
