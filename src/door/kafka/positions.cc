// How far groups have come.
#include <algorithm>
#include <set>
#include <utility>

#include "door/kafka/call.h"
#include "door/kafka/forwarder.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {

std::int64_t NowMs(runtime::World& world) { return world.DateNow().latest_ns / 1'000'000; }

/// Why the position of that partition is not taken.
KafkaError CheckPosition(const Call& call, std::string_view topic, std::int32_t partition,
                         std::string_view metadata) {
  if (!call.May(acl::kReadTopic, topic)) return KafkaError::kTopicAuthorizationFailed;
  const node::StreamInfo* const stream = call.door.streams.Find(topic);
  if (stream == nullptr || partition < 0 ||
      static_cast<std::uint32_t>(partition) >= stream->partitions)
    return KafkaError::kUnknownTopicOrPartition;
  return metadata.size() > kOffsetMetadataBytesMax ? KafkaError::kOffsetMetadataTooLarge
                                                   : KafkaError::kNone;
}

node::StreamPartition PartitionOf(std::string_view topic, std::int32_t number) {
  return {std::string(topic), static_cast<std::uint32_t>(number)};
}

}  // namespace

Task<OffsetCommitResponse> Handle(Call* call, OffsetCommitRequest request) {
  OffsetCommitResponse response;
  KafkaError all = call->CheckGroup(request.group_id);
  Coordinator::Positions positions;
  const std::int64_t now_ms = NowMs(call->door.world);
  for (const auto& topic : request.topics) {
    auto& answered = response.topics.emplace_back(std::string(topic.name));
    for (const auto& partition : topic.partitions) {
      const std::string_view metadata = partition.committed_metadata.value_or("");
      const KafkaError error =
          CheckPosition(*call, topic.name, partition.partition_index, metadata);
      answered.partitions.push_back({partition.partition_index, Code(error)});
      if (error != KafkaError::kNone) continue;
      // Clients take a negative offset for none, and -1 removes the stored one.
      positions[PartitionOf(topic.name, partition.partition_index)] = {
          std::max<std::int64_t>(partition.committed_offset, -1), partition.committed_leader_epoch,
          std::string(metadata), now_ms};
    }
  }
  if (all == KafkaError::kNone) {
    MemberName member{std::string(request.member_id), std::nullopt};
    if (request.group_instance_id) member.instance = *request.group_instance_id;
    all = co_await call->door.coordinator.Commit(std::string(request.group_id), std::move(member),
                                                 request.generation_id_or_member_epoch,
                                                 std::move(positions), call->Until());
  }
  for (auto& topic : response.topics) {
    for (auto& partition : topic.partitions) {
      const KafkaError own = KafkaError(partition.error_code);
      const bool yields = own == KafkaError::kNone ||
                          (own == KafkaError::kOffsetMetadataTooLarge && all != KafkaError::kNone);
      partition.error_code = call->Tell(yields ? all : own);
    }
  }
  co_return response;
}

