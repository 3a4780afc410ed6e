// A partition's producers, and moving its leadership on request.
#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/contains.h"
#include "coterie/control.pb.h"
#include "model/streams/layout.h"
#include "model/streams/store.h"
#include "placement/assignment.h"
#include "placement/confinement.h"
#include "placement/occupancy.h"
#include "resilience/backoff.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::node {

namespace {

Result<std::vector<PartitionAdmin::ProducerState>> ReadProducers(const StreamReplica* here,
                                                                 const std::string& partition,
                                                                 std::int64_t from,
                                                                 std::size_t count) {
  if (here == nullptr) return Fail(ErrorCode::kNotLeader);
  std::vector<PartitionAdmin::ProducerState> producers;
  const auto& partitions = here->store().state().partitions;
  const auto found = partitions.find(partition);
  if (found == partitions.end()) return producers;
  COT_ASSIGN(const auto records, here->store().Producers(found->second, from, count));
  const auto& open = found->second.open();
  for (const auto& [id, record] : records) {
    const auto transaction = std::ranges::find(open, id, &streams::OpenTransaction::producer);
    producers.push_back(
        {.id = id,
         .epoch = record.epoch(),
         .last_sequence = record.batches().empty() ? -1 : record.batches().rbegin()->last(),
         .last_ms = static_cast<std::int64_t>(record.seen_ms()),
         .transaction_start = transaction == open.end() ? -1 : transaction->first()});
  }
  return producers;
}
}  // namespace

runtime::Task<Result<std::vector<PartitionAdmin::ProducerState>>> StreamKeyspaces::ProducersOf(
    StreamPartition partition, std::int64_t from, std::size_t count, Instant deadline) {
  COT_CO_TRY(co_await ExtentOf(partition, deadline));  // proves that this replica leads
  COT_CO_ASSIGN(const Place place, Locate(partition));
  const auto read = [shard = place.shard, name = streams::layout::PartitionName(place.partition),
                     from, count](const Directory& directory) {
    return runtime::Ready(ReadProducers(directory.Local(&Kind::stream, shard), name, from, count));
  };
  co_return co_await host_.shards.RunAtReplica<std::vector<ProducerState>>(place.shard, deadline,
                                                                           read);
}

NodeId StreamKeyspaces::PreferredLeader(const placement::ClusterMap& map,
                                        const placement::Shard& shard, std::size_t index) {
  const std::vector<NodeId> leaders =
      placement::PreferredLeaders(map, map.KeyspaceOf(shard.id)->PlacementOf(shard), shard);
  if (placement::IsAssigned(map, *map.KeyspaceOf(shard.id), shard)) {
    for (const NodeId node : shard.assigned) {
      const auto replica = std::ranges::find(shard.replicas, node, &placement::ShardReplica::node);
      if (replica == shard.replicas.end() || replica->phase != placement::Phase::kActive) continue;
      if (leaders.empty() || RangeContains(leaders, node)) return node;
    }
  }
  if (!leaders.empty()) return leaders[index % leaders.size()];
  return shard.replicas[index % shard.replicas.size()].node;
}

NodeId StreamKeyspaces::PreferredLeaderOf(const StreamPartition& partition) const {
  const auto place = Locate(partition);
  if (!place) return {};
  const placement::ClusterMapPtr map = host_.control.map();
  const auto& shards = map->KeyspaceOf(place->stream->home)->shards;
  const auto shard = shards.Locate(place->shard);
  return PreferredLeader(*map, *shard, static_cast<std::size_t>(shard - shards.begin()));
}

runtime::Task<Status> StreamKeyspaces::ElectPreferredLeader(StreamPartition partition,
                                                            Instant deadline) {
  COT_CO_ASSIGN(const Place place, Locate(partition));
  const NodeId preferred = PreferredLeaderOf(partition);
  const NodeId leader = PlaceOfShard(place.shard).leader;
  if (leader == preferred) co_return Ok();
  if (leader == NodeId()) co_return Fail(ErrorCode::kNoLeader);
  if (StreamReplica* const here = leader == host_.self ? host_.replica(place.shard) : nullptr) {
    co_await here->HandOver(preferred, deadline);
  } else {
    std::string to;
    PutVarint(to, preferred.value);
    // Whatever the response, what counts is who leads afterwards.
    (void)co_await host_.shards.CallNode(leader, place.shard, Method::kStreamHandOver,
                                         std::move(to), deadline);
  }
  resilience::Backoff backoff(resilience::kRoutingRetry);
  while (PlaceOfShard(place.shard).leader != preferred) {
    if (host_.world.Now() >= deadline)
      co_return Fail(ErrorCode::kTimedOut, "The preferred replica did not become the leader.");
    co_await runtime::Sleep(host_.world.executor(), backoff.Next());
  }
  co_return Ok();
}

Result<PartitionAdmin::Assignment> StreamKeyspaces::AssignmentOf(
    const StreamPartition& partition) const {
  using placement::Phase;
  using placement::ShardReplica;
  COT_ASSIGN(const Place place, Locate(partition));
  const placement::ClusterMapPtr map = host_.control.map();
  const placement::Keyspace& keyspace = *map->KeyspaceOf(place.stream->home);
  const placement::Shard& shard = *keyspace.shards.Locate(place.shard);
  Assignment found{.shard = shard.id, .manual = placement::IsAssigned(*map, keyspace, shard)};
  found.target = found.manual ? shard.assigned : placement::TargetsOf(shard);
  for (const ShardReplica& replica : shard.replicas) {
    if (replica.phase == Phase::kActive) found.active.push_back(replica.node);
    if (!RangeContains(found.target, replica.node)) found.removing.push_back(replica.node);
  }
  for (const NodeId node : found.target) {
    if (!RangeContains(found.active, node)) found.adding.push_back(node);
  }
  return found;
}

runtime::Task<Status> StreamKeyspaces::Assign(ShardId shard, std::vector<NodeId> nodes,
                                              Instant deadline) {
  control::Command command;
  command.mutable_assign_replicas()->set_shard(shard.value);
  for (const NodeId node : nodes) command.mutable_assign_replicas()->add_nodes(node.value);
  return host_.control.ProposeCommand(command.SerializeAsString(), deadline);
}

}  // namespace coterie::node
