#include "node/primary/primary_keyspaces.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "coterie/peer.pb.h"
#include "keyspace/traits.h"
#include "model/kv/store.h"
#include "node/kind/kv_keyspace.h"

namespace coterie::node {

namespace {

constexpr Duration kIdle = 1s;
constexpr Duration kLostTailsPoll = 50ms;
constexpr Duration kPatience = 2s;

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
  self->uplink_ =
      std::make_unique<LeaseUplink>(self->host_.world, self->host_.self, self->host_.control,
                                    self->host_.transport, self->rulings_, self->host_.lease);
  self->host_.transport.OnCall(Method::kLostWrites, [self](NodeId, std::string body, Instant) {
    return self->OnLostWrites(std::move(body));
  });
  self->rulings_.Start();
  self->scope_.Spawn(self->FollowLoop());
  self->StartReplicas();
  self->scope_.Spawn(self->LeaseLoop());
  co_return std::move(made);
}

void PrimaryKeyspaces::StartReplicas() {
  const PrimaryReplicas::NodeParts node{&host_.control, &host_.operators, lost_.get()};
  replicas_ = std::make_unique<PrimaryReplicas>(PrimaryReplicas::Host{
      host_.world, host_.self, host_.control, [this] { return host_.operators.policy(); },
      host_.logs, host_.lease, node, host_.locator});
  if (host_.locator == nullptr) return;
  host_.locator->Broadcast([node, self = host_.self, lease = host_.lease,
                            policy_on = host_.policy_on](const Reactor& at) {
    const auto policy = [policy_on, &at] { return policy_on(at); };
    at.lane->Keep(std::make_shared<PrimaryReplicas>(PrimaryReplicas::Host{
        at.lane->world(), self, *at.control, policy, *at.ordered, lease, node, at.locator}));
  });
}

template <class T, class Work>
runtime::Task<Result<T>> PrimaryKeyspaces::AtLog(ShardId shard, Work work) const {
  const std::size_t reactor = host_.locator == nullptr ? 0 : host_.locator->ReactorOf(shard);
  if (reactor == 0) co_return work(host_.logs);
  auto run = [work = std::move(work)](const Reactor& at) mutable {
    return runtime::Ready<T>(work(*at.ordered));
  };
  co_return co_await host_.locator->Ask<T>(reactor, Instant::max(), std::move(run));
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
    const Instant next = host_.world.Now() + (lost_->shards().empty() ? kIdle : kLostTailsPoll);
    co_await host_.control.changed().WaitUntil(next);
  }
}

void PrimaryKeyspaces::MindDrain(const placement::ClusterMap& map) {
  const auto self = map.nodes.find(host_.self);
  const bool drained = self != map.nodes.end() && self->second.draining;
  if (!drained || lost_->shards().empty()) return;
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
    if (!keyspace::TraitsOf(keyspace.second.promise).appointed) return false;
    return std::ranges::any_of(keyspace.second.shards, [&](const placement::Shard& shard) {
      return shard.leadership.primary == host_.self;
    });
  });
}

runtime::Task<void> PrimaryKeyspaces::LeaseLoop() {
  for (;;) {
    const bool leads = Leads();
    const Instant began = host_.world.Now();
    if (leads) {
      const Status renewed = co_await Renew();
      if (!renewed) host_.world.log().Debug("primary", "lease: {}", Describe(renewed.error()));
    }
    // The time that a renewal spends in the map tree must not lengthen the interval.
    const Instant from = host_.control.map()->large ? began : host_.world.Now();
    const Instant next = from + (leads ? host_.lease / 5 : kIdle);
    co_await host_.control.changed().WaitUntil(next);
  }
}

runtime::Task<Status> PrimaryKeyspaces::Renew() {
  const Instant asked = host_.world.BootNow();
  COT_CO_ASSIGN(const std::string answer, co_await uplink_->Renew(seen_));
  peer::PrimaryLeaseAnswer confirmed;
  if (!confirmed.ParseFromString(answer)) co_return Fail(ErrorCode::kMalformed, "lease answer");
  seen_ = confirmed.number();
  for (const auto& held : confirmed.held()) {
    const ShardId shard(held.shard());
    const auto extend = [shard, epoch = Term(held.epoch()),
                         until = asked + host_.lease](Kind& logs) {
      AppointedReplica* const replica = logs.appointed(shard);
      if (replica != nullptr && replica->state().epoch == epoch) replica->SetLease(until);
      return Ok();
    };
    // A reactor that is stuck stops the renewals, so that its primaries are replaced.
    COT_CO_TRY(co_await AtLog<void>(shard, extend));
  }
  co_return Ok();
}

runtime::Task<Result<LostWrites>> PrimaryKeyspaces::Lost(placement::Keyspace keyspace) {
  LostWrites all;
  for (const placement::Shard& shard : keyspace.shards) {
    COT_CO_ASSIGN(LostWrites lost, co_await lost_->List(shard.id));
    auto compare = [id = shard.id, writes = std::move(lost)](Kind& logs) mutable {
      if (KvKeyspace* const here = logs.kv(id)) {
        for (LostWrite& write : writes.newest) write.restored = IsRestored(here->store(), write);
      }
      return std::move(writes);
    };
    COT_CO_ASSIGN(lost, co_await AtLog<LostWrites>(shard.id, std::move(compare)));
    for (LostWrite& write : lost.newest) all.newest.push_back(std::move(write));
    all.count += lost.count;
  }
  co_return all;
}

}  // namespace coterie::node
