// Claim: clients are sent to nodes that are there, and lose no time with one that is gone.
#include <gtest/gtest.h>

#include <vector>

#include "door/kafka/testing/door_fixture.h"

namespace coterie::door::kafka {
namespace {

/// A topic with a replica at each of three nodes, of which the second leads.
class LeadersTest : public DoorTest {
 protected:
  LeadersTest() {
    brokers.push_back({3, "10.0.0.3", kPort, ""});
    Start();
    Connect().Ask(2, CreateTopicsRequest{
                         .topics = {{.name = "t", .num_partitions = 4, .replication_factor = 3}}});
    streams.SetPlace({NodeId(2), Term(5), {NodeId(1), NodeId(2), NodeId(3)}});
  }
  MetadataResponse Metadata() {
    MetadataRequest wanted;
    wanted.topics.emplace().push_back({.name = "t"});
    return Connect().Ask(9, wanted).value_or(MetadataResponse());
  }
};

TEST_F(LeadersTest, WhoIsGoneIsNotTold) {
  EXPECT_EQ(Metadata().brokers.size(), 3u);
  brokers[1].reached = false;
  const MetadataResponse metadata = Metadata();
  ASSERT_EQ(metadata.brokers.size(), 2u);
  EXPECT_EQ(metadata.brokers[0].node_id, 1);
  EXPECT_EQ(metadata.brokers[1].node_id, 3);
  const auto& partition = metadata.topics.at(0).partitions.at(0);
  EXPECT_EQ(partition.replica_nodes, (std::vector<std::int32_t>{1, 2, 3}));
  EXPECT_EQ(partition.isr_nodes, (std::vector<std::int32_t>{1, 3}));
  EXPECT_EQ(partition.offline_replicas, (std::vector<std::int32_t>{2}));
}

// A producer of librdkafka 2.10 or later still finds a failed node among the brokers, but never as
// a leader. Its admin client, which names no topics, does not.
TEST_F(LeadersTest, LibrdkafkaKeepsAFailedBroker) {
  brokers[1].reached = false;
  for (const auto& [version, count] :
       {std::pair{"2.8.0", 2u}, {"2.10.0", 3u}, {"1.0-rdkafka-3.0.1", 3u}}) {
    KafkaClient client = Connect();
    client.Ask(3, ApiVersionsRequest{"librdkafka", version});
    MetadataRequest wanted;
    EXPECT_EQ(client.Ask(9, wanted)->brokers.size(), 2u);
    wanted.topics.emplace();
    EXPECT_EQ(client.Ask(9, wanted)->brokers.size(), 2u);
    wanted.topics->push_back({.name = "t"});
    const auto metadata = client.Ask(9, wanted);
    EXPECT_EQ(metadata->brokers.size(), count) << version;
    EXPECT_EQ(metadata->topics.at(0).partitions.at(0).leader_id, -1);
  }
}

TEST_F(LeadersTest, WhoLagsIsNotInSync) {
  lag.lagging = {NodeId(3)};
  const MetadataResponse metadata = Metadata();
  const auto& partition = metadata.topics.at(0).partitions.at(0);
  EXPECT_EQ(partition.replica_nodes, (std::vector<std::int32_t>{1, 2, 3}));
  EXPECT_EQ(partition.isr_nodes, (std::vector<std::int32_t>{1, 2}));
  EXPECT_TRUE(partition.offline_replicas.empty());
}

// Nor is another replica named: only who leads takes records.
TEST_F(LeadersTest, WhoLeadsNoMoreIsNotAsked) {
  brokers[1].reached = false;
  const MetadataResponse metadata = Metadata();
  const auto& partition = metadata.topics.at(0).partitions.at(0);
  EXPECT_EQ(partition.leader_id, -1);
  EXPECT_EQ(partition.error_code, Code(KafkaError::kLeaderNotAvailable));
}

TEST_F(LeadersTest, WhoAskedAnotherNodeIsToldWhoLeads) {
  KafkaClient client = Connect();
  // Records are not passed on: one batch could be, and the one before it refused.
  const auto produced = client.Ask(10, Produce("t", Batch({"a"})));
  EXPECT_EQ(ErrorOf(produced), "NOT_LEADER_OR_FOLLOWER");
  EXPECT_EQ(produced->responses[0].partition_responses[0].current_leader.leader_id, 2);
  streams.fails = Error{ErrorCode::kNotLeader, Outcome::kNotApplied, ""};
  FetchRequest request = Fetch("t", 0);
  request.topics[0].topic_id = streams.Find("t")->id;
  const auto refused = client.Ask(16, request);
  EXPECT_EQ(ValuesOf(refused), "NOT_LEADER_OR_FOLLOWER");
  EXPECT_EQ(refused->responses[0].partitions[0].current_leader.leader_id, 2);
  EXPECT_EQ(refused->node_endpoints.size(), 3u);
  brokers[1].reached = false;
  EXPECT_EQ(client.Ask(16, request)->responses[0].partitions[0].current_leader.leader_id, -1);
}

}  // namespace
}  // namespace coterie::door::kafka
