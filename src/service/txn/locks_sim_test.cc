// Claim, on whole nodes: locks spare transactions from beginning anew, and nothing depends on them.
// They die with their leaders; who had locked is sent back at worst. What it sees goes together all
// the same, and it hears in time what has become of it.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <charconv>
#include <cstdlib>
#include <utility>

#include "service/txn/testing/troubled_ranges.h"

namespace coterie::node {
namespace {

using runtime::Task;
using testing::RangeCluster;
using testing::TroubledRanges;

constexpr std::uint64_t kDistricts = 2;
constexpr Duration kPatience = 30s;
constexpr Duration kAnsweredWithin = 10s;  ///< a fault lasts up to 3, and leaders are elected

/// The orders of the first district are in the shard of its counter, those of the second are not.
std::string NextKey(std::uint64_t district) { return fmt::format("a-next-{}", district); }
std::string OrderKey(std::uint64_t district, std::int64_t number) {
  return fmt::format("{:c}-order-{}-{:06}", "aq"[district], district, number);
}
std::int64_t NumberOf(std::string_view text) {
  std::int64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

/// What clients have seen, whichever nodes died under them.
struct Seen {
  int committed = 0;
  std::vector<std::string> duplicates;
  std::vector<std::string> slow;
  bool stop = false;
};

Task<Result<std::optional<std::string>>> LockOne(OpenTransaction* transaction, std::string key) {
  std::vector<std::string> keys(1, std::move(key));
  COT_CO_ASSIGN(auto locked, co_await transaction->Lock(std::move(keys), txn::LockMode::kExclusive,
                                                        txn::IfLocked::kWait));
  co_return std::move(locked.front().value);
}

/// Takes a district's next number, and makes the order of that number.
Task<Status> Order(Node* node, OpenTransaction* transaction, std::uint64_t district, Seen* seen) {
  COT_CO_TRY(co_await transaction->Get("f-tables"));
  COT_CO_ASSIGN(const auto next, co_await LockOne(transaction, NextKey(district)));
  const std::int64_t number = NumberOf(next.value_or("0"));
  COT_CO_TRY(transaction->Put(NextKey(district), std::to_string(number + 1)));
  const std::string order = OrderKey(district, number);
  COT_CO_ASSIGN(const auto there, co_await LockOne(transaction, order));
  if (there) seen->duplicates.push_back(order);
  COT_CO_TRY(transaction->Put(order, "is made"));
  const Instant began = node->world().Now();
  const Status done = co_await transaction->Commit();
  const Duration took = node->world().Now() - began;
  if (took > kAnsweredWithin) {
    seen->slow.push_back(fmt::format("{} ms: {}", took / 1ms, done ? "" : Describe(done.error())));
  }
  seen->committed += done.has_value();
  co_return done;
}

Task<void> RunClient(Node* node, Transactions* transactions, std::shared_ptr<Seen> seen) {
  Random random = node->world().random().Split();
  while (!seen->stop) {
    auto begun = transactions->Begin("bank", {}, node->world().Now() + kPatience);
    if (begun) {
      (void)co_await Order(node, begun->get(), random.Below(kDistricts), seen.get());
      begun->reset();
    }
    co_await runtime::Sleep(node->world().executor(), std::chrono::milliseconds(random.Below(20)));
  }
}

Task<void> RunClients(Node* node, std::shared_ptr<Seen> seen) {
  testing::NodeRoutes routes(*node);
  Transactions transactions(RangeCluster::HostOf(*node, routes));
  runtime::Scope scope;
  for (int client = 0; client < 3; ++client) scope.Spawn(RunClient(node, &transactions, seen));
  for (;;) co_await runtime::Sleep(node->world().executor(), std::chrono::hours(1));
}

Task<Status> CountOrders(RangeTransaction* transaction, std::vector<std::string>* wrong) {
  for (std::uint64_t district = 0; district < kDistricts; ++district) {
    COT_CO_ASSIGN(const auto next, co_await transaction->Get(NextKey(district)));
    const std::int64_t made = NumberOf(next.value_or("0"));
    COT_CO_ASSIGN(const auto orders, co_await transaction->Scan(OrderKey(district, 0),
                                                                OrderKey(district, 999'999), 0));
    if (std::cmp_equal(orders.size(), made) &&
        (orders.empty() || orders.back().key() == OrderKey(district, made - 1))) {
      continue;
    }
    wrong->push_back(fmt::format("district {}: {} of {}", district, orders.size(), made));
  }
  co_return Ok();
}

class LocksSim : public TroubledRanges {
 protected:
  void StartClients(NodeId id) override {
    cluster_.On(id, [seen = seen_](Node& node) { return RunClients(&node, seen); });
  }
  const std::shared_ptr<Seen> seen_ = std::make_shared<Seen>();
};

TEST_P(LocksSim, AreNotWhatOrdersDependOn) {
  Random random(GetParam());
  for (std::uint64_t id = 1; id <= kNodes; ++id) StartClients(NodeId(id));
  for (int round = 0; round < 6; ++round) {
    Trouble(random);
    cluster_.sim().RunFor(std::chrono::milliseconds(random.Below(2000)));
  }
  seen_->stop = true;
  cluster_.sim().RunFor(kPatience + 10s);
  std::vector<std::string> wrong;
  const auto count = [&wrong](RangeTransaction& transaction) {
    wrong.clear();
    return CountOrders(&transaction, &wrong);
  };
  const auto counted = Run(count);
  ASSERT_TRUE(counted.has_value()) << Describe(counted.error());
  EXPECT_EQ(wrong, std::vector<std::string>());
  EXPECT_EQ(seen_->duplicates, std::vector<std::string>());
  EXPECT_EQ(seen_->slow, std::vector<std::string>());
  EXPECT_GT(seen_->committed, 100);
}

/// LOCK_SEEDS=N tries as many.
std::uint64_t LastSeed() {
  const char* const more = std::getenv("LOCK_SEEDS");
  return more == nullptr ? 4 : std::strtoull(more, nullptr, 10);
}
INSTANTIATE_TEST_SUITE_P(Seeds, LocksSim, ::testing::Range<std::uint64_t>(1, LastSeed() + 1));

}  // namespace
}  // namespace coterie::node
