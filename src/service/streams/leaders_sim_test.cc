// Claims about what leaders of streams do by themselves. One node is enough.
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "clock/wall_interval.h"
#include "model/streams/batch.h"
#include "model/streams/cleaner.h"
#include "model/streams/once.h"
#include "model/streams/records.h"
#include "node/route/stream_append.h"
#include "node/testing/node_cluster.h"
#include "node/testing/node_routes.h"
#include "runtime/scope.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::node {
namespace {

using runtime::Task;

/// The node's streams, with one that has these settings.
struct Served {
  explicit Served(Node& node, Peers* peers = nullptr)
      : world(node.world()),
        routes(node),
        streams({.world = node.world(),
                 .self = node.config().id,
                 .control = node.control(),
                 .shards = routes.shards,
                 .replica = [&node](ShardId shard) { return node.stream(shard); },
                 .peers = peers}) {
    streams.Start();
  }
  Instant Deadline() const { return world.Now() + 10s; }
  Task<Result<std::int64_t>> Append(streams::NewRecord record, streams::Writer writer = {}) {
    record.time_ms = static_cast<std::int64_t>(clock::MiddleMs(world.WallNow()));
    COT_CO_ASSIGN(
        const Streams::Appended done,
        co_await streams.Append({"s", 0}, streams::MakeBatch({&record, 1}, writer), Deadline()));
    co_return done.first;
  }

