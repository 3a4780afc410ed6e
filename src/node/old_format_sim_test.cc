// Nodes that start with a cluster map from before the previous release.

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "node/control/operator_control.h"
#include "node/control/records.h"
#include "node/control/version_hold.h"
#include "node/host/join.h"
#include "node/testing/control_sim.h"
#include "storage/engine_home.h"
#include "storage/engine_incremental.h"

namespace coterie::node {
namespace {

constexpr std::uint32_t kOldVersion = kPreviousVersion - 1;
using StoredDataEdit = std::function<void(ControlData&)>;

runtime::Task<Status> EditStoredData(runtime::World* world, std::string dir, StoredDataEdit edit) {
  ControlRecords records;
  storage::DirectoryHome home(*world, storage::IncrementalEngineFactory([] { return false; }),
                              dir + "/shards/0");
  COT_CO_ASSIGN(const auto engine, co_await home.OpenCurrent());
  COT_CO_TRY(records.Load(*engine, kNewestVersion));
  ControlData data = records.data();
  edit(data);
  // A node that has joined also believes its address book, which is an earlier copy of the map.
  COT_CO_ASSIGN(placement::ClusterMap book, co_await ReadBook(world->disk(), dir));
  if (book.active_version > data.map.active_version) {
    book.active_version = data.map.active_version;
    COT_CO_TRY(co_await WriteBook(world->disk(), dir, std::move(book)));
  }
  storage::Batch batch;
  records.Write(data, batch);
  COT_CO_TRY(engine->Write(std::move(batch)));
  co_return co_await engine->Flush();
}

runtime::Task<void> StoreOutcome(runtime::Task<Status> work, std::optional<Status>* outcome) {
  *outcome = co_await std::move(work);
}

class OldFormatSim : public ::testing::TestWithParam<std::uint64_t> {
 protected:
  using Sim = testing::ControlSim;

  /// Leaves a stopped cluster with one key, whose maps have `version`. Nodes 4 and up have joined.
  void Prepare(std::uint32_t version, bool held = false, std::uint64_t nodes = 3,
               bool large = false) {
    cluster_.StartAll();
    for (std::uint64_t id = 1; id <= nodes; ++id) {
      all_.emplace_back(id);
      if (id <= 3) continue;
      cluster_.AddJoiner(NodeId(id));
      cluster_.config(NodeId(id)).version = kPreviousVersion;
      cluster_.Start(NodeId(id));
      ASSERT_TRUE(Serve(all_, kPreviousVersion));
    }
    ASSERT_TRUE(Serve(all_, kPreviousVersion));
    ASSERT_TRUE(cluster_.Put(NodeId(1), "key", "old").has_value());
    if (large) {
      ASSERT_TRUE(cluster_.Run<bool>(NodeId(1), [](Node& node) {
        return Sim::Done(
            node.operators().Set({"", "large_cluster"}, "yes", node.world().Now() + 20s));
      }));
    }
    // Followers of a large map have a second store, which they get only after a while.
    cluster_.sim().RunFor(large ? 500ms : 5s);
    for (const NodeId id : all_) cluster_.Kill(id);
    for (const NodeId id : all_) {
      cluster_.config(id).version = kNewestVersion;
      Edit(id, [version, held](ControlData& data) {
        data.map.active_version = version;
        if (!held) return;
        Policy policy = *data.policy;
        policy.settings[{"", kHeldVersionSetting}] = std::to_string(version);
        data.policy = std::make_shared<const Policy>(std::move(policy));
      });
    }
  }

  void Edit(NodeId id, const StoredDataEdit& edit) {
    std::optional<Status> outcome;
    cluster_.sim().Start(cluster_.handle(id), [&](runtime::World& world) {
      return StoreOutcome(EditStoredData(&world, cluster_.config(id).data_dir, edit), &outcome);
    });
    ASSERT_TRUE(cluster_.RunUntil([&] { return outcome.has_value(); }));
    EXPECT_TRUE(outcome.value_or(Ok()).has_value());
    cluster_.Kill(id);
  }

  std::uint32_t StoredVersion(NodeId id) {
    cluster_.Kill(id);
    std::uint32_t version = 0;
    Edit(id, [&version](ControlData& data) { version = data.map.active_version; });
    return version;
  }

  /// Restarts the nodes that ask for it, as their process does, until all serve at `version`.
  bool Serve(const std::vector<NodeId>& nodes, std::uint32_t version, Duration limit = 60s) {
    const auto restarts = [this](NodeId id) {
      return cluster_.failure(id).value_or(Error{ErrorCode::kIo}).code == ErrorCode::kStopped;
    };
    const auto serves = [&](NodeId id) {
      Node* const node = cluster_.node(id);
      return node != nullptr && node->ready() && node->control().map()->active_version == version;
    };
    const auto has_news = [&] {
      return std::ranges::any_of(nodes, restarts) || std::ranges::all_of(nodes, serves);
    };
    while (cluster_.RunUntil(has_news, limit)) {
      if (std::ranges::all_of(nodes, serves)) return true;
      for (const NodeId id : nodes) {
        if (!restarts(id)) continue;
        cluster_.Kill(id, runtime::Death::kProcess);
        cluster_.Start(id);
      }
    }
    return false;
  }

