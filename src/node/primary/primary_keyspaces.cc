#include "node/primary/primary_keyspaces.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "coterie/peer.pb.h"
#include "model/kv/store.h"
#include "node/control/apply_alter.h"
#include "node/kind/kv_keyspace.h"
#include "placement/sites.h"
#include "replication/primary/succession.h"

namespace coterie::node {

namespace {

constexpr Duration kHurry = 5ms;  // while nobody leads
constexpr Duration kLook = 50ms;
constexpr Duration kIdle = 1s;
constexpr Duration kPatience = 2s;
// Steps that a replica takes at once, each after the one before.
constexpr int kStepsMax = 4;
// A copy that is not in sync gets there when it is so close; one that is leaves when it is so far.
constexpr std::uint64_t kLevelEntries = 256;
constexpr std::uint64_t kLateEntries = 16384;
// Older programs do not know what to pass on.
constexpr std::uint32_t kRelaysSince = 8;
constexpr std::uint32_t kLostWritesCallSince = 10;

/// Whether the key is as the lost change would have left it.
bool IsRestored(kv::Store& store, const LostWrite& write) {
  etcdserverpb::RangeRequest request;
  request.set_key(write.key);
  const auto found = store.Range(request);
  if (!found) return false;
  if (write.removed) return found->kvs().empty();
  return found->kvs_size() == 1 && found->kvs(0).value() == write.value;
}

}  // namespace

PrimaryKeyspaces::PrimaryKeyspaces(Host host)
    : host_(std::move(host)), rulings_(host_.world, host_.control, host_.self, host_.lease) {}

runtime::Task<Result<std::unique_ptr<PrimaryKeyspaces>>> PrimaryKeyspaces::Open(Host host) {
  std::unique_ptr<PrimaryKeyspaces> made(new PrimaryKeyspaces(std::move(host)));
  PrimaryKeyspaces* const self = made.get();
  COT_CO_ASSIGN(self->lost_, co_await LostTails::Open(&self->host_.world, self->host_.dir));
  self->host_.transport.OnCall(Method::kPrimaryLease,
                               [self](NodeId from, std::string body, Instant deadline) {
                                 return self->rulings_.Confirm(from, std::move(body), deadline);
                               });
  self->host_.transport.OnCall(Method::kLostWrites, [self](NodeId, std::string body, Instant) {
    return self->OnLostWrites(std::move(body));
  });
  self->rulings_.Start();
  self->scope_.Spawn(self->FollowLoop());
  self->scope_.Spawn(self->LeaseLoop());
  co_return std::move(made);
}

runtime::Task<void> PrimaryKeyspaces::FollowLoop() {
  for (;;) {
    const placement::ClusterMapPtr map = host_.control.map();
    for (const ShardId shard : lost_->shards()) {
      if (map->version == 0 || map->FindShard(shard) != nullptr) continue;
      const Status removed = co_await lost_->Remove(shard);
      if (!removed) host_.world.log().Warn("primary", "{}", Describe(removed.error()));
    }
    MindDrain(*map);
    const Instant next = host_.world.Now() + FollowMap();
    co_await host_.control.changed().WaitUntil(next);
  }
}

Duration PrimaryKeyspaces::FollowMap() {
  Duration pause = kIdle;
  const placement::ClusterMapPtr map = host_.control.map();
  for (const auto& [name, keyspace] : map->keyspaces) {
    for (const placement::Shard& shard : keyspace.shards) {
      if (shard.leadership.epoch == Term()) continue;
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

void PrimaryKeyspaces::Carry(const placement::Keyspace& keyspace, const placement::Shard& shard,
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

void PrimaryKeyspaces::MindInSync(const placement::Keyspace& keyspace,
                                  const placement::Shard& shard, AppointedReplica& replica,
                                  Here& here) {
  const AppointedReplica::State state = replica.state();
  if (!state.leads || state.epoch != shard.leadership.epoch) {
    here.ack_change = {};
    return;
  }
  const auto wanted_promise = WantedOf(*host_.operators.policy(), keyspace.promise);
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
  if (!state.idle && state.leader == host_.self) {
    std::vector<primary::InSync::Copy> copies;
    for (const AppointedReplica::Copy& copy : replica.copies()) {
      const std::uint64_t behind = state.last - std::min(copy.match, state.last);
      copies.push_back({.node = copy.node,
                        .answers = copy.silent_for < host_.lease && behind < kLateEntries,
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

void PrimaryKeyspaces::MindRelays(const placement::ClusterMap& map, AppointedReplica& replica,
                                  Here& here) {
  const AppointedReplica::State state = replica.state();
  if (state.leader != host_.self) {
    here.cascade = {};
    return;
  }
  if (state.idle || map.active_version < kRelaysSince) return;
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

void PrimaryKeyspaces::Ask(ShardId shard, Here& here, primary::Change change) {
  if (std::exchange(here.asking, true)) return;
  scope_.Spawn(AskControl(shard, std::move(change)));
}

runtime::Task<void> PrimaryKeyspaces::AskControl(ShardId shard, primary::Change change) {
  const Instant deadline = host_.world.Now() + kPatience;
  const Status done = co_await host_.control.ChangeLeadership(shard, std::move(change), deadline);
  if (!done && done.error().code != ErrorCode::kStaleEpoch) {
    host_.world.log().Info("primary", "shard {}: {}", shard.value, Describe(done.error()));
  }
  here_[shard].asking = false;
}

runtime::Task<void> PrimaryKeyspaces::ChangeAck(ShardId shard, keyspace::Promise from,
                                                keyspace::Promise to, std::uint64_t revision) {
  const Instant deadline = host_.world.Now() + kPatience;
  const SettingName promise{to.name, kPromiseSetting};
  const Status done =
      co_await host_.operators.Set(promise, AlterationText(from, to, revision), deadline);
  if (!done && done.error().code != ErrorCode::kStaleEpoch) {
    host_.world.log().Info("primary", "shard {}: {}", shard.value, Describe(done.error()));
  }
  here_[shard].asking = false;
}

runtime::Task<void> PrimaryKeyspaces::Rewind(ShardId shard, LogIndex after) {
  AppointedReplica* const replica = host_.logs.appointed(shard);
  auto keep = [this, shard, after](std::vector<AppointedReplica::Dropped> tail) {
    return lost_->Keep(shard, after, std::move(tail));
  };
  const Status done = co_await replica->Rewind(after, std::move(keep));
  if (!done) {
    host_.world.log().Error("primary", "shard {}: {}", shard.value, Describe(done.error()));
    co_await runtime::Sleep(host_.world.executor(), kIdle);
  }
  here_[shard].rewinding = false;
}

void PrimaryKeyspaces::MindDrain(const placement::ClusterMap& map) {
  const auto self = map.nodes.find(host_.self);
  const bool drained = self != map.nodes.end() && self->second.draining;
  if (!drained || map.active_version < kLostWritesCallSince || lost_->shards().empty()) return;
  for (const auto& [id, node] : map.nodes) {
    if (node.draining || !host_.transport.connected(id)) continue;
    const auto [handed, fresh] = handed_.try_emplace(id, lost_->kept());
    if (fresh || std::exchange(handed->second, lost_->kept()) != lost_->kept()) {
      scope_.Spawn(HandOverLost(id));
    }
  }
}

runtime::Task<void> PrimaryKeyspaces::HandOverLost(NodeId to) {
  auto pieces = co_await lost_->Export();
  if (!pieces) {
    host_.world.log().Error("primary", "lost writes are not handed over: {}",
                            Describe(pieces.error()));
    co_return;
  }
  for (std::string& piece : *pieces) {
    const Instant deadline = host_.world.Now() + kPatience;
    const auto sent =
        co_await host_.transport.Call(to, Method::kLostWrites, std::move(piece), deadline);
    if (sent) continue;
    host_.world.log().Warn("primary", "handing lost writes to node {}: {}", to.value,
                           Describe(sent.error()));
    co_await runtime::Sleep(host_.world.executor(), kIdle);
    handed_.erase(to);  // the next look retries
    co_return;
  }
}

runtime::Task<Result<std::string>> PrimaryKeyspaces::OnLostWrites(std::string piece) {
  COT_CO_TRY(co_await lost_->Import(std::move(piece)));
  co_return std::string();
}

bool PrimaryKeyspaces::Leads() const {
  const placement::ClusterMapPtr map = host_.control.map();
  return std::ranges::any_of(map->keyspaces, [&](const auto& keyspace) {
    return std::ranges::any_of(keyspace.second.shards, [&](const placement::Shard& shard) {
      return shard.leadership.primary == host_.self;
    });
  });
}

runtime::Task<void> PrimaryKeyspaces::LeaseLoop() {
  for (;;) {
    const bool leads = Leads();
    if (leads) {
      const Status renewed = co_await Renew();
      if (!renewed) host_.world.log().Debug("primary", "lease: {}", Describe(renewed.error()));
    }
    const Instant next = host_.world.Now() + (leads ? host_.lease / 5 : kIdle);
    co_await host_.control.changed().WaitUntil(next);
  }
}

runtime::Task<Status> PrimaryKeyspaces::Renew() {
  const Instant asked = host_.world.BootNow();
  const Instant deadline = host_.world.Now() + host_.lease / 2;
  peer::PrimaryLeaseQuestion question;
  question.set_seen(seen_);
  const NodeId leader = host_.control.leader().node;
  if (leader == NodeId()) co_return Fail(ErrorCode::kNoLeader);
  std::string body = question.SerializeAsString();
  Result<std::string> answer = Fail(ErrorCode::kNoLeader);
  if (leader == host_.self) {
    answer = co_await rulings_.Confirm(host_.self, std::move(body), deadline);
  } else {
    answer =
        co_await host_.transport.Call(leader, Method::kPrimaryLease, std::move(body), deadline);
  }
  if (!answer) co_return std::unexpected(std::move(answer.error()));
  peer::PrimaryLeaseAnswer confirmed;
  if (!confirmed.ParseFromString(*answer)) co_return Fail(ErrorCode::kMalformed, "lease answer");
  seen_ = confirmed.number();
  for (const auto& held : confirmed.held()) {
    AppointedReplica* const replica = host_.logs.appointed(ShardId(held.shard()));
    const bool leads = replica != nullptr && replica->state().epoch == Term(held.epoch());
    if (leads) replica->SetLease(asked + host_.lease);
  }
  co_return Ok();
}

runtime::Task<Result<LostWrites>> PrimaryKeyspaces::Lost(placement::Keyspace keyspace) {
  LostWrites all;
  for (const placement::Shard& shard : keyspace.shards) {
    COT_CO_ASSIGN(LostWrites lost, co_await lost_->List(shard.id));
    KvKeyspace* const here = kv(shard.id);
    for (LostWrite& write : lost.newest) {
      if (here != nullptr) write.restored = IsRestored(here->store(), write);
      all.newest.push_back(std::move(write));
    }
    all.count += lost.count;
  }
  co_return all;
}

}  // namespace coterie::node
