#include "node/host/shard_table.h"

#include <gtest/gtest.h>

#include <utility>

#include "base/random.h"
#include "keyspace/redis_database.h"
#include "keyspace/tables.h"
#include "node/control/codec.h"

namespace coterie::node {
namespace {

constexpr NodeId kSelf(1);

/// A map with the key-value shard 1, and the range shards 2 to 5.
ControlData FourRanges() {
  ControlData data;
  data.map.keyspaces["main"].shards.push_back({.id = ShardId(1)});
  placement::Keyspace& bank = data.map.keyspaces["bank"];
  bank.promise.partition = keyspace::Partition::kRange;
  for (std::uint64_t id = 2; id <= 5; ++id) {
    bank.shards.push_back({.id = ShardId(id)});
    bank.shards.back().replicas.push_back({.node = NodeId(id == 5 ? 2 : 1)});
    data.founders[ShardId(id)].nodes = {kSelf};
  }
  data.map.next_shard = 6;
  return data;
}

std::vector<std::size_t> ReactorsOfRanges(const ShardTable& table, const ControlData& data) {
  std::vector<std::size_t> reactors;
  for (const placement::Shard& shard : data.map.Find("bank")->shards) {
    reactors.push_back(table.ReactorOf(shard.id));
  }
  return reactors;
}

TEST(ShardTable, SpreadsRangeShardsAndLeavesMainOnTheFirstReactor) {
  const ControlData data = FourRanges();
  ShardTable table;
  EXPECT_TRUE(table.Follow(data, kSelf, 3));
  EXPECT_EQ(ReactorsOfRanges(table, data), (std::vector<std::size_t>{2, 0, 1, 2}));
  EXPECT_EQ(table.Find(ShardId(1)), nullptr);
  EXPECT_TRUE(table.Find(ShardId(4))->local);
  EXPECT_FALSE(table.Find(ShardId(5))->local);
  EXPECT_EQ(table.ReactorsNeeded(), 3U);
}

TEST(ShardTable, SpreadsOnlyNewKeyValueShardsThatRedisClientsCanSelect) {
  ControlData data = FourRanges();
  ShardTable table;
  data.map.keyspaces["old"].shards.push_back({.id = ShardId(7)});
  table.Follow(data, kSelf, 1);
  data.map.keyspaces["new"].shards.push_back({.id = ShardId(9)});
  placement::Keyspace& internal = data.map.keyspaces["internal"];
  internal.shards.push_back({.id = ShardId(11)});
  data.map.next_shard = 12;
  // A number that is given later must not separate the shard from its data.
  for (const std::uint32_t database : {keyspace::kNoRedisDatabase, 5U}) {
    internal.promise.redis_database = database;
    table.Follow(data, kSelf, 2);
    EXPECT_EQ(table.ReactorOf(ShardId(7)), 0U);
    EXPECT_EQ(table.ReactorOf(ShardId(9)), 1U);
    EXPECT_EQ(table.ReactorOf(ShardId(11)), 0U);
  }
}

TEST(ShardTable, SpreadsLastWriterShardsAndKeepsAPaxosKeyspaceTogether) {
  ControlData data = FourRanges();
  keyspace::Promise& promise = data.map.keyspaces["bank"].promise;
  promise = {.replication = keyspace::Replication::kLeaderless,
             .conflict = keyspace::Conflict::kLww};
  ShardTable lww;
  lww.Follow(data, kSelf, 3);
  EXPECT_EQ(ReactorsOfRanges(lww, data), (std::vector<std::size_t>{2, 0, 1, 2}));
  promise = {.replication = keyspace::Replication::kPaxos};
  placement::ShardList& shards = data.map.keyspaces["bank"].shards;
  for (const placement::Shard& shard : std::exchange(shards, {})) {
    shards.push_back({.id = shard.id + 4, .replicas = shard.replicas});
  }
  ShardTable paxos;
  paxos.Follow(data, kSelf, 3);
  EXPECT_EQ(ReactorsOfRanges(paxos, data), (std::vector<std::size_t>{1, 1, 1, 1}));
}

std::vector<std::size_t> ReactorsOfRegisters(const ShardTable& table) {
  std::vector<std::size_t> reactors;
  for (std::uint64_t id = 2; id <= 5; ++id)
    reactors.push_back(table.ReactorOfRegisters(ShardId(id)));
  return reactors;
}

TEST(ShardTable, SpreadsTheRegistersOfNewTablesAndStoresThem) {
  ControlData data = FourRanges();
  data.map.keyspaces["bank"].promise = keyspace::TablesPromise("bank", 1, {});
  ShardTable table;
  EXPECT_TRUE(table.Follow(data, kSelf, 3));
  EXPECT_EQ(table.Find(ShardId(2)), nullptr);
  table = ShardTable::Decode(table.Encode()).value_or(ShardTable());
  EXPECT_FALSE(table.Follow(data, kSelf, 1));
  EXPECT_EQ(ReactorsOfRegisters(table), (std::vector<std::size_t>{2, 0, 1, 2}));
  EXPECT_EQ(table.ReactorsNeeded(), 3U);
  data.map.keyspaces.erase("bank");
  table.Follow(data, kSelf, 3);
  EXPECT_EQ(table.Encode(), ShardTable().Encode());
}

TEST(ShardTable, KeepsItsEntriesWhenTheNumberOfReactorsChanges) {
  const ControlData data = FourRanges();
  ShardTable table;
  table.Follow(data, kSelf, 3);
  EXPECT_FALSE(table.Follow(data, kSelf, 1));
  EXPECT_EQ(ReactorsOfRanges(table, data), (std::vector<std::size_t>{2, 0, 1, 2}));
}

TEST(ShardTable, PutsAShardThatWasSplitOffBesideItsParent) {
  ControlData data = FourRanges();
  ShardTable table;
  table.Follow(data, kSelf, 3);
  table.Move(ShardId(3), 1);
  placement::ShardList& shards = data.map.keyspaces["bank"].shards;
  shards.insert(shards.begin() + 2, {.id = ShardId(data.map.next_shard++)});
  EXPECT_TRUE(table.Follow(data, kSelf, 3));
  EXPECT_EQ(ReactorsOfRanges(table, data), (std::vector<std::size_t>{2, 1, 1, 1, 2}));
}

TEST(ShardTable, ForgetsDroppedShardsButNotThoseThatAnOldMapLacks) {
  ControlData data = FourRanges();
  ShardTable table;
  table.Follow(data, kSelf, 3);
  data.map.keyspaces.erase("bank");
  data.map.next_shard = 4;
  table.Follow(data, kSelf, 3);
  EXPECT_EQ(table.Find(ShardId(2)), nullptr);
  EXPECT_EQ(table.ReactorOf(ShardId(5)), 2U);
}

TEST(ShardTable, FollowingChangesEqualsFollowingAllShards) {
  Random random(1);
  ControlData data = FourRanges();
  ShardTable by_changes;
  by_changes.Follow(data, kSelf, 3);
  ShardTable by_all = by_changes;
  for (int round = 0; round < 200; ++round) {
    const ControlData before = data;
    data.map.large = round >= 100;
    placement::ShardList& shards = data.map.keyspaces["bank"].shards;
    for (std::uint64_t left = 1 + random.Below(4); left > 0; --left) {
      const std::size_t at = random.Below(shards.size());
      const auto shard = shards.begin() + static_cast<std::ptrdiff_t>(at);
      if (random.Chance(0.5)) {
        shards.insert(shard + 1,
                      {.id = ShardId(data.map.next_shard++), .replicas = shard->replicas});
      } else if (at > 0 && random.Chance(0.5)) {
        shards.erase(shard);
      } else {
        shards[at].replicas = {{.node = NodeId(1 + random.Below(2))}};
      }
    }
    ASSERT_EQ(by_changes.Follow(data, kSelf, 3, &before), by_all.Follow(data, kSelf, 3));
    ASSERT_EQ(by_changes.Encode(), by_all.Encode());
    for (const placement::Shard& shard : std::as_const(shards)) {
      ASSERT_EQ(by_changes.Find(shard.id)->local, shard.replicas.front().node == kSelf);
    }
  }
}

TEST(ShardTable, StoresOnlyTheRangeShardsThatANodeOfALargeClusterHasHad) {
  ControlData data = FourRanges();
  data.map.large = true;
  const auto is_stored = [](const ShardTable& table) { return table.Encode().contains("\n5 "); };
  ShardTable table;
  table.Follow(data, kSelf, 1);
  EXPECT_FALSE(is_stored(table));
  ShardTable with_vote = table;
  with_vote.Pin(ShardId(5));

  data.map.EditShard(ShardId(5))->replicas.front().node = kSelf;
  EXPECT_TRUE(table.Follow(data, kSelf, 3));
  EXPECT_EQ(table.ReactorOf(ShardId(5)), 2U);
  with_vote.Follow(data, kSelf, 3);
  EXPECT_EQ(with_vote.ReactorOf(ShardId(5)), 0U);

  data.map.EditShard(ShardId(5))->replicas.front().node = NodeId(2);
  EXPECT_FALSE(table.Follow(data, kSelf, 3));
  EXPECT_TRUE(is_stored(table));
}

TEST(ShardTable, DecodesWhatItEncodesAndRefusesAnyDamage) {
  const ControlData data = FourRanges();
  ShardTable table;
  table.Follow(data, kSelf, 3);
  const std::string text = table.Encode();
  EXPECT_EQ(ReactorsOfRanges(ShardTable::Decode(text).value_or(ShardTable()), data),
            ReactorsOfRanges(table, data));
  for (std::size_t at = 0; at < text.size(); ++at) {
    EXPECT_FALSE(ShardTable::Decode(text.substr(0, at))) << "cut at " << at;
    std::string damaged = text;
    damaged[at] = static_cast<char>(damaged[at] ^ 1);
    EXPECT_FALSE(ShardTable::Decode(damaged)) << "changed at " << at;
  }
}

}  // namespace
}  // namespace coterie::node
