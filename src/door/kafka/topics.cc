// Topics are made, changed and removed by their names.
#include <algorithm>
#include <set>
#include <utility>

#include "door/kafka/call.h"
#include "door/kafka/topics.h"
#include "model/streams/settings.h"
#include "runtime/at_once.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {

constexpr std::int32_t kPartitionsMax = 10'000;
/// Topics of one request that are made, or changed, at a time: they share the log's writes.
constexpr std::size_t kAtOnce = 256;
/// Where a setting comes from.
constexpr std::int8_t kSetForTopic = 1;
constexpr std::int8_t kDefault = 5;

struct Refusal {
  KafkaError error = KafkaError::kNone;
  std::string why{};
};

Refusal CheckNew(const Call& call, const CreateTopicsRequest::CreatableTopic& topic,
                 const node::StreamInfo& wanted) {
  if (!IsTopicName(topic.name))
    return {KafkaError::kInvalidTopic, "Names are letters, digits, '.', '_' and '-', 249 at most."};
  if (!call.May(acl::kCreateTopic, topic.name)) return {KafkaError::kTopicAuthorizationFailed};
  if (call.door.streams.Find(topic.name) != nullptr)
    return {KafkaError::kTopicAlreadyExists, "There is a topic of that name."};
  if (!topic.assignments.empty())
    return {KafkaError::kInvalidReplicaAssignment, "The cluster itself places partitions."};
  if (topic.num_partitions == 0 || topic.num_partitions < -1 ||
      topic.num_partitions > kPartitionsMax)
    return {KafkaError::kInvalidPartitions, "1 to 10000 partitions."};
  const auto brokers = static_cast<std::int16_t>(call.door.options.brokers().size());
  if (topic.replication_factor == 0 || topic.replication_factor < -1 ||
      topic.replication_factor > brokers)
    return {KafkaError::kInvalidReplicationFactor,
            "The replication factor must be between 1 and the number of nodes."};
  Status settings = streams::CheckSettings(wanted.settings);
  for (const auto& config : topic.configs) {
    if (settings) settings = CheckNotEmpty(config.name, config.value);
  }
  if (!settings) return {KafkaError::kInvalidConfig, settings.error().message};
  const std::string letters = streams::QueueLimitsOf(wanted.settings).dead_letters;
  if (!letters.empty() && !call.May(acl::kWriteTopic, letters))
    return {KafkaError::kTopicAuthorizationFailed};
  return {};
}

KafkaError CheckDeletion(const Call& call, std::string_view topic,
                         const DeleteRecordsRequest::DeleteRecordsPartition& partition) {
  const node::StreamInfo* const stream = call.door.streams.Find(topic);
  if (stream == nullptr ||
      static_cast<std::uint32_t>(partition.partition_index) >= stream->partitions)
    return KafkaError::kUnknownTopicOrPartition;
  if (!streams::LimitsOf(stream->settings).deletes) return KafkaError::kPolicyViolation;
  // Only -1 stands for the end.
  return partition.offset < -1 ? KafkaError::kOffsetOutOfRange : KafkaError::kNone;
}

/// What came of it, with all that was set and all that was not.
void Show(const Call& call, const node::StreamInfo& stream,
          CreateTopicsResponse::CreatableTopicResult& answer) {
  answer.topic_id = stream.id;
  answer.num_partitions = static_cast<std::int32_t>(stream.partitions);
  const auto replicas = call.door.streams.PlaceOf({stream.name, 0}).replicas.size();
  if (replicas > 0) answer.replication_factor = static_cast<std::int16_t>(replicas);
  answer.configs.emplace();
  for (const streams::SettingInfo& setting : streams::AllSettings()) {
    const auto set = stream.settings.find(std::string(setting.name));
    const bool is_set = set != stream.settings.end();
    if (!is_set && setting.unlisted) continue;
    answer.configs->push_back({std::string(setting.name),
                               is_set ? set->second : std::string(setting.value),
                               /*read_only=*/false, is_set ? kSetForTopic : kDefault,
                               /*is_sensitive=*/false});
  }
}

}  // namespace

Task<CreateTopicsResponse> Handle(Call* call, CreateTopicsRequest request) {
  CreateTopicsResponse response;
  constexpr std::size_t kSettingBytes = 100;  // the response lists all settings of each topic
  if (!call->Reserve(request.topics.size() * streams::AllSettings().size() * kSettingBytes))
    co_return response;
  const Instant deadline = call->Until(request.timeout_ms);
  std::set<std::string_view> names;
  std::set<std::string_view> twice;
  for (const auto& topic : request.topics) {
    if (!names.insert(topic.name).second) twice.insert(topic.name);
  }
  const auto exists = [call](std::string_view name) {
    return call->door.streams.Find(name) != nullptr;
  };
  if (std::ranges::any_of(names, exists)) co_await call->CatchUp();  // it may just be deleted
  response.topics.resize(request.topics.size());
  const auto make = [&](std::size_t i) -> Task<void> {
    const auto& topic = request.topics[i];
    auto& answer = response.topics[i];
    answer.name = topic.name;
    node::StreamInfo wanted = call->door.options.defaults->NewTopic(topic.name);
    if (topic.num_partitions > 0)
      wanted.partitions = static_cast<std::uint32_t>(topic.num_partitions);
    for (const auto& config : topic.configs)
      if (config.value) wanted.settings[std::string(config.name)] = *config.value;
    Refusal refusal = CheckNew(*call, topic, wanted);
    if (twice.contains(topic.name)) refusal = {KafkaError::kInvalidRequest, "named twice"};
    if (refusal.error == KafkaError::kNone && !request.validate_only) {
      const auto made = co_await call->door.streams.Create(wanted, "", deadline);
      if (made) {
        wanted.id = made->id;  // the response repeats the settings as they were sent
      } else {
        refusal = {ErrorOf(made.error()), made.error().message};
      }
    }
    answer.error_code = call->Tell(refusal.error);
    call->Note("create topic", topic.name, answer.error_code);
    if (refusal.error == KafkaError::kNone) {
      Show(*call, wanted, answer);
    } else if (!refusal.why.empty()) {
      answer.error_message = std::move(refusal.why);
    }
  };
  co_await runtime::ForEachAtOnce(&call->door.world.executor(), request.topics.size(), kAtOnce,
                                  &make);
  co_return response;
}

