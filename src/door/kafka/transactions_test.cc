// Transactions: all or nothing, for records and positions, whatever happens to who asked for them.
#include <gtest/gtest.h>

#include <string>

#include "door/kafka/testing/door_fixture.h"
#include "door/kafka/transaction.h"

namespace coterie::door::kafka {
namespace {

runtime::Task<void> Store(MemoryStreams* streams, Transaction transaction) {
  const std::string row = RowOfTransaction("x");
  const auto stored = co_await streams->WriteGroup(
      row, {streams->rows().at(row).version, transaction.Encode()}, Instant::max());
  EXPECT_TRUE(stored);
}

/// What another coordinator leaves behind, after the pending transaction and a later one.
runtime::Task<void> FinishElsewhereAndCommit(MemoryStreams* streams, std::int64_t offset) {
  const std::string row = RowOfPositions("g");
  const auto released =
      co_await streams->WriteGroup(row, {streams->rows().at(row).version, ""}, Instant::max());
  EXPECT_TRUE(released);
  node::Streams::Positions later;
  later[{"t", 0}].offset = offset;
  const Status committed = co_await streams->CommitPositions("g", later, Instant::max());
  EXPECT_TRUE(committed);
}

class TransactionsTest : public DoorTest {
 protected:
  TransactionsTest() {
    Start();
    KafkaClient client = Connect();
    CreateTopic(client);
  }

  static constexpr std::uint16_t kTransactional = 0x10;

