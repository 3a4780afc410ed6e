// When range shards split, merge and change hands by themselves.
#include "placement/range_steps.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <utility>

namespace coterie::placement {
namespace {

constexpr std::uint64_t kMiB = 1u << 20;

/// Shards 1, 2, ... that begin at "", "b", "c", ..., on n1, n2 and n3, led in turn.
class RangeStepsTest : public ::testing::Test {
 protected:
  void Make(const std::vector<std::uint64_t>& mebibytes) {
    for (const std::uint64_t size : mebibytes) {
      const std::uint64_t n = keyspace_.shards.size();
      Shard shard{.id = ShardId(n + 1), .epoch = Epoch(1), .replicas = {}};
      for (std::uint64_t node = 1; node <= 3; ++node) {
        shard.replicas.push_back({.node = NodeId(node)});
      }
      if (n > 0) shard.begin = std::string(1, static_cast<char>('a' + n));
      keyspace_.shards.push_back(std::move(shard));
      loads_.push_back({.leader = NodeId(n % 3 + 1), .bytes = size * kMiB});
    }
  }
  std::string Steps() { return TextOf(NextRangeSteps(keyspace_, loads_, rules_)); }
  static std::string TextOf(const std::vector<RangeStep>& steps) {
    std::string text;
    for (const RangeStep& step : steps) {
      constexpr std::string_view kWords[] = {"halve", "split", "merge", "lead"};
      text += fmt::format("{}{} {}", text.empty() ? "" : "; ",
                          kWords[static_cast<std::size_t>(step.what)], step.shard.value);
      if (!step.at.empty()) text += " at " + step.at;
      if (step.to != NodeId()) text += fmt::format(" by n{}", step.to.value);
    }
    return text;
  }