  runtime::World& world;
  testing::NodeRoutes routes;
  StreamKeyspaces streams;
};

Task<Result<std::string>> SendOneNameThreeTimes(Node* node) {
  Served served(*node);
  COT_CO_TRY(co_await served.streams.Create({.name = "s"}, "", served.Deadline()));
  const streams::Writer writer{.producer = streams::OnceProducerOf("x"), .epoch = 0, .sequence = 0};
  std::string offsets;
  for (const Duration pause : {0s, 290s, 12s}) {
    co_await runtime::Sleep(served.world.executor(), pause);
    COT_CO_ASSIGN(const std::int64_t offset, co_await served.Append({.value = "m"}, writer));
    offsets += std::to_string(offset) + " ";
  }
  co_return offsets;
}

// Who sends the same words every five minutes means another message each time.
TEST(StreamLeaders, ANameIsForgottenAfterFiveMinutes) {
  testing::NodeCluster cluster(1, 1);
  cluster.StartAll();
  cluster.AwaitLeader();
  const auto offsets = cluster.Run<std::string>(
      NodeId(1), [](Node& node) { return SendOneNameThreeTimes(&node); }, 400s);
  ASSERT_TRUE(offsets) << Describe(offsets.error());
  EXPECT_EQ(*offsets, "0 0 1 ");
}

Task<Result<std::string>> RemoveTheOnlyKey(Node* node) {
  Served served(*node);
  StreamInfo wanted{.name = "s"};
  wanted.settings = {{"cleanup.policy", "compact"}, {"delete.retention.ms", "0"}};
  COT_CO_TRY(co_await served.streams.Create(std::move(wanted), "", served.Deadline()));
  COT_CO_TRY(co_await served.Append({.key = "k", .value = "v"}));
  COT_CO_TRY(co_await served.Append({.key = "k"}));
  co_await runtime::Sleep(served.world.executor(), 100s);
  COT_CO_ASSIGN(const Streams::Read read,
                co_await served.streams.Fetch({"s", 0}, 0, 1 << 20, false, served.Deadline()));
  const auto head = streams::ReadHead(read.batches);
  if (!head) co_return "nothing is left";
  co_return std::to_string(head->base) + " to " + std::to_string(head->next()) + " of " +
      std::to_string(read.extent.end);
}

// Programs that read a table from the start until its end wait for a record that ends there.
TEST(StreamLeaders, CompactionLeavesTheEnd) {
  testing::NodeCluster cluster(1, 1);
  cluster.StartAll();
  cluster.AwaitLeader();
  const auto left =
      cluster.Run<std::string>(NodeId(1), [](Node& node) { return RemoveTheOnlyKey(&node); }, 200s);
  ASSERT_TRUE(left) << Describe(left.error());
  EXPECT_EQ(*left, "1 to 2 of 2");
}

/// More keys than one pass has room for; then some of them once more.
Task<Result<std::string>> WriteManyKeysAgain(Node* node) {
  constexpr int kInBatch = 5000;
  constexpr int kBatches = streams::Cleaner::kKeysMax / kInBatch + 2;
  Served served(*node);
  StreamInfo wanted{.name = "s"};
  wanted.settings = {{"cleanup.policy", "compact"}};
  COT_CO_TRY(co_await served.streams.Create(std::move(wanted), "", served.Deadline()));
  for (int n = 0; n <= kBatches; ++n) {
    std::vector<std::string> keys;
    for (int i = 0; i < kInBatch; ++i)
      keys.push_back(std::to_string(n % kBatches * kInBatch + i));  // at last the first ones
    std::vector<streams::NewRecord> records;
    for (const std::string& key : keys) records.push_back({.key = key, .value = "v"});
    COT_CO_TRY(
        co_await served.streams.Append({"s", 0}, streams::MakeBatch(records), served.Deadline()));
  }
  co_await runtime::Sleep(served.world.executor(), 120s);
  COT_CO_ASSIGN(const Streams::Read read,
                co_await served.streams.Fetch({"s", 0}, 0, 0, false, served.Deadline()));
  const auto head = streams::ReadHead(read.batches);
  co_return head ? std::to_string(head->base / kInBatch) : "nothing is left";
}

TEST(StreamLeaders, CompactsHoweverManyKeysThereAre) {
  testing::NodeCluster cluster(1, 1);
  cluster.StartAll();
  cluster.AwaitLeader();
  const auto first = cluster.Run<std::string>(
      NodeId(1), [](Node& node) { return WriteManyKeysAgain(&node); }, 200s);
  ASSERT_TRUE(first) << Describe(first.error());
  EXPECT_EQ(*first, "1");  // the batch that was the first has nothing left
}

Task<void> ReceiveOne(Served* served, std::size_t* given) {
  const Instant until = served->world.Now() + 5s;
  const auto messages = co_await served->streams.Receive({"s", "q"}, {.max = 1}, until, until + 1s);
  if (messages) *given += messages->size();
}

/// Answers how long the log has got.
Task<Result<std::uint64_t>> GiveToManyWhoWait(Node* node) {
  constexpr std::size_t kMessages = 20;
  Served served(*node);
  COT_CO_TRY(co_await served.streams.Create({.name = "s"}, "", served.Deadline()));
  COT_CO_ASSIGN(const StreamPlaces::Where where, served.streams.WhereIs({"s", 0}));
  const auto last = [&] { return node->stream(where.shard)->replica().status().last.value; };
  std::size_t given = 0;
  runtime::Scope waiting;
  for (int i = 0; i < 50; ++i) waiting.Spawn(ReceiveOne(&served, &given));
  co_await runtime::Sleep(served.world.executor(), 200ms);
  const std::uint64_t before = last();
  for (std::size_t i = 0; i < kMessages; ++i) {
    COT_CO_TRY(co_await served.Append({.value = "m"}));
    co_await runtime::Sleep(served.world.executor(), 100ms);
  }
  EXPECT_EQ(given, kMessages);
  co_return last() - before;
}

// Of all who wait for a message one asks the log for it.
TEST(StreamLeaders, ManyConsumersOfOneMessageAreOneEntry) {
  testing::NodeCluster cluster(1, 1);
  cluster.StartAll();
  cluster.AwaitLeader();
  const auto entries =
      cluster.Run<std::uint64_t>(NodeId(1), [](Node& node) { return GiveToManyWhoWait(&node); });
  ASSERT_TRUE(entries) << Describe(entries.error());
  EXPECT_LT(*entries, 50u);
}

Task<void> ServeOn(Node* node) {
  Served served(*node);
  (void)co_await served.streams.Create({.name = "s"}, "", served.Deadline());  // if there is none
  for (;;) co_await runtime::Sleep(served.world.executor(), 60s);
}

Task<void> ServeWithPeers(Node* node, std::map<NodeId, Served*>* all) {
  Served served(*node, &node->transport());
  (*all)[node->config().id] = &served;
  for (const char* name : {"s", "t", "u"})
    (void)co_await served.streams.Create({.name = name}, "", served.Deadline());
  for (;;) co_await runtime::Sleep(served.world.executor(), 60s);
}

/// Returns how many nodes have the stream at the moment of the response.
Task<Result<int>> RemoveAndCount(Served* at, const std::map<NodeId, Served*>* all,
                                 std::string name) {
  COT_CO_TRY(co_await at->streams.Remove(name, at->Deadline()));
  int count = 0;
  for (const auto& [id, served] : *all) count += served->streams.Find(name) != nullptr ? 1 : 0;
  co_return count;
}

// Otherwise such a node would take a new stream of that name for the old one.
TEST(StreamLeaders, ARemovalWaitsForASlowNodeButNotForAPausedOne) {
  std::map<NodeId, Served*> all;
  testing::NodeCluster cluster(1, 3);
  cluster.StartAll();
  cluster.AwaitLeader();
  for (std::uint64_t id = 1; id <= 3; ++id)
    cluster.On(NodeId(id), [&](Node& node) { return ServeWithPeers(&node, &all); });
  cluster.sim().RunFor(15s);
  const ShardId list = cluster.node(NodeId(1))->control().map()->Find("streams")->shards[0].id;
  const NodeId leader = cluster.node(NodeId(1))->stream(list)->replica().status().leader;
  const NodeId slow((leader.value % 3) + 1);
  const auto remove = [&](const char* name) {
    return cluster.Run<int>(leader, [&](Node&) { return RemoveAndCount(all[leader], &all, name); });
  };
  cluster.sim().SetLink(cluster.handle(leader), cluster.handle(slow),
                        {.delay_min = 100ms, .delay_max = 100ms});
  EXPECT_EQ(remove("s").value_or(-1), 0);
  cluster.sim().Pause(cluster.handle(slow));
  EXPECT_EQ(remove("t").value_or(-1), 1);
  const Instant began = cluster.sim().Now();
  EXPECT_EQ(remove("u").value_or(-1), 1);
  EXPECT_LT(cluster.sim().Now() - began, 500ms) << "the paused node is not waited for again";
}

// Clients that a node has refused come back to it late, so what it led is led elsewhere until then.
TEST(StreamLeaders, WhoIsBackLeadsOnceItsClientsAreBackToo) {
  testing::NodeCluster cluster(1, 3);
  const auto serve = [](Node& node) { return ServeOn(&node); };
  cluster.StartAll();
  cluster.AwaitLeader();
  for (std::uint64_t id = 1; id <= 3; ++id) cluster.On(NodeId(id), serve);
  const auto map = [&] { return cluster.node(NodeId(1))->control().map(); };
  ASSERT_TRUE(cluster.RunUntil([&] { return map()->Find("streams") != nullptr; }));
  const placement::Shard placed = map()->Find("streams")->shards[1];
  const ShardId shard = placed.id;
  const NodeId preferred = placed.replicas[1].node;
  const auto leads = [&] {
    Node* const node = cluster.node(preferred);
    StreamReplica* const replica = node == nullptr ? nullptr : node->stream(shard);
    return replica != nullptr && replica->replica().status().leading;
  };
  ASSERT_TRUE(cluster.RunUntil(leads));
  cluster.Kill(preferred, runtime::Death::kProcess);
  cluster.sim().RunFor(5s);
  cluster.Start(preferred);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.node(preferred) != nullptr; }));
  cluster.On(preferred, serve);
  cluster.sim().RunFor(25s);
  EXPECT_FALSE(leads());
  EXPECT_TRUE(cluster.RunUntil(leads));
}

