// Snapshots on whole nodes whose clocks differ: what they include, and what they cost.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "node/control/operator_control.h"
#include "node/kind/large_transaction.h"
#include "service/txn/clock_quorums.h"
#include "service/txn/testing/ranges_sim.h"
#include "service/txn/testing/troubled_ranges.h"
#include "txn/mutants.h"

namespace coterie::node {
namespace {

using runtime::Task;
using testing::RangeCluster;

/// Each node counts in a pair of keys in two shards, "a" and "q", and in a single key, "f".
struct CounterHistory {
  std::map<std::string, int> committing;  ///< the highest value whose commit has begun
  std::map<std::string, int> acknowledged;
  std::set<std::string> anomalies;
  int snapshots = 0;
  int commits = 0;
  /// Then a node may miss a snapshot's time, and a snapshot may miss a quorum.
  bool has_faults = false;
};

Result<std::unique_ptr<OpenTransaction>> BeginInBank(Node* node, Transactions* transactions,
                                                     txn::Isolation isolation) {
  return transactions->Begin("bank", {.isolation = isolation}, node->world().Now() + 5s);
}

Task<void> PauseUpTo(Node* node, std::uint64_t ms) {
  co_await runtime::Sleep(node->world().executor(),
                          std::chrono::milliseconds(node->world().random().Below(ms)));
}

Task<Status> CommitPreparedNamed(Node* node, Transactions* transactions, std::string name) {
  COT_CO_ASSIGN(const auto reader, BeginInBank(node, transactions, txn::Isolation::kSerializable));
  COT_CO_ASSIGN(const auto found, co_await reader->Scan(name, name + "\xff", 0));
  for (const txn::Item& item : found)
    COT_CO_TRY(co_await transactions->CommitPrepared("bank", item.key(), node->world().Now() + 5s));
  co_return Ok();
}

Task<Status> IncrementCounter(Node* node, Transactions* transactions, CounterHistory* history) {
  enum Manner : std::uint8_t { kOnePhase, kParallel, kSerializable, kStreamed, kPrepared, kCount };
  const std::uint64_t manner = node->world().random().Below(kCount);
  const std::string own = std::to_string(node->config().id.value);
  std::vector<std::string> keys = {"a" + own, "q" + own};
  if (manner == kOnePhase) keys = {"f" + own};
  COT_CO_ASSIGN(auto open, BeginInBank(node, transactions,
                                       manner == kSerializable ? txn::Isolation::kSerializable
                                                               : txn::Isolation::kReadCommitted));
  COT_CO_ASSIGN(const auto before, co_await open->Get(keys[0]));
  const int value = std::stoi(before.value_or("0")) + 1;
  for (const std::string& key : keys) COT_CO_TRY(open->Put(key, std::to_string(value)));
  if (manner == kStreamed) COT_CO_TRY(co_await open->large()->Flush({}));
  if (manner == kPrepared) {
    COT_CO_TRY(
        co_await transactions->Prepare(open.get(), "!" + own + "/", "", node->world().Now() + 5s));
    open.reset();
  }
  co_await PauseUpTo(node, 100);
  for (const std::string& key : keys) history->committing[key] = value;
  auto commit =
      manner == kPrepared ? CommitPreparedNamed(node, transactions, "!" + own) : open->Commit();
  COT_CO_TRY(co_await std::move(commit));
  for (const std::string& key : keys) history->acknowledged[key] = value;
  ++history->commits;
  co_return Ok();
}

Task<Status> CheckCounters(Node* node, Transactions* transactions, CounterHistory* history) {
  const bool lasting = node->world().random().Chance(0.5);
  COT_CO_ASSIGN(const auto open,
                BeginInBank(node, transactions,
                            lasting ? txn::Isolation::kSnapshot : txn::Isolation::kReadCommitted));
  const std::map<std::string, int> least = history->acknowledged;
  COT_CO_TRY(co_await open->FixSnapshot({.lasting = lasting}));
  std::map<std::string, int> most = history->committing;
  const clock::HybridTime at = open->at();
  std::map<std::string, int> seen;
  for (const char* const prefix : {"a", "f", "q"}) {
    co_await PauseUpTo(node, 60);
    COT_CO_ASSIGN(const auto items, co_await open->Scan(prefix, std::string(prefix) + "z", 0));
    for (const txn::Item& item : items) seen[item.key()] = std::stoi(item.value());
  }
  if (open->at() != at) history->anomalies.insert("the time has moved");
  for (const auto& [key, value] : least) {
    if (seen[key] < value) history->anomalies.insert("an earlier commit is missing");
    if (lasting && !history->has_faults && seen[key] > most[key])
      history->anomalies.insert("a later commit is visible");
    if (key[0] == 'a' && seen[key] != seen["q" + key.substr(1)])
      history->anomalies.insert("half of a commit is visible");
  }
  ++history->snapshots;
  co_return Ok();
}

Task<void> ReadCounters(Node* node, Transactions* transactions, CounterHistory* history) {
  for (;;) {
    const Status done = co_await CheckCounters(node, transactions, history);
    if (!done && (!history->has_faults || done.error().code == ErrorCode::kContended))
      history->anomalies.insert(Describe(done.error()));
    co_await PauseUpTo(node, 60);
  }
}

Task<void> MoveCounterBorders(Node* node, Transactions* transactions) {
  for (bool merge = false;; merge = !merge) {
    co_await PauseUpTo(node, 2000);
    // A fault may keep it from happening.
    (void)co_await transactions->ChangeBorder("bank", fmt::format("q{}", node->config().id.value),
                                              merge, node->world().Now() + 5s);
  }
}

Task<void> UseCounters(Node* node, std::shared_ptr<CounterHistory> history) {
  testing::NodeRoutes routes(*node);
  Transactions transactions(RangeCluster::HostOf(*node, routes));
  runtime::Scope scope;
  scope.Spawn(ReadCounters(node, &transactions, history.get()));
  if (history->has_faults) scope.Spawn(MoveCounterBorders(node, &transactions));
  for (;;) {
    Status done = co_await CommitPreparedNamed(node, &transactions,
                                               fmt::format("!{}", node->config().id.value));
    while (done) done = co_await IncrementCounter(node, &transactions, history.get());
    co_await PauseUpTo(node, 100);
  }
}

/// Their seeds are even, so their clocks differ.
class SnapshotFaultsSim : public testing::TroubledRanges {
 protected:
  void StartClients(NodeId id) override {
    cluster_.On(id, [history = history_](Node& node) { return UseCounters(&node, history); });
  }
  std::shared_ptr<CounterHistory> history_ = std::make_shared<CounterHistory>();
};

TEST_P(SnapshotFaultsSim, IncludeExactlyTheEarlierCommits) {
  for (std::uint64_t id = 1; id <= kNodes; ++id) StartClients(NodeId(id));
  ASSERT_TRUE(
      cluster_.RunUntil([&] { return history_->snapshots > 100 && history_->commits > 100; }));
  EXPECT_EQ(history_->anomalies, std::set<std::string>());
}

TEST_P(SnapshotFaultsSim, IncludeEarlierCommitsUnderFaults) {
  history_->has_faults = true;
  Random random(GetParam());
  for (std::uint64_t id = 1; id <= kNodes; ++id) StartClients(NodeId(id));
  for (int round = 1; round <= 4; ++round) {
    Trouble(random);
    const int enough = history_->snapshots + 20;
    ASSERT_TRUE(cluster_.RunUntil([&] { return history_->snapshots > enough; }));
  }
  EXPECT_EQ(history_->anomalies, std::set<std::string>());
  EXPECT_GT(history_->commits, 50);
}

INSTANTIATE_TEST_SUITE_P(Seeds, SnapshotFaultsSim, ::testing::Range<std::uint64_t>(2, 8, 2));

/// Steps of transactions at three nodes. The one whose clock is 400 ms ahead has the only replica
/// of "solo", so no Raft message spreads the times of its commits.
class SkewedSnapshots {
 public:
  SkewedSnapshots() : nodes_(1, 3) {
    nodes_.StartAll();
    AwaitMaps([](const auto& map) { return map.active_version == kNewestVersion; });
    EXPECT_TRUE(nodes_.Run<bool>(NodeId(1), [](Node& node) { return CreateSolo(&node); }));
    AwaitMaps([](const auto& map) { return map.Find("solo") != nullptr; });
    ahead = nodes_.node(NodeId(1))->control().map()->Find("solo")->shards[0].replicas[0].node;
    reader = nodes_.Other(ahead);
    writer = nodes_.Other(ahead, reader);
    nodes_.sim().SetClock(nodes_.handle(ahead), {.offset_ns = 400'000'000});
    for (const NodeId id : {ahead, reader, writer})
      nodes_.On(id, [this](Node& node) { return Coordinate(&node); });
    EXPECT_TRUE(nodes_.RunUntil([this] { return clients_.size() == 3; }));
  }

