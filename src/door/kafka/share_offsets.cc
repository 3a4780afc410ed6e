// How far share groups (KIP-932) have come, for operators: it can be looked at, and while a group
// has no members it can be set.
#include "door/kafka/share_offsets.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "door/kafka/epochs.h"
#include "door/kafka/forwarder.h"
#include "door/kafka/heartbeats.h"
#include "node/kind/queues.h"

namespace coterie::door::kafka {

using node::Queues;
using runtime::Task;

namespace {

/// What its coordinator knows of a share group. Errors: kGroupIdNotFound, it is none; for
/// `changes`, kNonEmptyGroup.
Task<Coordinator::Answer<Coordinator::View>> FindGroup(Call* call, std::string group,
                                                       bool changes) {
  const KafkaError refused = call->CheckGroup(group);
  if (refused != KafkaError::kNone) co_return std::unexpected(refused);
  auto view = co_await DescribeGroup(*call, group);
  if (!view) co_return std::unexpected(view.error());
  if (!view->consumers.together()) co_return std::unexpected(KafkaError::kGroupIdNotFound);
  if (changes && !view->consumers.empty()) co_return std::unexpected(KafkaError::kNonEmptyGroup);
  co_return std::move(*view);
}

/// Why nothing is told of that topic, or done to it.
KafkaError CheckTopic(const Call& call, std::string_view topic) {
  if (!call.May(acl::kReadTopic, topic)) return KafkaError::kTopicAuthorizationFailed;
  return call.door.streams.Find(topic) == nullptr ? KafkaError::kUnknownTopicOrPartition
                                                  : KafkaError::kNone;
}

Uuid IdOf(const Call& call, std::string_view topic) {
  const node::StreamInfo* const stream = call.door.streams.Find(topic);
  return stream == nullptr ? Uuid() : stream->id;
}

KafkaError ErrorOfMove(const Status& moved) {
  if (moved) return KafkaError::kNone;
  if (moved.error().code == ErrorCode::kUnimplemented) return KafkaError::kInvalidRequest;
  if (moved.error().code == ErrorCode::kNoStream) return KafkaError::kUnknownTopicOrPartition;
  return CoordinatorErrorOf(moved.error());
}

/// Creates the share group if there is no group of that name, as Kafka does, so that its start can
/// be set before its first member joins. The group lists the request's topics from then on.
Task<KafkaError> PrepareAlter(Call* call, const AlterShareGroupOffsetsRequest* request) {
  const std::string group(request->group_id);
  const KafkaError refused = call->CheckGroup(group);
  if (refused != KafkaError::kNone) co_return refused;
  const auto view = co_await DescribeGroup(*call, group);
  if (!view) co_return view.error();
  if (!view->consumers.together() && view->state != "Dead") co_return KafkaError::kGroupIdNotFound;
  std::map<std::string, Consumers::Topic> topics;
  for (const auto& topic : request->topics) {
    if (CheckTopic(*call, topic.topic_name) != KafkaError::kNone) continue;
    topics.emplace(topic.topic_name, TopicOf(*call, topic.topic_name).value_or(Consumers::Topic()));
  }
  co_return co_await call->door.coordinator.AddSharedTopics(group, std::move(topics));
}

using DescribedTopic = DescribeShareGroupOffsetsResponse::DescribeShareGroupOffsetsResponseTopic;

/// `wanted` null: all partitions.
Task<DescribedTopic> Describe(Call* call, std::string group, std::string topic,
                              const std::vector<std::int32_t>* wanted) {
  DescribedTopic described{.topic_name = topic, .topic_id = IdOf(*call, topic)};
  KafkaError error = CheckTopic(*call, topic);
  std::vector<Queues::State::Part> parts;
  if (error == KafkaError::kNone) {
    auto all = co_await call->door.options.queues->All(topic, call->Until(), group);
    if (all) {
      const auto own = std::ranges::find(*all, group, &Queues::State::name);
      if (own != all->end()) parts = std::move(own->parts);
    } else {
      error = CoordinatorErrorOf(all.error());
    }
  }
  std::vector<std::int32_t> numbers;
  for (std::size_t i = 0; i < parts.size(); ++i) numbers.push_back(static_cast<std::int32_t>(i));
  const std::size_t count = wanted == nullptr ? numbers.size() : wanted->size();
  if (!call->Reserve(sizeof described + topic.size() + count * sizeof described.partitions.front()))
    co_return described;
  for (const std::int32_t number : wanted == nullptr ? numbers : *wanted) {
    auto& partition = described.partitions.emplace_back();
    partition.partition_index = number;
    partition.start_offset = -1;
    KafkaError own = error;
    const auto place = static_cast<std::size_t>(number);
    if (own == KafkaError::kNone && place >= parts.size())
      own = KafkaError::kUnknownTopicOrPartition;
    partition.error_code = call->Tell(own);
    if (own != KafkaError::kNone) continue;
    partition.start_offset = parts[place].first;
    partition.lag = parts[place].left;
    partition.leader_epoch =
        EpochOf(call->door.streams.PlaceOf({topic, static_cast<std::uint32_t>(number)}).epoch);
  }
  co_return described;
}

}  // namespace

/// Of all topics that there is something to say of those are told of that its members read last.
Task<DescribeShareGroupOffsetsResponse> Handle(Call* call,
                                               DescribeShareGroupOffsetsRequest request) {
  DescribeShareGroupOffsetsResponse response;
  for (const auto& asked : request.groups) {
    const std::string name(asked.group_id);
    auto& group = response.groups.emplace_back();
    group.group_id = name;
    const auto view = co_await FindGroup(call, name, /*changes=*/false);
    if (!view) {
      group.error_code = call->Tell(view.error());
      group.error_message = NameOf(view.error());
      continue;
    }
    if (asked.topics) {
      for (const auto& topic : *asked.topics) {
        DescribedTopic described =
            co_await Describe(call, name, std::string(topic.topic_name), &topic.partitions);
        if (call->overflows) co_return response;
        group.topics.push_back(std::move(described));
      }
      continue;
    }
    for (const std::string_view topic : view->consumers.topics()) {
      if (CheckTopic(*call, topic) != KafkaError::kNone) continue;
      DescribedTopic described = co_await Describe(call, name, std::string(topic), nullptr);
      if (call->overflows) co_return response;
      group.topics.push_back(std::move(described));
    }
  }
  co_return response;
}

Task<AlterShareGroupOffsetsResponse> Handle(Call* call, AlterShareGroupOffsetsRequest request) {
  AlterShareGroupOffsetsResponse response;
  const std::string group(request.group_id);
  const KafkaError refused = co_await PrepareAlter(call, &request);
  if (refused != KafkaError::kNone) {
    response.error_code = call->Tell(refused);
    response.error_message = NameOf(refused);
    co_return response;
  }
  for (const auto& topic : request.topics) {
    const std::string name(topic.topic_name);
    auto& answered = response.responses.emplace_back(name, IdOf(*call, name));
    for (const auto& partition : topic.partitions) {
      KafkaError error = CheckTopic(*call, name);
      if (error == KafkaError::kNone && partition.start_offset < 0)
        error = KafkaError::kInvalidRequest;
      if (error == KafkaError::kNone) {
        const Status moved = co_await call->door.options.queues->Move(
            {name, group}, static_cast<std::uint32_t>(partition.partition_index),
            partition.start_offset, call->Until());
        error = ErrorOfMove(moved);
      }
      answered.partitions.push_back({partition.partition_index, call->Tell(error)});
    }
  }
  co_return response;
}

namespace {

Task<KafkaError> Forget(Call* call, std::string group, std::string topic) {
  const node::StreamInfo* const stream = call->door.streams.Find(topic);
  const std::uint32_t partitions = stream == nullptr ? 0 : stream->partitions;
  for (std::uint32_t number = 0; number < partitions; ++number) {
    const Status moved =
        co_await call->door.options.queues->Move({topic, group}, number, -1, call->Until());
    if (!moved) co_return ErrorOfMove(moved);
  }
  co_return KafkaError::kNone;
}

}  // namespace

Task<KafkaError> ForgetShares(Call* call, std::string group) {
  const auto view = co_await FindGroup(call, group, /*changes=*/true);
  if (!view) co_return KafkaError::kNone;
  for (const std::string_view topic : view->consumers.topics()) {
    const KafkaError error = co_await Forget(call, group, std::string(topic));
    // Where a queue cannot be moved it stays.
    if (error != KafkaError::kNone && error != KafkaError::kInvalidRequest) co_return error;
  }
  co_return KafkaError::kNone;
}

Task<DeleteShareGroupOffsetsResponse> Handle(Call* call, DeleteShareGroupOffsetsRequest request) {
  DeleteShareGroupOffsetsResponse response;
  const std::string group(request.group_id);
  const auto view = co_await FindGroup(call, group, /*changes=*/true);
  if (!view) {
    response.error_code = call->Tell(view.error());
    response.error_message = NameOf(view.error());
    co_return response;
  }
  for (const auto& topic : request.topics) {
    const std::string name(topic.topic_name);
    KafkaError error = CheckTopic(*call, name);
    if (error == KafkaError::kNone) error = co_await Forget(call, group, name);
    response.responses.push_back({name, IdOf(*call, name), call->Tell(error)});
  }
  co_return response;
}

}  // namespace coterie::door::kafka
