#pragma once

// For this room's tests: a door on streams in memory, in a world without a network.

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "door/kafka/kafka_door.h"
#include "door/kafka/protocol/errors.h"
#include "door/kafka/testing/kafka_client.h"
#include "door/kafka/testing/memory_queues.h"
#include "door/kafka/testing/memory_streams.h"
#include "model/streams/records.h"
#include "node/kind/stream_admin.h"

namespace coterie::door::kafka {

/// Knows who lags once it has been asked to find out.
struct FakeLag final : node::StreamLag {
  runtime::Task<void> RefreshLag(Instant) override {
    reported = lagging;
    co_return;
  }
  std::vector<NodeId> LaggingOf(const node::StreamPartition&) const override { return reported; }

  std::vector<NodeId> lagging;
  std::vector<NodeId> reported;
};

class DoorTest : public testing::Test {
 protected:
  static constexpr std::uint16_t kPort = 9092;

  void Start(KafkaDoorLimits limits = {}, node::AccessControl* access = nullptr) {
    KafkaDoorOptions options{
        .streams = &streams, .queues = &queues, .self = NodeId(1), .cluster_id = "c0"};
    options.brokers = [this] { return brokers; };
    options.access = access;
    options.lag = &lag;
    options.limits = limits;
    door = std::make_unique<KafkaDoor>(world, std::move(options));
    door->acceptor().Serve(*world.network().Listen({"10.0.0.1", kPort}));
  }
  KafkaClient Connect() { return KafkaClient(world, {"10.0.0.1", kPort}); }

  static std::string Batch(const std::vector<std::string_view>& values,
                           streams::Writer writer = {}) {
    std::vector<streams::NewRecord> records;
    for (const std::string_view value : values) records.push_back({.value = value});
    return streams::MakeBatch(records, writer);
  }
  /// One batch for one partition; `batch` outlives the request.
  static ProduceRequest Produce(std::string_view topic, const std::string& batch,
                                std::int16_t acks = -1, std::int32_t partition = 0) {
    ProduceRequest request{.acks = acks, .timeout_ms = 5000};
    request.topic_data.push_back({topic, {{partition, batch}}});
    return request;
  }
  static FetchRequest Fetch(std::string_view topic, std::int64_t from, std::int32_t wait_ms = 0) {
    FetchRequest request{.max_wait_ms = wait_ms, .min_bytes = 1, .max_bytes = 1 << 20};
    FetchRequest::FetchPartition partition{.fetch_offset = from, .partition_max_bytes = 1 << 20};
    request.topics.push_back({.topic = topic, .partitions = {partition}});
    return request;
  }
  /// The values in an answer's only partition, or its error.
  static std::string ValuesOf(const std::optional<FetchResponse>& response) {
    if (!response) return "(none)";
    if (response->error_code != 0) return std::string(NameOf(KafkaError(response->error_code)));
    const auto& partition = response->responses.at(0).partitions.at(0);
    if (partition.error_code != 0) return std::string(NameOf(KafkaError(partition.error_code)));
    std::string values;
    for (std::string_view left = partition.records.inline_bytes(); !left.empty();) {
      const auto head = streams::ReadHead(left);
      if (!head) return "(damaged)";
      streams::RecordReader records(left);
      while (const auto record = records.Next()) values.append(*record->value) += ' ';
      left.remove_prefix(head->bytes);
    }
    return values;
  }
  static std::string ErrorOf(const std::optional<ProduceResponse>& response) {
    if (!response) return "(none)";
    return std::string(
        NameOf(KafkaError(response->responses.at(0).partition_responses.at(0).error_code)));
  }

  std::vector<Broker> brokers{{1, "10.0.0.1", kPort, "a"}, {2, "10.0.0.2", kPort, ""}};
  net::test::TestWorld world;
  MemoryStreams streams{world, NodeId(1)};
  MemoryQueues queues{world, streams};
  FakeLag lag;
  std::unique_ptr<KafkaDoor> door;
};

}  // namespace coterie::door::kafka
