// What is served, by whom, and what is not.
#include <algorithm>
#include <numeric>
#include <utility>

#include "base/text.h"
#include "door/kafka/call.h"
#include "door/kafka/leaders.h"
#include "door/kafka/protocol/apis.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {

/// librdkafka's bindings give its version as their own, or after "rdkafka-".
LibrdkafkaVersion LibrdkafkaOf(std::string_view name, std::string_view version) {
  constexpr std::string_view kInBinding = "rdkafka-";
  if (const std::size_t at = version.find(kInBinding); at != std::string_view::npos) {
    version.remove_prefix(at + kInBinding.size());
  } else if (name != "librdkafka" && !name.starts_with("confluent-kafka")) {
    return {};
  }
  const auto number = [&version] {
    return text::ParseUnsigned(text::Cut(version, '.')).value_or(0);
  };
  return {number(), number()};
}

}  // namespace

Task<ApiVersionsResponse> Handle(Call* call, ApiVersionsRequest request) {
  ApiVersionsResponse response;
  call->client.librdkafka =
      LibrdkafkaOf(request.client_software_name, request.client_software_version);
  for (const ApiInfo& api : kApis) {
    // librdkafka takes a node without version 0 of Produce for one that knows no compression
    // (KAFKA-18659). It never asks in that version.
    const bool produces = Api(api.key) == Api::kProduce;
    response.api_keys.push_back({api.key, produces ? std::int16_t{0} : api.oldest, api.newest});
  }
  response.error_code = call->Tell(KafkaError::kNone);
  co_return response;
}

Task<DescribeClusterResponse> Handle(Call* call, DescribeClusterRequest request) {
  constexpr std::int8_t kBrokers = 1;
  DescribeClusterResponse response;
  response.cluster_id = call->door.options.cluster_id;
  response.endpoint_type = request.endpoint_type;
  if (request.endpoint_type != kBrokers) {
    response.error_code = call->Tell(KafkaError::kInvalidRequest);
    response.error_message = "There are no controllers beside the nodes.";
    co_return response;
  }
  response.controller_id = static_cast<std::int32_t>(call->door.options.self.value);
  for (const Broker& broker : ReachedBrokers(call->door)) {
    response.brokers.push_back({broker.id, broker.host, broker.port,
                                broker.rack.empty() ? std::nullopt : std::optional(broker.rack)});
  }
  if (request.include_cluster_authorized_operations)
    response.cluster_authorized_operations = call->ClusterOperations();
  co_return response;
}

/// How much this node has of the topics. Its log directory is where it has everything.
Task<DescribeLogDirsResponse> Handle(Call* call, DescribeLogDirsRequest request) {
  using Topic = DescribeLogDirsResponse::DescribeLogDirsTopic;
  constexpr std::size_t kTopicsOfTurn = 128;
  node::Streams& streams = call->door.streams;
  DescribeLogDirsResponse response;
  auto& directory = response.results.emplace_back();
  directory.log_dir = call->door.options.data_dir;
  std::vector<std::string> names;
  if (request.topics) {
    for (const auto& wanted : *request.topics) names.emplace_back(wanted.topic);
  } else {
    for (node::StreamInfo& stream : streams.All()) names.push_back(std::move(stream.name));
  }
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (i % kTopicsOfTurn == kTopicsOfTurn - 1)
      co_await runtime::Yield(call->door.world.executor());
    const node::StreamInfo* const stream = streams.Find(names[i]);
    if (stream == nullptr || call->OperationsOn(names[i]) == 0) continue;
    Topic topic{.name = names[i]};
    std::vector<std::int32_t> numbers(request.topics ? 0 : stream->partitions);
    std::iota(numbers.begin(), numbers.end(), 0);
    if (request.topics) numbers = std::move((*request.topics)[i].partitions);
    std::ranges::sort(numbers);
    numbers.erase(std::ranges::unique(numbers).begin(), numbers.end());
    if (!call->Reserve(numbers.size() * sizeof(topic.partitions.front()))) co_return response;
    for (const std::int32_t index : numbers) {
      const auto bytes =
          co_await streams.BytesOf({names[i], static_cast<std::uint32_t>(index)}, call->Until());
      if (bytes) topic.partitions.push_back({index, static_cast<std::int64_t>(*bytes)});
    }
    if (!topic.partitions.empty()) directory.topics.push_back(std::move(topic));
  }
  co_return response;
}

// ---- Kafka's own lists of who may do what: users and grants are the cluster's (`coterie auth`)

}  // namespace coterie::door::kafka
