#include "node/multi_leader/site_leaders.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "clock/wall_interval.h"
#include "keyspace/sites.h"
#include "node/multi_leader/site_conditions.h"
#include "placement/sites.h"
#include "replication/multi_leader/wire.h"

namespace coterie::node {

using multi_leader::Lease;

namespace {
constexpr Duration kLook = 50ms;
constexpr int kIncarnationShift = 40;  // claims of one start are fewer

/// The copies of this node's site that have a say; empty: it has none.
std::vector<NodeId> VotersOf(const placement::ClusterMap& map, const placement::Shard& shard,
                             NodeId self) {
  std::vector<NodeId> voters;
  for (const placement::ShardReplica& replica : shard.replicas) {
    if (replica.phase == placement::Phase::kJoining) continue;
    if (placement::SameSite(map, replica.node, self)) voters.push_back(replica.node);
  }
  return voters;
}
}  // namespace

SiteLeaders::SiteLeaders(Host host)
    : host_(std::move(host)),
      begun_(host_.world.BootNow()),
      told_(host_.world.metrics().AddSource([this](MetricSamples& out) { Tell(out); })) {
  host_.transport.OnMessage(FrameType::kSiteLeaders,
                            [this](NodeId from, std::string_view body) { OnFrame(from, body); });
  scope_.Spawn(Run());
}
SiteLeaders::~SiteLeaders() = default;

runtime::Task<void> SiteLeaders::Run() {
  for (;;) {
    FollowMap();
    Look();
    co_await runtime::Sleep(host_.world.executor(), kLook);
  }
}

/// What an earlier process has granted is over after a lease's length, and so is what this one has
/// if the shard was here before.
Lease SiteLeaders::NewLease(const placement::Shard& shard) const {
  const bool returns = followed_ != nullptr && shard.epoch > Epoch(1);
  const Instant since = returns ? host_.world.BootNow() : begun_;
  return Lease({.self = host_.self,
                .turn = shard.id.value,
                .length = multi_leader::kLeaseLength,
                .silent_until = since + multi_leader::kLeaseLength,
                .number = host_.incarnation << kIncarnationShift});
}

void SiteLeaders::FollowMap() {
  const placement::ClusterMapPtr map = host_.control.map();
  if (map == followed_) return;
  std::map<ShardId, std::vector<NodeId>> here;
  for (const auto& [name, keyspace] : map->keyspaces) {
    if (!keyspace::HasSites(keyspace.promise)) continue;
    for (const placement::Shard& shard : keyspace.shards) {
      const bool has_copy =
          std::ranges::find(shard.replicas, host_.self, &placement::ShardReplica::node) !=
          shard.replicas.end();
      if (!has_copy) continue;
      here[shard.id] = VotersOf(*map, shard, host_.self);
      auto lease = leases_.find(shard.id);
      if (lease == leases_.end()) lease = leases_.emplace(shard.id, NewLease(shard)).first;
      lease->second.SetCopies(shard.epoch, here[shard.id]);
    }
  }
  std::erase_if(leases_, [&](const auto& entry) { return !here.contains(entry.first); });
  std::erase_if(conditions_, [&](const auto& entry) { return map->Find(entry.first) == nullptr; });
  followed_ = map;
}

void SiteLeaders::Look() {
  for (const SiteCopies::Copy& copy : host_.copies.copies()) Look(copy);
}

void SiteLeaders::Look(const SiteCopies::Copy& copy) {
  const auto found = leases_.find(copy.shard);
  if (found == leases_.end()) return;
  Lease& lease = found->second;
  const Instant now = host_.world.BootNow();
  lease.Tick(now, copy.able && !stopping_, copy.applied);
  for (const NodeId from : lease.lacks_from(now)) host_.copies.Fetch(copy.shard, from);
  host_.copies.Lead(copy.shard, lease.leads_until());
  Send(copy.shard, lease);
}

void SiteLeaders::Send(ShardId shard, Lease& lease) {
  Lease::Output output = lease.TakeOutput();
  const auto say = [&](NodeId to, auto& what) {
    host_.transport.Send(to, FrameType::kSiteLeaders,
                         multi_leader::Encode({shard, std::move(what)}));
  };
  for (auto& [to, claim] : output.claims) say(to, claim);
  for (auto& [to, grant] : output.grants) say(to, grant);
}

void SiteLeaders::OnFrame(NodeId from, std::string_view body) {
  const auto message = multi_leader::DecodeMessage(body);
  if (!message) {
    host_.world.log().Warn("multi_leader", "node {}: a message that is none", from.value);
    return;
  }
  FollowMap();
  const auto found = leases_.find(message->shard);
  const bool here = found != leases_.end() && host_.copies.Remembers(message->shard);
  if (!here) return;
  Lease& lease = found->second;
  const clock::VersionVector applied = host_.cells.store().Applied(message->shard);
  const Instant now = host_.world.BootNow();
  std::visit([&](const auto& what) { lease.Step(from, what, now, applied); }, message->what);
  host_.copies.Lead(message->shard, lease.leads_until());
  Send(message->shard, lease);
}

void SiteLeaders::Tell(MetricSamples& out) const {
  const placement::ClusterMapPtr map = host_.control.map();
  const std::uint64_t now_ms = clock::MiddleMs(host_.world.DateNow());
  for (const auto& [name, keyspace] : map->keyspaces) {
    if (!keyspace::HasSites(keyspace.promise)) continue;
    const placement::Shard& shard = keyspace.shards.front();
    if (!leases_.contains(shard.id) || !host_.cells.Holds(shard.id)) continue;
    out.Add(Metric::kSiteLeads, host_.cells.Serves(shard) ? 1 : 0, {name});
    for (const auto& [site, ms] :
         placement::BehindOf(*map, host_.self, now_ms, host_.copies.HeardUntil(shard.id))) {
      out.Add(Metric::kSiteBehind, static_cast<double>(ms) / 1000, {name, site});
    }
  }
}

runtime::Task<void> SiteLeaders::PrepareToStop(Instant) {
  stopping_ = true;
  Look();
  co_await runtime::Yield(host_.world.executor());  // what was said goes out
}

Registers* SiteLeaders::registers(std::string_view name) {
  const placement::ClusterMapPtr map = host_.control.map();
  const placement::Keyspace* const keyspace = map->Find(name);
  const bool has_them = keyspace != nullptr && keyspace::HasSites(keyspace->promise) &&
                        keyspace->promise.conflict == keyspace::Conflict::kLww;
  if (!has_them) return nullptr;
  auto& known = conditions_[std::string(name)];
  if (!known) {
    known = std::make_unique<SiteConditions>(host_.control, host_.cells, std::string(name));
  }
  return known.get();
}

}  // namespace coterie::node