/// The offsets of the records that the partition still has, markers aside.
Task<Result<std::string>> StoredOffsets(Served* served) {
  const Instant now = served->world.Now();
  COT_CO_ASSIGN(const Streams::Read read,
                co_await served->streams.Follow({"s", 0}, 0, 1 << 20, now, served->Deadline()));
  std::string offsets;
  std::string_view left = read.batches;
  while (const auto head = streams::ReadHead(left)) {
    if (!head->control()) offsets += std::to_string(head->base) + " ";
    left.remove_prefix(head->bytes);
  }
  co_return offsets;
}

std::string RunOnOneNode(Task<Result<std::string>> (*scenario)(Node*)) {
  testing::NodeCluster cluster(1, 1);
  cluster.StartAll();
  cluster.AwaitLeader();
  const auto result =
      cluster.Run<std::string>(NodeId(1), [&](Node& node) { return scenario(&node); }, 600s);
  return result ? *result : Describe(result.error());
}

Task<Result<std::string>> DeleteWithOldTimestamps(Node* node) {
  Served served(*node);
  StreamInfo wanted{.name = "s"};
  wanted.settings = {{"cleanup.policy", "compact"}, {"delete.retention.ms", "80000"}};
  COT_CO_TRY(co_await served.streams.Create(std::move(wanted), "", served.Deadline()));
  const std::string large(1000, 'v');  // so that another pass pays
  const std::vector<std::vector<streams::NewRecord>> rounds = {
      {{.key = "k", .value = "v"}, {.key = "k"}, {.key = "other", .value = "v"}},
      {{.key = "next", .value = "v"}},
      {{.key = "last", .value = large}}};
  std::string seen;
  for (const auto& round : rounds) {
    for (const streams::NewRecord& record : round) {  // all dated 1970
      COT_CO_TRY(co_await served.streams.Append({"s", 0}, streams::MakeBatch({&record, 1}),
                                                served.Deadline()));
    }
    co_await runtime::Sleep(served.world.executor(), 90s);
    COT_CO_ASSIGN(const std::string offsets, co_await StoredOffsets(&served));
    seen += offsets + "| ";
  }
  co_return seen;
}