  /// Runs a step of the node's transaction, and returns the value of "get", an error's name or "".
  std::string Step(NodeId id, const std::string& step) {
    const auto done = nodes_.Run<std::string>(id, [&](Node& node) { return Run(&node, step); });
    if (done) return *done;
    if (done.error().code == ErrorCode::kInvalidArgument) return "invalid";
    return done.error().code == ErrorCode::kContended ? "conflict" : Describe(done.error());
  }
  std::string Steps(NodeId id, const std::vector<std::string>& steps) {
    std::string all;
    for (const std::string& step : steps) all += Step(id, step);
    return all;
  }
  testing::NodeCluster& nodes() { return nodes_; }

  NodeId ahead, reader, writer;
  ExportedSnapshot exported;

 private:
  struct Client {
    Transactions transactions;
    std::unique_ptr<OpenTransaction> open{};
  };

  static Task<Result<bool>> CreateSolo(Node* node) {
    keyspace::Promise promise{.name = "solo", .partition = keyspace::Partition::kRange};
    promise.replicas = 1;
    COT_CO_TRY(co_await node->control().CreateKeyspace(promise, node->world().Now() + 10s));
    COT_CO_TRY(
        co_await node->operators().Set({"solo", "history"}, "60s", node->world().Now() + 10s));
    co_return true;
  }
  void AwaitMaps(const std::function<bool(const placement::ClusterMap&)>& holds) {
    for (const NodeId id : {NodeId(1), NodeId(2), NodeId(3)}) {
      EXPECT_TRUE(nodes_.RunUntil(
          [&] { return nodes_.node(id) != nullptr && holds(*nodes_.node(id)->control().map()); }));
    }
  }
  Task<void> Coordinate(Node* node) {
    testing::NodeRoutes routes(*node);
    Client client{.transactions = Transactions(RangeCluster::HostOf(*node, routes))};
    clients_[node->config().id] = &client;
    for (;;) co_await runtime::Sleep(node->world().executor(), std::chrono::hours(1));
  }
  Task<Result<std::string>> Run(Node* node, std::string step) {
    auto& [transactions, open] = *clients_.at(node->config().id);
    if (step == "begin") {
      COT_CO_ASSIGN(open, transactions.Begin("solo", {.isolation = txn::Isolation::kSnapshot}, {}));
    }
    if (step == "serializable") {
      COT_CO_ASSIGN(open, transactions.Begin("solo", {}, {}));
    }
    open->SetDeadline(node->world().Now() + 10s);
    std::vector<std::string> keys(1, "key");
    if (step == "fix") COT_CO_TRY(co_await open->FixSnapshot({.lasting = true}));
    if (step == "lock")
      COT_CO_TRY(co_await open->Lock(keys, txn::LockMode::kExclusive, txn::IfLocked::kWait));
    if (step.starts_with("put ")) COT_CO_TRY(open->Put("key", step.substr(4)));
    if (step == "elsewhere") COT_CO_TRY(open->Put("other", ""));
    if (step == "commit") COT_CO_TRY(co_await open->Commit());
    if (step == "import") COT_CO_TRY(co_await open->ImportSnapshot(exported));
    if (step == "export") {
      COT_CO_ASSIGN(exported, co_await open->ExportSnapshot());
    }
    if (step != "get") co_return std::string();
    COT_CO_ASSIGN(const auto value, co_await open->Get("key"));
    co_return value.value_or("none");
  }

