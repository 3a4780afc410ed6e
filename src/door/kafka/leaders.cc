#include "door/kafka/leaders.h"

#include <algorithm>

#include "door/kafka/door_state.h"
#include "door/kafka/epochs.h"
#include "node/kind/stream_admin.h"

namespace coterie::door::kafka {
namespace {

bool Has(const std::vector<Broker>& brokers, NodeId node) {
  return std::ranges::find(brokers, static_cast<std::int32_t>(node.value), &Broker::id) !=
         brokers.end();
}

}  // namespace

std::vector<Broker> ReachedBrokers(const DoorState& door) {
  std::vector<Broker> brokers = door.options.brokers();
  std::erase_if(brokers, [](const Broker& broker) { return !broker.reached; });
  return brokers;
}

std::int32_t LeaderOf(const std::vector<Broker>& reached, const node::StreamPlace& place) {
  return Has(reached, place.leader) ? static_cast<std::int32_t>(place.leader.value) : -1;
}

std::vector<std::int32_t> InSyncReplicas(const DoorState& door, const std::vector<Broker>& reached,
                                         const node::StreamPartition& partition,
                                         const node::StreamPlace& place) {
  std::vector<NodeId> lagging;
  if (door.options.lag != nullptr) lagging = door.options.lag->LaggingOf(partition);
  std::vector<std::int32_t> in_sync;
  for (const NodeId node : place.replicas) {
    const bool behind = node != place.leader && std::ranges::find(lagging, node) != lagging.end();
    if (!behind && Has(reached, node)) in_sync.push_back(static_cast<std::int32_t>(node.value));
  }
  return in_sync;
}

Leader LeaderElsewhere(const DoorState& door, const node::StreamPartition& partition) {
  const node::StreamPlace place = door.streams.PlaceOf(partition);
  if (place.leader == NodeId() || place.leader == door.options.self) return {};
  if (!Has(ReachedBrokers(door), place.leader)) return {};
  return {static_cast<std::int32_t>(place.leader.value), EpochOf(place.epoch)};
}

}  // namespace coterie::door::kafka
