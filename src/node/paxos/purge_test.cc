// The registers of deleted and expired keys go, and no value comes back or is lost.
#include <gtest/gtest.h>

#include <map>

#include "base/coding.h"
#include "clock/wall_interval.h"
#include "keyspace/tables.h"
#include "model/tables/keys.h"
#include "node/paxos/old_decisions.h"
#include "node/paxos/testing/conditional_history.h"
#include "node/paxos/testing/purge_scenarios.h"
#include "node/paxos/testing/taking_history.h"
#include "node/testing/log_damage.h"

namespace coterie::node {
namespace {

using testing::PurgingCluster;

TEST(RegisterPurge, ADeletedKeyStaysDeleted) {
  EXPECT_EQ(PurgingCluster(1).DeliverAnAcceptAgain(), "(nothing)");
  EXPECT_EQ(PurgingCluster(1).MissTheDeletion(), "(nothing)");
  EXPECT_EQ(PurgingCluster(1).RetryAfterTheDeletion(), "(nothing)");
  EXPECT_EQ(PurgingCluster(1).RejoinAfterThePurge(), "(nothing)");
}

TEST(RegisterPurge, ADamagedLogRevivesNoKey) {
  constexpr NodeId kWriter = PurgingCluster::kFirst;
  constexpr NodeId kVictim = PurgingCluster::kThird;
  PurgingCluster cluster(1);
  for (const char* const key : {"deleted", "kept"})
    ASSERT_TRUE(cluster.Set(kWriter, key, "old").has_value());
  cluster.sim().RunFor(3s);
  ASSERT_TRUE(cluster.Delete(kWriter, "deleted"));
  cluster.sim().RunFor(8s);
  ASSERT_EQ(cluster.CountRegisters(), 3U);
  cluster.Kill(kVictim, runtime::Death::kPowerOff);
  testing::RotTail(cluster.sim().disk(cluster.handle(kVictim)), 6);
  cluster.Start(kVictim);
  cluster.sim().RunFor(30s);
  EXPECT_EQ(cluster.CountRegisters(), 3U);
  cluster.Kill(kWriter, runtime::Death::kProcess);
  EXPECT_EQ(cluster.Text(kVictim, "deleted"), "(nothing)");
  EXPECT_EQ(cluster.Text(kVictim, "kept"), "old");
}

TEST(RegisterPurge, LeavesExactlyTheKeysOfAMap) {
  constexpr std::uint64_t kKeys = 20;
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    PurgingCluster cluster(seed);
    Random random(seed);
    std::map<std::string, std::string> model;
    for (int round = 0; round < 8; ++round) {
      const NodeId victim(1 + random.Below(3));
      const NodeId writer(victim.value + 1);
      cluster.Kill(victim, runtime::Death::kPowerOff);
      for (int i = 0; i < 15; ++i) {
        const std::string key = std::to_string(random.Below(kKeys));
        const std::uint64_t soon_ms = clock::MiddleMs(cluster.node(writer)->world->DateNow()) + 500;
        const std::uint64_t choice = random.Below(3);
        model.erase(key);
        if (choice == 0) model[key] = std::to_string(round);
        ASSERT_TRUE(choice == 2
                        ? cluster.Delete(writer, key)
                        : cluster.Set(writer, key, std::to_string(round), choice == 1 ? soon_ms : 0)
                              .has_value());
      }
      cluster.Start(victim);
      cluster.sim().RunFor(20s);
      // The victim need not have the values that were written without it.
      EXPECT_LE(cluster.CountRegisters(), 3 * model.size()) << seed;
      for (std::uint64_t n = 0; n < kKeys; ++n) {
        const std::string key = std::to_string(n);
        ASSERT_EQ(cluster.Text(victim, key), model.contains(key) ? model[key] : "(nothing)")
            << seed;
      }
    }
  }
}

void SetClocksAhead(PurgingCluster& cluster, Duration ahead) {
  for (std::uint64_t id = 1; id <= 4; ++id)
    cluster.sim().SetClock(cluster.handle(NodeId(id)), {.offset_ns = ahead.count()});
}

TEST(RegisterPurge, AnOldDecisionGoesAndItsValueStays) {
  constexpr ShardId kCells{17};
  PurgingCluster cluster(1);
  const auto set_if_absent = [&](NodeId node, const char* key, const char* value) {
    const auto answer = testing::Conditional(cluster, node, key, value);
    return answer && *answer ? (*answer)->bytes : "(failed)";
  };
  cluster.sim().RunFor(10s);
  ASSERT_EQ(set_if_absent(PurgingCluster::kFirst, "old", "first"), "first");
  SetClocksAhead(cluster, std::chrono::hours(2));
  cluster.sim().RunFor(80s);
  ASSERT_EQ(set_if_absent(PurgingCluster::kFirst, "young", "first"), "first");
  SetClocksAhead(cluster, std::chrono::hours(4));
  cluster.sim().RunFor(50s);
  EXPECT_EQ(cluster.CountRegisters(kCells), 6U) << "a jump of the date shortens no quarantine";
  cluster.sim().RunFor(100s);
  EXPECT_EQ(cluster.CountRegisters(kCells), 3U);
  for (const NodeId node : {PurgingCluster::kFirst, PurgingCluster::kThird})
    EXPECT_EQ(set_if_absent(node, "old", "second"), "first");
}

TEST(RegisterPurge, OnlyAnAppliedDecisionEnds) {
  constexpr std::uint64_t kEndMs = 5 + (3 * 3'600'000);
  const keyspace::Promise of_tables = keyspace::TablesPromise("t", 3, {});
  std::string partition(1, '\0');
  tables::PutOrdered(partition, 5000);
  EXPECT_EQ(registers::EndOfDecision(of_tables, partition), kEndMs);
  EXPECT_EQ(registers::EndOfDecision(of_tables, partition + "write"), UINT64_MAX);

  std::string time_and_node;
  PutFixed64(time_and_node, clock::MakeHybridTime(5, 0).value);
  PutVarint(time_and_node, 1);
  EXPECT_EQ(registers::EndOfDecision({}, time_and_node + '\2'), kEndMs);
  EXPECT_EQ(registers::EndOfDecision({}, time_and_node + '\0'), UINT64_MAX);
}

// The clients pause for so long that tombstones are purged between their requests.
TEST(RegisterPurge, HistoriesStayLinearizable) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    PurgingCluster cluster(seed);
    cluster.sim().SetAllLinks({.slow = 0.3});
    testing::TakingHistory history(cluster, /*paxos=*/true);
    for (std::uint64_t id = 1; id <= 4; ++id) {
      cluster.On(NodeId(id), [&history, seed, id](testing::PaxosNode& node) {
        return history.Client(&node, (10 * seed) + id, 2500ms);
      });
    }
    Random random(seed);
    for (int i = 0; i < 10; ++i) {
      cluster.sim().RunFor(8s);
      const std::uint64_t one = 1 + random.Below(4);
      cluster.sim().CutBoth(cluster.handle(NodeId(one)), cluster.handle(NodeId((one % 4) + 1)));
      cluster.sim().RunFor(2s);
      cluster.sim().HealAll();
    }
    history.Stop();
    cluster.sim().RunFor(10s);
    EXPECT_EQ(history.Judge(), "") << seed;
    EXPECT_GT(history.successes(), 80);
  }
}

}  // namespace
}  // namespace coterie::node
