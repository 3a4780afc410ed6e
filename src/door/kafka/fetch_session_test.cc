// Fetch sessions [KIP-227] through the door: what is read and sent, and how clients recover.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "door/kafka/door_state.h"
#include "door/kafka/groups/mutants.h"
#include "door/kafka/testing/door_fixture.h"
#include "runtime/memory_budget.h"

namespace coterie::door::kafka {
namespace {

class FetchSessionTest : public DoorTest {
 protected:
  static constexpr int kPartitions = 200;

  void SetUp() override {
    Start();
    Create();
  }
  void TearDown() override { active_mutant = Mutant::kNone; }

  void Create() {
    Connect().Ask(
        2, CreateTopicsRequest{
               .topics = {{.name = "t", .num_partitions = kPartitions, .replication_factor = 1}}});
  }
  void Append(std::int32_t partition) {
    EXPECT_EQ(ErrorOf(Connect().Ask(7, Produce("t", Batch({"v"}), -1, partition))), "NONE");
  }
  static FetchRequest Full(int partitions = kPartitions) {
    FetchRequest request{.min_bytes = 1, .session_epoch = 0};
    request.topics.push_back({.topic = "t"});
    for (int i = 0; i < partitions; ++i)
      request.topics[0].partitions.push_back({.partition = i, .partition_max_bytes = 1 << 20});
    return request;
  }
  std::int32_t Open(int partitions = kPartitions) {
    epoch_ = 0;
    return session_ = Connect().Ask(12, Full(partitions))->session_id;
  }
  FetchRequest Next() {
    return {.min_bytes = 1, .session_id = session_, .session_epoch = ++epoch_};
  }
  FetchRequest Seek(std::int32_t partition, std::int64_t offset) {
    FetchRequest request = Next();
    request.topics.push_back(
        {.topic = "t",
         .partitions = {
             {.partition = partition, .fetch_offset = offset, .partition_max_bytes = 1 << 20}}});
    return request;
  }
  /// The response's error, or its partitions: with "+" if they have records, or with their errors.
  static std::string Summary(const std::optional<FetchResponse>& response) {
    if (!response) return "(none)";
    if (response->error_code != 0) return std::string(NameOf(KafkaError(response->error_code)));
    std::string text;
    for (const auto& topic : response->responses) {
      for (const auto& one : topic.partitions) {
        text += fmt::format("{}{}{} ", one.partition_index, one.records.empty() ? "" : "+",
                            one.error_code == 0 ? "" : NameOf(KafkaError(one.error_code)));
      }
    }
    return text;
  }
  std::string Ask(FetchRequest request, int version = 12) {
    return Summary(Connect().Ask(version, std::move(request)));
  }
  /// An append, two fetches without progress, two with it, and a seek back.
  std::string Consume() {
    Open();
    Append(7);
    std::string seen = Ask(Next());
    seen += "|" + Ask(Next());
    seen += "|" + Ask(Seek(7, 1));
    seen += "|" + Ask(Next());
    return seen + "|" + Ask(Seek(7, 0));
  }

