// What clients are told by what has become of their requests: they decide by it whether they ask
// again, and whether the next batch takes the sequence of this one.
#include <gtest/gtest.h>

#include <array>
#include <set>
#include <string>

#include "door/kafka/testing/door_fixture.h"

namespace coterie::door::kafka {
namespace {

constexpr std::array kAllErrors{
#define COT_ERROR(name, number, cause, hint) ErrorCode{number},
#include "base/error_table.inc"
#undef COT_ERROR
};

class OutcomesTest : public DoorTest {
 protected:
  OutcomesTest() {
    Start();
    KafkaClient client = Connect();
    client.Ask(2, CreateTopicsRequest{
                      .topics = {{.name = "t", .num_partitions = 1, .replication_factor = 1}}});
  }

  static std::string Told(std::int16_t error) { return std::string(NameOf(KafkaError(error))); }
  static std::string Commit(KafkaClient& client) {
    OffsetCommitRequest request{.group_id = "g", .generation_id_or_member_epoch = -1};
    request.topics.push_back({"t", {{.partition_index = 0, .committed_offset = 1}}});
    return Told(client.Ask(7, request)->topics.at(0).partitions.at(0).error_code);
  }
  static std::string CommitInTransaction(KafkaClient& client) {
    TxnOffsetCommitRequest request{.transactional_id = "x", .group_id = "g", .producer_id = 1};
    request.topics.push_back({"t", {{.partition_index = 0, .committed_offset = 1}}});
    return Told(client.Ask(3, request)->topics.at(0).partitions.at(0).error_code);
  }
  static std::string EndTransaction(KafkaClient& client) {
    return Told(client.Ask(3, EndTxnRequest{"x", 1, 0, true})->error_code);
  }
};

TEST_F(OutcomesTest, WhatMayHaveHappenedIsAskedAgain) {
  KafkaClient client = Connect();
  for (const ErrorCode code : kAllErrors) {
    SCOPED_TRACE(CodeText(code));
    streams.fails = Error{code, Outcome::kUnknown, ""};
    EXPECT_EQ(ErrorOf(client.Ask(7, Produce("t", Batch({"a"})))), "REQUEST_TIMED_OUT");
    EXPECT_EQ(Commit(client), "NOT_COORDINATOR");
    EXPECT_EQ(CommitInTransaction(client), "NOT_COORDINATOR");
    EXPECT_EQ(EndTransaction(client), "NOT_COORDINATOR");
  }
}

// At any other error of a fetch Java's consumer throws, and librdkafka's bothers the program.
TEST_F(OutcomesTest, ReadersAreToldWhatTheyKnow) {
  KafkaClient client = Connect();
  const std::set<std::string> known{"NOT_LEADER_OR_FOLLOWER", "KAFKA_STORAGE_ERROR",
                                    "OFFSET_OUT_OF_RANGE", "UNKNOWN_TOPIC_OR_PARTITION",
                                    "UNKNOWN_SERVER_ERROR"};
  for (const ErrorCode code : kAllErrors) {
    for (const Outcome outcome : {Outcome::kNotApplied, Outcome::kUnknown}) {
      streams.fails = Error{code, outcome, ""};
      const std::string told = ValuesOf(client.Ask(11, Fetch("t", 0)));
      EXPECT_TRUE(known.contains(told)) << CodeText(code) << ": " << told;
    }
  }
  streams.fails = Error{ErrorCode::kTimedOut, Outcome::kUnknown, ""};
  EXPECT_EQ(ValuesOf(client.Ask(11, Fetch("t", 0))), "NOT_LEADER_OR_FOLLOWER");
}

// A consumer that begins while its group's row has no leader is not to end with an exception.
TEST_F(OutcomesTest, WhoWantsToGoOnLooksForTheCoordinator) {
  KafkaClient client = Connect();
  OffsetFetchRequest request{.group_id = "g"};
  request.topics.emplace().push_back({"t", {0}});
  for (const ErrorCode code : kAllErrors) {
    SCOPED_TRACE(CodeText(code));
    streams.fails = Error{code, Outcome::kNotApplied, ""};
    EXPECT_EQ(Told(client.Ask(7, request)->error_code), "NOT_COORDINATOR");
    EXPECT_EQ(Told(client.Ask(4, InitProducerIdRequest{})->error_code),
              "COORDINATOR_LOAD_IN_PROGRESS");
  }
  streams.fails.reset();
  streams.SetPlace({});  // while its leader is elected
  EXPECT_EQ(Told(client.Ask(7, request)->error_code), "NOT_COORDINATOR");
}

TEST_F(OutcomesTest, ABatchWhoseAnswerWasLostIsStoredOnce) {
  KafkaClient client = Connect();
  const std::string batch = Batch({"a", "b"}, {.producer = 7, .epoch = 0, .sequence = 0});
  streams.loses = true;
  EXPECT_EQ(ErrorOf(client.Ask(7, Produce("t", batch))), "REQUEST_TIMED_OUT");
  streams.loses = false;
  const auto again = client.Ask(7, Produce("t", batch));
  EXPECT_EQ(ErrorOf(again), "NONE");
  EXPECT_EQ(again->responses[0].partition_responses[0].base_offset, 0);
  EXPECT_EQ(ValuesOf(client.Ask(11, Fetch("t", 0))), "a b ");
}

/// One record of a producer, by its number.
std::string Numbered(std::int32_t sequence) {
  const std::string value = std::to_string(sequence);
  const streams::NewRecord record{.value = value};
  return streams::MakeBatch({&record, 1}, {.producer = 7, .epoch = 0, .sequence = sequence});
}

// A producer sends the next batches before it knows that one was refused. It takes what is stored
// for a sign that those before are, too.
TEST_F(OutcomesTest, NoBatchOvertakesOneThatWasRefused) {
  KafkaClient client = Connect();
  streams.refuses = {ErrorCode::kNotLeader};
  EXPECT_EQ(ErrorOf(client.Ask(7, Produce("t", Numbered(0)))), "NOT_LEADER_OR_FOLLOWER");
  for (int next = 1; next <= 4; ++next)  // this node leads again
    EXPECT_EQ(ErrorOf(client.Ask(7, Produce("t", Numbered(next)))), "NOT_LEADER_OR_FOLLOWER");
  for (int next = 0; next <= 4; ++next)
    EXPECT_EQ(ErrorOf(client.Ask(7, Produce("t", Numbered(next)))), "NONE");
  EXPECT_EQ(ValuesOf(client.Ask(11, Fetch("t", 0))), "0 1 2 3 4 ");
}

// By OUT_OF_ORDER_SEQUENCE_NUMBER a client numbers all anew, and what is stored of it comes twice.
TEST_F(OutcomesTest, WhatFollowsARefusedBatchIsNotOutOfOrder) {
  KafkaClient client = Connect();
  streams.refuses = {ErrorCode::kProposalDropped, ErrorCode::kOutOfSequence};
  const std::string first = Numbered(0);
  const std::string second = Numbered(1);
  client.Tell(7, Produce("t", first));
  client.Tell(7, Produce("t", second));
  client.Run();
  EXPECT_EQ(ErrorOf(client.Take<ProduceRequest>(7)), "NOT_LEADER_OR_FOLLOWER");
  EXPECT_EQ(ErrorOf(client.Take<ProduceRequest>(7)), "NOT_LEADER_OR_FOLLOWER");
  // One that is missing for no such reason is told of.
  EXPECT_EQ(ErrorOf(client.Ask(7, Produce("t", first))), "NONE");
  streams.refuses = {ErrorCode::kOutOfSequence};
  EXPECT_EQ(ErrorOf(client.Ask(7, Produce("t", Numbered(2)))), "OUT_OF_ORDER_SEQUENCE_NUMBER");
}

// Meanwhile another node may have led, and taken what was refused here.
TEST_F(OutcomesTest, WhoComesBackLaterIsTaken) {
  KafkaClient client = Connect();
  streams.refuses = {ErrorCode::kNotLeader};
  EXPECT_EQ(ErrorOf(client.Ask(7, Produce("t", Numbered(0)))), "NOT_LEADER_OR_FOLLOWER");
  for (int other = 0; other < 4; ++other) client.Ask(7, Produce("t", Batch({"x"}), -1, 1));
  EXPECT_EQ(ErrorOf(client.Ask(7, Produce("t", Numbered(1)))), "NONE");
}

}  // namespace
}  // namespace coterie::door::kafka
