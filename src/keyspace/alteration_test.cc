#include "keyspace/alteration.h"

#include <gtest/gtest.h>

#include "keyspace/pbft.h"
#include "keyspace/sites.h"
#include "keyspace/streams.h"

namespace coterie::keyspace {
namespace {

Promise Completed(Promise promise) {
  promise.name = "k";
  auto completed = Complete(std::move(promise));
  EXPECT_TRUE(completed.has_value());
  Promise made = completed.value_or(Promise{});
  made.split_at.clear();  // as the cluster map has it
  return made;
}

/// One of each way to keep a keyspace.
std::vector<Promise> Kinds() {
  return {Completed({}),
          Completed({.replication = Replication::kPaxos}),
          Completed({.replication = Replication::kLeaderless}),
          Completed({.replication = Replication::kPrimary, .ack = Ack::kSemiSync}),
          Completed({.replication = Replication::kPbft, .replicas = 4}),
          Completed({.partition = Partition::kRange, .split_at = {"m"}}),
          Completed({.partition = Partition::kByStream})};
}

// What is as it was may always stay so, whatever a keyspace has become since it was declared.
TEST(Altered, KeepsWhatIsThere) {
  for (const Promise& promise : Kinds()) EXPECT_EQ(Altered(promise, promise), promise);
}

// No kind becomes another one; nor do the numbers change that keys were laid out by.
TEST(Altered, RefusesWhatKeysAreLaidOutBy) {
  for (const Promise& before : Kinds()) {
    for (const Promise& after : Kinds()) {
      if (before.replication == after.replication && before.partition == after.partition) continue;
      const auto refused = Altered(before, after);
      ASSERT_FALSE(refused.has_value()) << ToText(before.replication);
      EXPECT_EQ(refused.error().code, ErrorCode::kPromiseContradiction);
      EXPECT_TRUE(refused.error().message.starts_with("Cannot change "));
    }
    Promise after = before;
    after.shards *= 2;
    EXPECT_FALSE(Altered(before, after).has_value());
    after = before;
    after.redis_database = kRedisDatabaseMax + 1;
    EXPECT_FALSE(Altered(before, after).has_value());
  }
}

TEST(Altered, ConvertsOnlyPlainRaftToTheRedisModel) {
  for (const Promise& before : Kinds()) {
    Promise after = before;
    after.partition = Partition::kBySlot;
    EXPECT_EQ(Altered(before, after).has_value(), before == Completed({}));
  }
  Promise plain = Completed({});
  Promise redis = Completed({.partition = Partition::kBySlot});
  EXPECT_EQ(NotesOnAlteration(plain, redis).size(), 1U);
  EXPECT_EQ(Altered(redis, redis), redis);
  EXPECT_FALSE(Altered(redis, plain).has_value());
  EXPECT_FALSE(
      Altered(plain, Completed({.shards = 2, .partition = Partition::kBySlot})).has_value());
  for (const char* const name : {"main", "coterie-mesh", "event-keys"}) {
    plain.name = redis.name = name;
    EXPECT_FALSE(Altered(plain, redis).has_value()) << name;
  }
}

// Replicas may change where they may move; R, W and acks where there is a choice, and as Complete
// allows it.
TEST(Altered, TakesWhatItsKindLeavesOpen) {
  for (const Promise& before : Kinds()) {
    Promise after = before;
    after.replicas = 7;
    EXPECT_EQ(Altered(before, after).has_value(), !HasSites(before)) << ToText(before.replication);
    after = before;
    after.write = 3;
    EXPECT_EQ(Altered(before, after).has_value(), before.replication == Replication::kLeaderless);
    after = before;
    after.ack = Ack::kSync;
    after.copies = 0;
    EXPECT_EQ(Altered(before, after).has_value(), before.replication == Replication::kPrimary);
  }
  // Of more than three replicas that may lie, more may than one.
  Promise grown = Kinds()[4];
  grown.replicas = 7;
  grown = Altered(Kinds()[4], grown).value_or(Promise{});
  EXPECT_EQ(grown.write, 7U);
  EXPECT_FALSE(Altered(grown, Kinds()[4]).has_value());
  grown.replicas = 8;
  EXPECT_FALSE(Altered(Kinds()[4], grown).has_value());
  Promise after = Kinds()[3];
  after.copies = 3;
  EXPECT_FALSE(Altered(Kinds()[3], after).has_value());
}

// Reads that are to meet all writes are told of those that they may miss; others are not.
TEST(Altered, NotesWhatWasWrittenBefore) {
  const auto notes = [](std::uint32_t read, std::uint32_t write) {
    const Promise before =
        Completed({.replication = Replication::kLeaderless, .read = 1, .write = 1});
    Promise after = before;
    after.read = read;
    after.write = write;
    return NotesOnAlteration(before, after).size();
  };
  EXPECT_EQ(notes(1, 3), 1U);
  EXPECT_EQ(notes(2, 2), 1U);
  EXPECT_EQ(notes(3, 1), 0U);
  EXPECT_EQ(notes(1, 2), 0U);
}

// The same where N changes: of five of which three have a write, the two that lack it may stay.
TEST(Altered, NotesWhatFewerOrMoreReplicasMiss) {
  const auto notes = [](const Promise& before, std::uint32_t replicas, std::uint32_t quorum) {
    Promise after = before;
    after.replicas = replicas;
    after.read = after.write = quorum;
    return NotesOnAlteration(before, after).size();
  };
  const Promise five = Completed({.replication = Replication::kLeaderless, .replicas = 5});
  EXPECT_EQ(notes(five, 3, 2), 1U);
  EXPECT_EQ(notes(five, 3, 3), 0U);
  const Promise three = Completed({.replication = Replication::kLeaderless});
  constexpr std::size_t kNewReplicas = 1;  // that they count later is always said
  EXPECT_EQ(notes(three, 5, 3), kNewReplicas);
  EXPECT_EQ(notes(three, 5, 2), kNewReplicas + 1);
}

}  // namespace
}  // namespace coterie::keyspace
