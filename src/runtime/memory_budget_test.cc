#include "runtime/memory_budget.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <list>
#include <numeric>
#include <optional>
#include <vector>

#include "runtime/scope.h"
#include "runtime/sim/simulation.h"
#include "runtime/sync.h"

namespace coterie::runtime {
namespace {

constexpr std::size_t kBudgetMiB = std::size_t{1} << 20;

/// Two simulated nodes stand for two reactors, which share 64 MiB.
class MemoryBudgetTest : public ::testing::Test {
 protected:
  MemoryBudgetTest() {
    for (const char* host : {"10.0.0.1", "10.0.0.2"}) {
      const NodeHandle node = sim_.AddNode(host, host);
      sim_.Start(node, [](World& world) -> Task<void> { return Stay(&world); });
      worlds_.push_back(&sim_.world(node));
    }
    pool().SetLimit(64 * kBudgetMiB);
    worlds_[1]->memory().Join(worlds_[0]->memory().pool());
  }

  static Task<void> Stay(World* world) {
    Notification never(world->executor());
    co_await never.Wait();
  }
  MemoryPool& pool() { return *worlds_[0]->memory().pool(); }
  Reservation& Open(MemoryConsumer consumer = MemoryConsumer::kSql, std::size_t reactor = 0) {
    return held_.emplace_back(*worlds_[reactor], consumer);
  }
  Reservation& Hold(std::size_t mebibytes, std::size_t reactor = 0) {
    Reservation& reservation = Open(MemoryConsumer::kSql, reactor);
    EXPECT_TRUE(reservation.TryGrow(mebibytes * kBudgetMiB));
    return reservation;
  }
  /// Appends `name` to `admitted_`, or its negative after a refusal.
  Task<void> Await(Reservation* reservation, std::size_t bytes, int name, Instant deadline) {
    const Status status = co_await reservation->Admit(bytes, deadline);
    if (!status) {
      EXPECT_EQ(status.error().code, ErrorCode::kOverloaded);
      EXPECT_EQ(status.error().outcome, Outcome::kNotApplied);
    }
    admitted_.push_back(status ? name : -name);
  }
  Reservation& Queue(int name, std::size_t mebibytes, std::size_t reactor = 0) {
    Reservation& reservation = Open(MemoryConsumer::kSql, reactor);
    scope_.Spawn(Await(&reservation, mebibytes * kBudgetMiB, name, worlds_[reactor]->Now() + 60s));
    sim_.RunFor(10ms);
    return reservation;
  }
  void Release(Reservation& reservation) {
    reservation.Resize(0);
    sim_.RunFor(10ms);
  }

