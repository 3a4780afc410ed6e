#include "membership/rings.h"

#include <algorithm>
#include <utility>

namespace coterie::membership {
namespace {

std::uint64_t RingPosition(NodeId node, std::size_t ring) {
  return Scramble((node.value * kRings) + ring);
}

/// Keeps the kRingDepth members with the smallest distances.
class NearestMembers {
 public:
  void Offer(std::uint64_t distance, NodeId node) {
    if (nearest_.size() == kRingDepth) {
      if (distance > nearest_.back().first) return;
      nearest_.pop_back();
    }
    const std::pair entry(distance, node);
    nearest_.insert(std::ranges::upper_bound(nearest_, entry), entry);
  }

  std::vector<NodeId> nodes() const {
    std::vector<NodeId> nodes;
    nodes.reserve(nearest_.size());
    for (const auto& [distance, node] : nearest_) nodes.push_back(node);
    return nodes;
  }

 private:
  std::vector<std::pair<std::uint64_t, NodeId>> nearest_;
};

}  // namespace

Rings RingsOf(NodeId self, std::span<const RingMember> members) {
  Rings rings;
  for (std::size_t ring = 0; ring < kRings; ++ring) {
    const std::uint64_t own = RingPosition(self, ring);
    NearestMembers successors;
    NearestMembers predecessors;
    for (const RingMember& member : members) {
      if (member.node == self || (ring == 0 && !member.local)) continue;
      // The differences wrap around, as the ring does.
      const std::uint64_t position = RingPosition(member.node, ring);
      successors.Offer(position - own, member.node);
      predecessors.Offer(own - position, member.node);
    }
    rings.push_back(successors.nodes());
    rings.push_back(predecessors.nodes());
  }
  return rings;
}

}  // namespace coterie::membership
