// What consumers ask of their group's coordinator, and operators of groups.
#include <algorithm>
#include <utility>

#include "base/user_text.h"
#include "door/kafka/call.h"
#include "door/kafka/forwarder.h"
#include "door/kafka/leaders.h"
#include "door/kafka/share_offsets.h"
#include "resilience/backoff.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {

MemberName NameOf(std::string_view id, const std::optional<std::string_view>& instance) {
  return {std::string(id), instance ? std::optional<std::string>(*instance) : std::nullopt};
}

Group::JoinRequest RequestOf(const Call& call, const JoinGroupRequest& from) {
  Group::JoinRequest request{.protocol_type = std::string(from.protocol_type),
                             .asks_for_id = call.version >= 4,
                             .skips_assignment = call.version >= 9};
  GroupMember& member = request.member;
  member.name = NameOf(from.member_id, from.group_instance_id);
  member.client_id = call.client_id;
  member.client_host = "/" + call.client.host;
  member.session_timeout = std::chrono::milliseconds(from.session_timeout_ms);
  member.rebalance_timeout = std::chrono::milliseconds(
      from.rebalance_timeout_ms < 0 ? from.session_timeout_ms : from.rebalance_timeout_ms);
  for (const auto& protocol : from.protocols)
    member.protocols.push_back({std::string(protocol.name), std::string(protocol.metadata)});
  return request;
}

}  // namespace

Task<JoinGroupResponse> Handle(Call* call, JoinGroupRequest request) {
  JoinGroupResponse response;
  response.member_id = request.member_id;
  response.protocol_name = "";
  const KafkaError refused = call->CheckGroup(request.group_id);
  if (refused != KafkaError::kNone) {
    response.error_code = call->Tell(refused);
    co_return response;
  }
  const Waiting waiting(*call);
  Group::Joined joined = co_await call->door.coordinator.Join(std::string(request.group_id),
                                                              RequestOf(*call, request));
  response.error_code = call->Tell(joined.error);
  response.generation_id = joined.generation;
  if (!joined.protocol_type.empty()) response.protocol_type = std::move(joined.protocol_type);
  response.protocol_name = std::move(joined.protocol);
  response.leader = std::move(joined.leader);
  response.skip_assignment = joined.skip_assignment;
  response.member_id = std::move(joined.member);
  for (Group::Joined::Other& other : joined.members) {
    response.members.push_back(
        {std::move(other.name.id), std::move(other.name.instance), std::move(other.metadata)});
  }
  co_return response;
}

Task<SyncGroupResponse> Handle(Call* call, SyncGroupRequest request) {
  SyncGroupResponse response;
  const KafkaError refused = call->CheckGroup(request.group_id);
  if (refused != KafkaError::kNone) {
    response.error_code = call->Tell(refused);
    co_return response;
  }
  Group::SyncRequest sync{.member = NameOf(request.member_id, request.group_instance_id),
                          .generation = request.generation_id};
  if (request.protocol_type) sync.protocol_type = *request.protocol_type;
  if (request.protocol_name) sync.protocol = *request.protocol_name;
  for (const auto& assignment : request.assignments)
    sync.assignments.emplace_back(assignment.member_id, assignment.assignment);
  const Waiting waiting(*call);
  Group::Synced synced =
      co_await call->door.coordinator.Sync(std::string(request.group_id), std::move(sync));
  response.error_code = call->Tell(synced.error);
  response.protocol_type = std::move(synced.protocol_type);
  response.protocol_name = std::move(synced.protocol);
  response.assignment = std::move(synced.assignment);
  co_return response;
}

Task<HeartbeatResponse> Handle(Call* call, HeartbeatRequest request) {
  HeartbeatResponse response;
  KafkaError error = call->CheckGroup(request.group_id);
  if (error == KafkaError::kNone) {
    error = co_await call->door.coordinator.Heartbeat(
        std::string(request.group_id), NameOf(request.member_id, request.group_instance_id),
        request.generation_id);
  }
  response.error_code = call->Tell(error);
  co_return response;
}

