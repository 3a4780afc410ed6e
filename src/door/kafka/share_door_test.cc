// Share groups (KIP-932) through the door: what their members are given, and what becomes of it.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "door/kafka/share_session.h"
#include "door/kafka/testing/door_fixture.h"

namespace coterie::door::kafka {
namespace {

enum Type : std::int8_t { kGap, kAccept, kRelease, kReject, kRenew };

class ShareDoorTest : public DoorTest {
 protected:
  ShareDoorTest() {
    Start();
    KafkaClient client = Connect();
    client.Ask(2, CreateTopicsRequest{
                      .topics = {{.name = "t", .num_partitions = 2, .replication_factor = 1}}});
    topic = streams.Find("t")->id;
  }

  void Write(const std::vector<std::string_view>& values) {
    KafkaClient client = Connect();
    const std::string batch = Batch(values);
    EXPECT_EQ(ErrorOf(client.Ask(7, Produce("t", batch))), "NONE");
  }

  ShareFetchRequest Fetch(std::string_view member, std::int32_t epoch, std::int32_t wait_ms = 0) {
    ShareFetchRequest request{.group_id = "g",
                              .member_id = member,
                              .share_session_epoch = epoch,
                              .max_wait_ms = wait_ms,
                              .max_records = 500};
    if (epoch == 0) request.topics.push_back({topic, {{.partition_index = 0}}});
    return request;
  }
  /// The same, saying something of records.
  ShareFetchRequest Fetch(std::string_view member, std::int32_t epoch, std::int64_t first,
                          std::vector<std::int8_t> types) {
    ShareFetchRequest request = Fetch(member, epoch);
    const auto last = first + static_cast<std::int64_t>(types.size()) - 1;
    request.topics = {{topic, {{0, {{first, last, std::move(types)}}}}}};
    return request;
  }
  ShareAcknowledgeRequest Say(std::string_view member, std::int32_t epoch, std::int64_t first,
                              std::int64_t last, std::vector<std::int8_t> types) {
    const bool renews = types.front() == kRenew;
    ShareAcknowledgeRequest request{
        .group_id = "g", .member_id = member, .share_session_epoch = epoch, .is_renew_ack = renews};
    request.topics.push_back({topic, {{0, {{first, last, std::move(types)}}}}});
    return request;
  }

  static std::optional<ShareGroupHeartbeatResponse> Beat(KafkaClient& client,
                                                         std::string_view member,
                                                         std::int32_t epoch) {
    ShareGroupHeartbeatRequest request{.group_id = "g", .member_id = member, .member_epoch = epoch};
    if (epoch == 0) request.subscribed_topic_names = std::vector<std::string_view>{"t", "none"};
    return client.Ask(1, request);
  }

  /// "0a1": offset 0, value a, given once. Or the first error.
  static std::string Given(const std::optional<ShareFetchResponse>& response) {
    if (!response) return "(none)";
    if (response->error_code != 0) return std::string(NameOf(KafkaError(response->error_code)));
    std::string given;
    for (const auto& answered : response->responses) {
      for (const auto& partition : answered.partitions) {
        for (const std::int16_t error : {partition.error_code, partition.acknowledge_error_code})
          if (error != 0) return std::string(NameOf(KafkaError(error)));
        std::string_view left = partition.records.inline_bytes();
        for (const auto& range : partition.acquired_records) {
          for (std::int64_t offset = range.first_offset; offset <= range.last_offset; ++offset) {
            const auto head = streams::ReadHead(left);
            if (!head) return "(damaged)";
            const auto record = streams::RecordReader(left).Next();
            if (head->base + record->offset_delta != offset) return "(another)";
            if (head->base != offset || head->next() != offset + 1) return "(overlapping)";
            given += fmt::format("{}{}{}{}", given.empty() ? "" : " ", offset, *record->value,
                                 range.delivery_count);
            left.remove_prefix(head->bytes);
          }
        }
        if (!left.empty()) return "(more than was given)";
      }
    }
    return given;
  }
  static std::string Answer(const std::optional<ShareAcknowledgeResponse>& response) {
    if (!response) return "(none)";
    if (response->error_code != 0) return std::string(NameOf(KafkaError(response->error_code)));
    return std::string(NameOf(KafkaError(response->responses.at(0).partitions.at(0).error_code)));
  }

