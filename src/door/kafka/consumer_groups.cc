// Groups whose coordinator shares the work out (KIP-848): their members' only request, and what
// operators are told of them.
#include <re2/re2.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "door/kafka/forwarder.h"
#include "door/kafka/heartbeats.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {

constexpr std::size_t kPatternBytesMax = 4096;
constexpr std::int64_t kPatternMemory = 1 << 20;

/// Kafka's words for them are RE2's.
RE2::Options PatternOptions() {
  RE2::Options options;
  options.set_log_errors(false);
  options.set_max_mem(kPatternMemory);
  return options;
}

bool IsPattern(std::string_view text) {
  return text.size() <= kPatternBytesMax &&
         RE2(re2::StringPiece(text.data(), text.size()), PatternOptions()).ok();
}

Consumers::Topics TopicsFor(const Call* call) {
  return {.find = [call](std::string_view name) { return TopicOf(*call, name); },
          .matching =
              [call](const std::string& pattern) {
                const RE2 compiled(pattern, PatternOptions());
                std::vector<std::string> names;
                for (node::StreamInfo& stream : call->door.streams.All()) {
                  if (RE2::FullMatch(stream.name, compiled) &&
                      call->May(acl::kDescribeTopic, stream.name))
                    names.push_back(std::move(stream.name));
                }
                return names;
              }};
}

/// What the member says, or why it may not.
std::expected<Consumers::Beat, KafkaError> BeatOf(const Call& call,
                                                  const ConsumerGroupHeartbeatRequest& request) {
  Consumers::Beat beat{.epoch = request.member_epoch,
                       .client_id = std::string(call.client_id),
                       .client_host = "/" + call.client.host};
  beat.member.id = request.member_id;
  if (request.instance_id) beat.member.instance = *request.instance_id;
  if (request.rebalance_timeout_ms >= 0)
    beat.rebalance_timeout = std::chrono::milliseconds(request.rebalance_timeout_ms);
  if (request.subscribed_topic_regex) {
    if (!IsPattern(*request.subscribed_topic_regex))
      return std::unexpected(KafkaError::kInvalidRegularExpression);
    beat.pattern = *request.subscribed_topic_regex;
  }
  for (const Assignor assignor : {Assignor::kUniform, Assignor::kRange})
    if (request.server_assignor == NameOf(assignor)) beat.assignor = assignor;
  if (!request.server_assignor.value_or("").empty() && !beat.assignor)
    return std::unexpected(KafkaError::kUnsupportedAssignor);
  if (request.subscribed_topic_names) {
    auto topics = Subscribed(call, *request.subscribed_topic_names);
    if (!topics) return std::unexpected(topics.error());
    beat.topics = std::move(*topics);
  }
  if (request.topic_partitions) {
    beat.owned.emplace();
    for (const auto& topic : *request.topic_partitions) {
      if (topic.partitions.empty()) continue;
      (*beat.owned)[topic.topic_id].insert(topic.partitions.begin(), topic.partitions.end());
    }
  }
  return beat;
}

}  // namespace

Task<ConsumerGroupHeartbeatResponse> Handle(Call* call, ConsumerGroupHeartbeatRequest request) {
  using Assignment = ConsumerGroupHeartbeatResponse::Assignment;
  constexpr int kMembersNameThemselvesSince = 1;
  ConsumerGroupHeartbeatResponse response;
  response.heartbeat_interval_ms = MsOf(Consumers::kBeat);
  Coordinator& coordinator = call->door.coordinator;
  KafkaError error = call->CheckGroup(request.group_id);
  if (error == KafkaError::kNone) {
    auto beat = BeatOf(*call, request);
    if (!beat) {
      error = beat.error();
    } else {
      const bool nameless = beat->member.id.empty() && beat->epoch == Consumers::kJoins;
      if (nameless && call->version < kMembersNameThemselvesSince)
        beat->member.id = coordinator.NewMemberId(call->client_id);
      response.member_id = beat->member.id;
      const auto settings =
          co_await call->door.group_settings.Cached(std::string(request.group_id));
      beat->timing = TimingOf(settings, /*shares=*/false);
      const Consumers::Answer answer = co_await coordinator.Beat(std::string(request.group_id),
                                                                 std::move(*beat), TopicsFor(call));
      error = answer.error;
      response.member_epoch = answer.epoch;
      response.heartbeat_interval_ms = MsOf(answer.next);
      if (answer.share) {
        auto& assignment = response.assignment.emplace(Assignment{});
        for (const auto& [topic, partitions] : *answer.share) {
          if (partitions.empty()) continue;
          assignment.topic_partitions.push_back({topic, {partitions.begin(), partitions.end()}});
        }
      }
    }
  }
  response.error_code = call->Tell(error);
  if (error != KafkaError::kNone) response.error_message = NameOf(error);
  co_return response;
}

namespace {

using Described = ConsumerGroupDescribeResponse::DescribedGroup;

ConsumerGroupDescribeResponse::Assignment Shown(DoorState& door, const Share& share) {
  ConsumerGroupDescribeResponse::Assignment assignment;
  for (const auto& [topic, partitions] : share) {
    assignment.topic_partitions.push_back(
        {topic, door.streams.NameOf(topic), {partitions.begin(), partitions.end()}});
  }
  return assignment;
}

void Describe(DoorState& door, const Coordinator::View& view, Described& group) {
  constexpr std::int8_t kConsumer = 1;
  group.group_state = view.state;
  group.group_epoch = group.assignment_epoch = view.consumers.epoch();
  group.assignor_name = view.protocol;
  for (const auto& [id, member] : view.consumers.members()) {
    auto& shown = group.members.emplace_back();
    shown.member_id = id;
    shown.instance_id = member.instance;
    shown.member_epoch = member.epoch;
    shown.client_id = member.client_id;
    shown.client_host = member.client_host;
    shown.subscribed_topic_names = member.topics;
    if (!member.pattern.empty()) shown.subscribed_topic_regex = member.pattern;
    shown.assignment = Shown(door, member.share);
    shown.target_assignment = Shown(door, member.target);
    shown.member_type = kConsumer;
  }
}

}  // namespace

/// Of any other group it says that there is none; clients ask again, as for a classic one.
Task<ConsumerGroupDescribeResponse> Handle(Call* call, ConsumerGroupDescribeRequest request) {
  ConsumerGroupDescribeResponse response;
  for (const std::string_view name : request.group_ids) {
    Described& group = response.groups.emplace_back();
    group.group_id = name;
    KafkaError error = call->CheckGroup(name, acl::kDescribeGroup);
    if (error == KafkaError::kNone) {
      const auto view = co_await DescribeGroup(*call, name);
      if (view && !call->Reserve(view->bytes())) break;
      if (!view) {
        error = view.error();
      } else if (view->consumers.empty() || view->consumers.together()) {
        error = KafkaError::kGroupIdNotFound;
      } else {
        Describe(call->door, *view, group);
      }
    }
    group.error_code = call->Tell(error);
    if (error != KafkaError::kNone) group.error_message = NameOf(error);
    if (request.include_authorized_operations)
      group.authorized_operations = call->OperationsOn(name);
  }
  co_return response;
}

}  // namespace coterie::door::kafka
