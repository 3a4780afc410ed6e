// Claim, on whole nodes that crash, pause and are cut off while shards split, merge, change
// leaders and move between nodes: sorted blocks that were acknowledged are there, and those of a
// transaction are there as a whole exactly if it has committed them.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "node/kind/large_transaction.h"
#include "service/txn/testing/troubled_ranges.h"
#include "txn/sorted_block.h"

namespace coterie::node {
namespace {

using runtime::Task;

constexpr int kLoadBlockKeys = 20;
constexpr std::string_view kLoadLetters = "afq";  // one for each of the first shards
constexpr int kLoadKeys = kLoadBlockKeys * static_cast<int>(kLoadLetters.size());

struct LoadHistory {
  enum class Expected : std::uint8_t { kNothing, kAll, kAllOrNothing, kAny };
  std::map<std::string, Expected> loads;  // by name
  int stored_blocks = 0;
  int splits = 0;
  int merges = 0;
  bool changes_borders = true;
  bool stop = false;
};

std::string LoadKey(char letter, const std::string& name, int n) {
  return fmt::format("{}/{}/{:02}", letter, name, n);
}

std::vector<std::string> LoadBlocks(const std::string& name) {
  std::vector<std::string> blocks;
  for (const char letter : kLoadLetters) {
    txn::BlockBuilder block;
    for (int n = 0; n < kLoadBlockKeys; ++n) block.Add(LoadKey(letter, name, n), name);
    blocks.push_back(block.Take());
  }
  return blocks;
}

Task<Status> PutLoadBlocks(RangeTransaction* transaction, const std::vector<std::string>* blocks) {
  for (const std::string& block : *blocks) {
    for (txn::BlockReader reader(block); reader.Next();)
      COT_CO_TRY(transaction->Put(std::string(reader.key()), std::string(reader.value())));
  }
  co_return Ok();
}

Task<Status> LoadVersions(Transactions* transactions, std::string name, LoadHistory* history,
                          Instant deadline) {
  history->loads[name] = LoadHistory::Expected::kAny;
  COT_CO_ASSIGN(const auto refused,
                co_await transactions->Ingest("bank", LoadBlocks(name), deadline));
  history->stored_blocks += refused.empty() ? 3 : 0;
  const auto put = [&refused](RangeTransaction& one) { return PutLoadBlocks(&one, &refused); };
  COT_CO_TRY(co_await transactions->Run("bank", put, deadline));
  history->loads[name] = LoadHistory::Expected::kAll;
  co_return Ok();
}

enum class LoadEnd : std::uint8_t { kCommit, kRollBackToSavepoint, kAbandon };

Task<Status> LoadIntents(Transactions* transactions, std::string name, LoadEnd end,
                         LoadHistory* history, Instant deadline) {
  history->loads[name] = LoadHistory::Expected::kNothing;
  COT_CO_ASSIGN(const auto open, transactions->Begin("bank", {}, deadline));
  const auto savepoint = open->Mark();
  COT_CO_ASSIGN(const auto refused, co_await open->large()->Ingest(LoadBlocks(name)));
  EXPECT_TRUE(refused.empty());
  history->stored_blocks += 3;
  COT_CO_ASSIGN(const auto own, co_await open->Get(LoadKey('q', name, 7)));
  EXPECT_EQ(own, name);
  if (end == LoadEnd::kAbandon) co_return Ok();
  if (end == LoadEnd::kRollBackToSavepoint) {
    COT_CO_TRY(co_await open->RollBackTo(savepoint));
    co_return co_await open->Commit();
  }
  history->loads[name] = LoadHistory::Expected::kAllOrNothing;
  const Status done = co_await open->Commit();
  if (done || done.error().outcome != Outcome::kUnknown)
    history->loads[name] = done ? LoadHistory::Expected::kAll : LoadHistory::Expected::kNothing;
  co_return done;
}

/// Splits within the blocks of the load that is about to begin, merges, or moves leaders.
Task<void> DisturbLoad(Node* node, Transactions* transactions, std::string name,
                       std::shared_ptr<LoadHistory> history) {
  Random random = node->world().random().Split();
  const placement::ClusterMapPtr map = node->control().map();
  const placement::ShardList& shards = map->Find("bank")->shards;
  const Instant deadline = node->world().Now() + 5s;
  if (random.Chance(0.1)) {
    std::ignore = co_await transactions->Scatter("bank", deadline);
  } else if (shards.size() > 1 && random.Chance(0.1 * static_cast<double>(shards.size()))) {
    const Status merged = co_await transactions->ChangeBorder(
        "bank", shards[1 + random.Below(shards.size() - 1)].begin, /*merge=*/true, deadline);
    history->merges += merged ? 1 : 0;
  } else {
    const Status split = co_await transactions->SplitBeforeLoad(
        "bank", LoadKey(kLoadLetters[random.Below(3)], name, kLoadBlockKeys / 2), deadline);
    history->splits += split ? 1 : 0;
  }
}

Task<void> RunLoads(Node* node, std::uint64_t client, std::shared_ptr<LoadHistory> history) {
  testing::NodeRoutes routes(*node);
  Transactions transactions(testing::RangeCluster::HostOf(*node, routes));
  Random random = node->world().random().Split();
  runtime::Scope scope;
  for (int number = 0; !history->stop; ++number) {
    const std::string name = fmt::format("{}-{}", client, number);
    if (history->changes_borders && scope.empty() && node->control().map()->Find("bank") != nullptr)
      scope.Spawn(DisturbLoad(node, &transactions, name, history));
    co_await runtime::Sleep(node->world().executor(), std::chrono::milliseconds(random.Below(300)));
    const Instant deadline = node->world().Now() + 8s;
    const auto end = static_cast<LoadEnd>(random.Below(3));
    auto load = random.Chance(0.3) ? LoadVersions(&transactions, name, history.get(), deadline)
                                   : LoadIntents(&transactions, name, end, history.get(), deadline);
    std::ignore = co_await std::move(load);
  }
  for (;;) co_await runtime::Sleep(node->world().executor(), std::chrono::hours(1));
}

Task<Status> CountLoadedKeys(RangeTransaction* transaction, std::map<std::string, int>* counts) {
  counts->clear();
  COT_CO_ASSIGN(const auto items, co_await transaction->Scan("a", "z", 0));
  for (const txn::Item& item : items) ++(*counts)[item.value()];
  co_return Ok();
}

Task<Result<bool>> DrainDuringLoads(Node* node, NodeId id) {
  COT_CO_TRY(co_await node->control().DrainNode(id, node->world().Now() + 20s));
  co_return true;
}

class IngestSim : public testing::TroubledRanges {
 protected:
  void StartClients(NodeId id) override {
    cluster_.On(id, [history = history_, client = next_client_++](Node& node) {
      return RunLoads(&node, client, history);
    });
  }