namespace {

struct Wanted {
  std::string_view topic;
  const std::vector<std::int32_t>* partitions;
};

/// A partition's position, or what there is where none was committed.
template <class Partition>
Partition Shown(std::int32_t number, const node::Streams::Position* position) {
  if (position == nullptr)
    return {.partition_index = number, .committed_offset = -1, .metadata = ""};
  return {.partition_index = number,
          .committed_offset = position->offset,
          .committed_leader_epoch = position->epoch,
          .metadata = position->metadata};
}

/// `topics` of an answer, which has them in two forms; `wanted` null: all that were committed.
/// Incomplete if the call overflows.
template <class Topic, class Partition>
std::vector<Topic> TopicsOf(Call& call, const std::optional<std::vector<Wanted>>& wanted,
                            const Coordinator::Positions& positions) {
  std::vector<Topic> topics;
  if (!wanted) {
    for (const auto& [partition, position] : positions) {
      if (!call.May(acl::kDescribeTopic, partition.stream)) continue;
      if (!call.Reserve(sizeof(Partition) + partition.stream.size() + position.metadata.size()))
        break;
      if (topics.empty() || topics.back().name != partition.stream)
        topics.push_back({.name = partition.stream});
      topics.back().partitions.push_back(
          Shown<Partition>(static_cast<std::int32_t>(partition.number), &position));
    }
    return topics;
  }
  for (const Wanted& one : *wanted) {
    Topic& topic = topics.emplace_back();
    topic.name = one.topic;
    const bool allowed = call.May(acl::kDescribeTopic, one.topic);
    for (const std::int32_t number : *one.partitions) {
      const auto found = positions.find(PartitionOf(one.topic, number));
      const bool known = allowed && found != positions.end();
      if (known && !call.Reserve(sizeof(Partition) + found->second.metadata.size())) return topics;
      Partition& shown =
          topic.partitions.emplace_back(Shown<Partition>(number, known ? &found->second : nullptr));
      if (!allowed) shown.error_code = call.Tell(KafkaError::kTopicAuthorizationFailed);
    }
  }
  return topics;
}

template <class Topics>
std::optional<std::vector<Wanted>> WantedOf(const std::optional<std::vector<Topics>>& topics) {
  if (!topics) return std::nullopt;
  std::vector<Wanted> wanted;
  for (const Topics& topic : *topics) wanted.push_back({topic.name, &topic.partition_indexes});
  return wanted;
}

struct Known {
  Coordinator::Positions positions;
  /// Those that a transaction under way may move, if the client minds. Error: nobody can say.
  Transactions::Answer<std::set<node::StreamPartition>> undecided;
};

/// What is undecided is asked first: the positions of whatever ends meanwhile are read behind it.
Task<Coordinator::Answer<Known>> PositionsOf(Call* call, std::string_view group, bool stable) {
  const KafkaError refused = call->CheckGroup(group, acl::kDescribeGroup);
  if (refused != KafkaError::kNone) co_return std::unexpected(refused);
  Known known;
  if (stable) {
    known.undecided =
        co_await PendingPartitions(&call->door.streams, std::string(group), call->Until());
  }
  auto positions = co_await PositionsOfGroup(*call, group);
  if (!positions) co_return std::unexpected(positions.error());
  known.positions = std::move(*positions);
  co_return known;
}

/// Java's consumers look for their coordinator anew at this one error; at most others they throw.
std::int16_t TellReader(const Call& call, KafkaError error) {
  const bool is_theirs =
      error == KafkaError::kInvalidGroupId || error == KafkaError::kGroupAuthorizationFailed;
  return call.Tell(is_theirs ? error : KafkaError::kNotCoordinator);
}

/// Tells no position that a transaction under way may move.
template <class Topics>
void HoldBack(const Call& call, const Known& known, Topics& topics) {
  for (auto& topic : topics) {
    for (auto& partition : topic.partitions) {
      const bool told = known.undecided && !known.undecided->contains(
                                               PartitionOf(topic.name, partition.partition_index));
      if (told) continue;
      partition.committed_offset = -1;
      partition.error_code = call.Tell(KafkaError::kUnstableOffsetCommit);
    }
  }
}

using GroupRequest = OffsetFetchRequest::OffsetFetchRequestGroup;
using GroupTopic = OffsetFetchResponse::OffsetFetchResponseTopics;
using GroupPartition = OffsetFetchResponse::OffsetFetchResponsePartitions;

/// From version 10 on, topics have IDs instead of names.
std::vector<GroupTopic> TopicsById(Call& call, const GroupRequest& asked, const Known& known) {
  const node::Streams& streams = call.door.streams;
  if (!asked.topics) {
    auto topics = TopicsOf<GroupTopic, GroupPartition>(call, std::nullopt, known.positions);
    HoldBack(call, known, topics);
    std::erase_if(topics, [&](const GroupTopic& one) { return streams.Find(one.name) == nullptr; });
    for (GroupTopic& topic : topics) topic.topic_id = streams.Find(topic.name)->id;
    return topics;
  }
  std::vector<std::string> names;
  names.reserve(asked.topics->size());  // `wanted` has views of them
  std::vector<Wanted> wanted;
  for (const auto& topic : *asked.topics)
    wanted.push_back(
        {names.emplace_back(streams.NameOf(topic.topic_id)), &topic.partition_indexes});
  auto topics = TopicsOf<GroupTopic, GroupPartition>(call, wanted, known.positions);
  HoldBack(call, known, topics);
  for (std::size_t i = 0; i < topics.size(); ++i) {
    topics[i].topic_id = (*asked.topics)[i].topic_id;
    if (!names[i].empty()) continue;
    for (GroupPartition& partition : topics[i].partitions)
      partition.error_code = call.Tell(KafkaError::kUnknownTopicId);
  }
  return topics;
}

}  // namespace

