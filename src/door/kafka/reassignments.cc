// Partition reassignments. A partition has the replicas of its shard, so the shard is what moves.
#include <fmt/format.h>

#include <map>
#include <numeric>
#include <utility>

#include "door/kafka/user_admin.h"
#include "node/kind/stream_admin.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {

using ShardAssignment = node::PartitionAdmin::Assignment;
using BrokerIds = std::vector<std::int32_t>;

constexpr std::size_t kAssignmentsPerYield = 1024;
constexpr std::size_t kAssignmentBytes = 512;  // of one partition in a response

struct Reassignment {
  ShardAssignment before;
  std::optional<BrokerIds> replicas;  ///< nullopt: cancel
  std::string first;                  ///< the request's first partition in this shard
  AdminOutcome outcome{};
};

BrokerIds ToBrokerIds(const std::vector<NodeId>& nodes) {
  BrokerIds ids;
  for (const NodeId node : nodes) ids.push_back(static_cast<std::int32_t>(node.value));
  return ids;
}

AdminOutcome CheckReassigning(const Call& call) {
  if (!call.MayAll(access::kAdmin))
    return {KafkaError::kClusterAuthorizationFailed, "Reassignments need admin on all topics."};
  if (call.door.options.admin == nullptr)
    return {KafkaError::kUnsupportedVersion, "This node cannot reassign partitions."};
  return {};
}

Task<AdminOutcome> Reassign(const Call* call, const Reassignment* wanted, Instant deadline) {
  const ShardAssignment& before = wanted->before;
  std::vector<NodeId> nodes;
  if (wanted->replicas) {
    for (const std::int32_t id : *wanted->replicas)
      nodes.emplace_back(static_cast<std::uint32_t>(id));
    if (nodes.empty() || nodes.size() > call->door.options.brokers().size())
      co_return AdminOutcome{KafkaError::kInvalidReplicaAssignment,
                             "Name one node for each replica."};
  } else if (before.moving()) {
    nodes = before.active;
  } else if (!before.manual) {
    co_return AdminOutcome{KafkaError::kNoReassignmentInProgress};
  }
  const Status assigned =
      co_await call->door.options.admin->Assign(before.shard, std::move(nodes), deadline);
  if (assigned) co_return AdminOutcome();
  if (assigned.error().code == ErrorCode::kInvalidArgument)
    co_return AdminOutcome{KafkaError::kInvalidReplicaAssignment, assigned.error().message};
  co_return AdminOutcome{KafkaError::kRequestTimedOut, Describe(assigned.error())};
}

/// Adds a partition's wish to those of the shards, and returns its shard's. Null: no such
/// partition.
const Reassignment* PlanReassignment(const Call& call, std::string_view topic,
                                     const AlterPartitionReassignmentsRequest::Partition& wanted,
                                     std::map<ShardId, Reassignment>& shards) {
  const auto before = call.door.options.admin->AssignmentOf(
      {std::string(topic), static_cast<std::uint32_t>(wanted.partition_index)});
  if (!before) return nullptr;
  const std::string name = fmt::format("{}-{}", topic, wanted.partition_index);
  Reassignment& planned =
      shards.try_emplace(before->shard, *before, wanted.replicas, name).first->second;
  if (planned.replicas != wanted.replicas) {
    planned.outcome = {KafkaError::kInvalidReplicaAssignment,
                       fmt::format("{} and {} are in one shard, and need the same replicas.",
                                   planned.first, name)};
  }
  return &planned;
}

}  // namespace

Task<AlterPartitionReassignmentsResponse> Handle(Call* call,
                                                 AlterPartitionReassignmentsRequest request) {
  const AdminOutcome allowed = CheckReassigning(*call);
  AlterPartitionReassignmentsResponse response{
      .allow_replication_factor_change = request.allow_replication_factor_change,
      .error_code = call->Tell(allowed.error),
      .error_message = allowed.message};
  if (!allowed.ok()) {
    call->Note("reassign", "", response.error_code);
    co_return response;
  }
  co_await call->CatchUp();
  std::map<ShardId, Reassignment> shards;
  std::vector<const Reassignment*> planned;
  for (const auto& topic : request.topics) {
    if (!call->Reserve(topic.partitions.size() * kAssignmentBytes)) co_return response;
    for (const auto& partition : topic.partitions) {
      planned.push_back(PlanReassignment(*call, topic.name, partition, shards));
      if (planned.size() % kAssignmentsPerYield == 0)
        co_await runtime::Yield(call->door.world.executor());
    }
  }
  const Instant deadline = call->Until(request.timeout_ms);
  for (auto& [shard, wanted] : shards) {
    if (wanted.outcome.ok()) wanted.outcome = co_await Reassign(call, &wanted, deadline);
    call->Note("reassign", wanted.first, Code(wanted.outcome.error));
  }
  const AdminOutcome unknown{KafkaError::kUnknownTopicOrPartition};
  auto next = planned.begin();
  for (const auto& topic : request.topics) {
    auto& results = response.responses.emplace_back(std::string(topic.name)).partitions;
    for (const auto& partition : topic.partitions) {
      const AdminOutcome& outcome = *next == nullptr ? unknown : (*next)->outcome;
      results.push_back({partition.partition_index, call->Tell(outcome.error), outcome.message});
      ++next;
    }
  }
  co_return response;
}

/// Lists only the topics that the client may describe, as Metadata does.
Task<ListPartitionReassignmentsResponse> Handle(Call* call,
                                                ListPartitionReassignmentsRequest request) {
  ListPartitionReassignmentsResponse response;
  const node::PartitionAdmin* const admin = call->door.options.admin;
  if (admin == nullptr) co_return response;
  std::vector<node::StreamInfo> streams;
  if (!request.topics) streams = call->door.streams.All();
  std::size_t checked = 0;
  for (std::size_t i = 0; i < (request.topics ? request.topics->size() : streams.size()); ++i) {
    ListPartitionReassignmentsResponse::Topic topic;
    topic.name = request.topics ? (*request.topics)[i].name : std::string_view(streams[i].name);
    if (!call->May(acl::kDescribeTopic, topic.name)) continue;
    std::vector<std::int32_t> numbers(request.topics ? 0 : streams[i].partitions);
    std::iota(numbers.begin(), numbers.end(), 0);
    if (request.topics) numbers = std::move((*request.topics)[i].partition_indexes);
    for (const std::int32_t number : numbers) {
      if (++checked % kAssignmentsPerYield == 0)
        co_await runtime::Yield(call->door.world.executor());
      auto found = admin->AssignmentOf({topic.name, static_cast<std::uint32_t>(number)});
      if (!found || !found->moving()) continue;
      if (!call->Reserve(kAssignmentBytes)) co_return response;
      found->target.insert(found->target.end(), found->removing.begin(), found->removing.end());
      topic.partitions.push_back({number, ToBrokerIds(found->target), ToBrokerIds(found->adding),
                                  ToBrokerIds(found->removing)});
    }
    if (!topic.partitions.empty()) response.topics.push_back(std::move(topic));
  }
  co_return response;
}

}  // namespace coterie::door::kafka
