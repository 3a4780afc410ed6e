// From a directory for each Raft group to one engine for all, in whole nodes of the simulated
// world.

#include <gtest/gtest.h>

#include "node/testing/node_cluster.h"
#include "storage/engine_space.h"
#include "storage/snapshot_stream.h"

namespace coterie::node {
namespace {

using testing::NodeCluster;

constexpr NodeId kNodes[] = {NodeId(1), NodeId(2), NodeId(3)};

/// Gives a stopped node the layout of format versions 1 and 2: `main` has its own directory.
runtime::Task<Status> MoveMainApart(runtime::World* world, std::string data_dir) {
  const storage::EngineFactory engines = storage::MemoryEngineFactory();
  COT_CO_ASSIGN(auto space,
                co_await storage::EngineSpace::Open(*world, engines, data_dir + "/groups"));
  {
    const auto from = space->Find(kMainShard.value);
    if (from == nullptr) co_return Fail(ErrorCode::kNotFound, "no state is stored");
    storage::DirectoryHome apart(*world, engines, data_dir + "/shards/1");
    COT_CO_TRY(co_await apart.OpenCurrent());
    COT_CO_ASSIGN(const auto to, co_await apart.BeginNew());
    storage::SnapshotReader reader(*from, {}, {}, 1U << 20);
    for (storage::SnapshotWriter writer(*to); !writer.complete();) {
      COT_CO_ASSIGN(const auto chunk, reader.NextChunk());
      COT_CO_TRY(writer.Apply(chunk.bytes));
    }
    COT_CO_TRY(co_await apart.Commit(to.get()));
  }
  space.reset();
  co_return co_await world->disk().Remove(data_dir + "/groups");
}

runtime::Task<void> RunMoveMainApart(runtime::World* world, std::string data_dir,
                                     std::optional<Status>* result) {
  *result = co_await MoveMainApart(world, std::move(data_dir));
}

class SharedEngine : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  SharedEngine()
      : cluster_(GetParam(), 3, [](NodeConfig& config) {
          config.snapshot_every_entries = 10;  // so that the log alone has not all of it
          config.raft_log_bytes = 1000;
        }) {}

  bool Up(NodeId id) { return cluster_.node(id) != nullptr; }
  void Put(NodeId at) {
    const std::string key = "k" + std::to_string(puts_++);
    auto put = cluster_.Put(at, key, key, 20s);
    // Whoever has just started may be told what became of it by a state alone.
    if (!put && put.error().code == ErrorCode::kLeaderChanged)
      put = cluster_.Put(at, key, key, 20s);
    ASSERT_TRUE(put.has_value()) << Describe(put.error());
  }
  void ExpectAll() {
    for (const NodeId id : kNodes) {
      ASSERT_TRUE(cluster_.ReadBarrier(id, 20s).has_value());
      for (int i = 0; i < puts_; ++i) {
        const std::string key = "k" + std::to_string(i);
        ASSERT_EQ(cluster_.Value(id, key), key) << "node " << id.value;
      }
    }
  }
  /// The groups that have their state in a directory of their own.
  std::vector<std::string> Apart(NodeId id) {
    auto names =
        cluster_.sim().disk(cluster_.handle(id)).List(cluster_.config(id).data_dir + "/shards");
    return names ? *names : std::vector<std::string>();
  }

  void StopWithOldLayout(NodeId id) {
    cluster_.Kill(id, runtime::Death::kProcess);
    std::optional<Status> moved;
    cluster_.sim().Start(cluster_.handle(id), [&](runtime::World& world) {
      return RunMoveMainApart(&world, cluster_.config(id).data_dir, &moved);
    });
    ASSERT_TRUE(cluster_.RunUntil([&] { return moved.has_value(); }));
    ASSERT_TRUE(moved->has_value()) << Describe(moved->error());
    cluster_.Kill(id, runtime::Death::kProcess);
    ASSERT_EQ(Apart(id), (std::vector<std::string>{"0", "1"}));
  }

  /// Its shared engine is there.
  bool Moving(NodeId id) {
    const auto names =
        cluster_.sim().disk(cluster_.handle(id)).List(cluster_.config(id).data_dir + "/groups");
    return names && !names->empty();
  }

  NodeCluster cluster_;
  int puts_ = 0;
};

// Claim: a state in its own directory moves when the node starts, and nothing is lost whenever
// the node dies on the way.
TEST_P(SharedEngine, TakesOverWhatWasApart) {
  Random random(GetParam());
  cluster_.StartAll();
  cluster_.AwaitLeader();
  ASSERT_TRUE(cluster_.RunUntil(
      [&] { return std::ranges::all_of(kNodes, [&](NodeId id) { return Up(id); }); }));
  for (int i = 0; i < 30; ++i) ASSERT_NO_FATAL_FAILURE(Put(kNodes[i % 3]));
  cluster_.sim().RunFor(5s);  // until every node has stored a state
  for (int round = 0; round < 8; ++round) {
    const NodeId id = kNodes[round % 3];
    ASSERT_NO_FATAL_FAILURE(StopWithOldLayout(id));
    cluster_.Start(id);
    // In the midst of it; half of the time as soon as it has begun.
    const auto both = [&] { return Apart(id).size() > 1; };
    const bool began =
        random.Chance(0.5) && cluster_.RunUntil([&] { return Moving(id) || !both(); });
    cluster_.sim().RunFor(std::chrono::microseconds(random.Below(began ? 2000 : 20'000)));
    cluster_.Kill(id, runtime::Death::kPowerOff);
    cluster_.Start(id);
    ASSERT_TRUE(cluster_.RunUntil([&] { return Up(id); })) << cluster_.crash(id);
    ASSERT_NO_FATAL_FAILURE(Put(id));
  }
  ASSERT_NO_FATAL_FAILURE(ExpectAll());
  for (const NodeId id : kNodes) EXPECT_EQ(Apart(id), std::vector<std::string>{"0"});
}

INSTANTIATE_TEST_SUITE_P(Seeds, SharedEngine, ::testing::Range<std::uint64_t>(1, 21));

}  // namespace
}  // namespace coterie::node