Task<LeaveGroupResponse> Handle(Call* call, LeaveGroupRequest request) {
  LeaveGroupResponse response;
  const KafkaError refused = call->CheckGroup(request.group_id);
  if (refused != KafkaError::kNone) {
    response.error_code = call->Tell(refused);
    co_return response;
  }
  const bool many = call->version >= 3;
  std::vector<MemberName> members;
  if (!many) members.push_back(NameOf(request.member_id, std::nullopt));
  for (const auto& member : request.members)
    members.push_back(NameOf(member.member_id, member.group_instance_id));
  const auto left = co_await call->door.coordinator.Leave(std::string(request.group_id), members);
  if (!left) {
    response.error_code = call->Tell(left.error());
    co_return response;
  }
  if (!many) response.error_code = call->Tell(left->front());
  for (std::size_t i = 0; many && i < members.size(); ++i) {
    response.members.push_back(
        {std::move(members[i].id), std::move(members[i].instance), call->Tell((*left)[i])});
  }
  co_return response;
}

// ---- for operators

Task<DescribeGroupsResponse> Handle(Call* call, DescribeGroupsRequest request) {
  constexpr int kUnknownIsAnErrorSince = 6;
  DescribeGroupsResponse response;
  for (const std::string_view name : request.groups) {
    auto& group = response.groups.emplace_back();
    group.group_id = name;
    KafkaError error = call->CheckGroup(name, acl::kDescribeGroup);
    if (error == KafkaError::kNone) {
      auto view = co_await DescribeGroup(*call, name);
      if (view && !call->Reserve(view->bytes())) break;
      // Of a group that shares its partitions Kafka says here that there is none.
      if (view && view->consumers.together()) *view = {.state = "Dead", .consumers = Consumers()};
      if (view) {
        group.group_state = view->state;
        if (view->state != "Dead") group.protocol_type = std::move(view->protocol_type);
        // During a rebalance, no protocol is settled, and so neither is the members' metadata.
        const bool rebalances = !view->members.empty() && view->state != "Stable";
        if (!rebalances) group.protocol_data = std::move(view->protocol);
        for (auto& [member, metadata] : view->members) {
          if (rebalances) metadata.clear();
          group.members.push_back({member.name.id, member.name.instance, member.client_id,
                                   member.client_host, std::move(metadata), member.assignment});
        }
        for (const auto& [id, member] : view->consumers.members())
          group.members.push_back({id, member.instance, member.client_id, member.client_host});
        const bool dead = view->state == "Dead" && call->version >= kUnknownIsAnErrorSince;
        if (dead) error = KafkaError::kGroupIdNotFound;
      } else {
        error = view.error();
      }
    }
    group.error_code = call->Tell(error);
    if (request.include_authorized_operations)
      group.authorized_operations = call->OperationsOn(name);
  }
  co_return response;
}

Task<ListGroupsResponse> Handle(Call* call, ListGroupsRequest request) {
  constexpr std::string_view kClassic = "classic";
  constexpr std::string_view kConsumer = "consumer";
  constexpr std::string_view kShare = "share";
  ListGroupsResponse response;
  const auto wanted = [](const std::vector<std::string_view>& filter, std::string_view value) {
    return filter.empty() || std::ranges::any_of(filter, [value](std::string_view one) {
             return user_text::EqualsIgnoringCase(one, value);
           });
  };
  const auto names = co_await call->door.streams.Groups(call->Until());
  if (!names) {
    response.error_code = call->Tell(CoordinatorErrorOf(names.error()));
    co_return response;
  }
  for (const std::string& name : *names) {
    if (name.front() == kOwnRows || !call->May(acl::kDescribeGroup, name)) continue;
    auto view = co_await DescribeGroup(*call, name);
    if (!view || view->state == "Dead" || !wanted(request.states_filter, view->state)) continue;
    const std::string_view type = view->consumers.together() ? kShare
                                  : view->consumers.empty()  ? kClassic
                                                             : kConsumer;
    if (!wanted(request.types_filter, type)) continue;
    response.groups.push_back(
        {name, std::move(view->protocol_type), std::string(view->state), std::string(type)});
  }
  co_return response;
}