  Simulation sim_{{}};
  std::vector<World*> worlds_;
  std::list<Reservation> held_;
  std::vector<int> admitted_;
  Scope scope_;
};

TEST_F(MemoryBudgetTest, LargeRequestsLeaveRoomForSmallOnesAndForTheAdminApi) {
  Hold(24);
  Hold(24, 1);
  EXPECT_FALSE(Open().TryGrow(kBudgetMiB));
  std::size_t small = 0;
  while (Open().TryAdmit(kSmallAccountBytes)) small += kSmallAccountBytes;
  EXPECT_EQ(small, 12 * kBudgetMiB);
  std::size_t admin = 0;
  while (Open(MemoryConsumer::kAdmin).TryAdmit(kSmallAccountBytes)) admin += kSmallAccountBytes;
  EXPECT_EQ(admin, 4 * kBudgetMiB);
}

TEST_F(MemoryBudgetTest, OneRequestMayExceedTheBudgetWhileSmallOnesContinue) {
  Hold(1, 1);
  const MemoryAccount account(*worlds_[0], MemoryConsumer::kRedis);
  Reservation request(account);
  Reservation reply(account);
  EXPECT_TRUE(request.TryAdmit(500 * kBudgetMiB));
  EXPECT_TRUE(reply.TryGrow(500 * kBudgetMiB));
  EXPECT_FALSE(Open().TryGrow(kBudgetMiB));
  EXPECT_TRUE(Open().TryAdmit(1000));
  EXPECT_TRUE(Open(MemoryConsumer::kAdmin).TryAdmit(1000));
  EXPECT_FALSE(request.TryGrow(SIZE_MAX));
}

TEST_F(MemoryBudgetTest, OptionalMemoryEndsAtHalfOfTheShare) {
  Reservation& sort = Open();
  while (sort.TryGrowOptional(kBudgetMiB)) continue;
  EXPECT_EQ(sort.bytes(), 24 * kBudgetMiB);
  EXPECT_TRUE(Open().TryGrow(24 * kBudgetMiB));
}

TEST_F(MemoryBudgetTest, ChargesReduceWhatRequestsGet) {
  Hold(10);
  {
    const MemoryCharge charge =
        worlds_[1]->memory().Charge(MemoryConsumer::kCatalogs, 40 * kBudgetMiB);
    EXPECT_FALSE(Open().TryGrow(20 * kBudgetMiB));
  }
  EXPECT_TRUE(Open().TryGrow(20 * kBudgetMiB));
}

TEST_F(MemoryBudgetTest, WaitersOfAllReactorsAreServedInTheOrderOfArrival) {
  Reservation* running = &Hold(40);
  std::vector<Reservation*> waiting;
  for (int i = 1; i <= 6; ++i) waiting.push_back(&Queue(i, 40, i % 3 == 0 ? 0 : 1));
  for (Reservation* next : waiting) Release(*std::exchange(running, next));
  EXPECT_EQ(admitted_, (std::vector{1, 2, 3, 4, 5, 6}));
}

TEST_F(MemoryBudgetTest, ARequestPassesTheQueueOnlyWhileHalfOfTheShareStaysFree) {
  Reservation& first = Hold(10);
  Queue(1, 200);
  Reservation& passing = Queue(2, 10, 1);
  Queue(3, 10, 1);
  EXPECT_EQ(admitted_, std::vector{2});
  first.Resize(0);
  Release(passing);
  EXPECT_EQ(admitted_.size(), 2U);
}

TEST_F(MemoryBudgetTest, AWaiterIsRefusedAtItsDeadlineAndACancelledOneBlocksNobody) {
  Hold(40);
  const Reservation& refused = Queue(1, 40);
  sim_.RunFor(61s);
  EXPECT_EQ(admitted_, std::vector{-1});
  EXPECT_EQ(refused.bytes(), 0U);
  Queue(2, 40, 1);
  EXPECT_FALSE(Open().TryAdmit(kBudgetMiB));
  scope_.Cancel();
  EXPECT_TRUE(Open().TryAdmit(kBudgetMiB));
}

TEST_F(MemoryBudgetTest, StalledClientsAreDisconnectedOnlyWhileMemoryIsShort) {
  std::vector<std::size_t> disconnected;
  std::list<Reservation> replies;
  std::list<ClientWait> waits;
  for (const std::size_t mebibytes : {2, 40, 1}) {
    const MemoryAccount account(*worlds_[0], MemoryConsumer::kKafka);
    Reservation& reply = replies.emplace_back(account);
    reply.Resize(mebibytes * kBudgetMiB);
    waits.emplace_back(account, reply.bytes(), [&disconnected, &reply, mebibytes] {
      disconnected.push_back(mebibytes);
      reply.Resize(0);
    });
  }
  sim_.RunFor(60s);
  EXPECT_TRUE(disconnected.empty());
  Queue(1, 30, 1);
  sim_.RunFor(10s);
  EXPECT_EQ(admitted_, std::vector{1});
  ASSERT_FALSE(disconnected.empty());
  EXPECT_EQ(disconnected.front(), 40U);
}

// The model is the list of reservations: the pool's counters must follow its sums.
TEST_F(MemoryBudgetTest, DrawnOperationsKeepTheCountsAndTheBound) {
  Random random(7);
  std::vector<MemoryAccount> accounts;
  std::vector<Reservation> reservations;
  for (int i = 0; i < 40; ++i) {
    accounts.emplace_back(*worlds_[i % 2],
                          i % 5 == 0 ? MemoryConsumer::kAdmin : MemoryConsumer::kCql);
    reservations.emplace_back(accounts.back());
    reservations.emplace_back(accounts.back());
  }
  for (int step = 0; step < 20'000; ++step) {
    Reservation& one = reservations[random.Below(reservations.size())];
    const std::size_t bytes = random.Below(std::size_t{1} << (10 + random.Below(15)));
    const std::size_t before = one.bytes();
    if (random.Below(2) == 0) {
      one.Shrink(random.Below(2) == 0 ? before : std::min(before, bytes));
    } else {
      const bool grown = step % 2 == 0 ? one.TryGrow(bytes) : one.TryGrowOptional(bytes);
      ASSERT_EQ(one.bytes(), before + (grown ? bytes : 0));
    }
    std::size_t large = 0;
    std::size_t largest = 0;
    for (const MemoryAccount& account : accounts) {
      if (account.large()) large += account.bytes();
      largest = std::max(largest, account.bytes());
    }
    ASSERT_EQ(pool().used(MemoryPool::Class::kLarge), large);
    ASSERT_TRUE(large <= 48 * kBudgetMiB || large - largest <= 8 * kBudgetMiB);
  }
  reservations.clear();
  EXPECT_EQ(pool().used(MemoryPool::Class::kLarge) + pool().used(MemoryPool::Class::kAdmin), 0U);
  EXPECT_LE(pool().used(MemoryPool::Class::kSmall), kBudgetMiB / 2);
}

}  // namespace
}  // namespace coterie::runtime