  void ExpectWaiting(const std::vector<NodeId>& nodes) {
    cluster_.sim().RunFor(30s);
    for (const NodeId id : nodes) {
      EXPECT_EQ(cluster_.node(id), nullptr);
      EXPECT_FALSE(cluster_.failure(id).has_value());
      EXPECT_EQ(cluster_.crash(id), "");
    }
  }

  void ExpectValue(NodeId id, const std::string& value) {
    EXPECT_TRUE(cluster_.ReadBarrier(id, 20s).has_value());
    EXPECT_EQ(cluster_.Value(id, "key"), value);
  }

  testing::NodeCluster cluster_{GetParam(), 3,
                                [](NodeConfig& config) { config.version = kPreviousVersion; }};
  std::vector<NodeId> all_;
};
INSTANTIATE_TEST_SUITE_P(Seeds, OldFormatSim, ::testing::Range<std::uint64_t>(1, 3));

// The last node later finds its map behind that of a current cluster.
TEST_P(OldFormatSim, AMajorityRaisesTheVersionAndTheRestFollows) {
  Prepare(GetParam() == 1 ? 1 : kOldVersion);
  cluster_.Start(NodeId(1));
  ExpectWaiting({NodeId(1)});
  cluster_.Start(NodeId(2));
  ASSERT_TRUE(Serve(Sim::Ids({1, 2}), kPreviousVersion));
  ExpectValue(NodeId(1), "old");
  ASSERT_TRUE(cluster_.Put(NodeId(2), "key", "new").has_value());
  cluster_.Start(NodeId(3));
  ASSERT_TRUE(Serve(all_, kNewestVersion));
  ExpectValue(NodeId(3), "new");
}

TEST_P(OldFormatSim, ANodeOfAnotherReleaseMakesNoMajority) {
  Prepare(kOldVersion);
  cluster_.config(NodeId(2)).version = kPreviousVersion;
  for (const NodeId id : Sim::Ids({1, 2})) cluster_.Start(id);
  ExpectWaiting(Sim::Ids({1, 2}));
  for (const NodeId id : Sim::Ids({1, 2})) EXPECT_EQ(StoredVersion(id), kOldVersion);
}

TEST_P(OldFormatSim, AHeldVersionRisesOnlyWithTheOperatorsConsent) {
  Prepare(kOldVersion, /*held=*/true);
  cluster_.StartAll();
  ExpectWaiting(all_);
  EXPECT_EQ(StoredVersion(NodeId(3)), kOldVersion);
  cluster_.config(NodeId(3)).hold_version = kPreviousVersion;
  cluster_.Start(NodeId(3));
  ASSERT_TRUE(Serve(all_, kPreviousVersion));
  EXPECT_FALSE(Serve(all_, kNewestVersion, 10s));
  ASSERT_TRUE(cluster_.Run<bool>(NodeId(1), [](Node& node) {
    return Sim::Done(node.operators().FinalizeUpgrade(node.world().Now() + 20s));
  }));
  ASSERT_TRUE(Serve(all_, kNewestVersion));
  ExpectValue(NodeId(2), "old");
}

TEST_P(OldFormatSim, TheRaiseSurvivesPowerCuts) {
  Prepare(kOldVersion);
  Random random(GetParam());
  cluster_.StartAll();
  for (int cut = 0; cut < 12; ++cut) {
    cluster_.sim().RunFor(std::chrono::milliseconds(random.Below(900)));
    const NodeId victim(1 + random.Below(3));
    cluster_.Kill(victim, runtime::Death::kPowerOff);
    cluster_.Start(victim);
  }
  ASSERT_TRUE(Serve(all_, kNewestVersion));
  for (const NodeId id : all_) ExpectValue(id, "old");
}

// Four of the seven voters suffice, and node 8 learns of it from the map feed.
TEST_P(OldFormatSim, AMapFollowerLearnsOfTheRaise) {
  Prepare(kOldVersion, /*held=*/false, /*nodes=*/8, /*large=*/true);
  const std::vector<NodeId> started = Sim::Ids({1, 2, 3, 4, 8});
  for (const NodeId id : Sim::Ids({4, 8})) cluster_.Start(id);
  ExpectWaiting(Sim::Ids({4, 8}));
  for (const NodeId id : Sim::Ids({1, 2, 3})) cluster_.Start(id);
  ASSERT_TRUE(Serve(started, kPreviousVersion));
  EXPECT_FALSE(cluster_.node(NodeId(8))->serves_main());
}

}  // namespace
}  // namespace coterie::node