Task<DeleteGroupsResponse> Handle(Call* call, DeleteGroupsRequest request) {
  DeleteGroupsResponse response;
  for (const std::string_view name : request.groups_names) {
    KafkaError error = call->CheckGroup(name, acl::kDeleteGroup);
    if (error == KafkaError::kNone) error = co_await ForgetShares(call, std::string(name));
    if (error == KafkaError::kNone) error = co_await RemoveGroup(*call, name);
    response.results.push_back({std::string(name), call->Tell(error)});
  }
  co_return response;
}

namespace {

constexpr Duration kElectionWait = 5s;
constexpr std::int8_t kGroupKeyType = 0;
constexpr std::int8_t kTransactionKeyType = 1;

/// Where a group, or a producer's transactions, are coordinated. Their row says so, whether there
/// is one or not. `stands_in`: this node is named where there is no coordinator.
FindCoordinatorResponse FindCoordinators(const Call* call, const FindCoordinatorRequest& request,
                                         bool stands_in = false) {
  FindCoordinatorResponse response;
  const std::vector<Broker> brokers = ReachedBrokers(call->door);
  const auto find = [&](std::string_view key) {
    FindCoordinatorResponse::Coordinator found{.key = std::string(key), .node_id = -1, .port = -1};
    KafkaError error =
        request.key_type <= kTransactionKeyType ? KafkaError::kNone : KafkaError::kInvalidRequest;
    const bool transactions = request.key_type == kTransactionKeyType;
    if (transactions && !call->May(acl::kDescribeTransaction, key))
      error = KafkaError::kTransactionalIdAuthorizationFailed;
    if (!transactions && error == KafkaError::kNone)
      error = call->CheckGroup(key, acl::kDescribeGroup);
    if (error == KafkaError::kNone) {
      const std::string row = transactions ? RowOfTransaction(key) : std::string(key);
      const auto leader =
          static_cast<std::int32_t>(call->door.streams.PlaceOfGroup(row).leader.value);
      const auto self = static_cast<std::int32_t>(call->door.options.self.value);
      auto broker = std::ranges::find(brokers, leader, &Broker::id);
      if (broker == brokers.end() && stands_in)
        broker = std::ranges::find(brokers, self, &Broker::id);
      if (broker == brokers.end()) {
        error = KafkaError::kCoordinatorNotAvailable;
      } else {
        found.node_id = broker->id;
        found.host = broker->host;
        found.port = broker->port;
      }
    }
    found.error_code = Code(error);
    if (error != KafkaError::kNone) found.error_message = NameOf(error);
    return found;
  };
  for (const std::string_view key : request.coordinator_keys)
    response.coordinators.push_back(find(key));
  if (call->version < 4) response.coordinators.push_back(find(request.key));
  return response;
}

}  // namespace

/// In send_offsets_to_transaction, librdkafka stops looking for a group's coordinator after three
/// failures, and never completes the call. So its request waits for an election, and then gets this
/// node: it does retry the errors of a coordinator.
Task<FindCoordinatorResponse> Handle(Call* call, FindCoordinatorRequest request) {
  runtime::World& world = call->door.world;
  const Instant until = world.Now() + (call->client.librdkafka.major > 0 ? kElectionWait : 0s);
  const auto is_electing = [](const auto& one) {
    return one.error_code == Code(KafkaError::kCoordinatorNotAvailable);
  };
  FindCoordinatorResponse response = FindCoordinators(call, request);
  resilience::Backoff backoff(resilience::kRoutingRetry);
  // The keys of a batch that have a coordinator do not wait for the others.
  while (response.coordinators.size() == 1 && is_electing(response.coordinators.front()) &&
         world.Now() < until) {
    const Waiting waiting(*call);
    co_await runtime::Sleep(world.executor(), backoff.Next());
    const bool stands_in = request.key_type == kGroupKeyType && world.Now() >= until;
    response = FindCoordinators(call, request, stands_in);
  }
  for (const auto& one : response.coordinators) call->Tell(KafkaError(one.error_code));
  if (call->version >= 4) co_return response;
  FindCoordinatorResponse::Coordinator& found = response.coordinators.front();
  response.error_code = found.error_code;
  response.error_message = std::move(found.error_message);
  response.node_id = found.node_id;
  response.host = std::move(found.host);
  response.port = found.port;
  co_return response;
}

}  // namespace coterie::door::kafka
