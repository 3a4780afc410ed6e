#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "txn/routes.h"

namespace coterie::node {

/// A node that is asked for its clock, or the leader of a shard.
struct ClockSource {
  NodeId node{};
  ShardId shard{};
  friend auto operator<=>(const ClockSource&, const ClockSource&) = default;
};

/// Which clocks must be known to bound the commits of a keyspace's shards. Shards with the same
/// replicas share a quorum, so a snapshot's work does not grow with the number of shards. Pure.
class ClockQuorums {
 public:
  struct Quorum {
    std::size_t placement = 0;  ///< numbers the placements; 0: the keyspace's own
    std::vector<ClockSource> sources{};
    std::size_t needed = 0;  ///< so many of them include a replica of each committed entry
    friend auto operator<=>(const Quorum&, const Quorum&) = default;
  };

  ClockQuorums(std::shared_ptr<const txn::Routes> routes, bool of_nodes);

  const std::vector<Quorum>& all() const { return quorums_; }
  const txn::Routes& routes() const { return *routes_; }
  bool has_placements() const { return has_placements_; }
  std::size_t PlacementOf(std::string_view key) const;
  /// Whether the quorums of all shards in the span are `reached`, which is indexed as all().
  bool Covers(const std::vector<bool>& reached, const txn::Span& span) const;

 private:
  const std::shared_ptr<const txn::Routes> routes_;
  std::vector<Quorum> quorums_;
  std::vector<std::uint32_t> quorum_of_shard_;  // in the order of the shards
  bool has_placements_ = false;
};

}  // namespace coterie::node
