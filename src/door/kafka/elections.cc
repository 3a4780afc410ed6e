// ElectLeaders. Leadership also returns to the preferred replica by itself; this does it at once.
#include <algorithm>
#include <numeric>
#include <set>
#include <utility>

#include "door/kafka/call.h"
#include "door/kafka/leaders.h"
#include "node/kind/stream_admin.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {

constexpr std::int8_t kPreferredElection = 0;
constexpr std::int8_t kUncleanElection = 1;
constexpr Duration kElectionTimeout = 5s;
constexpr Duration kLagReportTimeout = 1s;
constexpr std::size_t kElectionsInTurn = 1024;

/// kNone if the preferred replica can and should take over.
KafkaError CheckElection(const Call& call, const std::vector<Broker>& brokers, std::int8_t type,
                         const node::StreamPartition& partition) {
  if (!call.May(acl::kOperateTopic, partition.stream)) return KafkaError::kTopicAuthorizationFailed;
  const NodeId preferred = call.door.options.admin->PreferredLeaderOf(partition);
  if (preferred == NodeId()) return KafkaError::kUnknownTopicOrPartition;
  const node::StreamPlace place = call.door.streams.PlaceOf(partition);
  const bool led = LeaderOf(brokers, place) >= 0;
  // Raft never elects a replica that may lack acknowledged records.
  if (type == kUncleanElection)
    return led ? KafkaError::kElectionNotNeeded : KafkaError::kEligibleLeadersNotAvailable;
  if (led && place.leader == preferred) return KafkaError::kElectionNotNeeded;
  const std::vector<std::int32_t> in_sync = InSyncReplicas(call.door, brokers, partition, place);
  const bool ready =
      std::ranges::find(in_sync, static_cast<std::int32_t>(preferred.value)) != in_sync.end();
  return led && ready ? KafkaError::kNone : KafkaError::kPreferredLeaderNotAvailable;
}

/// Lists each partition with the result of CheckElection. A request for all partitions leaves out
/// those that need no election.
Task<void> PlanElections(Call* call, ElectLeadersRequest* request, ElectLeadersResponse* response) {
  const bool all = !request->topic_partitions;
  std::vector<node::StreamInfo> streams;
  if (all) streams = call->door.streams.All();
  const std::vector<Broker> brokers = ReachedBrokers(call->door);
  std::size_t checked = 0;
  for (std::size_t i = 0; i < (all ? streams.size() : request->topic_partitions->size()); ++i) {
    ElectLeadersResponse::Topic topic;
    std::vector<std::int32_t> numbers(all ? streams[i].partitions : 0);
    std::iota(numbers.begin(), numbers.end(), 0);
    if (!all) numbers = std::move((*request->topic_partitions)[i].partitions);
    topic.topic = all ? std::string_view(streams[i].name) : (*request->topic_partitions)[i].topic;
    for (const std::int32_t number : numbers) {
      if (++checked % kElectionsInTurn == 0) co_await runtime::Yield(call->door.world.executor());
      const KafkaError error = CheckElection(*call, brokers, request->election_type,
                                             {topic.topic, static_cast<std::uint32_t>(number)});
      if (all && error == KafkaError::kElectionNotNeeded) continue;
      if (!call->Reserve(sizeof(ElectLeadersResponse::Partition))) co_return;
      topic.partition_result.push_back({number, Code(error)});
    }
    if (!all || !topic.partition_result.empty())
      response->replica_election_results.push_back(std::move(topic));
  }
}

}  // namespace

Task<ElectLeadersResponse> Handle(Call* call, ElectLeadersRequest request) {
  DoorState& door = call->door;
  ElectLeadersResponse response;
  KafkaError refusal = KafkaError::kNone;
  if (request.election_type != kPreferredElection && request.election_type != kUncleanElection)
    refusal = KafkaError::kInvalidRequest;
  if (door.options.admin == nullptr) refusal = KafkaError::kUnsupportedVersion;
  if (!request.topic_partitions && !call->MayAll(access::kAdmin))
    refusal = KafkaError::kClusterAuthorizationFailed;
  response.error_code = call->Tell(refusal);
  if (refusal != KafkaError::kNone) co_return response;
  const Instant deadline = call->Until(request.timeout_ms);
  if (door.options.lag != nullptr)
    co_await door.options.lag->RefreshLag(door.world.Now() + kLagReportTimeout);
  // Planned first, since an election also moves the other partitions of its shard.
  co_await PlanElections(call, &request, &response);
  if (call->overflows) co_return response;
  std::set<NodeId> failed;
  std::size_t elected = 0;
  for (auto& topic : response.replica_election_results) {
    for (auto& result : topic.partition_result) {
      if (result.error_code != 0) continue;
      if (++elected % kElectionsInTurn == 0) co_await runtime::Yield(door.world.executor());
      const node::StreamPartition partition{topic.topic,
                                            static_cast<std::uint32_t>(result.partition_id)};
      const NodeId preferred = door.options.admin->PreferredLeaderOf(partition);
      Status done = Fail(ErrorCode::kTimedOut, "The preferred replica did not become the leader.");
      if (!failed.contains(preferred)) {
        done = co_await door.options.admin->ElectPreferredLeader(
            partition, std::min(deadline, door.world.Now() + kElectionTimeout));
      }
      if (!done) {
        failed.insert(preferred);
        result.error_code = call->Tell(KafkaError::kPreferredLeaderNotAvailable);
        result.error_message = Describe(done.error());
      }
      call->Note("elect leader", topic.topic, result.error_code);
    }
  }
  co_return response;
}

}  // namespace coterie::door::kafka