  Uuid topic{};
};

TEST_F(ShareDoorTest, EachRecordIsOnesUntilItIsSettled) {
  Write({"a", "b", "c", "d"});
  KafkaClient one = Connect(), two = Connect();
  const auto first = one.Ask(1, Fetch("one", 0));
  EXPECT_EQ(Given(first), "0a1 1b1 2c1 3d1");
  EXPECT_EQ(first->responses.at(0).partitions.at(0).acquired_records.size(), 1u);
  EXPECT_EQ(first->acquisition_lock_timeout_ms, 30'000);
  EXPECT_EQ(Given(two.Ask(1, Fetch("two", 0))), "");
  EXPECT_EQ(Given(two.Ask(1, Fetch("two", 1, 0, {kAccept}))), "INVALID_RECORD_STATE");

  // What is released comes at once, and says how often.
  EXPECT_EQ(Given(one.Ask(1, Fetch("one", 1, 0, {kAccept, kRelease, kReject}))), "1b2");
  EXPECT_EQ(queues.dead, std::vector<std::string>{"rejected by its consumer"});
  EXPECT_EQ(Answer(one.Ask(1, Say("one", 2, 0, 0, {kAccept}))), "INVALID_RECORD_STATE");
  EXPECT_EQ(Answer(one.Ask(1, Say("one", 3, 1, 3, {kAccept, kGap, kAccept}))), "NONE");
  Write({"e"});
  EXPECT_EQ(Given(two.Ask(1, Fetch("two", 2))), "4e1");
}

TEST_F(ShareDoorTest, WhoGoesLeavesItToTheOthers) {
  Write({"a", "b"});
  KafkaClient one = Connect(), two = Connect(), three = Connect();
  EXPECT_EQ(Given(one.Ask(1, Fetch("one", 0))), "0a1 1b1");
  EXPECT_EQ(Given(two.Ask(1, Fetch("two", 0))), "");
  one.Hangup();
  one.Run();
  EXPECT_EQ(Given(two.Ask(1, Fetch("two", 1))), "0a2 1b2");
  // One that says so may settle some before.
  EXPECT_EQ(Answer(two.Ask(1, Say("two", ShareSession::kCloses, 0, 0, {kAccept}))), "NONE");
  EXPECT_EQ(Given(three.Ask(1, Fetch("three", 0))), "1b3");
  EXPECT_EQ(Given(two.Ask(1, Fetch("two", 2))), "SHARE_SESSION_NOT_FOUND");
}

TEST_F(ShareDoorTest, LocksEndUnlessTheyAreRenewed) {
  Write({"a", "b"});
  KafkaClient one = Connect(), two = Connect();
  EXPECT_EQ(Given(one.Ask(2, Fetch("one", 0))), "0a1 1b1");
  EXPECT_EQ(Given(two.Ask(2, Fetch("two", 0))), "");
  one.Run(20s);
  EXPECT_EQ(Answer(one.Ask(1, Say("one", 1, 0, 0, {kRenew}))), "INVALID_REQUEST");
  EXPECT_EQ(Answer(one.Ask(2, Say("one", 2, 0, 0, {kRenew}))), "NONE");
  one.Run(20s);
  EXPECT_EQ(Given(two.Ask(2, Fetch("two", 1))), "1b2");
  EXPECT_EQ(Answer(one.Ask(2, Say("one", 3, 1, 1, {kAccept}))), "INVALID_RECORD_STATE");
  EXPECT_EQ(Answer(one.Ask(2, Say("one", 4, 0, 0, {kAccept}))), "NONE");
}

// A client that goes while it waits has been given nothing.
TEST_F(ShareDoorTest, WaitsForRecords) {
  KafkaClient one = Connect(), two = Connect();
  one.Tell(1, Fetch("one", 0, 60'000));
  two.Tell(1, Fetch("two", 0, 60'000));
  one.Run(10s);
  EXPECT_FALSE(one.Take<ShareFetchRequest>(1));
  one.Hangup();
  one.Run();
  Write({"a"});
  EXPECT_EQ(Given(two.Take<ShareFetchRequest>(1)), "0a1");
  two.Tell(1, Fetch("two", 1, 500));
  two.Run(400ms);
  EXPECT_FALSE(two.Take<ShareFetchRequest>(1));
  two.Run(200ms);
  EXPECT_EQ(Given(two.Take<ShareFetchRequest>(1)), "");
}

// Records that were given here are settled here, whoever leads the partition by then.
TEST_F(ShareDoorTest, TellsWhoLeads) {
  Write({"a"});
  KafkaClient client = Connect();
  EXPECT_EQ(Given(client.Ask(1, Fetch("one", 0))), "0a1");
  streams.SetPlace({NodeId(2), Term(4), {NodeId(1), NodeId(2)}});
  const auto moved = client.Ask(1, Fetch("one", 1, 60'000));
  EXPECT_EQ(Given(moved), "NOT_LEADER_OR_FOLLOWER");
  EXPECT_EQ(moved->responses[0].partitions[0].current_leader.leader_id, 2);
  EXPECT_EQ(moved->node_endpoints.at(1).host, "10.0.0.2");
  EXPECT_EQ(Answer(client.Ask(1, Say("one", 2, 0, 0, {kAccept}))), "NONE");
}

TEST_F(ShareDoorTest, HoldsSessionsToTheirEpochs) {
  KafkaClient client = Connect();
  EXPECT_EQ(Given(client.Ask(1, Fetch("one", 1))), "SHARE_SESSION_NOT_FOUND");
  EXPECT_EQ(Given(client.Ask(1, Fetch("", 0))), "INVALID_REQUEST");
  EXPECT_EQ(Given(client.Ask(1, Fetch("one", 0, 0, {kAccept}))), "INVALID_REQUEST");
  EXPECT_EQ(Answer(client.Ask(1, Say("one", 0, 0, 0, {kAccept}))), "INVALID_SHARE_SESSION_EPOCH");
  EXPECT_EQ(Given(client.Ask(1, Fetch("one", 0))), "");
  EXPECT_EQ(Given(client.Ask(1, Fetch("one", 2))), "INVALID_SHARE_SESSION_EPOCH");
  EXPECT_EQ(Answer(client.Ask(1, Say("one", 1, 1, 0, {kAccept}))), "INVALID_REQUEST");
  EXPECT_EQ(Answer(client.Ask(1, Say("one", 2, 0, 2, {kAccept, kAccept}))), "INVALID_REQUEST");
  EXPECT_EQ(Answer(client.Ask(1, Say("one", 3, 0, INT64_MAX, {kGap}))), "NONE");
  EXPECT_EQ(Answer(client.Ask(1, Say("one", 4, 0, INT64_MAX, {kAccept}))), "INVALID_RECORD_STATE");
  for (std::size_t i = 1; i < ShareSession::kSessionsMax; ++i)
    EXPECT_EQ(Given(client.Ask(1, Fetch(fmt::format("m{}", i), 0))), "");
  EXPECT_EQ(Given(client.Ask(1, Fetch("more", 0))), "SHARE_SESSION_LIMIT_REACHED");

  ShareFetchRequest unknown = Fetch("one", 5, 60'000);
  unknown.topics = {{Uuid{9}, {{.partition_index = 0}}}};
  EXPECT_EQ(Given(client.Ask(1, unknown)), "UNKNOWN_TOPIC_ID");
  unknown = Fetch("one", 6);
  unknown.forgotten_topics_data = {{Uuid{9}, {0}}};
  EXPECT_EQ(Given(client.Ask(1, unknown)), "");
  unknown = Fetch("one", 7);
  unknown.topics.push_back({topic, {}});
  for (std::int32_t i = 0; i <= static_cast<std::int32_t>(ShareSession::kPartitionsMax); ++i)
    unknown.topics[0].partitions.push_back({.partition_index = i});
  EXPECT_EQ(Given(client.Ask(1, unknown)), "INVALID_REQUEST");
}

TEST_F(ShareDoorTest, SaysWhereGroupsBegin) {
  KafkaClient client = Connect();
  const auto set = [&](std::string_view name, std::string_view value) {
    IncrementalAlterConfigsRequest request;
    request.resources.push_back({32, "g", {{name, 0, value}}});
    return client.Ask(1, request)->responses.at(0).error_code;
  };
  EXPECT_EQ(set("share.auto.offset.reset", "earliest"), 0);
  EXPECT_EQ(set("share.auto.offset.reset", "middle"), Code(KafkaError::kInvalidConfig));
  EXPECT_EQ(set("share.record.lock.duration.ms", "999"), Code(KafkaError::kInvalidConfig));
  DescribeConfigsRequest describe;
  describe.resources.push_back({32, "g", std::nullopt});
  describe.resources.back().configuration_keys.emplace().emplace_back("share.auto.offset.reset");
  EXPECT_EQ(client.Ask(4, describe)->results.at(0).configs.at(0).value, "earliest");
  EXPECT_EQ(set("share.auto.offset.reset", "latest"), 0);
  EXPECT_EQ(client.Ask(4, describe)->results.at(0).configs.at(0).value, "latest");
}

TEST_F(ShareDoorTest, DeliversNothingUntilItKnowsTheGroupsSettings) {
  Write({"a"});
  KafkaClient client = Connect();
  streams.rows_time_out = true;
  EXPECT_EQ(Given(client.Ask(1, Fetch("one", 0))), "NOT_LEADER_OR_FOLLOWER");
  streams.rows_time_out = false;
  EXPECT_EQ(Given(client.Ask(1, Fetch("one", 1))), "0a1");
}

// While nobody works on it a group can be set to where it is to go on.
TEST_F(ShareDoorTest, GroupsCanBeMoved) {
  Write({"a", "b", "c"});
  KafkaClient client = Connect();
  ASSERT_EQ(Beat(client, "one", 0)->error_code, 0);
  EXPECT_EQ(Given(client.Ask(1, Fetch("one", 0))), "0a1 1b1 2c1");
  EXPECT_EQ(Answer(client.Ask(1, Say("one", 1, 0, 0, {kAccept}))), "NONE");
  const auto described = client.Ask(1, DescribeShareGroupOffsetsRequest{.groups = {{"g"}}});
  ASSERT_EQ(described->groups.at(0).topics.at(0).partitions.size(), 2u);
  EXPECT_EQ(described->groups[0].topics[0].partitions[0].start_offset, 1);
  EXPECT_EQ(described->groups[0].topics[0].partitions[0].lag, 2);

  AlterShareGroupOffsetsRequest alter{.group_id = "g"};
  alter.topics.push_back({"t", {{0, 2}}});
  EXPECT_EQ(client.Ask(0, alter)->error_code, Code(KafkaError::kNonEmptyGroup));
  EXPECT_EQ(Beat(client, "one", -1)->error_code, 0);
  const auto altered = client.Ask(0, alter);
  EXPECT_EQ(altered->error_code, 0);
  EXPECT_EQ(altered->responses.at(0).partitions.at(0).error_code, 0);
  EXPECT_EQ(Given(client.Ask(1, Fetch("two", 0))), "2c1");
  DeleteShareGroupOffsetsRequest forget{.group_id = "g", .topics = {{"t"}, {"none"}}};
  const auto forgotten = client.Ask(0, forget);
  EXPECT_EQ(forgotten->responses.at(0).error_code, 0);
  EXPECT_EQ(forgotten->responses.at(1).error_code, Code(KafkaError::kUnknownTopicOrPartition));
  EXPECT_EQ(Given(client.Ask(1, Fetch("two", 1))), "0a1 1b1 2c1");
  forget.group_id = "none";
  EXPECT_EQ(client.Ask(0, forget)->error_code, Code(KafkaError::kGroupIdNotFound));
}

TEST_F(ShareDoorTest, GroupsAreOfOneKind) {
  KafkaClient client = Connect();
  const auto beat = [&](std::string_view member, std::int32_t epoch) {
    return Beat(client, member, epoch);
  };
  for (const char* const member : {"one", "two"}) {
    client.Run();
    const auto joined = beat(member, 0);
    ASSERT_EQ(joined->error_code, 0);
    EXPECT_EQ(joined->member_id, member);
    EXPECT_EQ(joined->assignment->topic_partitions.at(0).partitions.size(), 2u);  // both have all
  }
  EXPECT_EQ(beat("three", 1)->error_code, Code(KafkaError::kUnknownMemberId));

  ConsumerGroupHeartbeatRequest other{.group_id = "g", .member_id = "x"};
  other.subscribed_topic_names.emplace();
  EXPECT_EQ(client.Ask(1, other)->error_code, Code(KafkaError::kGroupIdNotFound));
  const JoinGroupRequest classic{
      .group_id = "g", .session_timeout_ms = 10'000, .protocol_type = "consumer"};
  EXPECT_EQ(client.Ask(4, classic)->error_code, Code(KafkaError::kInconsistentGroupProtocol));
  EXPECT_EQ(client.Ask(6, DescribeGroupsRequest{.groups = {"g"}})->groups.at(0).error_code,
            Code(KafkaError::kGroupIdNotFound));
  EXPECT_EQ(client.Ask(1, ConsumerGroupDescribeRequest{.group_ids = {"g"}})->groups[0].error_code,
            Code(KafkaError::kGroupIdNotFound));

  const auto described = client.Ask(1, ShareGroupDescribeRequest{.group_ids = {"g", "none"}});
  EXPECT_EQ(described->groups.at(0).group_state, "Stable");
  EXPECT_EQ(described->groups[0].members.at(1).assignment.topic_partitions.at(0).topic_name, "t");
  EXPECT_EQ(described->groups.at(1).error_code, Code(KafkaError::kGroupIdNotFound));

  DeleteGroupsRequest remove{.groups_names = {"g"}};
  EXPECT_EQ(client.Ask(2, remove)->results[0].error_code, Code(KafkaError::kNonEmptyGroup));
  for (const char* const member : {"one", "two"}) EXPECT_EQ(beat(member, -1)->error_code, 0);
  client.Run(60s);  // nobody remembers it but its row
  const auto listed = client.Ask(5, ListGroupsRequest{.types_filter = {"share"}});
  ASSERT_EQ(listed->groups.size(), 1u);
  EXPECT_EQ(listed->groups[0].group_state, "Empty");
  EXPECT_EQ(client.Ask(1, other)->error_code, Code(KafkaError::kGroupIdNotFound));
  EXPECT_EQ(client.Ask(2, remove)->results[0].error_code, 0);
  EXPECT_TRUE(streams.rows().empty());
  EXPECT_EQ(client.Ask(1, other)->error_code, 0);
}

}  // namespace
}  // namespace coterie::door::kafka
