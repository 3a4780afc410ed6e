#pragma once

#include "node/host/config.h"
#include "node/host/transport.h"
#include "placement/cluster_map.h"

namespace coterie::node {

/// What a demo adds to each message from this node to `peer`: half of the round trip between data
/// centers.
inline Duration DemoDelayTo(const NodeConfig& config, const placement::ClusterMap& map,
                            NodeId peer) {
  const auto found = map.nodes.find(peer);
  // A peer names its data center only after it has started.
  const bool remote = config.demo && found != map.nodes.end() &&
                      !found->second.data_center.empty() &&
                      found->second.data_center != config.data_center;
  return remote ? config.demo_delay / 2 : Duration::zero();
}

/// Raises the delay of each link to DemoDelayTo. To be called after a new map, and after an
/// injected fault has changed a link.
inline void ApplyDemoDelays(const NodeConfig& config, const placement::ClusterMap& map,
                            Transport& transport) {
  if (config.demo_delay == Duration::zero()) return;
  for (const PeerStatus& peer : transport.peers()) {
    const Duration delay = DemoDelayTo(config, map, peer.id);
    if (peer.fault.delay < delay) transport.SetFault(peer.id, {peer.fault.cut, delay});
  }
}

}  // namespace coterie::node
