#pragma once

#include <utility>
#include <vector>

#include "placement/map_tree.h"

namespace coterie::placement {

/// UpstreamsOf for one node. It reads all nodes only when they or the voters have changed.
class UpstreamCache {
 public:
  explicit UpstreamCache(NodeId node) : node_(node) {}

  /// The reference is valid until the next call.
  const std::vector<NodeId>& Get(const ClusterMap& map) {
    std::vector<NodeId> voters = VotersOf(map);
    if (voters != voters_ || map.nodes != nodes_) {
      upstreams_ = UpstreamsOf(map, node_);
      voters_ = std::move(voters);
    }
    nodes_ = map.nodes;  // an equal copy may share more with the next version
    return upstreams_;
  }

 private:
  const NodeId node_;
  NodeMap nodes_;
  std::vector<NodeId> voters_;
  std::vector<NodeId> upstreams_;
};

}  // namespace coterie::placement