  ClusterMap map_;
  Keyspace keyspace_;
  std::vector<RangeLoad> loads_;
  RangeRules rules_{.split_bytes = 64 * kMiB, .split_requests = 1500, .merge = true};
};

TEST_F(RangeStepsTest, LargeOnesAreHalved) {
  Make({20, 65, 20});
  EXPECT_EQ(Steps(), "halve 2");
  rules_.split_bytes = 0;
  rules_.merge = false;
  EXPECT_EQ(Steps(), "");
}

// Where no key has enough on both sides, a split would only move the load.
TEST_F(RangeStepsTest, BusyOnesAreSplitWhereThatHelps) {
  Make({20, 20, 20});
  loads_[1].requests = 1600;
  EXPECT_EQ(Steps(), "");
  loads_[1].balanced = "bm";
  EXPECT_EQ(Steps(), "split 2 at bm");
  loads_[1].balanced = "b";  // there it begins
  EXPECT_EQ(Steps(), "");
}

TEST_F(RangeStepsTest, BusyShardsAreLedByTheirGateway) {
  Make({20, 20, 20});
  for (RangeLoad& load : loads_) load.gateway = NodeId(1);
  EXPECT_EQ(Steps(), "");
  for (RangeLoad& load : loads_) load.requests = 1000;
  EXPECT_EQ(Steps(), "lead 2 by n1; lead 3 by n1");
  for (RangeLoad& load : loads_) load.leader = NodeId(1);
  EXPECT_EQ(Steps(), "");
  loads_[2].gateway = NodeId(4);  // which has no replica
  EXPECT_EQ(Steps(), "lead 3 by n2");
  rules_.split_requests = 0;
  EXPECT_EQ(Steps(), "lead 1 by n2");
}

TEST_F(RangeStepsTest, TheShardsOfOneGatewayCountTogether) {
  Make({20, 20, 20});
  for (RangeLoad& load : loads_) load.gateway = NodeId(1);
  for (RangeLoad& load : loads_) load.requests = 90;
  EXPECT_EQ(Steps(), "");
  loads_[0].requests = 250;
  EXPECT_EQ(Steps(), "lead 2 by n1; lead 3 by n1");
  loads_[2].requests = 20;
  EXPECT_EQ(Steps(), "lead 2 by n1");
  loads_[1].gateway = NodeId(3);
  EXPECT_EQ(Steps(), "");
}

TEST_F(RangeStepsTest, AShardStaysAtItsGatewayWithFewerRequests) {
  Make({20, 20});
  for (RangeLoad& load : loads_) load.gateway = NodeId(1);
  loads_[0].requests = 1000;
  loads_[1].requests = 40;
  EXPECT_EQ(Steps(), "");
  loads_[1].leader = NodeId(1);
  EXPECT_EQ(Steps(), "");
  loads_[1].requests = 20;
  EXPECT_EQ(Steps(), "lead 2 by n2");
}

TEST_F(RangeStepsTest, AShardWithOneGatewayIsSplitLater) {
  Make({20});
  rules_.gateway_factor = 10;
  loads_[0].requests = 14'000;
  loads_[0].balanced = "m";
  EXPECT_EQ(Steps(), "split 1 at m");
  loads_[0].gateway = NodeId(1);
  EXPECT_EQ(Steps(), "");
  loads_[0].requests = 16'000;
  EXPECT_EQ(Steps(), "split 1 at m");
}

TEST_F(RangeStepsTest, SmallAndColdNeighboursMerge) {
  Make({1, 2, 20, 1, 20});
  EXPECT_EQ(Steps(), "merge 2");
  loads_[0].requests = 200;
  EXPECT_EQ(Steps(), "");
  loads_[0].requests = 0;
  loads_[1].kept = true;
  EXPECT_EQ(Steps(), "");
  loads_[1].kept = false;
  loads_[0].busy = true;
  EXPECT_EQ(Steps(), "");
}

// What has merged is far from being split again, and the other way round.
TEST_F(RangeStepsTest, NothingGoesToAndFro) {
  Make({33, 33});
  EXPECT_EQ(Steps(), "");
  Make({15});
  loads_[1].bytes = 0;
  loads_[0].bytes = 15 * kMiB;
  EXPECT_EQ(Steps(), "merge 2");
}

TEST_F(RangeStepsTest, LeadersSpreadOut) {
  Make({20, 20, 20, 20});
  EXPECT_EQ(Steps(), "");
  for (RangeLoad& load : loads_) load.leader = NodeId(2);
  EXPECT_EQ(Steps(), "lead 1 by n1");
  loads_[0].leader = NodeId(1);
  EXPECT_EQ(Steps(), "lead 2 by n3");
  loads_[1].leader = NodeId(3);
  EXPECT_EQ(Steps(), "");
}

TEST_F(RangeStepsTest, AllLeadersSpreadAtOnce) {
  Make({20, 20, 20, 20, 20, 20, 20});
  EXPECT_EQ(TextOf(SpreadLeaders(keyspace_, loads_)), "");
  for (RangeLoad& load : loads_) load.leader = NodeId(2);
  EXPECT_EQ(TextOf(SpreadLeaders(keyspace_, loads_)),
            "lead 1 by n1; lead 2 by n3; lead 3 by n1; lead 4 by n3");
  loads_[0].busy = true;
  loads_[1].leader = NodeId();
  keyspace_.shards[2].replicas[0].phase = Phase::kJoining;
  EXPECT_EQ(TextOf(SpreadLeaders(keyspace_, loads_)),
            "lead 3 by n3; lead 4 by n1; lead 5 by n1; lead 6 by n3");
}

TEST_F(RangeStepsTest, WhoIsAwayIsToLeadNothing) {
  Make({20, 20, 20, 20, 20});
  for (RangeLoad& load : loads_) load.leader = NodeId(2);
  rules_.may_lead = EligibleLeaders(map_, keyspace_, [](NodeId node) { return node != NodeId(3); });
  EXPECT_EQ(TextOf(SpreadLeaders(keyspace_, loads_, rules_.may_lead)),
            "lead 1 by n1; lead 2 by n1");
  loads_[0].leader = loads_[1].leader = NodeId(1);
  EXPECT_EQ(Steps(), "");
}

TEST_F(RangeStepsTest, FewAtOnce) {
  Make(std::vector<std::uint64_t>(10, 100));
  EXPECT_EQ(Steps(), "halve 1; halve 2; halve 3; halve 4");
}

TEST_F(RangeStepsTest, TheLimitIsForEachNode) {
  Make(std::vector<std::uint64_t>(10, 100));
  for (std::size_t n = 8; n < 10; ++n) {
    for (ShardReplica& replica : keyspace_.shards[n].replicas) replica.node = replica.node + 3;
    loads_[n].leader = NodeId(n - 4);
  }
  EXPECT_EQ(Steps(), "halve 1; halve 2; halve 3; halve 4; halve 9; halve 10");
  for (std::size_t n = 0; n < 7; ++n) loads_[n].busy = loads_[n].copying = true;
  EXPECT_EQ(Steps(), "halve 8; halve 9; halve 10");
  for (std::size_t n = 8; n < 10; ++n) keyspace_.shards[n].replicas[2].node = NodeId(3);
  EXPECT_EQ(Steps(), "halve 8");
}

TEST_F(RangeStepsTest, ALargeShardIsNotMergedAway) {
  Make({1, 10, 1});
  rules_.merge_bytes_max = 4 * kMiB;
  EXPECT_EQ(Steps(), "merge 3");
}

TEST_F(RangeStepsTest, ShardsOfDifferentPlacementsDoNotMerge) {
  Make({1, 1, 1});
  keyspace_.shards[0].placement = keyspace::SharedPlacement({.leaders_in = "eu"});
  EXPECT_EQ(Steps(), "merge 3");
}

TEST_F(RangeStepsTest, LeadersStayInTheirDataCenter) {
  Make({20, 20, 20, 20});
  for (std::uint64_t id = 1; id <= 3; ++id)
    map_.nodes[NodeId(id)] = {.id = NodeId(id), .data_center = id == 1 ? "us" : "eu"};
  keyspace_.promise.placement.leaders_in = "eu";
  rules_.may_lead = EligibleLeaders(map_, keyspace_, [](NodeId) { return true; });
  for (RangeLoad& load : loads_) load.leader = NodeId(2);
  loads_[0].requests = 1000;
  loads_[0].gateway = NodeId(1);
  EXPECT_EQ(Steps(), "lead 1 by n3");
  EXPECT_EQ(TextOf(SpreadLeaders(keyspace_, loads_, rules_.may_lead)),
            "lead 1 by n3; lead 2 by n3");
}

TEST_F(RangeStepsTest, ManyLeadersChangeAtOnceUntilNearlyEven) {
  Make(std::vector<std::uint64_t>(24, 20));
  rules_.many_leaders = true;
  for (RangeLoad& load : loads_) load.leader = NodeId(1);
  EXPECT_EQ(NextRangeSteps(keyspace_, loads_, rules_).size(), 15U);
  for (std::size_t n = 0; n < 14; ++n) loads_[n].leader = NodeId(2 + (n % 2));
  EXPECT_EQ(Steps(), "lead 15 by n2");
  loads_[14].leader = NodeId(2);
  EXPECT_EQ(Steps(), "");
}

TEST_F(RangeStepsTest, ManyLeadersSpreadByRequests) {
  Make(std::vector<std::uint64_t>(15, 20));
  rules_.many_leaders = true;
  for (RangeLoad& load : loads_) load.requests = load.leader == NodeId(1) ? 1200 : 0;
  const std::vector<RangeStep> steps = NextRangeSteps(keyspace_, loads_, rules_);
  EXPECT_EQ(TextOf(steps), "lead 1 by n2; lead 4 by n3");
  for (const RangeStep& step : steps) loads_[step.shard.value - 1].leader = step.to;
  EXPECT_EQ(Steps(), "lead 2 by n1; lead 3 by n1") << "only cold shards even out the counts";
}

}  // namespace
}  // namespace coterie::placement
