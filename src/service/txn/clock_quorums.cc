#include "service/txn/clock_quorums.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

namespace coterie::node {

namespace {

// The voters are the active replicas and perhaps those that join or leave, so a committed entry is
// on more nodes than half the number of active ones.
ClockQuorums::Quorum QuorumOfReplicas(const placement::Shard& shard) {
  ClockQuorums::Quorum quorum;
  std::size_t active = 0;
  for (const placement::ShardReplica& replica : shard.replicas) {
    quorum.sources.push_back({.node = replica.node});
    if (replica.phase == placement::Phase::kActive) ++active;
  }
  std::ranges::sort(quorum.sources);
  quorum.needed = quorum.sources.size() - (active / 2);
  return quorum;
}

}  // namespace

ClockQuorums::ClockQuorums(std::shared_ptr<const txn::Routes> routes, bool of_nodes)
    : routes_(std::move(routes)) {
  std::vector<keyspace::SharedPlacement> placements(1);
  std::map<Quorum, std::uint32_t> numbers;
  for (const placement::Shard& shard : routes_->shards) {
    Quorum quorum =
        of_nodes ? QuorumOfReplicas(shard) : Quorum{.sources = {{.shard = shard.id}}, .needed = 1};
    quorum.placement = static_cast<std::size_t>(std::ranges::find(placements, shard.placement) -
                                                placements.begin());
    if (quorum.placement == placements.size()) placements.push_back(shard.placement);
    const auto [known, is_new] = numbers.try_emplace(quorum, quorums_.size());
    if (is_new) quorums_.push_back(std::move(quorum));
    quorum_of_shard_.push_back(known->second);
  }
  has_placements_ = placements.size() > 1;
}

std::size_t ClockQuorums::PlacementOf(std::string_view key) const {
  return quorums_[quorum_of_shard_[routes_->shards.UpperBound(key).position() - 1]].placement;
}

bool ClockQuorums::Covers(const std::vector<bool>& reached, const txn::Span& span) const {
  const placement::ShardList& shards = routes_->shards;
  for (auto shard = std::prev(shards.UpperBound(span.begin()));
       shard != shards.end() && (span.end().empty() || shard->begin < span.end()); ++shard) {
    if (!reached[quorum_of_shard_[shard.position()]]) return false;
  }
  return true;
}

}  // namespace coterie::node