// A tombstone stays for delete.retention.ms after its compaction, whatever its timestamp.
TEST(StreamLeaders, ATombstoneAgesFromItsCompaction) {
  EXPECT_EQ(RunOnOneNode(DeleteWithOldTimestamps), "1 2 | 2 3 | 2 3 4 | ");
}

Task<Result<std::string>> WriteAndDeleteInTheLastBatch(Node* node) {
  Served served(*node);
  StreamInfo wanted{.name = "s"};
  wanted.settings = {{"cleanup.policy", "compact"}, {"delete.retention.ms", "0"}};
  COT_CO_TRY(co_await served.streams.Create(std::move(wanted), "", served.Deadline()));
  const std::vector<streams::NewRecord> both = {{.key = "k", .value = "v"}, {.key = "k"}};
  COT_CO_TRY(co_await served.streams.Append({"s", 0}, streams::MakeBatch(both), served.Deadline()));
  co_await runtime::Sleep(served.world.executor(), 90s);
  const std::string large(1000, 'v');
  COT_CO_TRY(co_await served.Append({.key = "other", .value = large}));
  co_await runtime::Sleep(served.world.executor(), 90s);
  co_return co_await StoredOffsets(&served);
}

TEST(StreamLeaders, AValueDoesNotOutliveItsTombstone) {
  EXPECT_EQ(RunOnOneNode(WriteAndDeleteInTheLastBatch), "2 ");
}

Task<Result<std::string>> CompactUnderASizeLimit(Node* node) {
  Served served(*node);
  StreamInfo wanted{.name = "s"};
  wanted.settings = {{"cleanup.policy", "compact,delete"},
                     {"retention.bytes", "4000"},
                     {"segment.ms", "1000"},
                     {"min.cleanable.dirty.ratio", "0.01"}};
  COT_CO_TRY(co_await served.streams.Create(std::move(wanted), "", served.Deadline()));
  const std::string value(1000, 'v');
  std::string seen;
  for (const std::string_view keys : {"abxxxxxx", "cd", "e"}) {
    for (std::size_t i = 0; i < keys.size(); ++i) {
      COT_CO_TRY(co_await served.Append({.key = keys.substr(i, 1), .value = value}));
      co_await runtime::Sleep(served.world.executor(), 25s);
    }
    COT_CO_ASSIGN(const std::string offsets, co_await StoredOffsets(&served));
    seen += offsets + "| ";
  }
  co_return seen;
}

// Four batches fill the limit.
TEST(StreamLeaders, SizeRetentionCountsOnlyStoredBytes) {
  EXPECT_EQ(RunOnOneNode(CompactUnderASizeLimit), "0 1 7 | 1 7 8 9 | 7 8 9 10 | ");
}

Task<Result<std::string>> AbortThenCommit(Node* node) {
  constexpr std::uint16_t kTransactional = 0x10;
  Served served(*node);
  StreamInfo wanted{.name = "s"};
  wanted.settings = {{"cleanup.policy", "compact"}};
  COT_CO_TRY(co_await served.streams.Create(std::move(wanted), "", served.Deadline()));
  for (std::int32_t n = 0; n < 3; ++n) {
    const std::string key = std::to_string(n);
    COT_CO_TRY(co_await served.Append({.key = key, .value = "v"}, {7, 0, n, kTransactional}));
    const Streams::Decision decision{static_cast<std::uint64_t>(n + 1), n == 1};
    COT_CO_TRY(
        co_await served.streams.EndTransaction({"s", 0}, {7, 0}, decision, served.Deadline()));
  }
  co_await runtime::Sleep(served.world.executor(), 90s);
  auto offsets = co_await StoredOffsets(&served);
  co_return offsets;
}

// Of a producer's three transactions the second commits.
TEST(StreamLeaders, CompactionKeepsACommitThatFollowsAnAbort) {
  EXPECT_EQ(RunOnOneNode(AbortThenCommit), "2 ");
}

