// Claim: what was prepared is committed as a whole or not at all, once, and by nobody but who is
// told to, whichever nodes die before, meanwhile and after. Until then it is read as it was.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <charconv>
#include <cstdlib>
#include <map>
#include <set>
#include <utility>

#include "node/kind/two_steps.h"
#include "service/txn/testing/troubled_ranges.h"

namespace coterie::node {
namespace {

using runtime::Task;
using testing::RangeCluster;
using testing::TroubledRanges;

constexpr std::uint64_t kAccounts = 6;
constexpr std::int64_t kEach = 100;
constexpr Duration kPatience = 20s;

/// In all three shards; keys of prepared transactions come before them.
std::string Account(std::uint64_t n) { return fmt::format("{}-account", "acmprz"[n]); }
std::string Receipt(std::uint64_t number) { return fmt::format("z-receipt-{:06}", number); }
std::string Name(std::uint64_t number) { return fmt::format("A{:06}-", number); }
constexpr char kNames[] = "A";
constexpr char kNamesEnd[] = "B";

std::int64_t NumberOf(std::string_view text) {
  std::int64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

/// What clients were told.
struct Told {
  std::uint64_t next = 1;
  std::set<std::uint64_t> prepared, committed, rolled_back;
  std::vector<std::string> wrong;
  bool stop = false;
};

Task<Status> Fill(RangeTransaction* transaction) {
  for (std::uint64_t n = 0; n < kAccounts; ++n) {
    COT_CO_TRY(transaction->Put(Account(n), std::to_string(kEach)));
  }
  co_return Ok();
}

Task<Status> Transfer(Node* node, Transactions* transactions, Told* told) {
  Random& random = node->world().random();
  const std::uint64_t number = told->next++;
  const Instant deadline = node->world().Now() + kPatience;
  const txn::Isolation level =
      random.Chance(0.5) ? txn::Isolation::kReadCommitted : txn::Isolation::kSnapshot;
  COT_CO_ASSIGN(const auto transaction,
                transactions->Begin("bank", {.isolation = level}, deadline));
  transaction->BeginStatement();
  const std::uint64_t from = random.Below(kAccounts), to = (from + 1 + random.Below(5)) % kAccounts;
  std::vector<std::string> keys = {Account(from), Account(to)};
  COT_CO_ASSIGN(
      const auto locked,
      co_await transaction->Lock(std::move(keys), txn::LockMode::kExclusive, txn::IfLocked::kWait));
  for (const RangeTransaction::Locked& one : locked) {
    const std::int64_t change = one.key == Account(from) ? -7 : 7;
    COT_CO_TRY(transaction->Put(one.key, std::to_string(NumberOf(*one.value) + change)));
  }
  COT_CO_TRY(transaction->Put(Receipt(number), "paid"));
  const Status done =
      co_await transactions->Prepare(transaction.get(), Name(number), "a transfer", deadline);
  if (done) told->prepared.insert(number);
  co_return done;
}

Task<Result<std::vector<txn::Item>>> ListAll(Transactions* transactions, std::string begin,
                                             std::string end, Instant deadline) {
  COT_CO_ASSIGN(const auto reader, transactions->Begin("bank", {}, deadline));
  COT_CO_ASSIGN(auto items, co_await reader->Scan(std::move(begin), std::move(end), 0));
  COT_CO_TRY(co_await reader->Commit());
  co_return items;
}

/// Decides about one of those that there are, whoever has prepared it.
Task<Status> Decide(Node* node, Transactions* transactions, Told* told, bool always_commits) {
  Random& random = node->world().random();
  const Instant deadline = node->world().Now() + kPatience;
  COT_CO_ASSIGN(const auto all, co_await ListAll(transactions, kNames, kNamesEnd, deadline));
  if (all.empty()) co_return Fail(ErrorCode::kNotFound);
  const std::string key = all[random.Below(all.size())].key();
  const auto number = static_cast<std::uint64_t>(NumberOf(std::string_view(key).substr(1, 6)));
  if (always_commits || random.Chance(0.7)) {
    const auto done = co_await transactions->CommitPrepared("bank", key, deadline);
    if (!done) co_return std::unexpected(done.error());
    told->committed.insert(number);
  } else {
    COT_CO_TRY(co_await transactions->RollBackPrepared("bank", key, deadline));
    told->rolled_back.insert(number);
  }
  co_return Ok();
}

Task<Status> Look(Node* node, Transactions* transactions, Told* told) {
  const Instant began = node->world().Now();
  COT_CO_ASSIGN(const auto all, co_await ListAll(transactions, "a", "", began + kPatience));
  std::int64_t sum = 0;
  for (const txn::Item& item : all) {
    if (item.key().ends_with("-account")) sum += NumberOf(item.value());
  }
  if (sum != kAccounts * kEach) told->wrong.push_back(fmt::format("a sum of {}", sum));
  co_return Ok();
}

Task<void> RunClient(Node* node, Transactions* transactions, std::shared_ptr<Told> told,
                     std::uint64_t which) {
  Random random = node->world().random().Split();
  while (!told->stop) {
    auto work = which == 0   ? Transfer(node, transactions, told.get())
                : which == 1 ? Decide(node, transactions, told.get(), false)
                             : Look(node, transactions, told.get());
    (void)co_await std::move(work);
    co_await runtime::Sleep(node->world().executor(), std::chrono::milliseconds(random.Below(100)));
  }
}

Task<void> RunClients(Node* node, std::shared_ptr<Told> told) {
  testing::NodeRoutes routes(*node);
  Transactions transactions(RangeCluster::HostOf(*node, routes));
  runtime::Scope scope;
  for (std::uint64_t which = 0; which < 3; ++which)
    scope.Spawn(RunClient(node, &transactions, told, which));
  for (;;) co_await runtime::Sleep(node->world().executor(), std::chrono::hours(1));
}

Task<Result<std::vector<txn::Item>>> Finish(Node* node, std::shared_ptr<Told> told) {
  testing::NodeRoutes routes(*node);
  Transactions transactions(RangeCluster::HostOf(*node, routes));
  for (Status done; done;) done = co_await Decide(node, &transactions, told.get(), true);
  auto all = co_await ListAll(&transactions, "", "", node->world().Now() + 60s);
  co_return all;
}

class TwoStepsSim : public TroubledRanges {
 protected:
  void StartClients(NodeId id) override {
    cluster_.On(id, [told = told_](Node& node) { return RunClients(&node, told); });
  }
  const std::shared_ptr<Told> told_ = std::make_shared<Told>();
};

TEST_P(TwoStepsSim, WhatWasPreparedIsDecidedOnce) {
  Random random(GetParam());
  const auto filled = Run([](RangeTransaction& transaction) { return Fill(&transaction); });
  ASSERT_TRUE(filled.has_value()) << Describe(filled.error());
  for (std::uint64_t id = 1; id <= kNodes; ++id) StartClients(NodeId(id));
  for (int round = 0; round < 8; ++round) {
    Trouble(random);
    cluster_.sim().RunFor(std::chrono::milliseconds(random.Below(2000)));
  }
  told_->stop = true;
  cluster_.sim().RunFor(kPatience + 10s);
  const auto left = cluster_.Run<std::vector<txn::Item>>(
      NodeId(1), [told = told_](Node& node) { return Finish(&node, told); }, 300s);
  ASSERT_TRUE(left.has_value()) << Describe(left.error());
  std::int64_t sum = 0;
  std::set<std::uint64_t> paid;
  for (const txn::Item& item : *left) {
    EXPECT_FALSE(item.key().starts_with(kNames)) << "is still prepared";
    if (item.key().ends_with("-account")) sum += NumberOf(item.value());
    if (item.value() == "paid")
      paid.insert(static_cast<std::uint64_t>(NumberOf(std::string_view(item.key()).substr(10))));
  }
  EXPECT_EQ(sum, kAccounts * kEach);
  EXPECT_EQ(told_->wrong, std::vector<std::string>());
  for (const std::uint64_t number : told_->committed) EXPECT_TRUE(paid.contains(number)) << number;
  for (const std::uint64_t number : told_->rolled_back) {
    EXPECT_FALSE(paid.contains(number)) << number;
    EXPECT_FALSE(told_->committed.contains(number)) << number;
  }
  EXPECT_GT(told_->prepared.size(), 10);
  EXPECT_GT(told_->committed.size(), 5);
  EXPECT_GT(told_->rolled_back.size(), 0);
}

/// TWO_STEPS_SEEDS=N tries as many.
std::uint64_t LastSeed() {
  const char* const more = std::getenv("TWO_STEPS_SEEDS");
  return more == nullptr ? 4 : std::strtoull(more, nullptr, 10);
}
INSTANTIATE_TEST_SUITE_P(Seeds, TwoStepsSim, ::testing::Range<std::uint64_t>(1, LastSeed() + 1));

}  // namespace
}  // namespace coterie::node