Task<DeleteTopicsResponse> Handle(Call* call, DeleteTopicsRequest request) {
  DeleteTopicsResponse response;
  const Instant deadline = call->Until(request.timeout_ms);
  for (const std::string_view name : request.topic_names) request.topics.push_back({.name = name});
  response.responses.resize(request.topics.size());
  const auto remove = [&](std::size_t i) -> Task<void> {
    const auto& topic = request.topics[i];
    auto& answer = response.responses[i];
    answer.topic_id = topic.topic_id;
    std::string name =
        topic.name ? std::string(*topic.name) : call->door.streams.NameOf(topic.topic_id);
    KafkaError error = KafkaError::kNone;
    const node::StreamInfo* const stream = call->door.streams.Find(name);
    if (name.empty()) {
      error = topic.name ? KafkaError::kUnknownTopicOrPartition : KafkaError::kUnknownTopicId;
    } else if (!call->May(acl::kDeleteTopic, name)) {
      error = KafkaError::kTopicAuthorizationFailed;
    } else {
      if (stream != nullptr) answer.topic_id = stream->id;
      const Status removed = co_await call->door.streams.Remove(name, deadline);
      if (!removed) {
        error = ErrorOf(removed.error());
        answer.error_message = removed.error().message;
      }
    }
    answer.error_code = call->Tell(error);
    call->Note("delete topic", name, answer.error_code);
    if (topic.name || !name.empty()) answer.name = std::move(name);
  };
  co_await runtime::ForEachAtOnce(&call->door.world.executor(), request.topics.size(), kAtOnce,
                                  &remove);
  co_return response;
}

Task<CreatePartitionsResponse> Handle(Call* call, CreatePartitionsRequest request) {
  CreatePartitionsResponse response;
  const Instant deadline = call->Until(request.timeout_ms);
  response.results.resize(request.topics.size());
  const auto change = [&](std::size_t i) -> Task<void> {
    const auto& topic = request.topics[i];
    const node::StreamInfo* const stream = call->door.streams.Find(topic.name);
    Refusal refusal;
    if (!call->May(acl::kAlterTopic, topic.name)) {
      refusal = {KafkaError::kTopicAuthorizationFailed};
    } else if (stream == nullptr) {
      refusal = {KafkaError::kUnknownTopicOrPartition};
    } else if (topic.assignments && !topic.assignments->empty()) {
      refusal = {KafkaError::kInvalidReplicaAssignment, "The cluster itself places partitions."};
    } else if (topic.count <= static_cast<std::int32_t>(stream->partitions) ||
               topic.count > kPartitionsMax) {
      refusal = {KafkaError::kInvalidPartitions, "More than there are, and 10000 at most."};
    } else if (!request.validate_only) {
      const Status changed = co_await call->door.streams.Change(
          {.name = std::string(topic.name), .partitions = static_cast<std::uint32_t>(topic.count)},
          deadline);
      if (!changed) refusal = {ErrorOf(changed.error()), changed.error().message};
    }
    auto& answer = response.results[i];
    answer.name = topic.name;
    answer.error_code = call->Tell(refusal.error);
    call->Note("create partitions", topic.name, answer.error_code);
    if (!refusal.why.empty()) answer.error_message = std::move(refusal.why);
  };
  co_await runtime::ForEachAtOnce(&call->door.world.executor(), request.topics.size(), kAtOnce,
                                  &change);
  co_return response;
}

Task<DeleteRecordsResponse> Handle(Call* call, DeleteRecordsRequest request) {
  DeleteRecordsResponse response;
  const Instant deadline = call->Until(request.timeout_ms);
  for (const auto& topic : request.topics) {
    auto& answered = response.topics.emplace_back(std::string(topic.name));
    const bool allowed = call->May(acl::kDeleteTopic, topic.name);
    for (const auto& partition : topic.partitions) {
      auto& answer = answered.partitions.emplace_back(partition.partition_index, std::int64_t{-1});
      const KafkaError error = allowed ? CheckDeletion(*call, topic.name, partition)
                                       : KafkaError::kTopicAuthorizationFailed;
      if (error != KafkaError::kNone) {
        answer.error_code = call->Tell(error);
        continue;
      }
      const auto start = co_await call->door.streams.Trim(
          {std::string(topic.name), static_cast<std::uint32_t>(partition.partition_index)},
          partition.offset, deadline);
      if (start) {
        answer.low_watermark = *start;
      } else {
        answer.error_code = call->Tell(start.error());
      }
    }
    call->Note("delete records", topic.name,
               allowed ? 0 : Code(KafkaError::kTopicAuthorizationFailed));
  }
  co_return response;
}

}  // namespace coterie::door::kafka