Task<Result<std::string>> DelayBeyondRetention(Node* node) {
  Served served(*node);
  StreamInfo wanted{.name = "s"};
  wanted.settings = {{"retention.ms", "30000"}};
  COT_CO_TRY(co_await served.streams.Create(std::move(wanted), "", served.Deadline()));
  const std::string due = std::to_string(clock::MiddleMs(served.world.WallNow()) + 100'000);
  const streams::NewRecord later{.value = "later", .headers = {{streams::kDueHeader, due}}};
  COT_CO_TRY(co_await served.Append({.value = "now"}));
  COT_CO_TRY(co_await served.Append(later));
  const Queues::Queue queue{"s", "q"};
  const Queues::Wish wish{.max = 10, .lock = 1s, .deliveries_max = 5};
  std::string seen;
  for (const Duration pause : {0s, 80s, 25s, 50s}) {
    co_await runtime::Sleep(served.world.executor(), pause);
    COT_CO_ASSIGN(const auto given, co_await served.streams.Receive(queue, wish, served.world.Now(),
                                                                    served.Deadline()));
    COT_CO_ASSIGN(const std::string stored, co_await StoredOffsets(&served));
    seen += "stored " + stored;
    for (const Queues::Message& one : given) seen += "given " + std::to_string(one.offset) + " ";
    seen += "| ";
  }
  co_return seen;
}

// Retention counts from when a message is due.
TEST(StreamLeaders, ADelayedMessageOutlivesRetention) {
  EXPECT_EQ(RunOnOneNode(DelayBeyondRetention),
            "stored 0 1 given 0 | stored 1 | stored 1 given 1 | stored | ");
}

/// Appends as version 11 did, without declaring the stream a queue.
Task<Result<std::string>> DelayWithoutAQueue(Node* node) {
  Served served(*node);
  StreamInfo wanted{.name = "s"};
  wanted.settings = {{"retention.ms", "30000"}};
  COT_CO_TRY(co_await served.streams.Create(std::move(wanted), "", served.Deadline()));
  const std::string due = std::to_string(clock::MiddleMs(served.world.WallNow()) + 100'000);
  const streams::NewRecord later{.value = "later", .headers = {{streams::kDueHeader, due}}};
  COT_CO_TRY(co_await served.Append({.value = "now"}));
  COT_CO_TRY(co_await served.Append(later));
  co_await runtime::Sleep(served.world.executor(), 80s);
  COT_CO_TRY(co_await served.Append({.value = "after the first trim"}));
  std::string seen;
  for (const Duration pause : {0s, 45s, 60s}) {
    co_await runtime::Sleep(served.world.executor(), pause);
    COT_CO_ASSIGN(const std::string stored, co_await StoredOffsets(&served));
    seen += stored + "| ";
  }
  co_return seen;
}

TEST(StreamLeaders, ADelayedMessageOfVersion11OutlivesRetentionWithoutAConsumer) {
  EXPECT_EQ(RunOnOneNode(DelayWithoutAQueue), "1 2 | 1 2 | | ");
}

Task<Result<NodeId>> LeaderOfStream(Node* node) {
  Served served(*node);
  COT_CO_TRY(co_await served.streams.CatchUp(served.Deadline()));
  co_return served.streams.PlaceOf({"s", 0}).leader;
}

Task<void> AppendInASecond(Node* node, std::string* outcomes) {
  Served served(*node);
  (void)co_await served.streams.CatchUp(served.Deadline());
  co_await runtime::Sleep(served.world.executor(), 1s);
  const streams::NewRecord record{.value = "v"};
  const auto once = co_await served.Append(record);
  const auto again =
      co_await AppendWithRetries(&served.world.executor(), &served.streams, {"s", 0},
                                 streams::MakeBatch({&record, 1}), served.Deadline());
  *outcomes = fmt::format("{}, {}", once ? "stored" : "refused", again ? again->first : -1);
}

TEST(StreamLeaders, AnAppendWithRetriesWaitsForTheNextLeader) {
  testing::NodeCluster cluster(1, 3);
  cluster.StartAll();
  cluster.AwaitLeader();
  for (std::uint64_t id = 1; id <= 3; ++id)
    cluster.On(NodeId(id), [](Node& node) { return ServeOn(&node); });
  cluster.sim().RunFor(15s);
  const auto leader = cluster.Run<NodeId>(NodeId(1), [](Node& n) { return LeaderOfStream(&n); });
  ASSERT_TRUE(leader);
  std::string outcomes;
  cluster.On(NodeId(leader->value % 3 + 1),
             [&](Node& n) { return AppendInASecond(&n, &outcomes); });
  cluster.sim().RunFor(990ms);
  cluster.Kill(*leader, runtime::Death::kProcess);
  cluster.sim().RunFor(25s);
  EXPECT_EQ(outcomes, "refused, 0");
}

Task<Result<std::int64_t>> AppendOne(Node* node) {
  Served served(*node);
  COT_CO_TRY(co_await served.streams.CatchUp(served.Deadline()));
  co_return co_await served.Append({.value = "v"});
}

/// Asks this node's replica without waiting, from the moment that it leads.
Task<void> ReceiveOnceLeading(Node* node, std::string* outcome) {
  Served served(*node);
  if (!co_await served.streams.CatchUp(served.Deadline())) co_return;
  while (served.streams.PlaceOf({"s", 0}).leader != node->config().id)
    co_await runtime::Sleep(served.world.executor(), 100us);
  const auto given = co_await served.streams.Receive({"s", "default"}, {.max = 1, .lock = 30s},
                                                     served.world.Now(), served.Deadline());
  *outcome = given ? std::to_string(given->size()) : Describe(given.error());
}

TEST(StreamLeaders, ANewLeaderDoesNotReportAQueueAsEmptyBeforeItHasCaughtUp) {
  testing::NodeCluster cluster(1, 3);
  cluster.StartAll();
  cluster.AwaitLeader();
  for (std::uint64_t id = 1; id <= 3; ++id)
    cluster.On(NodeId(id), [](Node& node) { return ServeOn(&node); });
  cluster.sim().RunFor(15s);
  const auto leader = cluster.Run<NodeId>(NodeId(1), [](Node& n) { return LeaderOfStream(&n); });
  ASSERT_TRUE(leader);
  std::string outcome;
  for (std::uint64_t id = 1; id <= 3; ++id) {
    if (NodeId(id) != *leader)
      cluster.On(NodeId(id), [&](Node& n) { return ReceiveOnceLeading(&n, &outcome); });
  }
  ASSERT_TRUE(cluster.Run<std::int64_t>(*leader, [](Node& n) { return AppendOne(&n); }));
  cluster.Kill(*leader, runtime::Death::kProcess);
  cluster.RunUntil([&] { return !outcome.empty(); }, 25s);
  EXPECT_EQ(outcome, "1");
}

/// Appends a record if asked to, and says a little later who lags.
Task<Result<std::vector<NodeId>>> WhoLags(Node* node, bool appends) {
  Served served(*node);
  COT_CO_TRY(co_await served.streams.CatchUp(served.Deadline()));
  if (appends) COT_CO_TRY(co_await served.Append({.value = "v"}));
  co_await runtime::Sleep(served.world.executor(), 3s);
  co_await served.streams.RefreshLag(served.Deadline());
  co_return served.streams.LaggingOf({"s", 0});
}

// The leader and its follower both know of a replica that lacks a record, until it has that.
TEST(StreamLeaders, EveryNodeKnowsWhoLags) {
  testing::NodeCluster cluster(1, 3);
  cluster.StartAll();
  cluster.AwaitLeader();
  for (std::uint64_t id = 1; id <= 3; ++id)
    cluster.On(NodeId(id), [](Node& node) { return ServeOn(&node); });
  cluster.sim().RunFor(15s);  // until the stream is there and the leaders are spread
  const auto lagging = [&](std::uint64_t at, bool appends) {
    const auto nodes = cluster.Run<std::vector<NodeId>>(
        NodeId(at), [&](Node& node) { return WhoLags(&node, appends); });
    EXPECT_TRUE(nodes) << Describe(nodes.error());
    return nodes.value_or(std::vector<NodeId>());
  };
  EXPECT_TRUE(lagging(1, true).empty());
  cluster.sim().Pause(cluster.handle(NodeId(3)));
  cluster.sim().RunFor(10s);
  EXPECT_EQ(lagging(1, true), std::vector{NodeId(3)});
  EXPECT_EQ(lagging(2, false), std::vector{NodeId(3)});
  cluster.sim().Resume(cluster.handle(NodeId(3)));
  cluster.sim().RunFor(5s);
  for (std::uint64_t at = 1; at <= 3; ++at) EXPECT_TRUE(lagging(at, false).empty()) << at;
}

}  // namespace
}  // namespace coterie::node
