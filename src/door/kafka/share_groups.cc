// Groups whose members share partitions record by record (KIP-932): who belongs to them. What they
// are given is told in share_fetch.cc.
#include <chrono>
#include <utility>

#include "door/kafka/forwarder.h"
#include "door/kafka/heartbeats.h"
#include "node/kind/change_topics.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {

/// What changes in keyspaces is no stream, and has no queues.
Consumers::Topics TopicsFor(const Call* call) {
  return {.find = [call](std::string_view name) -> std::optional<Consumers::Topic> {
            if (!node::KeyspaceOfChanges(name).empty()) return std::nullopt;
            return TopicOf(*call, name);
          },
          .matching = {}};
}

std::expected<Consumers::Beat, KafkaError> BeatOf(const Call& call,
                                                  const ShareGroupHeartbeatRequest& request) {
  Consumers::Beat beat{.member = {std::string(request.member_id), std::nullopt},
                       .epoch = request.member_epoch,
                       .together = true,
                       .client_id = std::string(call.client_id),
                       .client_host = "/" + call.client.host};
  if (!request.subscribed_topic_names) return beat;
  auto topics = Subscribed(call, *request.subscribed_topic_names);
  if (!topics) return std::unexpected(topics.error());
  beat.topics = std::move(*topics);
  return beat;
}

}  // namespace

Task<ShareGroupHeartbeatResponse> Handle(Call* call, ShareGroupHeartbeatRequest request) {
  using Assignment = ShareGroupHeartbeatResponse::Assignment;
  ShareGroupHeartbeatResponse response{.member_id = std::string(request.member_id),
                                       .heartbeat_interval_ms = MsOf(Consumers::kBeat)};
  KafkaError error = call->CheckGroup(request.group_id);
  auto beat = BeatOf(*call, request);
  if (error == KafkaError::kNone && !beat) error = beat.error();
  if (error == KafkaError::kNone) {
    const auto settings = co_await call->door.group_settings.Cached(std::string(request.group_id));
    beat->timing = TimingOf(settings, /*shares=*/true);
    const Consumers::Answer answer = co_await call->door.coordinator.Beat(
        std::string(request.group_id), std::move(*beat), TopicsFor(call));
    error = answer.error;
    response.member_epoch = answer.epoch;
    response.heartbeat_interval_ms = MsOf(answer.next);
    if (answer.share) response.assignment.emplace(Assignment{});
    for (const auto& [topic, partitions] : answer.share.value_or(Share())) {
      response.assignment->topic_partitions.push_back(
          {topic, {partitions.begin(), partitions.end()}});
    }
  }
  response.error_code = call->Tell(error);
  if (error != KafkaError::kNone) response.error_message = NameOf(error);
  co_return response;
}

namespace {

void Describe(DoorState& door, const Coordinator::View& view,
              ShareGroupDescribeResponse::DescribedGroup& group) {
  group.group_state = view.state;
  group.group_epoch = group.assignment_epoch = view.consumers.epoch();
  group.assignor_name = view.protocol;
  for (const auto& [id, member] : view.consumers.members()) {
    auto& shown = group.members.emplace_back();
    shown.member_id = id;
    shown.member_epoch = member.epoch;
    shown.client_id = member.client_id;
    shown.client_host = member.client_host;
    shown.subscribed_topic_names = member.topics;
    for (const auto& [topic, partitions] : member.share) {
      shown.assignment.topic_partitions.push_back(
          {topic, door.streams.NameOf(topic), {partitions.begin(), partitions.end()}});
    }
  }
}

}  // namespace

/// Of any other group it says that there is none, as Kafka does.
Task<ShareGroupDescribeResponse> Handle(Call* call, ShareGroupDescribeRequest request) {
  ShareGroupDescribeResponse response;
  for (const std::string_view name : request.group_ids) {
    auto& group = response.groups.emplace_back();
    group.group_id = name;
    KafkaError error = call->CheckGroup(name, acl::kDescribeGroup);
    if (error == KafkaError::kNone) {
      const auto view = co_await DescribeGroup(*call, name);
      if (view && !call->Reserve(view->bytes())) break;
      if (!view) {
        error = view.error();
      } else if (!view->consumers.together()) {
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
