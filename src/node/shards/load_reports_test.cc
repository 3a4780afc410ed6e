// The pure parts of load reports: what a node sends, what the leader keeps, and what it concludes.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "node/host/move_rate.h"
#include "node/shards/load_outbox.h"
#include "node/shards/load_table.h"
#include "node/shards/range_plan.h"
#include "placement/test_map.h"

namespace coterie::node {
namespace {

load::Shard LedShard(std::uint64_t id, std::uint64_t term, std::uint64_t bytes,
                     const std::string& end = "") {
  load::Shard shard;
  shard.set_id(id);
  shard.set_term(term);
  shard.set_bytes(bytes);
  shard.set_end_hash(placement::KeyHash(end));
  return shard;
}

load::Shard ResignedShard(std::uint64_t id) {
  load::Shard shard;
  shard.set_id(id);
  shard.set_resigned(true);
  return shard;
}

load::Report TakeReport(LoadOutbox& outbox, std::size_t bytes_max = 1000) {
  load::Report report;
  outbox.Take(bytes_max, report);
  return report;
}

TEST(LoadOutboxTest, SendsLargeChangesAtOnceAndSmallOnesLater) {
  LoadOutbox outbox;
  const Instant start;
  outbox.Observe(LedShard(16, 1, 1000), start, 30s);
  EXPECT_EQ(TakeReport(outbox).shards_size(), 1);
  outbox.Observe(LedShard(16, 1, 1010), start + 1s, 30s);
  EXPECT_FALSE(outbox.has_changes());
  EXPECT_EQ(outbox.NextToSample(0), std::vector{ShardId(16)});
  outbox.Observe(LedShard(16, 1, 1010), start + 30s, 30s);
  EXPECT_EQ(TakeReport(outbox).shards(0).bytes(), 1010U);
  EXPECT_TRUE(outbox.NextToSample(0).empty());
  outbox.Observe(LedShard(16, 1, 1200), start + 31s, 30s);
  EXPECT_EQ(TakeReport(outbox).shards_size(), 1);
  outbox.Observe(LedShard(16, 1, 1200), start + 600s, 30s);
  EXPECT_FALSE(outbox.has_changes());
}

TEST(LoadOutboxTest, AResignationIsSentUntilItArrives) {
  LoadOutbox outbox;
  outbox.Observe(ResignedShard(16), {}, {});
  EXPECT_FALSE(outbox.has_changes()) << "a follower reports nothing";
  outbox.Observe(LedShard(16, 4, 1), {}, {});
  outbox.Observe(ResignedShard(16), {}, {});
  outbox.PutBack(TakeReport(outbox));
  const load::Report report = TakeReport(outbox);
  ASSERT_EQ(report.shards_size(), 1);
  EXPECT_TRUE(report.shards(0).resigned());
  EXPECT_EQ(outbox.shards(), 0U);
}

TEST(LoadOutboxTest, ANewLeaderGetsEverythingInPages) {
  LoadOutbox outbox;
  for (std::uint64_t id = 16; id < 1016; ++id) outbox.Observe(LedShard(id, 1, 1), {}, {});
  TakeReport(outbox, 1'000'000);
  outbox.MarkAllChanged();
  int pages = 0;
  int shards = 0;
  for (bool more = true; more; ++pages) {
    const load::Report report = TakeReport(outbox);
    shards += report.shards_size();
    more = report.more();
  }
  EXPECT_EQ(shards, 1000);
  EXPECT_GT(pages, 10);
  std::set<ShardId> swept;
  for (int i = 0; i < 10; ++i) {
    for (const ShardId shard : outbox.NextToSample(100)) swept.insert(shard);
  }
  EXPECT_EQ(swept.size(), 1000U);
}

/// Three nodes, and a range keyspace with shard 16 up to "m" and shard 17 from there.
class LoadTableTest : public ::testing::Test {
 protected:
  LoadTableTest() {
    for (; map_.next_node <= 3; ++map_.next_node) placement::testing::AddNode(map_, map_.next_node);
    EXPECT_TRUE(placement::testing::AddKeyspace(map_, {.name = "k",
                                                       .replicas = 3,
                                                       .shards = 2,
                                                       .partition = keyspace::Partition::kRange,
                                                       .split_at = {"m"}})
                    .has_value());
    table_.Reset(Term(1), {});
    Follow();
  }
  void Follow() { table_.Follow(std::make_shared<const placement::ClusterMap>(map_)); }
  void Add(std::uint64_t node, const load::Shard& shard) {
    load::Report report;
    report.set_node(node);
    report.set_incarnation(incarnation_);
    report.set_sequence(++sequence_);
    *report.add_shards() = shard;
    table_.Add(report, {});
  }
  placement::ShardLoad Known(std::uint64_t shard) const {
    const placement::ClusterLoad load = table_.Snapshot({});
    return load.shards.at(ShardId(shard));
  }
  RangePlan Plan() const {
    return PlanRanges(map_, *map_.Find("k"), {}, {.split_bytes = 1000}, table_.Snapshot({}), 0);
  }