  std::map<NodeId, Client*> clients_;
  testing::NodeCluster nodes_;
};

std::string ReadBetweenTwoCommits(txn::Mutant mutant) {
  SkewedSnapshots story;
  txn::active_mutant = mutant;
  EXPECT_EQ(story.Steps(story.ahead, {"begin", "put earlier", "commit"}), "");
  EXPECT_EQ(story.Steps(story.writer, {"begin", "lock", "put later"}), "");
  story.nodes().sim().RunFor(20ms);
  EXPECT_EQ(story.Steps(story.ahead, {"begin", "elsewhere", "commit"}), "");
  EXPECT_EQ(story.Steps(story.reader, {"begin", "fix"}), "");
  EXPECT_EQ(story.Step(story.writer, "commit"), "");
  std::string value = story.Step(story.reader, "get");
  txn::active_mutant = txn::Mutant::kNone;
  return value;
}

TEST(SkewedSnapshotsSim, SeparateEarlierFromLaterCommitsAndKillTheirMutants) {
  EXPECT_EQ(ReadBetweenTwoCommits(txn::Mutant::kNone), "earlier");
  EXPECT_EQ(ReadBetweenTwoCommits(txn::Mutant::kSnapshotMoves), "later");
  EXPECT_EQ(ReadBetweenTwoCommits(txn::Mutant::kSnapshotByOwnClock), "none");
  EXPECT_EQ(ReadBetweenTwoCommits(txn::Mutant::kSnapshotUnannounced), "later");
  EXPECT_EQ(ReadBetweenTwoCommits(txn::Mutant::kCommitsIntoSnapshot), "later");
}

TEST(SkewedSnapshotsSim, AreNotMovedByALock) {
  SkewedSnapshots story;
  EXPECT_EQ(story.Steps(story.ahead, {"begin", "put earlier", "commit"}), "");
  EXPECT_EQ(story.Steps(story.reader, {"begin", "fix"}), "");
  EXPECT_EQ(story.Steps(story.writer, {"begin", "fix"}), "");
  EXPECT_EQ(story.Steps(story.ahead, {"begin", "put later", "commit"}), "");
  EXPECT_EQ(story.Step(story.reader, "get"), "earlier");
  EXPECT_EQ(story.Step(story.writer, "lock"), "conflict");
}

TEST(SkewedSnapshotsSim, KeepASerializableWriterOutOnlyWhileTheyAreOpen) {
  for (const bool is_open : {true, false}) {
    SkewedSnapshots story;
    EXPECT_EQ(story.Steps(story.writer, {"serializable", "get", "elsewhere"}), "none");
    EXPECT_EQ(story.Steps(story.ahead, {"begin", "put changed", "commit"}), "");
    EXPECT_EQ(story.Steps(story.reader, {"begin", "fix", is_open ? "fix" : "begin"}), "");
    EXPECT_EQ(story.Step(story.writer, "commit"), is_open ? "conflict" : "");
  }
}

TEST(SkewedSnapshotsSim, IncludeTheCommitsOfANodeThatHasRestarted) {
  SkewedSnapshots story;
  EXPECT_EQ(story.Steps(story.ahead, {"begin", "put earlier", "commit"}), "");
  story.nodes().Kill(story.ahead, runtime::Death::kProcess);
  story.nodes().Start(story.ahead);
  EXPECT_EQ(story.Steps(story.reader, {"begin", "fix", "get"}), "earlier");
}

TEST(SkewedSnapshotsSim, AreImportedWhileTheExporterIsOpenAndOutlastTheHistory) {
  SkewedSnapshots story;
  EXPECT_EQ(story.Steps(story.ahead, {"begin", "put earlier", "commit"}), "");
  EXPECT_EQ(story.Steps(story.reader, {"begin", "export"}), "");
  for (int n = 0; n < 4; ++n) {
    story.nodes().sim().RunFor(25s);
    EXPECT_EQ(story.Steps(story.ahead, {"begin", "put later", "commit"}), "");
  }
  EXPECT_EQ(story.Steps(story.writer, {"begin", "import", "get"}), "earlier");
  ++story.exported.at.value;
  EXPECT_EQ(story.Steps(story.ahead, {"begin", "import"}), "invalid");
  --story.exported.at.value;
  EXPECT_EQ(story.Step(story.reader, "commit"), "");
  EXPECT_EQ(story.Steps(story.ahead, {"begin", "import"}), "invalid");
  EXPECT_EQ(story.Step(story.writer, "get"), "earlier");
}

Task<void> FixOneSnapshot(Node* node, Transactions* transactions, int* fixed) {
  const auto open = BeginInBank(node, transactions, txn::Isolation::kReadCommitted);
  const Status done = co_await (*open)->FixSnapshot({});
  *fixed += done ? 1 : 0;
}

Task<Status> FixSnapshotsTogether(Node* node, Transactions* transactions) {
  runtime::Scope scope;
  int fixed = 0;
  for (int n = 0; n < 100; ++n) scope.Spawn(FixOneSnapshot(node, transactions, &fixed));
  co_await runtime::Sleep(node->world().executor(), 50ms);
  EXPECT_EQ(fixed, 100);
  Metrics& metrics = node->world().metrics();
  EXPECT_LE(metrics.counter(Metric::kTransactionRequests, {"clock"}).value(),
            2 * (RangeCluster::kNodes - 1));
  EXPECT_EQ(metrics.counter(Metric::kTransactionRequests, {"check"}).value(), 0U);
  co_return Ok();
}

using SnapshotRoundsSim = testing::RangesSim;

TEST_F(SnapshotRoundsSim, AreSharedAndPassASilentNode) {
  cluster_.Cut(NodeId(2));
  EXPECT_TRUE(Do(NodeId(1), [](Node& node, Transactions& transactions) {
    return FixSnapshotsTogether(&node, &transactions);
  }));
}

NodeId NodeWithout(const placement::Shard& shard) {
  NodeId id(1);
  while (std::ranges::count(shard.replicas, id, &placement::ShardReplica::node) != 0) ++id.value;
  return id;
}

Task<Status> CommitAndNoteTime(Node* node, Transactions* transactions, clock::HybridTime* at) {
  COT_CO_ASSIGN(const auto writer, BeginInBank(node, transactions, txn::Isolation::kReadCommitted));
  COT_CO_TRY(writer->Put("q1", "logged"));
  COT_CO_TRY(co_await writer->Commit());
  *at = writer->at();
  co_return Ok();
}

// A node that restarts alone neither applies the end of its log nor hears another's clock.
TEST_F(SnapshotRoundsSim, FindACommitsTimeInTheLogsOfARestartedMajority) {
  testing::NodeCluster& nodes = cluster_.nodes();
  const placement::Shard shard = nodes.node(NodeId(1))->control().map()->Find("bank")->shards[2];
  rest_ = Duration::zero();
  clock::HybridTime at;
  ASSERT_TRUE(Do(NodeId(1), [&at](Node& node, Transactions& transactions) {
    return CommitAndNoteTime(&node, &transactions, &at);
  }));
  ASSERT_GT(at.value, 0U);
  for (std::uint64_t id = 1; id <= RangeCluster::kNodes; ++id) nodes.Kill(NodeId(id));
  int knowing = 0;
  for (const placement::ShardReplica& replica : shard.replicas) {
    nodes.Start(replica.node);
    ASSERT_TRUE(nodes.RunUntil([&] { return nodes.node(replica.node) != nullptr; }));
    knowing += nodes.node(replica.node)->group_host().clock->latest() >= at ? 1 : 0;
    nodes.Kill(replica.node);
  }
  EXPECT_GE(knowing, 2);
}

Task<Status> StreamBesideOutage(Node* node, Transactions* transactions) {
  COT_CO_ASSIGN(const auto writer, BeginInBank(node, transactions, txn::Isolation::kReadCommitted));
  COT_CO_TRY(writer->Put("q3", "streamed"));
  COT_CO_TRY(co_await writer->large()->Flush({}));
  const Instant began = node->world().Now();
  COT_CO_TRY(co_await writer->Commit());
  // In simulated time. It has no intent in the unreachable shard, and so need not wait for clocks.
  EXPECT_TRUE(node->world().Now() < began + 1s);
  co_return Ok();
}

Task<Status> ReadThroughOutage(Node* node, Transactions* transactions,
                               std::function<void(bool)> set_outage) {
  COT_CO_ASSIGN(auto writer, BeginInBank(node, transactions, txn::Isolation::kReadCommitted));
  COT_CO_TRY(writer->Put("q1", "earlier"));
  COT_CO_TRY(co_await writer->Commit());
  COT_CO_ASSIGN(writer, BeginInBank(node, transactions, txn::Isolation::kReadCommitted));
  COT_CO_TRY(writer->Put("q2", "in doubt"));
  COT_CO_TRY(co_await transactions->Prepare(writer.get(), "!/", "", node->world().Now() + 5s));
  writer.reset();

  set_outage(true);
  COT_CO_ASSIGN(const auto reader, BeginInBank(node, transactions, txn::Isolation::kSnapshot));
  reader->SetDeadline(node->world().Now() + 30s);
  COT_CO_TRY(co_await reader->FixSnapshot({.lasting = true}));
  COT_CO_ASSIGN(const auto earlier, co_await reader->Get("q1"));
  EXPECT_EQ(earlier, "earlier");
  COT_CO_TRY(co_await StreamBesideOutage(node, transactions));
  set_outage(false);
  co_await runtime::Sleep(node->world().executor(), 5s);

  // The reader cannot tell this from a commit that was acknowledged before its snapshot.
  COT_CO_TRY(co_await CommitPreparedNamed(node, transactions, "!"));
  const auto doubtful = co_await reader->Get("q2");
  EXPECT_TRUE(!doubtful && doubtful.error().code == ErrorCode::kContended);
  co_return Ok();
}

TEST_F(SnapshotRoundsSim, LeaveOutAShardWithoutAMajorityAndDoNotGuessItsRecords) {
  testing::NodeCluster& nodes = cluster_.nodes();
  const placement::ShardList shards = nodes.node(NodeId(1))->control().map()->Find("bank")->shards;
  const NodeId reader = NodeWithout(shards[0]);
  const NodeId outsider = NodeWithout(shards[2]);
  ASSERT_NE(reader, outsider);
  const auto set_outage = [&](bool on) {
    if (!on) return cluster_.sim().HealAll();
    cluster_.Cut(outsider);
    cluster_.Cut(nodes.Other(reader, outsider));
  };
  EXPECT_TRUE(Do(reader, [&](Node& node, Transactions& transactions) {
    return ReadThroughOutage(&node, &transactions, set_outage);
  }));
}

TEST(ClockQuorums, FollowTheReplicaSetsAndNotTheShards) {
  placement::ShardList shards;
  for (std::uint64_t n = 0; n < 1000; ++n) {
    placement::Shard shard{.id = ShardId(n + 2), .begin = n == 0 ? "" : fmt::format("{:03}", n)};
    for (std::uint64_t i = 0; i < 3; ++i) shard.replicas.push_back({NodeId(1 + ((n + i) % 3))});
    if (n == 500) shard.replicas.push_back({NodeId(4), placement::Phase::kJoining});
    shards.push_back(std::move(shard));
  }
  const ClockQuorums quorums(std::make_shared<txn::Routes>(shards), /*of_nodes=*/true);
  ASSERT_EQ(quorums.all().size(), 2U);
  EXPECT_EQ(quorums.all()[0].needed, 2U);
  EXPECT_EQ(quorums.all()[1].needed, 3U);
  txn::Span span;
  span.set_end("500");
  EXPECT_TRUE(quorums.Covers({true, false}, span));
  span.set_end("5000");
  EXPECT_FALSE(quorums.Covers({true, false}, span));
}

}  // namespace
}  // namespace coterie::node
