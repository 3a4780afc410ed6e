// Claim: whatever becomes of leaders, coordinators, links and clocks, and however shards split and
// merge meanwhile, clients of transactions over them see one order, and nobody sees money come or
// go.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <charconv>
#include <numeric>

#include "check/serializable.h"
#include "node/kind/large_transaction.h"
#include "service/txn/testing/troubled_ranges.h"

namespace coterie::node {
namespace {

using check::ListTransaction;
using runtime::Task;
using testing::RangeCluster;
using testing::TroubledRanges;

constexpr std::uint64_t kAccounts = 6;
constexpr std::int64_t kEach = 100;

std::string Account(std::uint64_t n) { return fmt::format("{}-account", "acmprz"[n]); }
std::string ListKey(std::uint64_t n) { return fmt::format("{}-list", "bdnoqy"[n]); }

std::int64_t NumberOf(std::string_view text) {
  std::int64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

/// What all clients have seen, whichever nodes died under them.
struct Seen {
  runtime::Simulation* sim;
  std::vector<ListTransaction> history;
  std::vector<std::string> wrong_sums;
  std::int64_t next_element = 1;
  std::size_t transfers = 0;
  std::size_t splits = 0;
  std::size_t merges = 0;
  bool stop = false;
};

Task<Result<std::string>> Get(RangeTransaction* transaction, std::string key) {
  COT_CO_ASSIGN(const auto items, co_await transaction->Scan(key, key + '\0', 0));
  co_return items.empty() ? std::string() : items.front().value();
}

Task<Status> Fill(RangeTransaction* transaction) {
  for (std::uint64_t n = 0; n < kAccounts; ++n) {
    COT_CO_TRY(transaction->Put(Account(n), std::to_string(kEach)));
  }
  co_return Ok();
}

/// The same by locks, which is enough at any level.
Task<Status> TransferLocked(RangeTransaction* transaction, std::uint64_t from, std::uint64_t to,
                            std::int64_t amount) {
  transaction->BeginStatement();
  std::vector<std::string> keys = {Account(from), Account(to)};
  COT_CO_ASSIGN(
      const auto locked,
      co_await transaction->Lock(std::move(keys), txn::LockMode::kExclusive, txn::IfLocked::kWait));
  for (const RangeTransaction::Locked& one : locked) {
    const std::int64_t change = one.key == Account(from) ? -amount : amount;
    COT_CO_TRY(transaction->Put(one.key, std::to_string(NumberOf(*one.value) + change)));
  }
  co_return Ok();
}

Task<Result<bool>> TransferCommitted(Transactions* transactions, std::uint64_t from,
                                     std::uint64_t to, std::int64_t amount, Instant deadline) {
  COT_CO_ASSIGN(
      const auto transaction,
      transactions->Begin("bank", {.isolation = txn::Isolation::kReadCommitted}, deadline));
  COT_CO_TRY(co_await TransferLocked(transaction.get(), from, to, amount));
  COT_CO_TRY(co_await transaction->Commit());
  co_return true;
}

Task<Status> Transfer(RangeTransaction* transaction, std::uint64_t from, std::uint64_t to,
                      std::int64_t amount) {
  COT_CO_ASSIGN(const std::string source, co_await Get(transaction, Account(from)));
  COT_CO_ASSIGN(const std::string target, co_await Get(transaction, Account(to)));
  COT_CO_TRY(transaction->Put(Account(from), std::to_string(NumberOf(source) - amount)));
  co_return transaction->Put(Account(to), std::to_string(NumberOf(target) + amount));
}

Task<Status> SumUp(RangeTransaction* transaction, std::int64_t* sum) {
  COT_CO_ASSIGN(const auto items, co_await transaction->Scan("", "", 0));
  *sum = 0;
  for (const txn::Item& item : items) {
    if (item.key().ends_with("-account")) *sum += NumberOf(item.value());
  }
  co_return Ok();
}

Task<Status> DoSteps(RangeTransaction* transaction, ListTransaction* record) {
  for (ListTransaction::Step& step : record->steps) {
    COT_CO_ASSIGN(std::string list, co_await Get(transaction, step.key));
    if (step.append) {
      list += fmt::format("{},", step.element);
      COT_CO_TRY(transaction->Put(step.key, list));
      continue;
    }
    step.seen.clear();
    for (std::string_view left = list; !left.empty(); left.remove_prefix(left.find(',') + 1)) {
      step.seen.push_back(NumberOf(left.substr(0, left.find(','))));
    }
  }
  co_return Ok();
}

ListTransaction Planned(std::uint64_t client, Seen& seen, Random& random) {
  ListTransaction record{.process = client, .steps = {}};
  for (std::uint64_t n = 1 + random.Below(4); n > 0; --n) {
    const bool append = random.Chance(0.5);
    record.steps.push_back({.key = ListKey(random.Below(6)),
                            .append = append,
                            .element = append ? seen.next_element++ : 0,
                            .seen = {}});
  }
  return record;
}

/// A client of one node, until that dies. What was under way then may have happened.
Task<void> RunClient(Node* node, Transactions* transactions, std::uint64_t client,
                     std::shared_ptr<Seen> seen) {
  Random random = node->world().random().Split();
  const auto now = [&seen] { return seen->sim->Now().time_since_epoch().count(); };
  while (!seen->stop) {
    const Instant deadline = node->world().Now() + 5s;
    if (random.Chance(0.3)) {
      const std::uint64_t from = random.Below(kAccounts);
      const std::uint64_t to = (from + 1 + random.Below(kAccounts - 1)) % kAccounts;
      const std::int64_t amount = random.Between(1, 9);
      if (random.Chance(0.3)) {
        const auto done = co_await TransferCommitted(transactions, from, to, amount, deadline);
        seen->transfers += done.has_value();
        continue;
      }
      const bool locks = random.Chance(0.3);
      const auto body = [from, to, amount, locks](RangeTransaction& transaction) {
        return locks ? TransferLocked(&transaction, from, to, amount)
                     : Transfer(&transaction, from, to, amount);
      };
      const auto done = co_await transactions->Run("bank", body, deadline);
      seen->transfers += done.has_value();
    } else if (random.Chance(0.2)) {
      std::int64_t sum = 0;
      const auto body = [&sum](RangeTransaction& transaction) { return SumUp(&transaction, &sum); };
      const auto done = co_await transactions->Run("bank", body, deadline);
      if (done && sum != kEach * static_cast<std::int64_t>(kAccounts)) {
        seen->wrong_sums.push_back(fmt::format("{} at {}", sum, done->value));
      }
    } else {
      const std::size_t place = seen->history.size();
      ListTransaction record = Planned(client, *seen, random);
      record.invoke_ns = now();
      seen->history.push_back(record);  // of unknown outcome, unless it is answered
      const auto body = [&record](RangeTransaction& transaction) {
        return DoSteps(&transaction, &record);
      };
      const auto done = co_await transactions->Run("bank", body, deadline);
      using enum check::Operation::Outcome;
      record.outcome = done                                           ? kOk
                       : done.error().outcome == Outcome::kNotApplied ? kFailed
                                                                      : kUnknown;
      if (record.outcome != kUnknown) record.return_ns = now();
      seen->history[place] = std::move(record);
    }
    co_await runtime::Sleep(node->world().executor(), std::chrono::milliseconds(random.Below(60)));
  }
}

/// Splits and merges shards under them, as long as its node lives.
Task<void> RunSplitter(Node* node, Transactions* transactions, std::shared_ptr<Seen> seen) {
  Random random = node->world().random().Split();
  while (!seen->stop) {
    co_await runtime::Sleep(node->world().executor(), std::chrono::milliseconds(random.Below(300)));
    const placement::ClusterMapPtr map = node->control().map();
    const placement::ShardList& shards = map->Find("bank")->shards;
    const bool merge = shards.size() > 1 && random.Chance(0.1 * static_cast<double>(shards.size()));
    const std::string at = merge ? shards[1 + random.Below(shards.size() - 1)].begin
                                 : std::string(1, static_cast<char>('a' + random.Below(26)));
    const Instant deadline = node->world().Now() + 5s;
    const Status done = co_await transactions->ChangeBorder("bank", at, merge, deadline);
    if (done) ++(merge ? seen->merges : seen->splits);
  }
}

/// All that is asked of one node, as long as that lives.
Task<void> RunClients(Node* node, std::uint64_t first_client, std::shared_ptr<Seen> seen) {
  testing::NodeRoutes routes(*node);
  Transactions transactions(RangeCluster::HostOf(*node, routes));
  runtime::Scope scope;
  scope.Spawn(RunClient(node, &transactions, first_client, seen));
  scope.Spawn(RunClient(node, &transactions, first_client + 1, seen));
  scope.Spawn(RunSplitter(node, &transactions, seen));
  for (;;) co_await runtime::Sleep(node->world().executor(), std::chrono::hours(1));
}

class TransactionsSim : public TroubledRanges {
 protected:
  void StartClients(NodeId id) override {
    cluster_.On(id, [seen = seen_, client = next_client_](Node& node) {
      return RunClients(&node, client, seen);
    });
    next_client_ += 2;
  }

  std::shared_ptr<Seen> seen_ = std::make_shared<Seen>(Seen{.sim = &cluster_.sim()});
  std::uint64_t next_client_ = 1;
};

TEST_P(TransactionsSim, OneOrderAndNoMoneyLost) {
  Random random(GetParam());
  const auto fill = [](RangeTransaction& transaction) { return Fill(&transaction); };
  const auto filled = Run(fill);
  ASSERT_TRUE(filled.has_value()) << Describe(filled.error());
  for (std::uint64_t id = 1; id <= kNodes; ++id) StartClients(NodeId(id));
  for (int round = 0; round < 5; ++round) {
    Trouble(random);
    cluster_.sim().RunFor(std::chrono::milliseconds(random.Below(2000)));
  }
  seen_->stop = true;
  cluster_.sim().RunFor(15s);
  std::int64_t sum = 0;
  const auto sum_up = [&sum](RangeTransaction& transaction) { return SumUp(&transaction, &sum); };
  const auto summed = Run(sum_up);
  ASSERT_TRUE(summed.has_value()) << Describe(summed.error());
  EXPECT_EQ(sum, kEach * static_cast<std::int64_t>(kAccounts));
  EXPECT_EQ(seen_->wrong_sums, std::vector<std::string>());
  const check::Verdict verdict = check::CheckSerializable(seen_->history, check::RealTime::kPerKey);
  EXPECT_TRUE(verdict.ok()) << verdict.explanation;
  EXPECT_GT(seen_->transfers, 50u);
  EXPECT_GT(seen_->splits, 5u);
  EXPECT_GT(seen_->merges, 2u);
  EXPECT_GT(verdict.checked, 200u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, TransactionsSim, ::testing::Range<std::uint64_t>(1, 4));

/// By the name of each transaction: whether it has committed; nullopt: that is not known.
using Outcomes = std::map<std::string, std::optional<bool>>;

/// Leaves "kept" under its name in two shards, and flushes other writes that it rolls back.
Task<Status> StreamAndRollBack(OpenTransaction* open, std::string name) {
  COT_CO_TRY(open->Put("a" + name, "kept"));
  COT_CO_TRY(co_await open->large()->Flush({}));
  COT_CO_TRY(open->Put("q" + name, "kept"));
  const std::uint64_t pin = open->Pin(0);
  const auto savepoint = open->Mark();
  COT_CO_TRY(open->Remove("a" + name));
  COT_CO_TRY(open->Put("f" + name, "rolled back"));
  COT_CO_TRY(open->Put("q" + name, "rolled back"));
  COT_CO_TRY(co_await open->large()->Flush({}));
  open->SetReadView({.before = pin});
  std::vector<std::string> keys = {"a" + name, "f" + name, "q" + name};
  COT_CO_ASSIGN(const auto values, co_await open->GetMany(std::move(keys)));
  EXPECT_EQ(values, (std::vector<std::optional<std::string>>{"kept", std::nullopt, "kept"}));
  open->SetReadView({});
  open->Unpin(pin);
  co_return co_await open->RollBackTo(savepoint);
}

Task<void> RunRollBacks(Node* node, std::uint64_t client, std::shared_ptr<Seen> seen,
                        std::shared_ptr<Outcomes> outcomes) {
  testing::NodeRoutes routes(*node);
  Transactions transactions(RangeCluster::HostOf(*node, routes));
  runtime::Scope scope;
  scope.Spawn(RunSplitter(node, &transactions, seen));
  for (int number = 0; !seen->stop; ++number) {
    co_await runtime::Sleep(node->world().executor(), 50ms);
    const auto open = transactions.Begin("bank", {}, node->world().Now() + 5s);
    if (!open) continue;
    const std::string name = fmt::format("-{}-{}", client, number);
    (*outcomes)[name] = false;
    const Status prepared = co_await StreamAndRollBack(open->get(), name);
    if (!prepared) continue;
    (*outcomes)[name] = std::nullopt;
    const Status done = co_await (*open)->Commit();
    if (done || done.error().outcome != Outcome::kUnknown) (*outcomes)[name] = done.has_value();
  }
  for (;;) co_await runtime::Sleep(node->world().executor(), std::chrono::hours(1));
}

Task<Status> ReadEverything(RangeTransaction* transaction,
                            std::map<std::string, std::string>* out) {
  out->clear();
  COT_CO_ASSIGN(const auto items, co_await transaction->Scan("a", "z", 0));
  for (const txn::Item& item : items) (*out)[item.key()] = item.value();
  co_return Ok();
}

class SavepointsSim : public TransactionsSim {
 protected:
  void StartClients(NodeId id) override {
    cluster_.On(id, [seen = seen_, outcomes = outcomes_, client = next_client_++](Node& node) {
      return RunRollBacks(&node, client, seen, outcomes);
    });
  }

  std::shared_ptr<Outcomes> outcomes_ = std::make_shared<Outcomes>();
};

// Claim: under faults, splits and merges, flushed writes that were rolled back never appear, and
// the others do exactly if their transaction has committed.
TEST_P(SavepointsSim, RolledBackWritesNeverAppear) {
  Random random(GetParam());
  for (std::uint64_t id = 1; id <= kNodes; ++id) StartClients(NodeId(id));
  for (int round = 0; round < 3; ++round) {
    Trouble(random);
    cluster_.sim().RunFor(1s);
  }
  seen_->stop = true;
  cluster_.sim().RunFor(15s);
  std::map<std::string, std::string> stored;
  const auto read = [&stored](RangeTransaction& one) { return ReadEverything(&one, &stored); };
  const auto done = Run(read);
  ASSERT_TRUE(done.has_value()) << Describe(done.error());
  std::map<std::string, std::string> expected;
  for (const auto& [name, committed] : *outcomes_) {
    if (committed.value_or(stored.contains("a" + name)))
      expected["a" + name] = expected["q" + name] = "kept";
  }
  EXPECT_EQ(stored, expected);
  EXPECT_GT(stored.size(), 40U);
  EXPECT_GT(seen_->splits, 2U);
}

INSTANTIATE_TEST_SUITE_P(Seeds, SavepointsSim, ::testing::Range<std::uint64_t>(1, 3));

constexpr int kMany = 12'000;
std::string ManyKey(int n) { return fmt::format("{:c}-many-{:06}", 'a' + n % 26, n); }

Task<Status> WriteMany(RangeTransaction* transaction) {
  for (int n = 0; n < kMany; ++n) {
    COT_CO_TRY(transaction->Put(ManyKey(n), std::string(100, 'v')));
  }
  const auto savepoint = transaction->Mark();
  for (int n = 0; n < kMany; ++n) COT_CO_TRY(transaction->Remove(ManyKey(n)));
  COT_CO_TRY(transaction->Put("not this", "one"));
  COT_CO_TRY(co_await transaction->RollBackTo(savepoint));
  co_return Ok();
}

Task<Status> CountMany(RangeTransaction* transaction, bool reverse, int* count) {
  *count = 0;
  for (ScanPart part{.reverse = reverse};;) {
    COT_CO_ASSIGN(const ScanPage page, co_await transaction->ScanSome(part));
    if (page.items.size() > 1000) co_return Fail(ErrorCode::kTooLarge, "a page");
    *count += static_cast<int>(page.items.size());
    if (page.next.empty()) co_return Ok();
    (reverse ? part.end : part.begin) = page.next;
  }
}

class LargeTransactionSim : public TransactionsSim {};

TEST_P(LargeTransactionSim, IsThereAsAWhole) {
  const auto write = [](RangeTransaction& transaction) { return WriteMany(&transaction); };
  const auto written = Run(write);
  ASSERT_TRUE(written.has_value()) << Describe(written.error());
  for (const bool reverse : {false, true}) {
    int count = 0;
    const auto body = [&](RangeTransaction& transaction) {
      return CountMany(&transaction, reverse, &count);
    };
    const auto counted = Run(body);
    ASSERT_TRUE(counted.has_value()) << Describe(counted.error());
    EXPECT_EQ(count, kMany);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, LargeTransactionSim, ::testing::Values(1));

}  // namespace
}  // namespace coterie::node
