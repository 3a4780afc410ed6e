// Claim: a run behaves like intents that are resolved by key, whatever a replica has converted, and
// costs one log entry for each shard and few engine writes for each key.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "model/kv/test_support.h"
#include "model/ranges/changes.h"
#include "model/ranges/gate.h"
#include "model/ranges/runs.h"
#include "txn/transaction.h"

namespace coterie::ranges {
namespace {

/// Counts the changes that are written, a range deletion as one.
class ChangeCountingEngine final : public storage::Engine {
 public:
  Status Write(storage::Batch batch) override {
    changes += batch.changes().size();
    return map.Write(std::move(batch));
  }
  Result<std::optional<std::string>> Get(std::string_view key,
                                         const storage::ReadView* view) const override {
    return map.Get(key, view);
  }
  std::unique_ptr<storage::ReadView> View() const override { return nullptr; }
  std::unique_ptr<storage::Iterator> Iterate(std::string lower, std::string upper,
                                             const storage::ReadView* view) const override {
    return map.Iterate(std::move(lower), std::move(upper), view);
  }
  runtime::Task<Status> Flush() override { return map.Flush(); }
  void Reclaim(std::string_view, std::string_view) override {}
  std::uint64_t ApproximateBytes(std::string_view, std::string_view) const override { return 0; }

  kv::testing::MapEngine map;
  std::size_t changes = 0;
};

struct RunShard {
  explicit RunShard(std::string begin = {}, std::string end = {})
      : store(2000, std::move(begin), std::move(end)) {
    EXPECT_TRUE(store.Load(engine).has_value());
  }
  txn::Reply Apply(txn::Request request, std::uint64_t now) {
    request.set_clock(now);
    const std::string bytes = request.SerializeAsString();
    const LogIndex index = store.applied() + 1;
    const Store::Command command{index, Term(1), bytes, true};
    const auto answers = store.Apply({&command, 1}, index, Term(1));
    return static_cast<const Answer&>(*answers.value().at(0)).reply;
  }
  void Convert() {
    while (store.ConvertSome(1000).value() > 0) {
    }
  }
  /// Moves `now` on by the history, and removes all garbage.
  void PurgeAll(std::uint64_t& now) {
    txn::Request nothing;
    nothing.mutable_resolve();
    Apply(nothing, now += (kHistoryMs + 1) << 16);
    while (store.PurgeSome(256).value()) {
    }
  }
  /// All pages of a read, and how the last one ended.
  std::string ReadAll(txn::Read read) const {
    for (std::string text;;) {
      const txn::Reply page = store.Read(read).value();
      for (const txn::Item& item : page.items()) text += item.key() + "=" + item.value() + " ";
      if (page.result() != txn::Reply::DONE || page.next().empty())
        return text + std::to_string(page.result());
      read.reverse() ? read.mutable_span()->set_end(page.next())
                     : read.mutable_span()->set_begin(page.next());
    }
  }

