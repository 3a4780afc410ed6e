#include "placement/reactor_moves.h"

#include <algorithm>

namespace coterie::placement {

namespace {

/// The replica whose move to `idlest` narrows a gap the most; null: none is worth it.
ReplicaLoad* BestReplicaToMove(std::vector<ReplicaLoad>& replicas,
                               const std::vector<std::uint64_t>& totals, std::size_t idlest) {
  ReplicaLoad* best = nullptr;
  std::uint64_t best_gain = 0;
  for (ReplicaLoad& replica : replicas) {
    const std::uint64_t total = totals[replica.reactor];
    const std::uint64_t gap = total - totals[idlest];
    if (!replica.movable || gap < kReactorGapMin || gap < total / 4) continue;
    // A shard with most of the gap would only take the imbalance along, and come back later.
    if (replica.load > gap / 4 * 3 || replica.load < gap / 200) continue;
    const std::uint64_t gain = std::min(replica.load, gap - replica.load);
    if (gain <= best_gain) continue;
    best = &replica;
    best_gain = gain;
  }
  return best;
}

}  // namespace

std::vector<ReactorMove> PlanReactorMoves(std::vector<ReplicaLoad> replicas, std::size_t reactors,
                                          std::size_t moves_max) {
  std::vector<std::uint64_t> totals(reactors);
  for (const ReplicaLoad& replica : replicas) totals[replica.reactor] += replica.load;
  std::vector<ReactorMove> moves;
  while (moves.size() < moves_max) {
    const auto idlest = static_cast<std::size_t>(std::ranges::min_element(totals) - totals.begin());
    ReplicaLoad* const replica = BestReplicaToMove(replicas, totals, idlest);
    if (replica == nullptr) break;
    totals[replica->reactor] -= replica->load;
    totals[idlest] += replica->load;
    replica->movable = false;
    moves.push_back({replica->shard, idlest});
  }
  return moves;
}

std::vector<ReactorMove> PlanSpreadMoves(std::vector<ReplicaLoad> replicas, std::size_t reactors,
                                         std::size_t moves_max) {
  std::erase_if(replicas, [](const ReplicaLoad& one) { return one.bytes < kSpreadBytesMin; });
  std::vector<ReactorMove> moves;
  for (std::size_t n = replicas.size(); n-- > 0 && moves.size() < moves_max;) {
    if (!replicas[n].movable || replicas[n].load >= kReactorGapMin) continue;
    std::vector<std::size_t> neighbours(reactors);
    const std::size_t end = std::min(replicas.size(), n + reactors);
    for (std::size_t other = n - std::min(n, reactors - 1); other < end; ++other) {
      if (other != n) ++neighbours[replicas[other].reactor];
    }
    const auto fewest = std::ranges::min_element(neighbours);
    if (*fewest == neighbours[replicas[n].reactor]) continue;
    replicas[n].reactor = static_cast<std::size_t>(fewest - neighbours.begin());
    moves.push_back({replicas[n].shard, replicas[n].reactor});
  }
  return moves;
}

}  // namespace coterie::placement
