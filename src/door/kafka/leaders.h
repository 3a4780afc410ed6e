#pragma once

#include <cstdint>
#include <vector>

#include "door/kafka/kafka_door.h"
#include "node/kind/streams.h"

namespace coterie::door::kafka {

struct DoorState;

/// The nodes that clients may be sent to. Who is gone is not told of, as Kafka does it: clients try
/// a node that they know less and less often, and would come to one that is back ten seconds late.
std::vector<Broker> ReachedBrokers(const DoorState& door);

/// Who leads a partition; -1: nobody that is there.
std::int32_t LeaderOf(const std::vector<Broker>& reached, const node::StreamPlace& place);

/// The replicas that are reached, and not behind by the last StreamLag::RefreshLag.
std::vector<std::int32_t> InSyncReplicas(const DoorState& door, const std::vector<Broker>& reached,
                                         const node::StreamPartition& partition,
                                         const node::StreamPlace& place);

/// As the answers to Produce and Fetch have it.
struct Leader {
  std::int32_t id = -1;
  std::int32_t epoch = -1;
};
/// Who leads, for a client that has asked this node; -1: this node does, or nobody that is reached.
Leader LeaderElsewhere(const DoorState& door, const node::StreamPartition& partition);

/// Where the nodes are that an answer may name.
template <class Response>
void AddEndpoints(const DoorState& door, Response& response) {
  for (const Broker& broker : ReachedBrokers(door))
    response.node_endpoints.push_back({broker.id, broker.host, broker.port, std::nullopt});
}

}  // namespace coterie::door::kafka