  std::int32_t session_ = 0;
  std::int32_t epoch_ = 0;
};

TEST_F(FetchSessionTest, OffersRecordsUntilTheConsumerMovesOn) {
  EXPECT_EQ(Consume(), "7+ |7+ |||7+ ");
}

TEST_F(FetchSessionTest, DetectsAnIgnoredSeek) {
  active_mutant = Mutant::kIgnoreSeek;
  EXPECT_EQ(Consume(), "7+ |7+ |||");
}

TEST_F(FetchSessionTest, DetectsRecordsThatAreOfferedOnce) {
  active_mutant = Mutant::kOfferOnce;
  EXPECT_EQ(Consume(), "7+ ||||7+ ");
}

// An idle fetch reads nothing and holds no memory, and an append makes it read one partition.
TEST_F(FetchSessionTest, ReadsOnlyWhatHasChanged) {
  ASSERT_NE(Open(), 0);
  const int before = streams.fetches;
  EXPECT_EQ(Ask(Next()), "");
  KafkaClient client = Connect();
  FetchRequest waits = Next();
  waits.max_wait_ms = 60'000;
  client.Tell(12, waits);
  client.Run(10s);
  EXPECT_EQ(streams.fetches, before);
  EXPECT_EQ(world.memory().reserved(runtime::MemoryConsumer::kKafka), 0U);
  Append(150);
  EXPECT_EQ(Summary(client.Take<FetchRequest>(12)), "150+ ");
  EXPECT_EQ(streams.fetches, before + 1);
}

TEST_F(FetchSessionTest, RefusesWrongIdsEpochsAndVersions) {
  Open();
  EXPECT_EQ(Ask({.session_id = session_ ^ 1, .session_epoch = 1}), "FETCH_SESSION_ID_NOT_FOUND");
  EXPECT_EQ(Ask({.session_id = session_, .session_epoch = 2}), "INVALID_FETCH_SESSION_EPOCH");
  EXPECT_EQ(Ask({.session_id = session_, .session_epoch = 1}, 13), "FETCH_SESSION_TOPIC_ID_ERROR");
  EXPECT_EQ(Ask(Next()), "");
  EXPECT_EQ(Connect().Ask(12, FetchRequest{.session_id = session_})->session_id, 0);
  EXPECT_EQ(Ask(Next()), "FETCH_SESSION_ID_NOT_FOUND");
}

TEST_F(FetchSessionTest, AddsAndForgetsPartitions) {
  Open(1);
  EXPECT_EQ(Ask(Seek(5, 0)), "5 ");
  FetchRequest forgets = Next();
  forgets.forgotten_topics_data.push_back({.topic = "t", .partitions = {0}});
  EXPECT_EQ(Ask(forgets), "");
  Append(0);
  EXPECT_EQ(Ask(Next()), "");
  forgets = Next();
  forgets.forgotten_topics_data.push_back({.topic = "t", .partitions = {5}});
  EXPECT_EQ(Connect().Ask(12, forgets)->session_id, 0);
  EXPECT_EQ(door->state().fetch_sessions.size(), 0U);
}

TEST_F(FetchSessionTest, ServesPartitionsInTurn) {
  Open(3);
  for (const int partition : {0, 1, 2}) Append(partition);
  std::string seen;
  for (int i = 0; i < 4; ++i) {
    FetchRequest small = Next();
    small.max_bytes = 1;
    seen += Ask(small) + "|";
  }
  EXPECT_EQ(seen, "0+ 1 2 |1+ |2+ |0+ |");
}

TEST_F(FetchSessionTest, ReportsLostLeadershipAndDeletion) {
  Open(1);
  streams.fails = Error{ErrorCode::kNotLeader, Outcome::kNotApplied, ""};
  streams.SetPlace({NodeId(2), Term(4), {NodeId(2)}});
  EXPECT_EQ(Ask(Next()), "0NOT_LEADER_OR_FOLLOWER ");
  streams.fails.reset();
  streams.SetPlace({NodeId(1), Term(5), {NodeId(1)}});
  EXPECT_EQ(Ask(Next()), "0 ");
  EXPECT_EQ(Ask(Next()), "");
  Connect().Ask(3, DeleteTopicsRequest{.topic_names = {"t"}, .timeout_ms = 1000});
  EXPECT_EQ(Ask(Next()), "0UNKNOWN_TOPIC_OR_PARTITION ");
  Create();
  Append(0);
  EXPECT_EQ(Ask(Next()), "0+ ");
}

TEST_F(FetchSessionTest, EvictsOnlyOldSessionsAndExpiresUnusedOnes) {
  world.memory().pool()->SetLimit(2U << 20);  // enough for one session
  const std::int32_t first = Open();
  ASSERT_NE(first, 0);
  EXPECT_EQ(Open(), 0);
  world.executor().RunFor(FetchSessions::kEvictableAfter + 1s);
  EXPECT_NE(Open(), 0);
  EXPECT_EQ(Ask({.session_id = first, .session_epoch = 1}), "FETCH_SESSION_ID_NOT_FOUND");
  EXPECT_GT(world.memory().pool()->charged(runtime::MemoryConsumer::kCatalogs), 0U);
  world.executor().RunFor(std::chrono::minutes(12));
  EXPECT_EQ(world.memory().pool()->charged(runtime::MemoryConsumer::kCatalogs), 0U);
}

TEST_F(FetchSessionTest, BelongsToItsUser) {
  FetchSessions& sessions = door->state().fetch_sessions;
  const std::int32_t id = sessions.Open(Full(), 12, "alice")->id;
  EXPECT_NE(sessions.Find(id, "alice"), nullptr);
  EXPECT_EQ(sessions.Find(id, "bob"), nullptr);
  EXPECT_EQ(Ask({.session_id = id, .session_epoch = 1}), "FETCH_SESSION_ID_NOT_FOUND");
}

/// Full fetches on one connection, as librdkafka sends them.
class SessionlessFetchTest : public FetchSessionTest {
 protected:
  static FetchRequest All(int partitions = kPartitions) {
    FetchRequest request = Full(partitions);
    request.session_epoch = -1;
    return request;
  }
  /// As Summary, without the partitions that have neither records nor an error.
  static std::string News(std::optional<FetchResponse> response) {
    if (response) {
      std::erase_if(response->responses.at(0).partitions,
                    [](const auto& one) { return one.records.empty() && one.error_code == 0; });
    }
    return Summary(response);
  }
  std::size_t Charged() {
    return world.memory().pool()->charged(runtime::MemoryConsumer::kCatalogs);
  }
};

TEST_F(SessionlessFetchTest, ReadsOnlyWhatHasChanged) {
  KafkaClient client = Connect();
  FetchRequest request = All();
  const std::string first = Summary(client.Ask(12, request));
  EXPECT_EQ(Summary(client.Ask(12, request)), first);
  request.max_wait_ms = 60'000;
  client.Tell(12, request);
  client.Run(10s);
  EXPECT_EQ(streams.fetches, kPartitions);
  Append(150);
  EXPECT_EQ(News(client.Take<FetchRequest>(12)), "150+ ");
  request.max_wait_ms = 0;
  request.topics[0].partitions[150].fetch_offset = 1;
  EXPECT_EQ(client.Ask(12, request)->responses.at(0).partitions.at(150).high_watermark, 1);
  EXPECT_EQ(streams.fetches, kPartitions + 1);
  EXPECT_EQ(News(client.Ask(12, All())), "150+ ");
}

TEST_F(SessionlessFetchTest, ReportsTheErrorsOfARead) {
  KafkaClient client = Connect();
  Append(0);
  FetchRequest request = All();
  request.topics[0].partitions[0].fetch_offset = 1;
  EXPECT_EQ(News(client.Ask(12, request)), "");
  FetchRequest wrong = request;
  wrong.topics[0].partitions[1].fetch_offset = 1;
  wrong.topics[0].partitions[2].current_leader_epoch = 2;
  EXPECT_EQ(News(client.Ask(12, wrong)), "1OFFSET_OUT_OF_RANGE 2FENCED_LEADER_EPOCH ");
  Connect().Ask(3, DeleteTopicsRequest{.topic_names = {"t"}, .timeout_ms = 1000});
  EXPECT_TRUE(News(client.Ask(12, request)).starts_with("0UNKNOWN_TOPIC_OR_PARTITION 1UNKNOWN"));
  Create();
  EXPECT_EQ(News(client.Ask(12, request)), "0OFFSET_OUT_OF_RANGE ");
  streams.fails = Error{ErrorCode::kNotLeader, Outcome::kNotApplied, ""};
  streams.SetPlace({NodeId(2), Term(4), {NodeId(2)}});
  EXPECT_TRUE(News(client.Ask(12, request)).ends_with(" 199NOT_LEADER_OR_FOLLOWER "));
}

TEST_F(SessionlessFetchTest, IsWokenWithoutMemoryForItsWatches) {
  world.memory().pool()->SetLimit(2U << 20);  // enough for half of the partitions
  KafkaClient client = Connect();
  client.Ask(12, All(kPartitions / 2));
  EXPECT_GT(Charged(), 0U);
  FetchRequest request = All();
  request.max_wait_ms = 3000;
  client.Tell(12, request);
  client.Run();
  EXPECT_EQ(Charged(), 0U);
  Append(3);
  EXPECT_EQ(News(client.Take<FetchRequest>(12)), "3+ ");
}

TEST_F(SessionlessFetchTest, LeavesMemoryForSessions) {
  world.memory().pool()->SetLimit(2U << 20);
  KafkaClient first = Connect(), second = Connect();
  first.Ask(12, All(kPartitions / 2));
  second.Ask(12, All(kPartitions / 2));
  EXPECT_NE(Open(kPartitions / 2), 0);
}

TEST_F(SessionlessFetchTest, ReleasesTheWatchesThatItNoLongerNeeds) {
  KafkaClient client = Connect();
  client.Ask(12, All());
  const std::size_t all = Charged();
  client.Ask(12, All(kPartitions / 10));
  EXPECT_EQ(Charged(), all / 10);
  client.Hangup();
  client.Run();
  EXPECT_EQ(Charged(), 0U);
}

TEST_F(SessionlessFetchTest, ServesAClientThatNeverUsesItsSessions) {
  KafkaClient client = Connect();
  for (int i = 0; i < 5; ++i) client.Ask(12, Full());
  const int before = streams.fetches;
  EXPECT_EQ(client.Ask(12, Full())->session_id, 0);
  EXPECT_EQ(streams.fetches, before);
  EXPECT_EQ(door->state().fetch_sessions.size(), 0U);
}

}  // namespace
}  // namespace coterie::door::kafka
