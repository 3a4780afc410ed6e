#pragma once

#include <map>

#include "node/host/peers.h"
#include "placement/upstream_cache.h"

namespace coterie::node {

/// Chooses the node above this one in the map tree that a kind of request goes to.
class TreeUpstream {
 public:
  /// `peers` outlives this.
  TreeUpstream(NodeId self, const Peers& peers) : peers_(peers), upstreams_(self) {}

  /// The first upstream that is reachable and has not failed recently. 0: there is none.
  NodeId Choose(const placement::ClusterMap& map, Instant now) {
    std::erase_if(avoided_until_, [now](const auto& entry) { return entry.second <= now; });
    for (const NodeId node : upstreams_.Get(map)) {
      if (!avoided_until_.contains(node) && peers_.connected(node)) return node;
    }
    return {};
  }
  void NoteFailure(NodeId node, Instant now) { avoided_until_[node] = now + kAvoidedFor; }

 private:
  static constexpr Duration kAvoidedFor = 20s;

  const Peers& peers_;
  placement::UpstreamCache upstreams_;
  std::map<NodeId, Instant> avoided_until_;
};

}  // namespace coterie::node
