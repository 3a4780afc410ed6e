#include "placement/shard_list.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/random.h"
#include "placement/cluster_map.h"

namespace coterie::placement {
namespace {

/// Counts how often two values are compared.
struct ComparedNumber {
  std::uint64_t value = 0;
  static inline std::size_t comparisons = 0;
  friend bool operator==(const ComparedNumber& a, const ComparedNumber& b) {
    ++comparisons;
    return a.value == b.value;
  }
};

/// A ShardList, and the same shards in a vector.
struct ListAndModel {
  ShardList list;
  std::vector<Shard> model;

  void ChangeAtRandom(Random& random, ShardId unused) {
    const std::uint64_t draw = random.Below(10);
    if (model.empty() || draw < 6) {
      const Shard shard{.id = unused, .begin = fmt::format("{:020}", random.Next())};
      list.insert(list.UpperBound(shard.begin), shard);
      model.insert(std::ranges::upper_bound(model, shard.begin, {}, &Shard::begin), shard);
      return;
    }
    const auto chosen = model.begin() + random.Between(0, std::ssize(model) - 1);
    if (draw < 8) {
      ++list.Edit(chosen->id)->epoch;
      ++chosen->epoch;
    } else {
      list.erase(list.Locate(chosen->id));
      model.erase(chosen);
    }
  }

  void ExpectEqual() const {
    ASSERT_TRUE(std::ranges::equal(list, model));
    for (std::size_t i = 0; i < model.size(); ++i) {
      ASSERT_EQ(list.Find(model[i].id), &list[i]);
      ASSERT_EQ(list.Locate(model[i].id).position(), i);
    }
  }
};

std::set<ShardId> DifferingShards(const std::vector<Shard>& a, const std::vector<Shard>& b) {
  std::map<ShardId, std::multiset<Epoch>> epochs;
  for (const Shard& shard : a) epochs[shard.id].insert(shard.epoch);
  for (const Shard& shard : b) epochs[shard.id].insert(shard.epoch);
  std::set<ShardId> differing;
  for (const auto& [id, both] : epochs) {
    if (both.count(*both.begin()) != 2) differing.insert(id);
  }
  return differing;
}

TEST(ShardList, CopiesKeepTheirShardsAndReportTheirDifferences) {
  Random random(1);
  std::vector<ListAndModel> versions(1);
  std::uint64_t next_id = 16;
  for (int version = 0; version < 30; ++version) {
    ListAndModel next = versions.back();
    for (std::uint64_t n = random.Below(150); n > 0; --n) {
      next.ChangeAtRandom(random, ShardId(next_id++));
    }
    const ListAndModel& earlier = versions[random.Below(versions.size())];
    std::set<ShardId> reported;
    ShardList::ForEachChange(earlier.list, next.list, [&](const Shard* a, const Shard* b) {
      EXPECT_TRUE(reported.insert(a != nullptr ? a->id : b->id).second);
    });
    EXPECT_EQ(reported, DifferingShards(earlier.model, next.model));
    EXPECT_EQ(earlier.list == next.list, reported.empty());
    versions.push_back(std::move(next));
  }
  ASSERT_GT(versions.back().list.size(), 500U) << "several chunks";
  for (const ListAndModel& version : versions) version.ExpectEqual();
}

TEST(ShardList, ANewVersionOfTheMapSharesTheUnchangedShards) {
  ClusterMap before;
  for (std::uint64_t id = 16; id < 1016; ++id) {
    before.keyspaces["k"].shards.push_back({.id = ShardId(id)});
  }
  ClusterMap after = before;
  ++after.EditShard(ShardId(500))->epoch;
  EXPECT_EQ(before.FindShard(ShardId(500))->epoch, Epoch(0));
  EXPECT_EQ(after.FindShard(ShardId(501)), before.FindShard(ShardId(501)));
  EXPECT_EQ(ChangedShards(before, after), std::vector{ShardId(500)});
  after.keyspaces.clear();
  EXPECT_EQ(ChangedShards(before, after).size(), 1000U);
}

TEST(SharedMap, ComparesOnlyTheChunkThatChanged) {
  using Numbers = SharedMap<std::uint64_t, ComparedNumber, 16>;
  Numbers before;
  for (std::uint64_t key = 0; key < 10'000; ++key) before[key].value = key;
  Numbers after = before;
  after.at(5'000).value = 0;
  ComparedNumber::comparisons = 0;
  std::vector<std::uint64_t> changed;
  Numbers::ForEachChange(
      before, after, [&](std::uint64_t key, const auto*, const auto*) { changed.push_back(key); });
  EXPECT_EQ(changed, std::vector<std::uint64_t>{5'000});
  EXPECT_EQ(ComparedNumber::comparisons, 16U);
}

TEST(SharedMap, CanBeEmptiedAndFilledAgain) {
  SharedMap<int, int, 2> map{{1, 1}, {2, 2}, {3, 3}};
  for (const int key : {2, 3, 1}) EXPECT_EQ(map.erase(key), 1U);
  EXPECT_EQ(map.begin(), map.end());
  EXPECT_TRUE(map.emplace(4, 4).second);
  EXPECT_FALSE(map.emplace(4, 5).second);
  EXPECT_EQ(std::as_const(map).at(4), 4);
}

}  // namespace
}  // namespace coterie::placement