  InitProducerIdResponse Begin(KafkaClient& client, std::string_view id = "x") {
    return *client.Ask(
        4, InitProducerIdRequest{.transactional_id = id, .transaction_timeout_ms = 60'000});
  }
  static std::string Add(KafkaClient& client, const InitProducerIdResponse& producer,
                         std::int32_t partition = 0) {
    AddPartitionsToTxnRequest request{.transactional_id = "x",
                                      .producer_id = producer.producer_id,
                                      .producer_epoch = producer.producer_epoch};
    request.topics.push_back({"t", {partition}});
    const auto answer = client.Ask(3, request);
    return std::string(NameOf(KafkaError(
        answer->results_by_topic.at(0).results_by_partition.at(0).partition_error_code)));
  }
  std::string Write(KafkaClient& client, const InitProducerIdResponse& producer,
                    std::string_view value, std::int32_t sequence = 0) {
    const std::string batch =
        Batch({value}, {producer.producer_id, producer.producer_epoch, sequence, kTransactional});
    ProduceRequest request = Produce("t", batch);
    request.transactional_id = "x";
    return ErrorOf(client.Ask(7, request));
  }
  static std::string End(KafkaClient& client, const InitProducerIdResponse& producer, bool commit,
                         std::string_view id = "x") {
    const EndTxnRequest request{id, producer.producer_id, producer.producer_epoch, commit};
    return std::string(NameOf(KafkaError(client.Ask(3, request)->error_code)));
  }
  std::string ReadCommitted(KafkaClient& client) {
    FetchRequest request = Fetch("t", 0);
    request.isolation_level = 1;
    return ValuesOf(client.Ask(11, request));
  }
  static void AddPosition(KafkaClient& client, const InitProducerIdResponse& producer,
                          std::int64_t offset, std::string_view id = "x") {
    const AddOffsetsToTxnRequest add{id, producer.producer_id, producer.producer_epoch, "g"};
    EXPECT_EQ(client.Ask(3, add)->error_code, 0);
    TxnOffsetCommitRequest request{.transactional_id = id,
                                   .group_id = "g",
                                   .producer_id = producer.producer_id,
                                   .producer_epoch = producer.producer_epoch};
    request.topics.push_back({"t", {{.partition_index = 0, .committed_offset = offset}}});
    EXPECT_EQ(client.Ask(3, request)->topics.at(0).partitions.at(0).error_code, 0);
  }
  static void CommitPlainly(KafkaClient& client, std::int64_t offset) {
    OffsetCommitRequest request{.group_id = "g"};
    request.topics.push_back({.name = "t", .partitions = {{.committed_offset = offset}}});
    EXPECT_EQ(client.Ask(7, request)->topics.at(0).partitions.at(0).error_code, 0);
  }
  static std::int16_t CreateTopic(KafkaClient& client) {
    const CreateTopicsRequest request{
        .topics = {{.name = "t", .num_partitions = 2, .replication_factor = 1}}};
    return client.Ask(2, request)->topics.at(0).error_code;
  }
  /// The negative error code if there is one.
  static std::int64_t StablePosition(KafkaClient& client) {
    OffsetFetchRequest request{.group_id = "g", .require_stable = true};
    request.topics.emplace().push_back({"t", {0}});
    const auto partition = client.Ask(7, request)->topics.at(0).partitions.at(0);
    return partition.error_code != 0 ? -partition.error_code : partition.committed_offset;
  }
};

TEST_F(TransactionsTest, RecordsAppearWithTheCommit) {
  KafkaClient client = Connect(), reader = Connect();
  const auto producer = Begin(client);
  EXPECT_EQ(Write(client, producer, "early"), "INVALID_TXN_STATE");  // nobody would end it
  EXPECT_EQ(Add(client, producer), "NONE");
  EXPECT_EQ(Write(client, producer, "a"), "NONE");
  EXPECT_EQ(ReadCommitted(reader), "");
  EXPECT_EQ(End(client, producer, true), "NONE");
  EXPECT_EQ(ReadCommitted(reader), "a ");
  EXPECT_EQ(End(client, producer, true), "NONE");  // the answer was lost, say
  EXPECT_EQ(End(client, producer, false), "INVALID_TXN_STATE");
  EXPECT_EQ(streams.ended, (std::vector<std::pair<std::string, bool>>{{"t", true}}));
  EXPECT_EQ(Write(client, producer, "late", 1), "INVALID_TXN_STATE");
}

// Whoever takes an id over ends what was under way, and shuts the other one out.
TEST_F(TransactionsTest, OneProducerAtATime) {
  KafkaClient old = Connect(), next = Connect();
  const auto before = Begin(old);
  Add(old, before);
  Write(old, before, "a");
  const auto now = Begin(next);
  EXPECT_EQ(now.producer_id, before.producer_id);
  EXPECT_EQ(now.producer_epoch, before.producer_epoch + 1);
  EXPECT_EQ(streams.ended, (std::vector<std::pair<std::string, bool>>{{"t", false}}));
  EXPECT_EQ(Add(old, before), "PRODUCER_FENCED");
  EXPECT_EQ(End(old, before, true), "PRODUCER_FENCED");
  EXPECT_EQ(Add(next, now), "NONE");
  EXPECT_EQ(Write(old, before, "zombie", 1), "INVALID_PRODUCER_EPOCH");
}

// The first protocol lets an end that was sent twice, and arrives late, end the next transaction
// (KIP-890). It comes by a connection that the client has given up.
TEST_F(TransactionsTest, ALateEndEndsNothing) {
  KafkaClient first = Connect(), second = Connect();
  const auto producer = Begin(first);
  Add(first, producer);
  EXPECT_EQ(End(second, producer, true), "NONE");
  EXPECT_EQ(Add(second, producer), "NONE");  // the next one
  EXPECT_EQ(End(first, producer, true), "INVALID_TXN_STATE");
  EXPECT_EQ(End(second, producer, false), "NONE");
  EXPECT_EQ(streams.decisions.size(), 2u);  // so partitions, too, tell one from the other
}

TEST_F(TransactionsTest, PositionsGoWithIt) {
  KafkaClient client = Connect();
  const auto producer = Begin(client);
  const auto position = [&] { return StablePosition(client); };
  const auto commit = [&](std::int64_t offset) {
    TxnOffsetCommitRequest request{.transactional_id = "x",
                                   .group_id = "g",
                                   .producer_id = producer.producer_id,
                                   .producer_epoch = producer.producer_epoch};
    request.topics.push_back({"t", {{.partition_index = 0, .committed_offset = offset}}});
    return KafkaError(client.Ask(3, request)->topics.at(0).partitions.at(0).error_code);
  };
  const AddOffsetsToTxnRequest add{"x", producer.producer_id, producer.producer_epoch, "g"};
  EXPECT_EQ(commit(5), KafkaError::kInvalidTxnState);
  EXPECT_EQ(client.Ask(3, add)->error_code, 0);
  streams.faster = 100;  // Java's producer gives up for good at any error that it does not expect
  EXPECT_EQ(commit(5), KafkaError::kCoordinatorNotAvailable);
  streams.faster = 0;
  EXPECT_EQ(commit(5), KafkaError::kNone);
  EXPECT_EQ(position(), -Code(KafkaError::kUnstableOffsetCommit));
  EXPECT_EQ(End(client, producer, true), "NONE");
  EXPECT_EQ(position(), 5);
  EXPECT_EQ(client.Ask(3, add)->error_code, 0);
  EXPECT_EQ(commit(9), KafkaError::kNone);
  EXPECT_EQ(End(client, producer, false), "NONE");
  EXPECT_EQ(position(), 5);
  EXPECT_TRUE(client.Ask(4, ListGroupsRequest{})->groups.size() == 1);  // and none of our own rows
}

// Whoever goes on from a position that was just left behind does its work twice.
TEST_F(TransactionsTest, NoOldPositionIsToldWhileItEnds) {
  KafkaClient client = Connect(), reader = Connect();
  const auto producer = Begin(client);
  AddPosition(client, producer, 5);
  OffsetFetchRequest request{.group_id = "g", .require_stable = true};
  request.topics.emplace().push_back({"t", {0}});
  const auto told = [](const OffsetFetchResponse& response) {
    const auto& partition = response.topics.at(0).partitions.at(0);
    return std::pair(KafkaError(partition.error_code), partition.committed_offset);
  };
  EXPECT_EQ(told(*reader.Ask(7, request)).first, KafkaError::kUnstableOffsetCommit);
  streams.takes = 300ms;  // what it asks for is on its way while all else happens
  reader.Tell(7, request);
  reader.Run(1ms);
  streams.takes = 1ms;
  EXPECT_EQ(End(client, producer, true), "NONE");
  reader.Run(1s);
  EXPECT_EQ(told(*reader.Take<OffsetFetchRequest>(7)),
            std::pair(KafkaError::kNone, std::int64_t{5}));
}

// The coordinator has written it down, and could not say so: whoever asks again is no stranger.
TEST_F(TransactionsTest, LostAnswersEndNothing) {
  KafkaClient client = Connect();
  const auto producer = Begin(client);
  Add(client, producer);
  streams.loses = true;
  EXPECT_EQ(End(client, producer, true), "NOT_COORDINATOR");
  streams.loses = false;
  EXPECT_EQ(End(client, producer, true), "NONE");
  EXPECT_EQ(streams.ended, (std::vector<std::pair<std::string, bool>>{{"t", true}}));

  const auto renew = [&] {
    return *client.Ask(4, InitProducerIdRequest{.transactional_id = "x",
                                                .transaction_timeout_ms = 60'000,
                                                .producer_id = producer.producer_id,
                                                .producer_epoch = producer.producer_epoch});
  };
  streams.loses = true;
  EXPECT_EQ(renew().error_code, Code(KafkaError::kNotCoordinator));
  streams.loses = false;
  const auto renewed = renew();
  EXPECT_EQ(renewed.error_code, 0);
  EXPECT_GT(renewed.producer_epoch, producer.producer_epoch);
  EXPECT_EQ(Add(client, renewed), "NONE");
  EXPECT_EQ(renew().error_code, Code(KafkaError::kProducerFenced));  // it comes late
}

// Java's producer gives up for good at REBALANCE_IN_PROGRESS.
TEST_F(TransactionsTest, PositionsAreTakenDuringARebalance) {
  KafkaClient client = Connect();
  const auto producer = Begin(client);
  client.Ask(3, AddOffsetsToTxnRequest{"x", producer.producer_id, producer.producer_epoch, "g"});
  JoinGroupRequest join{.group_id = "g",
                        .session_timeout_ms = 10'000,
                        .rebalance_timeout_ms = 30'000,
                        .protocol_type = "consumer"};
  join.protocols.push_back({"range", "metadata"});
  client.Tell(3, join);
  client.Run(5s);
  const auto joined = client.Take<JoinGroupRequest>(3);
  ASSERT_TRUE(joined);
  OffsetCommitRequest plain{.group_id = "g",
                            .generation_id_or_member_epoch = joined->generation_id,
                            .member_id = joined->member_id};
  plain.topics.push_back({"t", {{.partition_index = 0, .committed_offset = 5}}});
  EXPECT_EQ(client.Ask(7, plain)->topics.at(0).partitions.at(0).error_code,
            Code(KafkaError::kRebalanceInProgress));
  TxnOffsetCommitRequest request{.transactional_id = "x",
                                 .group_id = "g",
                                 .producer_id = producer.producer_id,
                                 .producer_epoch = producer.producer_epoch,
                                 .generation_id = joined->generation_id,
                                 .member_id = joined->member_id};
  request.topics.push_back({"t", {{.partition_index = 0, .committed_offset = 5}}});
  EXPECT_EQ(client.Ask(3, request)->topics.at(0).partitions.at(0).error_code, 0);
}

// Kafka Streams' programs have new ones whenever they start: else all of them would be swept for
// ever.
TEST_F(TransactionsTest, OldIdsAreForgotten) {
  KafkaClient client = Connect();
  const auto producer = Begin(client);
  Add(client, producer);
  End(client, producer, true);
  const std::string row = RowOfTransaction("x");
  for (const int days : {6, 8}) {
    Transaction old = *Transaction::Decode(streams.rows().at(row).value);
    old.began_ms = -days * 24ll * 60 * 60 * 1000;  // it is about 0 here
    runtime::Scope scope;
    scope.Spawn(Store(&streams, old));
    client.Run(31s);
    EXPECT_EQ(streams.rows().contains(row), days < 7);
  }
  KafkaClient next = Connect();
  EXPECT_EQ(Add(next, producer), "INVALID_PRODUCER_ID_MAPPING");
  EXPECT_EQ(Add(next, Begin(next)), "NONE");
}

// What was decided happens though its coordinator fails in the middle; what nobody ends is aborted
// after its time.
TEST_F(TransactionsTest, OthersFinish) {
  KafkaClient client = Connect();
  const auto producer = Begin(client);
  Add(client, producer);
  // Its coordinator has decided, and died before any partition knew.
  Transaction decided = *Transaction::Decode(streams.rows().at(RowOfTransaction("x")).value);
  decided.state = Transaction::State::kCommitting;
  runtime::Scope scope;
  scope.Spawn(Store(&streams, decided));
  client.Run(31s);
  EXPECT_EQ(streams.ended, (std::vector<std::pair<std::string, bool>>{{"t", true}}));
  KafkaClient next = Connect();
  EXPECT_EQ(Add(next, producer), "NONE");
  next.Run(120s);
  EXPECT_EQ(streams.ended.size(), 2u);
  EXPECT_FALSE(streams.ended.back().second);
  EXPECT_EQ(End(next, producer, true), "PRODUCER_FENCED");
}

TEST_F(TransactionsTest, AFailedMarkerIsSentAgainLongBeforeTheSweep) {
  KafkaClient client = Connect();
  const auto producer = Begin(client);
  Add(client, producer);
  Write(client, producer, "a");
  AddPosition(client, producer, 5);
  streams.markers_fail = 3;
  client.Tell(3, EndTxnRequest{"x", producer.producer_id, producer.producer_epoch, true});
  client.Run(100ms);
  EXPECT_FALSE(client.Take<EndTxnRequest>(3));
  client.Run(1s);
  EXPECT_EQ(client.Take<EndTxnRequest>(3)->error_code, 0);
  EXPECT_EQ(ReadCommitted(client), "a ");
  EXPECT_EQ(StablePosition(client), 5);
}

TEST_F(TransactionsTest, ACommitSucceedsWhileAPartitionIsUnavailable) {
  KafkaClient client = Connect();
  const auto producer = Begin(client);
  Add(client, producer);
  Write(client, producer, "a");
  streams.markers_fail = 1000;
  client.Tell(3, EndTxnRequest{"x", producer.producer_id, producer.producer_epoch, true});
  client.Run(40s);
  EXPECT_EQ(client.Take<EndTxnRequest>(3)->error_code, 0);
  streams.markers_fail = 0;
  client.Run(31s);
  EXPECT_EQ(ReadCommitted(client), "a ");
}

TEST_F(TransactionsTest, PendingOffsetsAreDeletedWithTheirTopic) {
  KafkaClient client = Connect();
  const auto producer = Begin(client);
  const CreateTopicsRequest create{
      .topics = {{.name = "t", .num_partitions = 1, .replication_factor = 1}}};
  for (const bool created_before_the_commit : {false, true}) {
    AddPosition(client, producer, 5);
    client.Ask(3, DeleteTopicsRequest{.topic_names = {"t"}});
    if (created_before_the_commit) client.Ask(2, create);
    EXPECT_EQ(End(client, producer, true), "NONE");
    if (!created_before_the_commit) client.Ask(2, create);
    EXPECT_EQ(StablePosition(client), -1);
  }
}

TEST_F(TransactionsTest, ASlowEndLeavesThePositionsOfTheNextTransactionAlone) {
  KafkaClient first = Connect(), second = Connect();
  const auto producer = Begin(first);
  Add(first, producer);
  AddPosition(first, producer, 5);
  streams.marker_takes = 2s;
  first.Tell(3, EndTxnRequest{"x", producer.producer_id, producer.producer_epoch, true});
  first.Run(100ms);
  EXPECT_EQ(Add(second, producer), "CONCURRENT_TRANSACTIONS");
  // Another coordinator completes it, and the next transaction begins.
  Transaction next = *Transaction::Decode(streams.rows().at(RowOfTransaction("x")).value);
  next.state = Transaction::State::kOngoing;
  runtime::Scope scope;
  scope.Spawn(Store(&streams, next));
  second.Run(10ms);
  AddPosition(second, producer, 9);
  second.Run(3s);
  EXPECT_EQ(StablePosition(second), -Code(KafkaError::kUnstableOffsetCommit));
  EXPECT_EQ(End(second, producer, false), "NONE");
  EXPECT_EQ(StablePosition(second), -1);
}

TEST_F(TransactionsTest, ADelayedWriteOfOffsetsDoesNotUndoALaterCommit) {
  KafkaClient first = Connect(), second = Connect();
  const auto producer = Begin(first);
  AddPosition(first, producer, 5);
  streams.commit_takes = 2s;
  first.Tell(3, EndTxnRequest{"x", producer.producer_id, producer.producer_epoch, true});
  first.Run(100ms);
  runtime::Scope scope;
  scope.Spawn(FinishElsewhereAndCommit(&streams, 9));
  second.Run(3s);
  EXPECT_EQ(StablePosition(second), 9);
}

TEST_F(TransactionsTest, TheOffsetThatWasSentLastWins) {
  KafkaClient client = Connect();
  const auto early = Begin(client, "x"), late = Begin(client, "y");
  for (const bool late_commits_first : {false, true}) {
    const std::int64_t base = late_commits_first ? 10 : 20;
    AddPosition(client, early, base + 5, "x");
    AddPosition(client, late, base + 1, "y");
    if (late_commits_first) EXPECT_EQ(End(client, late, true, "y"), "NONE");
    EXPECT_EQ(End(client, early, true, "x"), "NONE");
    if (!late_commits_first) EXPECT_EQ(End(client, late, true, "y"), "NONE");
    EXPECT_EQ(StablePosition(client), base + 1);
  }
  AddPosition(client, early, 40);
  CommitPlainly(client, 30);
  EXPECT_EQ(End(client, early, true), "NONE");
  EXPECT_EQ(StablePosition(client), 30);
  AddPosition(client, early, 2);
  EXPECT_EQ(End(client, early, true), "NONE");
  EXPECT_EQ(StablePosition(client), 2);
}

// The expected values of the next three tests are those of Kafka 4.1.
TEST_F(TransactionsTest, ANegativeOffsetIsOrderedLikeAnyOther) {
  KafkaClient client = Connect();
  const auto early = Begin(client, "x"), late = Begin(client, "y");
  for (const auto& [first, last] : {std::pair{-1, 20}, std::pair{10, -1}}) {
    AddPosition(client, early, first);
    CommitPlainly(client, last);
    EXPECT_EQ(End(client, early, true), "NONE");
    EXPECT_EQ(StablePosition(client), last);

    AddPosition(client, early, first, "x");
    AddPosition(client, late, last, "y");
    EXPECT_EQ(End(client, late, true, "y"), "NONE");
    EXPECT_EQ(End(client, early, true, "x"), "NONE");
    EXPECT_EQ(StablePosition(client), last);
  }
}

TEST_F(TransactionsTest, DeletingOffsetsOrTheGroupDeletesPendingOffsets) {
  KafkaClient client = Connect();
  const auto producer = Begin(client);
  for (const bool whole_group : {false, true}) {
    for (const bool has_committed : {false, true}) {
      AddPosition(client, producer, 10);
      if (has_committed) CommitPlainly(client, 20);
      if (whole_group) {
        const DeleteGroupsRequest request{.groups_names = {"g"}};
        EXPECT_EQ(client.Ask(2, request)->results.at(0).error_code, 0);
      } else {
        OffsetDeleteRequest request{.group_id = "g"};
        request.topics.push_back({.name = "t", .partitions = {{.partition_index = 0}}});
        EXPECT_EQ(client.Ask(0, request)->error_code, 0);
      }
      EXPECT_EQ(StablePosition(client), -1);
      EXPECT_EQ(End(client, producer, true), "NONE");
      EXPECT_EQ(StablePosition(client), -1);
    }
  }
}

TEST_F(TransactionsTest, ATopicThatIsDeletedAtAnotherNodeCanBeCreatedAndHasNoPendingOffsets) {
  KafkaClient client = Connect();
  AddPosition(client, Begin(client), 10);
  streams.removed_elsewhere = {"t"};
  EXPECT_EQ(CreateTopic(client), 0);
  EXPECT_EQ(StablePosition(client), -1);
}

TEST_F(TransactionsTest, ACoordinatorThatIsReplacedBeforeItHasFinishedSendsTheProducerOn) {
  KafkaClient client = Connect();
  const auto producer = Begin(client);
  Add(client, producer);
  AddPosition(client, producer, 5);
  streams.marker_takes = 1s;
  client.Tell(3, EndTxnRequest{"x", producer.producer_id, producer.producer_epoch, true});
  client.Run(100ms);
  streams.SetPlace({NodeId(2), Term(4), {NodeId(1), NodeId(2)}});
  client.Run(2s);
  EXPECT_EQ(client.Take<EndTxnRequest>(3)->error_code, Code(KafkaError::kNotCoordinator));
}

TEST_F(TransactionsTest, AFormerCoordinatorSendsTheProducerOn) {
  KafkaClient client = Connect();
  const auto producer = Begin(client);
  Add(client, producer);
  Transaction decided = *Transaction::Decode(streams.rows().at(RowOfTransaction("x")).value);
  decided.state = Transaction::State::kCommitting;
  runtime::Scope scope;
  scope.Spawn(Store(&streams, decided));
  client.Run();
  streams.SetPlace({NodeId(2), Term(4), {NodeId(1), NodeId(2)}});
  EXPECT_EQ(Add(client, producer), "NOT_COORDINATOR");
  EXPECT_EQ(Begin(client).error_code, Code(KafkaError::kNotCoordinator));
}

TEST_F(TransactionsTest, AFormerLeaderRefusesRecordsWithoutReadingTheTransaction) {
  KafkaClient client = Connect();
  const auto producer = Begin(client);
  Add(client, producer);
  streams.SetPlace({NodeId(), Term(4), {NodeId(1), NodeId(2)}});
  streams.rows_time_out = true;
  EXPECT_EQ(Write(client, producer, "a"), "NOT_LEADER_OR_FOLLOWER");
  streams.SetPlace({NodeId(1), Term(5), {NodeId(1), NodeId(2)}});
  streams.rows_time_out = false;
  EXPECT_EQ(Write(client, producer, "a"), "NONE");
}

// librdkafka also aborts a transaction whose only AddPartitionsToTxn has timed out, and takes
// INVALID_TXN_STATE for fatal. Other clients may mean the transaction that has just committed.
TEST_F(TransactionsTest, AbortingWhatNeverBeganSucceeds) {
  KafkaClient first = Connect();
  const auto producer = Begin(first);
  EXPECT_EQ(End(first, producer, true), "INVALID_TXN_STATE");
  EXPECT_EQ(End(first, producer, false), "NONE");
  Add(first, producer);
  EXPECT_EQ(End(first, producer, true), "NONE");
  const auto abort_by = [&](std::string_view name, std::string_view version) {
    KafkaClient client = Connect();
    client.Ask(3, ApiVersionsRequest{name, version});
    return End(client, producer, false);
  };
  EXPECT_EQ(abort_by("librdkafka", "2.0.2"), "NONE");
  EXPECT_EQ(abort_by("confluent-kafka-python", "2.16.2-rdkafka-2.16.0"), "NONE");
  EXPECT_EQ(abort_by("librdkafka", "1.9.2"), "INVALID_TXN_STATE");
  EXPECT_EQ(abort_by("sarama", "2.0.0"), "INVALID_TXN_STATE");
  EXPECT_EQ(streams.ended, (std::vector<std::pair<std::string, bool>>{{"t", true}}));
}

// As in Kafka, the error names the epoch and not the state.
TEST_F(TransactionsTest, AProducerThatTimedOutIsToldOfItsEpoch) {
  KafkaClient client = Connect();
  const auto producer = Begin(client);
  Add(client, producer);
  client.Run(120s);
  EXPECT_EQ(Write(client, producer, "late"), "INVALID_PRODUCER_EPOCH");
}

TEST_F(TransactionsTest, ARepeatedEpochBumpFencesNobody) {
  KafkaClient client = Connect();
  const auto producer = Begin(client);
  const InitProducerIdRequest bump{"x", 60'000, producer.producer_id, producer.producer_epoch};
  const auto bumped = *client.Ask(4, bump);
  EXPECT_EQ(client.Ask(4, bump)->producer_epoch, bumped.producer_epoch);
  EXPECT_EQ(Add(client, bumped), "NONE");
}

}  // namespace
}  // namespace coterie::door::kafka
