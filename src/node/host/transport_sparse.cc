// Which connections a node keeps in a large cluster, and what it knows of peers without one.

#include <algorithm>
#include <utility>

#include "node/host/join.h"
#include "node/host/sparse_mutants.h"
#include "node/host/transport_connections.h"
#include "placement/cluster_map.h"

namespace coterie::node {

void Transport::FollowLargeMap(std::shared_ptr<const placement::ClusterMap> map) {
  const placement::ClusterMapPtr before = std::exchange(large_map_, std::move(map));
  if (before == nullptr) {
    for (auto& [id, peer] : peers_) {
      peer->last_used = world_.Now();
      if (!peer->dialing) world_.date().Forget(id);
      if (peer->dialing && peer->stream == nullptr) peer->failed = true;
    }
    if (started_) scope_.Spawn(EvictLoop());
  }
  const placement::NodeMap none;
  placement::NodeMap::ForEachChange(
      before == nullptr ? none : before->nodes, large_map_->nodes,
      [this](NodeId id, const placement::NodeInfo* old_info, const placement::NodeInfo* new_info) {
        if (id == self_) return;
        const bool removed = new_info == nullptr;
        // A group may still need a removed node, whose address the map no longer has.
        const bool needs_state = peers_.contains(id) ? !removed : removed || IsNeighbor(id);
        if (needs_state) {
          if (const auto member = MemberOf(removed ? *old_info : *new_info)) SetPeer(*member);
        }
        SharePeer(id);
      });
}

void Transport::SetNeighbors(std::vector<NodeId> neighbors) {
  std::ranges::sort(neighbors);
  neighbors_ = std::move(neighbors);
  for (const NodeId id : neighbors_) {
    if (Peer* const peer = Activate(id)) Dial(*peer);
  }
}

void Transport::SetDead(NodeId id, bool dead) {
  const bool changed = dead ? dead_.insert(id).second : dead_.erase(id) != 0;
  if (!changed || !sparse()) return;
  const auto found = peers_.find(id);
  if (dead && found != peers_.end() && found->second->stream == nullptr) DropQueued(*found->second);
  SharePeer(id);
  if (dead && !COT_SPARSE_MUTANT(kHideDeath)) ReportLost(id);
}

Transport::Peer* Transport::Activate(NodeId id) {
  if (const auto found = peers_.find(id); found != peers_.end()) return found->second.get();
  if (!sparse() || id == self_) return nullptr;
  const auto info = large_map_->nodes.find(id);
  if (info == large_map_->nodes.end()) return nullptr;
  const std::optional<MemberConfig> member = MemberOf(info->second);
  return member ? &AddPeer(*member) : nullptr;
}

bool Transport::Peer::Acquire(Transport& owner) {
  if (!owner.IsReachable(*this) || !owner.started_) return false;
  owner.NoteUse(*this);
  return true;
}

void Transport::NoteUse(Peer& peer) {
  if (!sparse()) return;
  peer.last_used = world_.Now();
  Dial(peer);
}

void Transport::NoteUse(NodeId id) {
  if (Peer* const peer = Activate(id)) NoteUse(*peer);
}

bool Transport::IsReachable(const Peer& peer) const {
  if (peer.stream != nullptr) return !peer.lost;
  return sparse() && !peer.failed && !dead_.contains(peer.member.id);
}

bool Transport::IsConnecting(NodeId to) const {
  if (!sparse()) return false;
  const auto found = peers_.find(to);
  if (found == peers_.end()) return false;
  // A delayed frame is not in the queue yet, and could leave on a later connection.
  return found->second->stream == nullptr && found->second->fault.delay == Duration::zero();
}

bool Transport::IsNeighbor(NodeId id) const { return std::ranges::binary_search(neighbors_, id); }

bool Transport::NeedsConnection(const Peer& peer) const {
  if (!sparse() || IsNeighbor(peer.member.id) || !peer.queue.empty()) return true;
  // Callers avoid a peer that has failed, so only these retries can find that it is back. Once it
  // is declared dead, gossip does that.
  if (peer.failed && !dead_.contains(peer.member.id)) return !COT_SPARSE_MUTANT(kAbandonFailedPeer);
  return peer.last_used != Instant() && world_.Now() - peer.last_used < limits_.idle_timeout;
}

// The last pong proves that the peer has read every frame, so closing loses none.
bool Transport::IsIdle(const Peer& peer) const {
  if (NeedsConnection(peer) || peer.pings_unanswered != 0) return false;
  if (COT_SPARSE_MUTANT(kNeverClose)) return false;
  if (COT_SPARSE_MUTANT(kCloseDuringCall)) return true;
  return (peer.bulk == nullptr || peer.bulk->closed()) && !HasCalls(peer.member.id);
}

void Transport::OnDialFailed(Peer& peer) {
  if (!sparse()) return;
  const bool first = !std::exchange(peer.failed, true);
  // After the first failure, only replies are queued. They wait while the peer is connected to us.
  if (first || peer.accepted == nullptr) DropQueued(peer);
  if (!first) return;
  SharePeer(peer.member.id);
  ReportLost(peer.member.id);
}

void Transport::DropQueued(Peer& peer) {
  peer.bulk.reset();
  peer.queue.Clear();
  FailCalls(peer.member.id);
}

runtime::Task<void> Transport::EvictLoop() {
  const auto can_recreate = [this](const auto& entry) {
    const Peer& peer = *entry.second;
    if (!peer.loop.empty() || peer.accepted != nullptr || peer.accepted_bulk != nullptr)
      return false;
    if (peer.fault.cut || peer.fault.delay != Duration::zero() || peer.takes_tls) return false;
    const auto info = large_map_->nodes.find(entry.first);
    if (info == large_map_->nodes.end()) return false;
    // It may have told us an address that the map lacks.
    return !peer.told || *peer.told == peer.member.peer;
  };
  for (;;) {
    co_await runtime::Sleep(world_.executor(), limits_.idle_timeout);
    std::erase_if(peers_, can_recreate);
  }
}

}  // namespace coterie::node
