// The lease keeper: until when a lease lives, whoever leads.
#include <gtest/gtest.h>

#include "model/kv/test_support.h"

namespace coterie::kv {
namespace {

using testing::Kv;

Instant At(std::int64_t seconds) { return Instant(seconds * 1s); }

// A lease ends when its TTL has passed since the grant or the last renewal, and not before.
TEST(LeaseKeeper, ExpiresAndRenews) {
  Kv kv;
  LeaseKeeper keeper(kv.store);
  keeper.OnLeadership(true, At(100));
  kv.Grant(7, 10);
  kv.Grant(8, 20);
  EXPECT_EQ(keeper.NextDeadline(), Instant::max());
  keeper.Refresh(At(100));
  EXPECT_EQ(keeper.NextDeadline(), At(110));
  EXPECT_EQ(keeper.RemainingSeconds(7, At(103)), 6);
  EXPECT_EQ(keeper.RemainingSeconds(9, At(103)), std::nullopt);
  EXPECT_EQ(keeper.Renew(7, At(105)), 10);
  EXPECT_EQ(keeper.Renew(9, At(105)), std::nullopt);
  EXPECT_TRUE(keeper.TakeExpired(At(114), 10, 3s).empty());
  EXPECT_EQ(keeper.TakeExpired(At(115), 10, 3s), std::vector<std::int64_t>{7});
}

// What was handed out cannot be renewed, is handed out again only after the retry, and is gone once
// the revocation has been applied. Oldest deadlines come first, at most `max`.
TEST(LeaseKeeper, HandsOutOnce) {
  Kv kv;
  LeaseKeeper keeper(kv.store);
  for (const std::int64_t id : {1, 2, 3}) kv.Grant(id, 10 + 3 - id);
  keeper.OnLeadership(true, At(0));
  EXPECT_EQ(keeper.CountExpired(At(20), 9), 3U);
  EXPECT_EQ(keeper.CountExpired(At(20), 2), 2U);
  EXPECT_EQ(keeper.TakeExpired(At(20), 2, 5s), (std::vector<std::int64_t>{3, 2}));
  EXPECT_EQ(keeper.Renew(3, At(20)), std::nullopt);
  EXPECT_EQ(keeper.Renew(1, At(20)), std::nullopt);  // over, though not handed out yet
  EXPECT_EQ(keeper.RemainingSeconds(3, At(20)), 0);
  EXPECT_EQ(keeper.TakeExpired(At(20), 9, 5s), std::vector<std::int64_t>{1});
  EXPECT_TRUE(keeper.TakeExpired(At(24), 9, 5s).empty());
  kv.Revoke(3);
  keeper.Refresh(At(24));
  EXPECT_EQ(keeper.TakeExpired(At(25), 9, 5s), (std::vector<std::int64_t>{1, 2}));
  EXPECT_EQ(keeper.RemainingSeconds(3, At(25)), std::nullopt);
}

// A new leader gives every lease its full TTL, but only once between two renewals; one that does
// not lead counts, and expires nothing.
TEST(LeaseKeeper, LeadershipProlongsOnce) {
  Kv kv;
  kv.Grant(7, 10);
  LeaseKeeper keeper(kv.store);
  keeper.Refresh(At(0));
  EXPECT_TRUE(keeper.TakeExpired(At(1000), 9, 1s).empty());
  keeper.OnLeadership(true, At(1000));
  EXPECT_EQ(keeper.RemainingSeconds(7, At(1000)), 9);
  keeper.OnLeadership(false, At(1005));
  EXPECT_EQ(keeper.RemainingSeconds(7, At(1005)), 4);
  EXPECT_EQ(keeper.NextDeadline(), Instant::max());
  keeper.OnLeadership(true, At(1006));
  EXPECT_EQ(keeper.RemainingSeconds(7, At(1006)), 3);
  kv.Renew(7);
  keeper.Refresh(At(1007));
  keeper.OnLeadership(false, At(1008));
  EXPECT_TRUE(keeper.TakeExpired(At(2000), 9, 1s).empty());
  keeper.OnLeadership(true, At(1009));
  EXPECT_EQ(keeper.TakeExpired(At(1019), 9, 1s).size(), 1u);
}

// What was handed out by a leader that lost its place is handed out again when it leads again.
TEST(LeaseKeeper, HandedOutAnewAfterALostLeadership) {
  Kv kv;
  kv.Grant(7, 10);
  LeaseKeeper keeper(kv.store);
  keeper.OnLeadership(true, At(0));
  EXPECT_EQ(keeper.TakeExpired(At(10), 9, 100s).size(), 1u);
  keeper.OnLeadership(false, At(11));
  keeper.OnLeadership(true, At(12));
  EXPECT_EQ(keeper.TakeExpired(At(12), 9, 100s).size(), 1u);
}

// A replica that follows takes over its leader's counts, except for what it heard of after it
// asked.
TEST(LeaseKeeper, AdoptsTheLeadersCounts) {
  Kv kv;
  for (const std::int64_t id : {1, 2, 3}) kv.Grant(id, 100);
  LeaseKeeper leader(kv.store);
  leader.OnLeadership(true, At(0));
  LeaseKeeper follower(kv.store);
  follower.Refresh(At(50));
  const auto counts = leader.Counts(1, 10, At(60));
  ASSERT_EQ(counts.size(), 2u);
  EXPECT_EQ(counts[0].id, 2);
  EXPECT_EQ(counts[0].left, 40s);
  EXPECT_TRUE(counts[0].prolonged);
  kv.Renew(3);
  follower.Refresh(At(61));
  for (const auto& count : counts) follower.Adopt(count, At(60), At(62));
  EXPECT_EQ(follower.RemainingSeconds(1, At(62)), 87);
  EXPECT_EQ(follower.RemainingSeconds(2, At(62)), 39);
  EXPECT_EQ(follower.RemainingSeconds(3, At(62)), 98);
  follower.OnLeadership(true, At(62));
  EXPECT_EQ(follower.RemainingSeconds(2, At(62)), 39);  // prolonged before
  EXPECT_EQ(follower.RemainingSeconds(3, At(62)), 99);
}

// A lease revoked and granted anew between two looks is a new lease: full TTL, also when so many
// leases changed that only a full comparison finds it. After a load all are counted anew.
TEST(LeaseKeeper, RegrantIsANewLease) {
  for (const int others : {0, 5000}) {
    Kv kv;
    LeaseKeeper keeper(kv.store);
    keeper.OnLeadership(true, At(0));
    kv.Grant(7, 10);
    kv.Grant(8, 10);
    keeper.Refresh(At(0));
    kv.Revoke(7);
    kv.Grant(7, 10);
    for (int i = 0; i < others; ++i) kv.Grant(100 + i, 1000);
    keeper.Refresh(At(8));
    EXPECT_EQ(keeper.RemainingSeconds(7, At(8)), 9);
    EXPECT_EQ(keeper.RemainingSeconds(8, At(8)), 1);
    kv.Reload();  // renewals may lie in what was loaded
    keeper.Refresh(At(9));
    EXPECT_EQ(keeper.RemainingSeconds(7, At(9)), 9);
    EXPECT_EQ(keeper.RemainingSeconds(8, At(9)), 9);
  }
}

// The longest TTL does not overflow the time line.
TEST(LeaseKeeper, LongestTtl) {
  Kv kv;
  kv.Grant(7, 9'000'000'000);
  LeaseKeeper keeper(kv.store);
  keeper.OnLeadership(true, At(9'000'000'000));
  EXPECT_TRUE(keeper.TakeExpired(At(9'100'000'000), 9, 1s).empty());
  EXPECT_EQ(keeper.Renew(7, At(9'100'000'000)), 9'000'000'000);
}

}  // namespace
}  // namespace coterie::kv