  placement::ClusterMap map_;
  LoadTable table_;
  std::uint32_t incarnation_ = 1;
  std::uint64_t sequence_ = 10;
};

TEST_F(LoadTableTest, TheLeaderOfTheNewestTermCounts) {
  Add(2, LedShard(16, 5, 200));
  Add(1, LedShard(16, 4, 100));
  Add(1, ResignedShard(16));
  EXPECT_EQ(Known(16).leader, NodeId(2));
  table_.NoteTransfer(ShardId(16), Term(4), NodeId(3));
  EXPECT_EQ(Known(16).leader, NodeId(2));
  Add(2, ResignedShard(16));
  EXPECT_EQ(Known(16).leader, NodeId());
  EXPECT_EQ(Known(16).bytes, 200U);
}

TEST_F(LoadTableTest, ADelayedReportIsIgnored) {
  Add(1, LedShard(16, 1, 200));
  sequence_ = 0;
  Add(1, LedShard(16, 1, 100));
  EXPECT_EQ(Known(16).bytes, 200U);
  ++incarnation_;
  Add(1, LedShard(16, 1, 300));
  EXPECT_EQ(Known(16).bytes, 300U);
}

TEST_F(LoadTableTest, ItIsCompleteWhenAllHaveReportedOrAfterATimeout) {
  Add(1, LedShard(16, 1, 1));
  Add(2, LedShard(17, 1, 1));
  EXPECT_FALSE(table_.IsComplete(Instant() + 1s));
  EXPECT_TRUE(table_.IsComplete(Instant() + 20s));
  Add(3, ResignedShard(16));
  EXPECT_TRUE(table_.IsComplete(Instant() + 1s));
}

TEST_F(LoadTableTest, ItKeepsNothingOfDroppedShards) {
  Add(1, LedShard(16, 1, 1));
  map_.keyspaces.clear();
  Follow();
  Add(1, LedShard(17, 1, 1));
  EXPECT_TRUE(table_.Snapshot({}).shards.empty());
  Add(1, LedShard(18, 1, 1));
  EXPECT_EQ(Known(18).leader, NodeId(1)) << "the sender's map is ahead";
}

TEST_F(LoadTableTest, AReportFromBeforeASplitDoesNotSplitTheShardAgain) {
  Add(1, LedShard(16, 1, 1600));
  EXPECT_TRUE(Plan().steps.empty());
  EXPECT_EQ(Plan().bytes, 1600U);
  Add(2, LedShard(17, 1, 500));
  EXPECT_TRUE(Plan().steps.empty());
  EXPECT_FALSE(Plan().all_known);
  Add(1, LedShard(16, 1, 1100, "m"));
  EXPECT_EQ(Plan().steps.size(), 1U);
  EXPECT_EQ(Plan().bytes, 1600U);
  EXPECT_TRUE(Plan().all_known);
  table_.Probe([](NodeId node) { return node != NodeId(1); });
  EXPECT_TRUE(Plan().steps.empty());
}

TEST(RangeLimitsTest, TheDefaultChangesWithTheFormatVersion) {
  constexpr std::uint64_t kMebibyte = std::uint64_t{1} << 20U;
  EXPECT_EQ(DefaultRangeLimits(10).split_bytes, 64 * kMebibyte);
  EXPECT_EQ(DefaultRangeLimits(11).split_bytes, 512 * kMebibyte);
  EXPECT_EQ(SplitBytesInCluster(64 * kMebibyte, 3), 64 * kMebibyte);
  EXPECT_EQ(SplitBytesInCluster(64 * kMebibyte, 1), 1024 * kMebibyte);
  EXPECT_EQ(SplitBytesInCluster(512 * kMebibyte, 1), 1024 * kMebibyte);
  EXPECT_EQ(SplitBytesInCluster(8 * kMebibyte, 1), 8 * kMebibyte);
}

TEST(MoveRateTest, AllowsOneSecondAtOnceAndThenTheRate) {
  MoveRate rate;
  const Instant now = Instant() + 100s;
  EXPECT_EQ(rate.Charge(1'000'000, now), now);
  rate.Set(1000);
  EXPECT_EQ(rate.Charge(1000, now), now);
  EXPECT_EQ(rate.Charge(500, now), now + 500ms);
  EXPECT_EQ(rate.Charge(2000, now), now + 2500ms);
  EXPECT_EQ(rate.Charge(2000, now + 60s), now + 61s);
  rate.Set(4000);
  EXPECT_EQ(rate.Charge(2000, now + 60s), now + 60s);
}

}  // namespace
}  // namespace coterie::node
