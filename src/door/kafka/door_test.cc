// What clients of the door see, request by request.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "door/kafka/protocol/apis.h"
#include "door/kafka/testing/door_fixture.h"
#include "runtime/memory_budget.h"

namespace coterie::door::kafka {
namespace {

// Each version has its own encoding, and the same meaning. Kafka makes a topic when it is asked
// for.
TEST_F(DoorTest, StoresRecordsAndGivesThemBack) {
  Start();
  KafkaClient client = Connect();
  MetadataRequest wanted;
  wanted.topics.emplace().push_back({.name = "t"});
  const auto metadata = client.Ask(9, wanted);
  ASSERT_TRUE(metadata);
  EXPECT_EQ(metadata->brokers.size(), 2u);
  EXPECT_EQ(metadata->topics.at(0).partitions.at(0).leader_id, 1);
  std::string all;
  for (int version = 3; version <= 10; ++version) {
    const std::string value = "v" + std::to_string(version);
    const auto produced = client.Ask(version, Produce("t", Batch({value, "x"}), version % 2 - 1));
    if (version % 2 == 1) {
      EXPECT_FALSE(produced);  // acks=0: no answer
      client.Skip(1);
    } else {
      ASSERT_TRUE(produced);
      const auto& answer = produced->responses.at(0).partition_responses.at(0);
      EXPECT_EQ(answer.error_code, 0);
      EXPECT_EQ(answer.base_offset, 2 * (version - 3));
    }
    all += value + " x ";
  }
  for (int version = 4; version <= 16; ++version) {
    FetchRequest request = Fetch("t", 0);
    request.topics[0].topic_id = streams.Find("t")->id;
    const auto fetched = client.Ask(version, request);
    EXPECT_EQ(ValuesOf(fetched), all) << version;
    EXPECT_EQ(fetched->responses[0].partitions[0].high_watermark, 16);
  }
}

// Several requests may be under way; their answers keep their order, and so do their records.
TEST_F(DoorTest, KeepsTheOrderOfWhatIsUnderWay) {
  Start();
  KafkaClient client = Connect();
  client.Ask(2, CreateTopicsRequest{
                    .topics = {{.name = "t", .num_partitions = 1, .replication_factor = 1}}});
  streams.takes = 50ms;
  std::string all;
  for (int i = 0; i < 20; ++i) {
    client.Tell(7, Produce("t", Batch({std::to_string(i)})));
    all += std::to_string(i) + " ";
  }
  client.Tell(11, Fetch("t", 0));  // behind them
  client.Run(150ms);               // sixteen together, then four
  for (int i = 0; i < 20; ++i) {
    const auto answer = client.Take<ProduceRequest>(7);
    ASSERT_TRUE(answer) << i;
    EXPECT_EQ(answer->responses[0].partition_responses[0].base_offset, i);
  }
  EXPECT_EQ(ValuesOf(client.Take<FetchRequest>(11)), all);
}

// A fetch waits for records, costs nothing while it does, and ends with its time.
TEST_F(DoorTest, FetchesWait) {
  Start();
  KafkaClient reader = Connect(), writer = Connect();
  writer.Ask(2, CreateTopicsRequest{
                    .topics = {{.name = "t", .num_partitions = 1, .replication_factor = 1}}});
  reader.Tell(11, Fetch("t", 0, 1000));
  reader.Run(900ms);
  EXPECT_FALSE(reader.Take<FetchRequest>(11));
  writer.Ask(7, Produce("t", Batch({"a"})));
  EXPECT_EQ(ValuesOf(reader.Take<FetchRequest>(11)), "a ");
  reader.Tell(11, Fetch("t", 1, 1000));
  reader.Run(1001ms);
  const auto none = reader.Take<FetchRequest>(11);
  EXPECT_EQ(ValuesOf(none), "");
  EXPECT_EQ(none->responses[0].partitions[0].high_watermark, 1);
}

// Else all that is there would be read anew for each batch that comes.
TEST_F(DoorTest, WhoWantsMuchGetsItByFewLooks) {
  Start();
  KafkaClient reader = Connect(), writer = Connect();
  writer.Ask(2, CreateTopicsRequest{
                    .topics = {{.name = "t", .num_partitions = 1, .replication_factor = 1}}});
  FetchRequest request = Fetch("t", 0, 1000);
  request.min_bytes = 1 << 20;
  reader.Tell(11, request);
  for (int i = 0; i < 500; ++i) {
    writer.Tell(7, Produce("t", Batch({"a"})));
    writer.Run(1ms);
  }
  EXPECT_LT(streams.fetches, 150);
  reader.Run(501ms);
  EXPECT_TRUE(ValuesOf(reader.Take<FetchRequest>(11)).starts_with("a a a "));
}

TEST_F(DoorTest, SaysWhatIsWrongWithABatch) {
  Start();
  KafkaClient client = Connect();
  client.Ask(2, CreateTopicsRequest{
                    .topics = {{.name = "t", .num_partitions = 1, .replication_factor = 1}}});
  std::string flipped = Batch({"a"});
  flipped.back() ^= 1;
  EXPECT_EQ(ErrorOf(client.Ask(7, Produce("t", flipped))), "CORRUPT_MESSAGE");
  EXPECT_EQ(ErrorOf(client.Ask(7, Produce("t", Batch({"a"}) + Batch({"b"})))), "INVALID_RECORD");
  EXPECT_EQ(ErrorOf(client.Ask(7, Produce("t", "old"))), "CORRUPT_MESSAGE");
  EXPECT_EQ(ErrorOf(client.Ask(7, Produce("t", Batch({"a"}, {.attributes = 1})))),
            "INVALID_RECORD");  // it is no gzip
  EXPECT_EQ(ErrorOf(client.Ask(6, Produce("t", Batch({"a"}, {.attributes = 4})))),
            "UNSUPPORTED_COMPRESSION_TYPE");  // zstd, for clients that cannot know it
  EXPECT_EQ(ErrorOf(client.Ask(7, Produce("none", Batch({"a"})))), "UNKNOWN_TOPIC_OR_PARTITION");
  EXPECT_EQ(ErrorOf(client.Ask(7, Produce("t", Batch({"a"}), -1, 7))),
            "UNKNOWN_TOPIC_OR_PARTITION");
  EXPECT_EQ(ErrorOf(client.Ask(7, Produce("t", Batch({"a"}), 2))), "INVALID_REQUIRED_ACKS");
  EXPECT_EQ(ValuesOf(client.Ask(11, Fetch("t", 0))), "");
  // Who wants no answer is told by the end of the connection.
  client.Ask(7, Produce("t", flipped, 0));
  EXPECT_TRUE(client.closed());
}

// An old client finds the new leader by the error, a newer one by the answer itself.
TEST_F(DoorTest, NamesTheLeader) {
  Start();
  KafkaClient client = Connect();
  client.Ask(2, CreateTopicsRequest{
                    .topics = {{.name = "t", .num_partitions = 1, .replication_factor = 1}}});
  streams.SetPlace({NodeId(2), Term(9), {NodeId(1), NodeId(2)}});
  streams.fails = Error{ErrorCode::kNotLeader, Outcome::kNotApplied, "n2"};
  const auto answer = client.Ask(10, Produce("t", Batch({"a"})));
  EXPECT_EQ(ErrorOf(answer), "NOT_LEADER_OR_FOLLOWER");
  EXPECT_EQ(answer->responses[0].partition_responses[0].current_leader.leader_id, 2);
  EXPECT_EQ(answer->node_endpoints.at(1).host, "10.0.0.2");
  EXPECT_EQ(ValuesOf(client.Ask(11, Fetch("t", 0, 1000))), "NOT_LEADER_OR_FOLLOWER");
}

TEST_F(DoorTest, AnswersUnknownVersionsAsKafkaDoes) {
  Start();
  {
    KafkaClient client = Connect();
    client.Tell(99, ApiVersionsRequest{});
    client.Run();
    const auto answer = client.Take<ApiVersionsRequest>(0);
    ASSERT_TRUE(answer);
    EXPECT_EQ(answer->error_code, Code(KafkaError::kUnsupportedVersion));
    EXPECT_EQ(answer->api_keys.at(0).max_version, 3);
    const auto served = client.Ask(3, ApiVersionsRequest{});
    ASSERT_TRUE(served);
    EXPECT_EQ(served->api_keys.size(), std::size(kApis));
    EXPECT_EQ(served->api_keys[0].min_version, 0);  // or librdkafka compresses nothing
  }
  for (const auto& [key, version] : {std::pair(0, 99), std::pair(999, 0), std::pair(1, 3)}) {
    KafkaClient client = Connect();
    Writer out;
    out.Put(static_cast<std::int16_t>(key));
    out.Put(static_cast<std::int16_t>(version));
    out.Put(std::int32_t{1});
    out.Text("newer");
    client.Send(std::move(out).Finish().ToString());
    client.Run();
    EXPECT_TRUE(client.closed()) << key << " " << version;
  }
}

// Lengths that are none end a connection at once, and claim no memory.
TEST_F(DoorTest, EndsWhoSendsNoRequests) {
  Start();
  for (const std::string_view bytes :
       {std::string_view("\xff\xff\xff\xff\0\0", 6), std::string_view("\x7f\xff\xff\xff\0\0", 6),
        std::string_view("GET / HTTP/1.1\r\n\r\n"), std::string_view("\0\0\0\2\0\0", 6)}) {
    KafkaClient client = Connect();
    client.Send(std::string(bytes));
    client.Run();
    EXPECT_TRUE(client.closed());
  }
  // What is begun has to come whole within two minutes.
  KafkaClient slow = Connect();
  slow.Send(std::string("\0\0\1\0\0\0", 6));
  slow.Run(119s);
  EXPECT_FALSE(slow.closed());
  slow.Run(2s);
  EXPECT_TRUE(slow.closed());
}

TEST_F(DoorTest, TellsHowMuchItHasOfEachPartition) {
  Start();
  KafkaClient client = Connect();
  client.Ask(2, CreateTopicsRequest{
                    .topics = {{.name = "t", .num_partitions = 2, .replication_factor = 1}}});
  const std::string batch = Batch({"a"});
  client.Ask(7, Produce("t", batch, -1, 1));
  DescribeLogDirsRequest one;
  one.topics.emplace().push_back({"t", {1}});
  for (const DescribeLogDirsRequest& request : {DescribeLogDirsRequest(), one}) {
    const auto told = client.Ask(4, request);
    ASSERT_TRUE(told);
    const auto& topic = told->results.at(0).topics.at(0);
    EXPECT_EQ(topic.name, "t");
    EXPECT_EQ(topic.partitions.back().partition_index, 1);
    EXPECT_EQ(topic.partitions.back().partition_size, static_cast<std::int64_t>(batch.size()));
  }
  one.topics->front().topic = "other";
  EXPECT_TRUE(client.Ask(1, one)->results.at(0).topics.empty());
}

// Whoever writes by one node and reads by another one sees one cluster.
TEST_F(DoorTest, FindsWhatAnotherNodeHasJustMade) {
  Start();
  KafkaClient client = Connect();
  const auto make = [&](std::uint8_t number) {
    const std::string name = "t" + std::to_string(number);
    streams.elsewhere.push_back({.name = name, .id = {number}});
    return name;
  };
  const std::string described = make(1);
  MetadataRequest metadata{.allow_auto_topic_creation = false};
  metadata.topics.emplace().push_back({.name = described});
  EXPECT_EQ(client.Ask(9, metadata)->topics.at(0).partitions.size(), 1u);
  const std::string written = make(2);
  EXPECT_EQ(ErrorOf(client.Ask(7, Produce(written, Batch({"a"})))), "NONE");
  const std::string read = make(3);
  EXPECT_EQ(ValuesOf(client.Ask(11, Fetch(read, 0))), "");
  make(4);
  FetchRequest by_id = Fetch("", 0);
  by_id.topics[0].topic_id = {4};
  EXPECT_EQ(ValuesOf(client.Ask(13, by_id)), "");
  DescribeConfigsRequest settings;
  const std::string set = make(5);
  settings.resources.push_back({2, set, std::nullopt});
  EXPECT_EQ(client.Ask(4, settings)->results.at(0).error_code, 0);
  const std::string removed = make(6);
  EXPECT_EQ(client.Ask(5, DeleteTopicsRequest{.topic_names = {removed}})->responses[0].error_code,
            0);
}

TEST_F(DoorTest, DescribesTenThousandTopicsAtOnce) {
  Start();
  KafkaClient client = Connect();
  std::vector<std::string> names;
  for (int i = 0; i < 10'000; ++i) names.push_back("topic-" + std::to_string(i));
  MetadataRequest request;
  request.topics.emplace();
  for (const std::string& name : names) request.topics->push_back({.name = name});
  const auto answer = client.Ask(9, request);
  ASSERT_TRUE(answer);
  ASSERT_EQ(answer->topics.size(), names.size());
  EXPECT_EQ(answer->topics[99].error_code, 0);
  // No more than so many are made by one request: it may be somebody's mistake.
  EXPECT_EQ(answer->topics[100].error_code, Code(KafkaError::kUnknownTopicOrPartition));
  EXPECT_EQ(streams.All().size(), 100u);
}

TEST_F(DoorTest, MakesTenThousandTopicsAtOnce) {
  Start();
  KafkaClient client = Connect();
  std::vector<std::string> names;
  for (int i = 0; i < 10'000; ++i) names.push_back("topic-" + std::to_string(i));
  CreateTopicsRequest request{.timeout_ms = 30'000};
  for (const std::string& name : names)
    request.topics.push_back({.name = name, .num_partitions = 1, .replication_factor = 1});
  request.topics[7].name = names[8];
  // Each takes a millisecond: an answer in time has them made together.
  const auto answer = client.Ask(4, request);
  ASSERT_TRUE(answer);
  ASSERT_EQ(answer->topics.size(), names.size());
  EXPECT_EQ(answer->topics[7].error_code, Code(KafkaError::kInvalidRequest));
  EXPECT_EQ(answer->topics[9'999].error_code, 0);
  EXPECT_EQ(streams.All().size(), 9'998u);
}

// Clients that do not take what they have asked for give way in the end, and hold up to a bound.
TEST_F(DoorTest, DisconnectsWhoTakesNothing) {
  world.memory().pool()->SetLimit(1u << 20);
  Start();
  KafkaClient writer = Connect(), idle = Connect();
  writer.Ask(2, CreateTopicsRequest{
                    .topics = {{.name = "t", .num_partitions = 1, .replication_factor = 1}}});
  const std::string value(900u << 10, 'v');
  EXPECT_EQ(ErrorOf(writer.Ask(7, Produce("t", Batch({value})))), "NONE");
  idle.StopReading();
  idle.Tell(11, Fetch("t", 0));
  idle.Run();
  writer.Tell(11, Fetch("t", 0, 100'000));  // there is no room for the same once more
  writer.Run(4s);
  EXPECT_FALSE(writer.Take<FetchRequest>(11));
  writer.Run(3s);
  EXPECT_EQ(ValuesOf(writer.Take<FetchRequest>(11)).size(), value.size() + 1);
  EXPECT_EQ(world.memory().reserved(runtime::MemoryConsumer::kKafka), 0U);
}

TEST_F(DoorTest, ListsOffsets) {
  Start();
  KafkaClient client = Connect();
  client.Ask(2, CreateTopicsRequest{
                    .topics = {{.name = "t", .num_partitions = 1, .replication_factor = 1}}});
  client.Ask(7, Produce("t", Batch({"a", "b"})));
  const auto ask = [&](std::int64_t time) {
    ListOffsetsRequest request;
    request.topics.push_back({"t", {{.timestamp = time}}});
    const auto answer = client.Ask(5, request);
    const auto& partition = answer->topics.at(0).partitions.at(0);
    return partition.error_code != 0 ? -100 - partition.error_code : partition.offset;
  };
  EXPECT_EQ(ask(-1), 2);
  EXPECT_EQ(ask(-2), 0);
  EXPECT_EQ(ask(0), 0);
  EXPECT_EQ(ask(1), -1);
  EXPECT_EQ(ask(-3), -135);
  DeleteRecordsRequest trim;
  trim.topics.push_back({"t", {{0, 1}}});
  EXPECT_EQ(client.Ask(1, trim)->topics[0].partitions[0].low_watermark, 1);
  EXPECT_EQ(ask(-2), 1);
  EXPECT_EQ(ValuesOf(client.Ask(11, Fetch("t", 0))), "OFFSET_OUT_OF_RANGE");
}

TEST_F(DoorTest, ChangesTopics) {
  Start();
  KafkaClient client = Connect();
  CreateTopicsRequest create{.topics = {{.name = "t",
                                         .num_partitions = 2,
                                         .replication_factor = -1,
                                         .configs = {{"retention.ms", "1000"}}}}};
  const auto made = client.Ask(7, create)->topics.at(0);
  EXPECT_EQ(made.error_code, 0);
  EXPECT_EQ(made.num_partitions, 2);
  EXPECT_EQ(client.Ask(7, create)->topics[0].error_code, Code(KafkaError::kTopicAlreadyExists));
  create.topics[0] = {.name = "no/name", .num_partitions = 1, .replication_factor = 1};
  EXPECT_EQ(client.Ask(7, create)->topics[0].error_code, Code(KafkaError::kInvalidTopic));
  create.topics[0] = {.name = "u", .num_partitions = 1, .replication_factor = 3};
  EXPECT_EQ(client.Ask(7, create)->topics[0].error_code,
            Code(KafkaError::kInvalidReplicationFactor));
  create.topics[0] = {.name = "u",
                      .num_partitions = 1,
                      .replication_factor = 1,
                      .configs = {{"retention.ms", "long"}}};
  EXPECT_EQ(client.Ask(7, create)->topics[0].error_code, Code(KafkaError::kInvalidConfig));
  EXPECT_EQ(client.Ask(3, CreatePartitionsRequest{.topics = {{"t", 3}}})->results[0].error_code, 0);
  EXPECT_EQ(client.Ask(3, CreatePartitionsRequest{.topics = {{"t", 3}}})->results[0].error_code,
            Code(KafkaError::kInvalidPartitions));

  const auto setting = [&](std::string_view name) {
    DescribeConfigsRequest describe;
    describe.resources.push_back({2, "t", std::vector{name}});
    return client.Ask(4, describe)->results.at(0).configs.at(0).value;
  };
  EXPECT_EQ(setting("retention.ms"), "1000");
  IncrementalAlterConfigsRequest alter;
  alter.resources.push_back(
      {2, "t", {{"retention.ms", 1, std::nullopt}, {"retention.bytes", 0, "5"}}});
  EXPECT_EQ(client.Ask(1, alter)->responses.at(0).error_code, 0);
  EXPECT_EQ(setting("retention.ms"), "604800000");
  EXPECT_EQ(setting("retention.bytes"), "5");
  AlterConfigsRequest replace;
  replace.resources.push_back({2, "t", {{"max.message.bytes", "2000"}}});
  EXPECT_EQ(client.Ask(2, replace)->responses.at(0).error_code, 0);
  EXPECT_EQ(setting("retention.bytes"), "-1");

  EXPECT_EQ(client.Ask(5, DeleteTopicsRequest{.topic_names = {"t"}})->responses[0].error_code, 0);
  EXPECT_EQ(client.Ask(5, DeleteTopicsRequest{.topic_names = {"t"}})->responses[0].error_code,
            Code(KafkaError::kUnknownTopicOrPartition));
}

}  // namespace
}  // namespace coterie::door::kafka