  /// The shards of `bank` with a replica on that node, by the map of `observer`.
  std::ptrdiff_t ShardsOn(NodeId id, NodeId observer) {
    const placement::ClusterMapPtr map = cluster_.node(observer)->control().map();
    return std::ranges::count_if(map->Find("bank")->shards, [id](const placement::Shard& shard) {
      return std::ranges::count(shard.replicas, id, &placement::ShardReplica::node) > 0;
    });
  }

  void ExpectLoadsWholeOrGone() {
    history_->stop = true;
    cluster_.sim().RunFor(20s);
    std::map<std::string, int> counts;
    const auto count = [&counts](RangeTransaction& one) { return CountLoadedKeys(&one, &counts); };
    const auto done = Run(count);
    ASSERT_TRUE(done.has_value()) << Describe(done.error());
    for (const auto& [name, expected] : history_->loads) {
      using enum LoadHistory::Expected;
      const bool all = expected == kAll || (expected == kAllOrNothing && counts[name] > 0);
      if (expected != kAny) EXPECT_EQ(counts[name], all ? kLoadKeys : 0) << name;
    }
  }

  std::shared_ptr<LoadHistory> history_ = std::make_shared<LoadHistory>();
  std::uint64_t next_client_ = 1;
};

TEST_P(IngestSim, LoadsAreWholeOrGone) {
  Random random(GetParam());
  for (std::uint64_t id = 1; id <= kNodes; ++id) StartClients(NodeId(id));
  for (int round = 0; round < 4; ++round) {
    Trouble(random);
    cluster_.sim().RunFor(1s);
  }
  ExpectLoadsWholeOrGone();
  EXPECT_GT(history_->stored_blocks, 60);
  EXPECT_GT(history_->splits, 2);
  EXPECT_GT(history_->merges, 0);
}

// A drained node hands each of its replicas to another node, which starts from a snapshot.
TEST_P(IngestSim, LoadsSurviveMovesBetweenNodes) {
  Random random(GetParam());
  history_->changes_borders = false;
  for (std::uint64_t id = 1; id <= kNodes; ++id) StartClients(NodeId(id));
  cluster_.sim().RunFor(1s);
  const NodeId observer(1);
  NodeId leaving(2 + random.Below(kNodes - 2));
  if (ShardsOn(leaving, observer) == 0) leaving = NodeId(kNodes);
  ASSERT_GT(ShardsOn(leaving, observer), 0);
  const auto drained = cluster_.Run<bool>(
      observer, [leaving](Node& node) { return DrainDuringLoads(&node, leaving); });
  ASSERT_TRUE(drained.has_value()) << Describe(drained.error());
  const int before = history_->stored_blocks;
  ASSERT_TRUE(cluster_.RunUntil([&] { return ShardsOn(leaving, observer) == 0; }));
  EXPECT_GT(history_->stored_blocks, before);
  // The remaining replicas, the new ones among them, must hold everything after a power cut.
  for (std::uint64_t id = 1; id <= kNodes; ++id)
    cluster_.Kill(NodeId(id), runtime::Death::kPowerOff);
  for (std::uint64_t id = 1; id <= kNodes; ++id) {
    if (NodeId(id) != leaving) cluster_.Start(NodeId(id));
  }
  ExpectLoadsWholeOrGone();
}

INSTANTIATE_TEST_SUITE_P(Seeds, IngestSim, ::testing::Range<std::uint64_t>(1, 5));

}  // namespace
}  // namespace coterie::node