  ChangeCountingEngine engine;
  Store store;
  Gate gate{store};
};

constexpr std::uint64_t kRunEpoch = std::uint64_t{1'000'000'000} << 16;

/// Applies the same history to a shard with runs, and to one that resolves each key.
class RunComparison {
 public:
  explicit RunComparison(std::uint64_t seed) : random_(seed), owners_(seed % 4 == 0 ? 40 : 3) {
    for (Open& open : owners_) open.number = ++last_number_;
  }
  void Step() {
    ++now_;
    Open& open = owners_[random_.Below(owners_.size())];
    const std::uint64_t what = random_.Below(20);
    if (what < 9) Write(&open);
    if (what == 9 || what == 10) Write(nullptr);
    if (what == 11) Undo(open);
    if (what == 12 || what == 13) End(open, random_.Chance(0.7));
    if (what == 14 || what == 15) ASSERT_TRUE(runs_.store.ConvertSome(1 + random_.Below(3)));
    if (what == 16) ASSERT_TRUE(runs_.store.Load(runs_.engine));
    if (what == 17) ASSERT_TRUE(runs_.store.PurgeSome(1 + random_.Below(5)));
    if (what == 18 && random_.Chance(0.1)) now_ += (kHistoryMs / 2) << 16;
    CompareReads(open);
  }
  void Finish() {
    for (Open& open : owners_) End(open, /*committed=*/true);
    std::uint64_t later = now_;
    runs_.PurgeAll(now_);
    by_key_.PurgeAll(later);
    for (RunShard* shard : {&runs_, &by_key_})
      shard->engine.map.mutable_content().erase(std::string(kMetaRecord));
    EXPECT_EQ(runs_.engine.map.content(), by_key_.engine.map.content());
  }

 private:
  struct Open {
    std::uint64_t number = 0;
    std::uint64_t sequence = 0;
    std::vector<std::string> keys{};
  };

  /// Zeros are escaped among the versions, and not in runs.
  std::string DrawKey() {
    std::string key(1, static_cast<char>('a' + random_.Below(owners_.size() + 2)));
    while (random_.Chance(0.5)) key.push_back(std::array{'\0', '\1', '\xff'}[random_.Below(3)]);
    if (random_.Chance(0.01)) key.resize(kRunKeyBytesMax + 1, 'x');
    return key;
  }
  void Write(Open* open) {
    txn::Request request;
    txn::Write& write = *request.mutable_write();
    write.set_at(now_);
    write.set_final(open == nullptr);
    std::map<std::string, bool> removed;
    for (std::uint64_t n = 1 + random_.Below(4); n > 0; --n)
      removed[DrawKey()] = random_.Chance(0.3);
    for (const auto& [key, is_removed] : removed) {
      txn::Mutation& mutation = *write.add_mutations();
      mutation.set_key(key);
      mutation.set_removed(is_removed);
      if (!is_removed) mutation.set_value(std::to_string(now_ % 1000));
      if (open == nullptr) continue;
      mutation.set_number(open->sequence + 1);
      open->keys.push_back(key);
    }
    if (open != nullptr) {
      write.set_sequence(++open->sequence);
      write.mutable_owner()->mutable_id()->set_number(open->number);
      write.mutable_owner()->set_streams(true);
    }
    const txn::Reply expected = by_key_.Apply(request, now_);
    write.mutable_owner()->set_in_runs(open != nullptr);
    const txn::Reply reply = runs_.Apply(request, now_);
    EXPECT_EQ(reply.result(), expected.result());
    EXPECT_EQ(reply.at(), expected.at());
  }
  void Resolve(const Open& open, txn::Resolve resolve) {
    resolve.mutable_id()->set_number(open.number);
    resolve.mutable_keys()->Assign(open.keys.begin(), open.keys.end());
    txn::Request request;
    *request.mutable_resolve() = std::move(resolve);
    EXPECT_EQ(runs_.Apply(request, now_).result(), by_key_.Apply(request, now_).result());
  }
  void Undo(Open& open) {
    txn::Resolve undo;
    undo.set_undo_from(1 + random_.Below(open.sequence + 1));
    undo.set_sequence(++open.sequence);
    Resolve(open, std::move(undo));
  }
  void End(Open& open, bool committed) {
    txn::Resolve resolve;
    resolve.set_committed(committed);
    resolve.set_at(++now_);
    Resolve(open, std::move(resolve));
    open = {.number = ++last_number_};
  }
  void CompareReads(const Open& open) {
    txn::Read read;
    read.mutable_id()->set_number(open.number);
    read.set_own(random_.Chance(0.5));
    read.set_at(now_ - random_.Below(30));
    read.set_seen(read.at() + random_.Below(2));
    read.set_reverse(random_.Chance(0.5));
    read.set_limit(static_cast<std::uint32_t>(random_.Below(4)));
    for (const Open& other : owners_) {
      if (random_.Chance(0.95)) read.add_passed()->set_number(other.number);
    }
    const std::string key = DrawKey();
    read.mutable_span()->set_begin(random_.Chance(0.3) ? "a" : key);
    read.mutable_span()->set_end(random_.Chance(0.3) ? "z" : key + '\0');
    if (read.span().begin() >= read.span().end()) read.mutable_span()->clear_end();
    EXPECT_EQ(runs_.ReadAll(read), by_key_.ReadAll(read));
    EXPECT_EQ(runs_.store.Newest(key)->value(), by_key_.store.Newest(key)->value());
    EXPECT_EQ(*runs_.store.FirstIntentIn(read.span()), *by_key_.store.FirstIntentIn(read.span()));
  }

  Random random_;
  std::vector<Open> owners_;
  RunShard runs_;
  RunShard by_key_;
  std::uint64_t now_ = kRunEpoch;
  std::uint64_t last_number_ = 0;
};

TEST(Runs, AreLikeIntentsThatAreResolvedByKey) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    RunComparison comparison(seed);
    for (int step = 0; step < 400; ++step) {
      comparison.Step();
      ASSERT_FALSE(HasFailure()) << "seed " << seed << ", step " << step;
    }
    comparison.Finish();
    ASSERT_FALSE(HasFailure()) << "seed " << seed;
  }
}

TEST(Runs, APageStepsOverABoundedNumberOfUndoneRecords) {
  constexpr std::size_t kKeys = 16'000;
  RunShard shard;
  txn::Request flush;
  txn::Request undo;
  txn::Write& write = *flush.mutable_write();
  write.set_at(kRunEpoch);
  write.set_sequence(1);
  write.mutable_owner()->set_streams(true);
  write.mutable_owner()->set_in_runs(true);
  undo.mutable_resolve()->set_undo_from(1);
  undo.mutable_resolve()->set_sequence(2);
  for (std::size_t n = 0; n < kKeys; ++n) {
    txn::Mutation& mutation = *write.add_mutations();
    mutation.set_key(fmt::format("{:05}", n));
    mutation.set_number(1);
    if (n % 15'000 != 0) undo.mutable_resolve()->add_keys(mutation.key());
  }
  txn::Request commit;
  commit.mutable_resolve()->set_committed(true);
  commit.mutable_resolve()->set_at(kRunEpoch + 1);
  for (const txn::Request& request : {flush, undo, commit})
    ASSERT_EQ(shard.Apply(request, kRunEpoch).result(), txn::Reply::DONE);
  txn::Read read;
  read.mutable_span()->set_begin("0");
  read.mutable_span()->set_end("2");
  read.set_at(kRunEpoch + 1);
  read.set_seen(read.at());
  for (const bool reverse : {false, true}) {
    read.set_reverse(reverse);
    ASSERT_TRUE(shard.store.Read(read));  // it finds that there is no intent
    shard.engine.map.steps = 0;
    ASSERT_TRUE(shard.store.Read(read));
    EXPECT_LT(shard.engine.map.steps, 11'000U);
    EXPECT_EQ(shard.ReadAll(read), reverse ? "15000= 00000= 0" : "00000= 15000= 0");
  }
}

/// A coordinator and two shards, with rows in one and their index entries in the other.
class RunCost : public ::testing::Test {
 protected:
  static constexpr std::size_t kRows = 12'000;

  void SetUp() override {
    for (RunShard& shard : shards_) shard.gate.Lead(HybridTime(++now_));
  }
  void Drive(txn::Transaction& transaction) {
    for (auto calls = transaction.TakeCalls(); !calls.empty(); calls = transaction.TakeCalls()) {
      for (const txn::Transaction::Call& call : calls) {
        RunShard& shard = shards_.at(call.shard.value);
        Gate::Decision decision = shard.gate.Decide(call.request, HybridTime(++now_)).value();
        ASSERT_NE(decision.what, Gate::Decision::Do::kWait);
        if (decision.what == Gate::Decision::Do::kPropose) {
          ++(call.request.has_write() ? write_entries_ : other_entries_);
          decision.reply = shard.Apply(decision.command, now_);
          if (decision.write != 0) shard.gate.Settle(decision.write);
        }
        transaction.Step(call.number, decision.reply);
      }
    }
  }
  /// Writes or removes every `step`th row and its index entry.
  void Change(std::size_t step, bool removes, bool commits = true) {
    txn::Id id;
    id.set_number(++now_);
    txn::Options options;
    options.coordinator = 1;
    txn::Transaction transaction(id, txn::Routes{{{"", ShardId(0)}, {"m", ShardId(1)}}}, options);
    for (std::size_t n = 0; n < kRows; n += step) {
      for (const std::string& key : {fmt::format("a{:06}", n), fmt::format("x{:06}", n)})
        ASSERT_TRUE(removes ? transaction.Remove(key) : transaction.Put(key, "value"));
    }
    if (!commits) transaction.Flush({}, HybridTime(++now_));
    Drive(transaction);
    if (commits) transaction.Commit(HybridTime(++now_));
    Drive(transaction);
    commits ? transaction.Settle() : transaction.Abandon();
    Drive(transaction);
    ASSERT_TRUE(transaction.finished());
    ASSERT_EQ(transaction.fate(), commits ? txn::Fate::kCommitted : txn::Fate::kRestart);
  }
  /// The engine writes for each row since the last call, once all background work is done.
  double WritesPerRow(std::size_t rows) {
    std::size_t changes = 0;
    for (RunShard& shard : shards_) {
      shard.Convert();
      shard.PurgeAll(now_);
      changes += std::exchange(shard.engine.changes, 0);
    }
    return static_cast<double>(changes) / static_cast<double>(rows);
  }
  std::size_t Records() const {
    return shards_[0].engine.map.content().size() + shards_[1].engine.map.content().size();
  }

  std::array<RunShard, 2> shards_{RunShard("", "m"), RunShard("m", "")};
  std::uint64_t now_ = kRunEpoch;
  std::size_t write_entries_ = 0;
  std::size_t other_entries_ = 0;
};

TEST_F(RunCost, ACommitTakesOneEntryForEachShard) {
  Change(1, /*removes=*/false);
  EXPECT_LE(write_entries_, 2 * kRows / 250);
  EXPECT_EQ(other_entries_, 2U + 2U);  // and the record is sealed and removed
  EXPECT_EQ(shards_[1].store.unconverted().records, kRows);
  EXPECT_EQ(shards_[1].store.FirstIntentIn({}).value(), "");
}

TEST_F(RunCost, AnAbortTakesOneEntryForEachShard) {
  Change(1, /*removes=*/false, /*commits=*/false);
  EXPECT_EQ(other_entries_, 2U + 1U);  // and the record is aborted
  EXPECT_NEAR(WritesPerRow(kRows), 2, 0.1);
  EXPECT_EQ(Records(), 2U);  // the positions of the logs
}

TEST_F(RunCost, EngineWritesOfARowWithOneIndexEntry) {
  Change(1, /*removes=*/false);
  EXPECT_NEAR(WritesPerRow(kRows), 4, 0.1);
  Change(1, /*removes=*/false);
  EXPECT_NEAR(WritesPerRow(kRows), 6, 0.1);
  Change(2, /*removes=*/true);
  EXPECT_NEAR(WritesPerRow(kRows / 2), 8, 0.1);
  EXPECT_EQ(Records(), kRows + 2);
  Change(1, /*removes=*/true);
  EXPECT_NEAR(WritesPerRow(kRows), 4, 0.1);
  EXPECT_EQ(Records(), 2U);
  EXPECT_EQ(shards_[0].store.bytes(), 0U);
}

TEST_F(RunCost, AScanStepsAsOftenBeforeTheConversionAsAfterIt) {
  Change(1, /*removes=*/false);
  txn::Read read;
  read.mutable_span()->set_begin("x");
  read.set_at(++now_);
  read.set_seen(now_);
  RunShard& shard = shards_[1];
  shard.engine.map.steps = 0;
  const std::string before = shard.ReadAll(read);
  EXPECT_LT(shard.engine.map.steps, kRows * 11 / 10);
  shard.Convert();
  EXPECT_EQ(shard.ReadAll(read), before);
  EXPECT_GT(before.size(), kRows);
}

TEST_F(RunCost, AMergeRestartsIfItsSourceHasConvertedMore) {
  Change(1, /*removes=*/false);
  RunShard& left = shards_[0];
  RunShard& lagging = shards_[1];
  RunShard ahead("m", "");
  ahead.engine.map.mutable_content() = lagging.engine.map.content();
  ASSERT_TRUE(ahead.store.Load(ahead.engine));
  ASSERT_TRUE(ahead.store.ConvertSome(kRows / 2));
  txn::Request freeze;
  freeze.mutable_freeze();
  for (RunShard* replica : {&lagging, &ahead}) replica->Apply(freeze, now_);
  std::string after;
  const auto copy = [&](const RunShard& from, std::uint32_t page) {
    txn::Request request;
    txn::Absorb& absorb = *request.mutable_absorb();
    absorb = from.store.PageBehind(page == 0 ? "" : after).value().value();
    absorb.set_page(page);
    if (!absorb.records().empty()) after = absorb.records().rbegin()->key();
    return left.Apply(request, ++now_).result();
  };
  ASSERT_EQ(copy(lagging, 0), txn::Reply::DONE);
  EXPECT_EQ(copy(ahead, 1), txn::Reply::CHANGED);
  for (std::uint32_t page = 0; !left.store.end().empty(); ++page)
    ASSERT_EQ(copy(ahead, page), txn::Reply::DONE);
  left.Convert();
  left.PurgeAll(now_);
  EXPECT_EQ(left.engine.map.content().size(), (2 * kRows) + 1);
}

TEST_F(RunCost, AFeedReportsARunWhileItIsConverted) {
  Store& store = shards_[1].store;
  Changes changes(store);
  feed::Wanted wanted;
  wanted.set_begin("x");
  wanted.set_at(now_);
  wanted.set_bytes(1U << 20);
  Change(1, /*removes=*/false);
  wanted.set_before(++now_);
  std::size_t reported = 0;
  while (wanted.at() < wanted.before()) {
    ASSERT_TRUE(store.ConvertSome(700));
    const auto found = changes.Read(wanted).value();
    for (Changes::Walk walk; !found && !changes.Find(wanted, walk).value();)
      ASSERT_TRUE(store.ConvertSome(700));
    if (!found) continue;
    reported += static_cast<std::size_t>(found->changes_size());
    wanted.set_at(found->at());
    wanted.set_key(found->key());
  }
  EXPECT_EQ(reported, kRows);
}

}  // namespace
}  // namespace coterie::ranges
