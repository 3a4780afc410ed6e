#include "placement/node_ranking.h"

#include <algorithm>

#include "base/contains.h"

namespace coterie::placement {

NodeRanking::NodeRanking(const Topology& topology)
    : topology_(topology),
      ranks_(topology.nodes().size()),
      groups_(topology.groups()),
      heads_(topology.data_centers().size()) {}

void NodeRanking::Set(const Topology::Node& node, const std::optional<Rank>& rank) {
  std::optional<Rank>& known = ranks_[node.index];
  if (known == rank) return;
  std::set<Rank>& group = groups_[node.group];
  std::set<Rank>& heads = heads_[node.data_center];
  if (!group.empty()) heads.erase(*group.begin());
  if (known) group.erase(*known);
  if (rank) group.insert(*rank);
  if (!group.empty()) heads.insert(*group.begin());
  known = rank;
}

std::optional<Rank> NodeRanking::First() const {
  std::optional<Rank> first;
  for (const std::set<Rank>& heads : heads_) {
    if (!heads.empty() && (!first || *heads.begin() < *first)) first = *heads.begin();
  }
  return first;
}

std::optional<Rank> NodeRanking::Best(const ShardRules& rules, std::span<const NodeId> others,
                                      std::span<const NodeId> taken) const {
  std::optional<Rank> best;
  Crowding least;
  const auto is_free = [&](const Rank& rank) { return !RangeContains(taken, rank.node); };
  for (const std::set<Rank>& heads : heads_) {
    for (const Rank& head : heads) {
      const std::set<Rank>& group = groups_[topology_.Find(head.node)->group];
      const auto candidate = std::ranges::find_if(group, is_free);
      if (candidate == group.end()) continue;
      if (!rules.Allows(others, candidate->node)) break;  // nor any other in this data center
      const Crowding crowding = rules.CrowdingOf(others, candidate->node);
      if (!best || crowding < least || (crowding == least && *candidate < *best)) {
        best = *candidate;
        least = crowding;
      }
      // The later groups of this data center have higher ranks, and cannot be less crowded.
      if (candidate == group.begin() && crowding.domain == 0) break;
    }
  }
  return best;
}

}  // namespace coterie::placement