Task<OffsetFetchResponse> Handle(Call* call, OffsetFetchRequest request) {
  using Response = OffsetFetchResponse;
  Response response;
  for (const auto& asked : request.groups) {
    if (call->overflows) co_return response;
    auto& group = response.groups.emplace_back();
    group.group_id = asked.group_id;
    const auto known = co_await PositionsOf(call, asked.group_id, request.require_stable);
    if (known && call->version >= 10) {
      group.topics = TopicsById(*call, asked, *known);
    } else if (known) {
      group.topics =
          TopicsOf<GroupTopic, GroupPartition>(*call, WantedOf(asked.topics), known->positions);
      HoldBack(*call, *known, group.topics);
    } else {
      group.error_code = TellReader(*call, known.error());
    }
  }
  if (call->version >= 8) co_return response;
  const auto known = co_await PositionsOf(call, request.group_id, request.require_stable);
  response.topics =
      TopicsOf<Response::OffsetFetchResponseTopic, Response::OffsetFetchResponsePartition>(
          *call, WantedOf(request.topics), known ? known->positions : Coordinator::Positions());
  if (known) {
    HoldBack(*call, *known, response.topics);
    co_return response;
  }
  response.error_code = TellReader(*call, known.error());
  for (auto& topic : response.topics) {  // the oldest versions have no other place for it
    for (auto& partition : topic.partitions) partition.error_code = response.error_code;
  }
  co_return response;
}

/// Topics that a live group's members have subscribed to keep their positions.
Task<OffsetDeleteResponse> Handle(Call* call, OffsetDeleteRequest request) {
  OffsetDeleteResponse response;
  KafkaError all = call->CheckGroup(request.group_id, acl::kDeleteGroup);
  std::set<std::string, std::less<>> subscribed;
  if (all == KafkaError::kNone) {
    const auto view = co_await DescribeGroup(*call, request.group_id);
    if (!view) {
      all = view.error();
    } else if (view->state == "Dead") {
      all = KafkaError::kGroupIdNotFound;
    } else if (!view->consumers.empty()) {
      for (const std::string_view topic : view->consumers.topics()) subscribed.emplace(topic);
    } else if (!view->members.empty() && view->protocol_type != "consumer") {
      all = KafkaError::kNonEmptyGroup;
    } else {
      for (const auto& member : view->members) {
        Reader in(member.metadata);
        std::int16_t version = 0;
        in.Take(version);
        ConsumerProtocolSubscription subscription;
        Read(in, std::clamp<int>(version, 0, 3), subscription);
        for (const std::string_view topic : subscription.topics) subscribed.emplace(topic);
      }
    }
  }
  if (all != KafkaError::kNone) {
    response.error_code = call->Tell(all);
    co_return response;
  }
  Coordinator::Positions removed;
  for (const auto& topic : request.topics) {
    auto& answered = response.topics.emplace_back(std::string(topic.name));
    for (const auto& partition : topic.partitions) {
      KafkaError error = CheckPosition(*call, topic.name, partition.partition_index, "");
      if (error == KafkaError::kNone && subscribed.contains(topic.name))
        error = KafkaError::kGroupSubscribedToTopic;
      answered.partitions.push_back({partition.partition_index, call->Tell(error)});
      if (error == KafkaError::kNone)
        removed[PartitionOf(topic.name, partition.partition_index)] = {};
    }
  }
  if (removed.empty()) co_return response;
  const KafkaError error = co_await CommitOffsets(
      &call->door.streams, std::string(request.group_id), std::move(removed), call->Until());
  if (error != KafkaError::kNone) response.error_code = call->Tell(error);
  co_return response;
}

}  // namespace coterie::door::kafka
