// SWIM in a large group, where a member exchanges messages only with its neighbors.

#include <algorithm>
#include <cstddef>
#include <utility>

#include "membership/swim.h"

namespace coterie::membership {
namespace {

/// Members declare a suspect dead at different moments, so both states count the same.
std::uint64_t DigestOf(NodeId node, State state, std::uint32_t incarnation) {
  const std::uint64_t version = (std::uint64_t{incarnation} * 2) + (state == State::kAlive ? 0 : 1);
  return version == 0 ? 0 : Scramble(Scramble(node.value) + version);
}

}  // namespace

void Swim::SetRings(Rings rings) {
  if (!std::exchange(sparse_, true)) news_ = {};
  rings_ = std::move(rings);
  ChooseNeighbors();
}

void Swim::AnnounceStart(std::uint16_t earlier_starts, Instant now) {
  const std::uint32_t first = std::uint32_t{earlier_starts} << kStartShift;
  if (first <= incarnation_) return;
  incarnation_ = first;
  Spread({.node = config_.self, .incarnation = incarnation_}, now);
}

bool Swim::IsNeighbor(NodeId node) const {
  return !sparse_ || std::ranges::find(order_, node) != order_.end();
}

/// In each direction of each ring: the members up to and including the first that is alive. Failed
/// ones stay, because only their neighbors would notice that a partition has healed.
void Swim::ChooseNeighbors() {
  std::vector<NodeId> chosen;
  for (const std::vector<NodeId>& direction : rings_) {
    for (const NodeId node : direction) {
      const auto member = members_.find(node);
      if (member == members_.end()) continue;
      if (std::ranges::find(chosen, node) == chosen.end()) chosen.push_back(node);
      if (member->second.state == State::kAlive) break;
    }
  }
  // The round continues where it was, after the new neighbors.
  const auto next = static_cast<std::ptrdiff_t>(std::min(next_in_order_, order_.size()));
  std::ranges::rotate(order_, order_.begin() + next);
  next_in_order_ = 0;
  const auto dropped = [&](NodeId node) { return std::ranges::find(chosen, node) == chosen.end(); };
  if (std::erase_if(order_, dropped) != 0) output_.neighbors_changed = true;
  for (const NodeId node : chosen) {
    if (IsNeighbor(node)) continue;
    order_.insert(order_.begin(), node);
    output_.neighbors_changed = true;
  }
}

void Swim::OnStateChanged(NodeId node) {
  const auto has_node = [node](const std::vector<NodeId>& direction) {
    return std::ranges::find(direction, node) != direction.end();
  };
  if (std::ranges::any_of(rings_, has_node)) ChooseNeighbors();
}

void Swim::Spread(const Update& update, Instant now) {
  if (!sparse_) return news_.Add(update);
  if (update.state == State::kDead) return;  // every member has its own timer for that
  if (flood_.empty()) flood_at_ = now + config_.flood_delay;
  flood_.push_back(update);
}

void Swim::TickFlood(Instant now) {
  if (flood_.empty() || now < flood_at_) return;
  for (const NodeId node : order_) {
    if (members_.at(node).state != State::kDead) SendUpdates(node, flood_);
  }
  flood_ = std::vector<Update>();
}

void Swim::SendUpdates(NodeId to, std::span<const Update> updates) {
  while (!updates.empty()) {
    const std::span<const Update> batch = updates.first(std::min(updates.size(), kUpdatesMax));
    updates = updates.subspan(batch.size());
    Message message;
    message.kind = Message::Kind::kAck;
    message.updates.assign(batch.begin(), batch.end());
    output_.messages.push_back({to, std::move(message)});
  }
}

void Swim::ToggleInDigest(const Member& member) {
  digest_ ^= DigestOf(member.node, member.state, member.incarnation);
}

std::uint64_t Swim::Digest() const {
  return digest_ ^ DigestOf(config_.self, State::kAlive, incarnation_);
}

/// Repairs what flooding has missed, and informs a member that has just started.
void Swim::Reconcile(NodeId with, std::uint64_t digest, Instant now) {
  if (digest == Digest() || now < next_sync_) return;
  next_sync_ = now + config_.sync_interval;
  std::vector<Update> all = {{.node = config_.self, .incarnation = incarnation_}};
  for (const auto& [node, member] : members_) {
    if (member.state == State::kAlive && member.incarnation == 0) continue;
    all.push_back({node, member.state, member.incarnation, member.by});
  }
  SendUpdates(with, all);
}

}  // namespace coterie::membership
