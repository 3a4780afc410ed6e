// Claim: dead spans change no result of a read or refresh, and only the first read pays for deleted
// keys, resolved intents and the engine's deletion markers.
#include "model/ranges/dead_spans.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <iterator>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/metrics.h"
#include "base/random.h"
#include "model/kv/test_support.h"
#include "model/ranges/store.h"
#include "runtime/real/real_world.h"
#include "storage/engine_space.h"
#include "storage/packed_cache.h"
#include "storage/skip_count.h"
#include "storage/skip_limit.h"
#include "storage/testing/shared_engine.h"
#include "txn/key_list.h"
#include "txn/mutants.h"
#include "txn/range_removal.h"
#include "txn/routes.h"
#include "txn/sorted_block.h"

namespace coterie::ranges {
namespace {

/// As RocksDB without compactions: its iterators step over a marker for each deleted record.
class MarkingEngine final : public kv::testing::MapEngine {
 public:
  Status Write(storage::Batch batch) override {
    for (const storage::Batch::Change& change : batch.changes()) {
      if (change.kind == storage::Batch::Kind::kDelete) markers_.insert(change.key);
      if (change.kind == storage::Batch::Kind::kPut) markers_.erase(change.key);
    }
    return MapEngine::Write(std::move(batch));
  }
  std::unique_ptr<storage::Iterator> Iterate(std::string lower, std::string upper,
                                             const storage::ReadView* /*view*/) const override {
    return std::make_unique<Marked>(*this, std::move(lower), std::move(upper));
  }

 private:
  class Marked final : public storage::Iterator {
   public:
    Marked(const MarkingEngine& engine, std::string lower, std::string upper)
        : engine_(engine),
          at_(engine.MapEngine::Iterate(lower, upper, nullptr)),
          lower_(std::move(lower)),
          upper_(std::move(upper)) {}
    bool Valid() const override { return !limited_ && at_->Valid(); }
    void Seek(std::string_view to) override {
      Move(std::string(to), upper_, [&] { at_->Seek(to); });
    }
    void SeekForPrev(std::string_view to) override {
      Move(std::string(to), lower_, [&] { at_->SeekForPrev(to); });
    }
    void SeekToFirst() override { Seek(lower_); }
    void SeekToLast() override {
      Move(upper_, lower_, [&] { at_->SeekToLast(); });
    }
    void Next() override {
      Move(std::string(key()), upper_, [&] { at_->Next(); });
    }
    void Prev() override {
      Move(std::string(key()), lower_, [&] { at_->Prev(); });
    }
    std::string_view key() const override { return at_->key(); }
    std::string_view value() const override { return at_->value(); }
    Status status() const override {
      return limited_ ? Status(Fail(storage::SkipLimit::kError)) : Ok();
    }

   private:
    template <class Step>
    void Move(const std::string& from, const std::string& bound, Step step) {
      step();
      const std::string to(at_->Valid() ? at_->key() : bound);
      const auto end = engine_.markers_.lower_bound(std::max(from, to));
      std::size_t passed = 0;
      for (auto one = engine_.markers_.lower_bound(std::min(from, to)); one != end && !limited_;
           ++one)
        limited_ = ++passed > limit_ && limit_ != 0;
      engine_.steps += passed;
      storage::SkipCount::Add(passed);
    }

    const MarkingEngine& engine_;
    const std::unique_ptr<storage::Iterator> at_;
    const std::string lower_, upper_;
    const std::size_t limit_ = storage::SkipLimit::Current();
    bool limited_ = false;
  };

  std::set<std::string> markers_;
};

using QueueRows = std::map<std::string, std::string>;  // "" deletes a key

txn::Span QueueSpan(std::string begin, std::string end) {
  txn::Span span;
  span.set_begin(std::move(begin));
  span.set_end(std::move(end));
  return span;
}

/// Shards share one RocksDB database, as those of a reactor do.
class RocksRegions {
 public:
  RocksRegions() {
    EXPECT_NE(::mkdtemp(dir_.data()), nullptr);
    space_ = runtime::BlockOn(
                 *world_, storage::EngineSpace::Open(*world_, storage::RocksEngineFactory(), dir_))
                 .value();
  }
  RocksRegions(const RocksRegions&) = delete;
  RocksRegions& operator=(const RocksRegions&) = delete;
  ~RocksRegions() {
    space_.reset();
    world_.reset();
    std::error_code ignored;
    std::filesystem::remove_all(dir_, ignored);
  }

  std::shared_ptr<storage::Engine> Replace(std::uint64_t shard) {
    return space_->Replace(shard).value();
  }
  void Flush(storage::Engine& engine) { EXPECT_TRUE(runtime::BlockOn(*world_, engine.Flush())); }
  /// Lets the ingestion of a file go on.
  void Poll() { runtime::BlockOn(*world_, Pause()); }
  std::uint64_t Count(Metric metric) { return world_->metrics().counter(metric).value(); }

 private:
  runtime::Task<void> Pause() { co_await runtime::Sleep(world_->executor(), 1ms); }

  std::string dir_ = std::filesystem::temp_directory_path() / "coterie-ranges-XXXXXX";
  std::unique_ptr<runtime::RealWorld> world_ = runtime::RealWorld::Create().value();
  std::unique_ptr<storage::EngineSpace> space_;
};

struct QueueShard {
  static constexpr std::uint64_t kMillisecond = 1U << 16;

  explicit QueueShard(std::size_t cache_bytes = 0, RocksRegions* regions = nullptr,
                      std::uint64_t shard = 1)
      : rocks(regions), stored(rocks != nullptr ? rocks->Replace(shard) : marking) {
    if (cache_bytes > 0) store.CacheBlocksIn(storage::NewPackedMemory(metrics, cache_bytes));
    Restart();
  }
  void Restart() { EXPECT_TRUE(store.Load(*stored).has_value()); }
  bool Apply(txn::Request request) {
    request.set_clock(now);
    const std::string bytes = request.SerializeAsString();
    const LogIndex index = store.applied() + 1;
    const Store::Command command{index, Term(1), bytes, true};
    auto answers = store.Apply({&command, 1}, index, Term(1));
    for (; answers.value().empty(); answers = store.Apply({&command, 1}, index, Term(1))) {
      if (rocks != nullptr) rocks->Poll();
    }
    return static_cast<const Answer&>(*answers.value().at(0)).reply.result() == txn::Reply::DONE;
  }
  /// With an `owner`, as intents.
  bool Write(const QueueRows& rows, std::uint64_t owner = 0, bool in_run = false) {
    txn::Request request;
    txn::Write& write = *request.mutable_write();
    write.set_at(now += kMillisecond);
    write.set_final(owner == 0);
    write.set_sequence(in_run ? 1 : 0);
    write.mutable_owner()->mutable_id()->set_number(owner);
    write.mutable_owner()->set_streams(in_run);
    write.mutable_owner()->set_in_runs(in_run);
    for (const auto& [key, value] : rows) {
      txn::Mutation& mutation = *write.add_mutations();
      mutation.set_key(key);
      mutation.set_value(value);
      mutation.set_removed(value.empty());
    }
    return Apply(std::move(request));
  }
  /// `at` 0 aborts.
  void Resolve(const QueueRows& rows, std::uint64_t owner, std::uint64_t at) {
    txn::Request request;
    txn::Resolve& resolve = *request.mutable_resolve();
    resolve.mutable_id()->set_number(owner);
    resolve.set_committed(at != 0);
    resolve.set_at(at);
    for (const auto& [key, value] : rows) resolve.add_keys(key);
    EXPECT_TRUE(Apply(std::move(request)));
  }
  bool Drop(const txn::Span& span) {
    txn::Request request;
    *request.mutable_write() = txn::RemovalOf(span);
    request.mutable_write()->set_at(now += kMillisecond);
    return Apply(std::move(request));
  }
  bool Ingest(const QueueRows& rows) {
    txn::BlockBuilder block;
    for (const auto& [key, value] : rows) block.Add(key, value);
    txn::Request request;
    txn::Ingest& ingest = *request.mutable_ingest();
    ingest.set_block(block.Take());
    *ingest.mutable_span() = txn::Summarize(ingest.block())->span;
    ingest.set_at(++now);
    return Apply(std::move(request));
  }
  /// Takes in the shard that follows this one.
  void Absorb(QueueShard& right) {
    txn::Request request;
    request.mutable_freeze();
    ASSERT_TRUE(right.Apply(request));
    now = right.now;
    std::string after;
    for (std::uint32_t number = 0; !request.absorb().has_last(); ++number) {
      txn::Absorb& page = *request.mutable_absorb() = right.store.PageBehind(after).value().value();
      page.set_page(number);
      if (!page.has_last()) after = page.records().rbegin()->key();
      ASSERT_TRUE(Apply(request));
    }
  }
  void PassTime(std::uint64_t ms) {
    now += ms * kMillisecond;
    Resolve({}, 0, 0);
  }
  /// Reads all pages. Returns the result of the last.
  txn::Reply::Result Read(txn::Read read, QueueRows& rows) {
    for (;;) {
      const txn::Reply page = store.Read(read).value();
      skipped += page.skipped();
      for (const txn::Item& item : page.items()) rows[item.key()] += item.value();
      if (page.result() != txn::Reply::DONE || page.next().empty()) return page.result();
      read.reverse() ? read.mutable_span()->set_end(page.next())
                     : read.mutable_span()->set_begin(page.next());
    }
  }
  txn::Reply::Result Refresh(const txn::Span& span, std::uint64_t after, std::uint64_t upto) const {
    txn::Refresh refresh;
    *refresh.mutable_span() = span;
    refresh.set_after(after);
    refresh.set_upto(upto);
    for (;;) {
      const txn::Reply page = store.Refresh(refresh).value();
      if (page.result() != txn::Reply::DONE || page.next().empty()) return page.result();
      refresh.mutable_span()->set_begin(page.next());
    }
  }

  Metrics metrics;
  const std::shared_ptr<MarkingEngine> marking = std::make_shared<MarkingEngine>();
  MarkingEngine& engine = *marking;
  RocksRegions* const rocks;  ///< null: it is stored in `engine`
  const std::shared_ptr<storage::Engine> stored;
  Store store;
  std::uint64_t now = 1'000'000'000 * kMillisecond;
  std::uint64_t skipped = 0;
};

constexpr std::array<std::size_t, 3> kQueueCacheBytes{0, 8U << 10, 1U << 20};

/// Compares a shard with a list of all versions.
class DrawnQueue {
 public:
  DrawnQueue(std::uint64_t seed, std::size_t cache_bytes, RocksRegions* rocks = nullptr)
      : random_(seed),
        cache_bytes_(cache_bytes),
        shard_(cache_bytes, rocks),
        drops_(seed % 4 == 0) {}

  /// False: a result was wrong.
  bool Run() {
    for (int step = 0; step < 250; ++step) {
      const std::uint64_t what = random_.Below(100);
      if (what < 60) Write(shard_);
      if (what >= 50 && what < 85 && !open_.empty()) Resolve();
      if (what >= 80 && what < 90) EXPECT_TRUE(shard_.store.ConvertSome(1 + random_.Below(20)));
      if (what >= 85 && what < 95) EXPECT_TRUE(shard_.store.PurgeSome(1 + random_.Below(300)));
      if (what >= 94 && what < 97 && open_.empty()) shard_.PassTime(kHistoryMs * 3 / 4);
      if (what >= 97 && drops_) Drop(shard_);
      if (what == 0) shard_.Restart();
      if (what == 1 && shard_.rocks != nullptr) shard_.rocks->Flush(*shard_.stored);
      if (what == 2 || what == 3) Ingest(shard_);
      if ((what == 4 || what == 5) && !SplitAndMerge()) return false;
      times_.push_back(shard_.now);
      if (!Compare(shard_) || !Compare(shard_)) return false;
    }
    return true;
  }
  std::uint64_t cached_reads() { return shard_.metrics.counter(Metric::kPackedReads).value(); }

 private:
  static constexpr std::uint64_t kKeys = 120;
  struct Version {
    std::string value;
    std::uint64_t written = 0;  // as an intent; 0: it stands for a range tombstone
  };
  struct Open {
    QueueRows rows;
    std::uint64_t owner = 0;
    std::uint64_t at = 0;
    bool in_run = false;
  };

  /// No key can be between some of the neighbours.
  static std::string KeyOf(std::uint64_t n) {
    return fmt::format("{:03}", n / 3).append(n % 3, '\0');
  }
  static bool IsIn(const txn::Span& span, const std::string& key) {
    return key >= span.begin() && (span.end().empty() || key < span.end());
  }
  txn::Span DrawSpan() {
    const std::uint64_t first = random_.Below(kKeys);
    return QueueSpan(KeyOf(first), KeyOf(first + 1 + random_.Below(kKeys / 2)));
  }
  std::uint64_t DrawTime(const QueueShard& shard) {
    const std::size_t back =
        random_.Chance(0.5) ? 0 : random_.Below(std::min<std::size_t>(times_.size(), 30));
    return std::max(times_[times_.size() - 1 - back], shard.store.history_begin().value);
  }

  /// The right side changes while the left one's caches do not see it.
  bool SplitAndMerge() {
    QueueShard right(cache_bytes_, shard_.rocks, /*shard=*/2);
    const auto new_engine =
        [engine = right.stored](const txn::Split&) -> std::unique_ptr<storage::Engine> {
      return std::make_unique<storage::SharedEngine>(engine);
    };
    shard_.store.SetNeighbours({.new_engine = new_engine, .complete = {}, .moved = {}});
    txn::Request split;
    split.mutable_split()->set_at(KeyOf(1 + random_.Below(kKeys - 1)));
    EXPECT_TRUE(shard_.store.PrepareSplit(split.split()));
    random_.Chance(0.3) ? Ingest(shard_) : Write(shard_);
    EXPECT_TRUE(shard_.Apply(split));
    shard_.store.SetNeighbours({});
    right.now = shard_.now;
    right.Restart();
    for (int step = 0; step < 6; ++step) {
      random_.Chance(0.1) ? Ingest(right) : Write(right);
      if (drops_ && random_.Chance(0.1)) Drop(right);
      times_.push_back(right.now);
      if (!Compare(shard_) || !Compare(right)) return false;
    }
    shard_.Absorb(right);
    return true;
  }
  /// A block needs a vacant span, so its keys are new. A large one becomes a file.
  void Ingest(QueueShard& shard) {
    const std::string prefix = fmt::format("{:03}/{}/", random_.Below(kKeys / 3), shard.now);
    const std::string value(random_.Chance(0.3) ? 20'000 : 10, 'v');
    const QueueRows rows{{prefix + "a", value}, {prefix + "b", value}};
    if (shard.Ingest(rows)) Commit({.rows = rows, .at = shard.now}, shard.now);
  }
  void Write(QueueShard& shard) {
    Open write{.rows = {}, .owner = random_.Chance(0.3) ? shard.now : 0};
    write.in_run = write.owner != 0 && random_.Chance(0.5);
    const std::string value = random_.Chance(0.5) ? "" : std::to_string(times_.size());
    std::uint64_t key = random_.Below(kKeys);
    for (std::uint64_t left = 1 + random_.Below(value.empty() ? 40 : 5); left > 0; --left) {
      write.rows[KeyOf(key % kKeys)] = value;
      key += value.empty() ? 1 : random_.Below(15);
    }
    if (!shard.Write(write.rows, write.owner, write.in_run)) return;
    write.at = shard.now;
    write.owner == 0 ? Commit(write, write.at) : open_.push_back(std::move(write));
  }
  void Commit(const Open& write, std::uint64_t at) {
    for (const auto& [key, value] : write.rows)
      versions_[key][at] = {value, write.in_run ? at : write.at};
  }
  /// The commit may be earlier than deletions around its keys.
  void Resolve() {
    const Open write = std::move(open_.front());
    open_.erase(open_.begin());
    const std::uint64_t at = random_.Chance(0.2)   ? 0
                             : random_.Chance(0.5) ? write.at
                                                   : ++shard_.now;
    shard_.Resolve(write.rows, write.owner, at);
    if (at != 0) Commit(write, at);
  }
  void Drop(QueueShard& shard) {
    const txn::Span span = DrawSpan();
    if (!shard.Drop(span)) return;
    for (std::uint64_t key = 0; key < 2 * kKeys; ++key) versions_.try_emplace(KeyOf(key));
    for (auto& [key, versions] : versions_) {
      if (IsIn(span, key)) versions[shard.now] = {};
    }
  }

  bool Compare(QueueShard& shard) {
    txn::Read read;
    txn::Span& span = *read.mutable_span() = DrawSpan();
    if (random_.Chance(0.3)) span.clear_begin();
    if (random_.Chance(0.3)) span.clear_end();
    span.set_begin(std::max(span.begin(), shard.store.begin()));
    span.set_end(std::string(txn::FirstEnd(span.end(), shard.store.end())));
    if (!IsIn(span, span.begin())) return true;
    read.set_at(DrawTime(shard));
    const std::uint64_t upto = std::max(read.at(), DrawTime(shard));
    read.set_seen(random_.Chance(0.3) ? upto : 1);
    read.set_reverse(random_.Chance(0.5));
    read.set_limit(static_cast<std::uint32_t>(random_.Below(4)));
    bool blocked = false, refresh_blocked = false, uncertain = false, changed = false;
    for (const Open& open : open_) {
      if (std::ranges::none_of(open.rows, [&](const auto& row) { return IsIn(span, row.first); }))
        continue;
      refresh_blocked |= open.at <= upto;
      if (random_.Chance(0.8)) {
        read.add_passed()->set_number(open.owner);
      } else {
        blocked |= open.at <= std::max(read.at(), read.seen());
      }
    }
    QueueRows expected, rows;
    for (const auto& [key, versions] : versions_) {
      if (!IsIn(span, key)) continue;
      auto later = versions.upper_bound(read.at());
      const bool has_value = later != versions.begin() && !std::prev(later)->second.value.empty();
      if (has_value) expected[key] = std::prev(later)->second.value;
      for (; later != versions.end(); ++later) {
        const auto& [at, version] = *later;
        changed |= at <= upto;
        uncertain |=
            version.written == 0 ? has_value && at <= read.seen() : version.written <= read.seen();
      }
    }
    const txn::Reply::Result result = shard.Read(read, rows);
    const txn::Reply::Result refreshed = shard.Refresh(span, read.at(), upto);
    const bool read_is_right =
        result == txn::Reply::DONE    ? !blocked && !uncertain && rows == expected
        : result == txn::Reply::LATER ? uncertain
                                      : result == txn::Reply::BLOCKED && blocked;
    return read_is_right && (refreshed == txn::Reply::DONE      ? !changed && !refresh_blocked
                             : refreshed == txn::Reply::CHANGED ? changed
                                                                : refresh_blocked);
  }

  Random random_;
  const std::size_t cache_bytes_;
  QueueShard shard_;
  const bool drops_;
  std::map<std::string, std::map<std::uint64_t, Version>> versions_;
  std::vector<Open> open_;
  std::vector<std::uint64_t> times_;
};

/// 0: there is none.
std::uint64_t FirstWrongQueueSeed() {
  for (std::uint64_t seed = 1; seed <= 24; ++seed) {
    const std::uint64_t usual = std::exchange(knob_seed, seed % 5 == 0 ? 0 : seed);
    const bool agrees = DrawnQueue(seed, kQueueCacheBytes[seed % 3]).Run();
    knob_seed = usual;
    if (!agrees) return seed;
  }
  return 0;
}

TEST(DeadSpans, ReadsAndRefreshesAgreeWithANaiveModel) { EXPECT_EQ(FirstWrongQueueSeed(), 0U); }

TEST(DeadSpans, HistoriesOnRocksDbAgreeWithTheCacheOffTinyAndOn) {
  const std::uint64_t usual = knob_seed;
  std::uint64_t records_in_files = 0;
  for (const std::uint64_t seed : {1, 4, 5, 20}) {
    knob_seed = seed % 5 == 0 ? 0 : seed;
    RocksRegions rocks;
    for (const std::size_t cache_bytes : kQueueCacheBytes) {
      DrawnQueue queue(seed, cache_bytes, &rocks);
      EXPECT_TRUE(queue.Run()) << "seed " << seed << ", cache " << cache_bytes;
      EXPECT_EQ(queue.cached_reads() > 0, cache_bytes > 0);
    }
    records_in_files += rocks.Count(Metric::kEngineIngestedRecords);
  }
  knob_seed = usual;
  EXPECT_GT(records_in_files, 0U);
}

TEST(DeadSpans, MutantsDie) {
  using enum txn::Mutant;
  for (const txn::Mutant mutant : {kDeadSpanMissesWrites, kDeadSpanMissesRuns, kDeadSpanHidesPast,
                                   kDeadSpanTakesLater, kDeadSpanJoinsEarly}) {
    txn::active_mutant = mutant;
    EXPECT_NE(FirstWrongQueueSeed(), 0U) << static_cast<int>(mutant);
  }
  txn::active_mutant = kNone;
}

TEST(DeadSpans, InsertsNeitherExceedTheMemoryNorEvictALongSpan) {
  DeadSpans spans;
  spans.Add({.begin = "a", .end = "b", .records = 1000});
  spans.Add({.begin = "c", .end = "d", .records = 1000});
  const std::string value = layout::EncodeVersion({.value = "v"});
  for (int n = 0; n < 60'000; ++n) {
    spans.OnRecord(layout::VersionKey(fmt::format("c{:06}", n), HybridTime(1)), value);
    ASSERT_LE(spans.bytes(), 4U << 20);
  }
  EXPECT_TRUE(spans.AtFront(QueueSpan("a", "z"), /*reverse=*/false, HybridTime(1)));
}

/// The parameter is the direction of the scans.
class QueueCost : public ::testing::TestWithParam<bool>, protected QueueShard {
 protected:
  static constexpr int kJobs = 6000;

  static std::string KeyOf(int n) { return fmt::format("job{:07}", n); }
  static QueueRows Jobs(int from, int to, const std::string& value = "job", int stride = 1) {
    QueueRows rows;
    for (int n = from; n < to; n += stride) rows[KeyOf(n)] = value;
    return rows;
  }
  void Finish(int from, int to) { ASSERT_TRUE(Write(Jobs(from, to)) && Write(Jobs(from, to, ""))); }
  void Purge() {
    PassTime(kHistoryMs + 1);
    while (store.PurgeSome(1000).value()) {
    }
  }
  /// The engine reads of a scan that must find `live` rows.
  std::size_t Poll(std::size_t live, std::uint64_t at = 0,
                   const txn::Span& span = QueueSpan("j", "k")) {
    txn::Read read;
    *read.mutable_span() = span;
    read.set_at(at == 0 ? now : at);
    read.set_seen(1);
    read.set_reverse(GetParam());
    QueueRows rows;
    engine.steps = engine.gets = skipped = 0;
    EXPECT_EQ(Read(read, rows), txn::Reply::DONE);
    EXPECT_EQ(rows.size(), live);
    return engine.steps + engine.gets;
  }
};
INSTANTIATE_TEST_SUITE_P(Reverse, QueueCost, ::testing::Bool());

TEST_P(QueueCost, OnlyTheFirstScanPaysForDeletedKeysOrTheirMarkers) {
  Finish(0, kJobs);
  const std::uint64_t before_deletion = now - 1;
  Write(Jobs(500, kJobs, "job", 1000));
  Poll(6);
  EXPECT_EQ(skipped, kJobs - 6U);
  EXPECT_LE(Poll(6), 40U);
  EXPECT_EQ(skipped, 0U);
  Poll(kJobs, before_deletion);
  Write({{"other", "table"}});
  engine.steps = 0;
  EXPECT_EQ(Refresh(QueueSpan("j", "k"), now - 1, now), txn::Reply::DONE);
  EXPECT_LE(engine.steps, 40U);
  Purge();
  EXPECT_LE(Poll(6), 40U);
  Restart();
  Poll(6);
  EXPECT_GE(skipped, std::size_t{kJobs});
  EXPECT_LE(Poll(6), 40U);
}

TEST_P(QueueCost, AListPassesDeadSpansAsAScanDoes) {
  Finish(0, kJobs);
  Poll(0);
  txn::Read read;
  *read.mutable_span() = QueueSpan("j", "k");
  read.set_at(now);
  read.set_seen(1);
  txn::AppendListEntry({.begin = "j", .end = "k"}, *read.mutable_list());
  engine.steps = 0;
  const txn::Reply reply = store.Read(read).value();
  std::string empty;
  txn::AppendListResult({.kind = txn::ListResult::Kind::kEmpty}, empty);
  EXPECT_EQ(reply.items(0).value(), empty);
  EXPECT_LE(engine.steps, 4U);
}

TEST_P(QueueCost, AReadThatIsALittleBehindPaysOnlyForRecentJobs) {
  Finish(0, kJobs);
  Poll(0);
  PassTime(100);
  for (int job = kJobs; job < kJobs + 2000; ++job) {
    Write(Jobs(job, job + 1));
    ASSERT_LE(Poll(1), 10U) << job;
    Write(Jobs(job, job + 1, ""));
    ASSERT_LE(Poll(0), 10U) << job;
    if (job % 7 == 0) ASSERT_LE(Poll(0, now - (20 * kMillisecond)), 100U) << job;
  }
}

TEST_P(QueueCost, EachOfManyQueuesKeepsItsSpanWhenARunCommits) {
  constexpr int kQueues = 200;
  const auto poll = [this](int queue, std::size_t live) {
    return Poll(live, now, QueueSpan(KeyOf(queue * 100), KeyOf((queue + 1) * 100)));
  };
  for (int queue = 0; queue < kQueues; ++queue) {
    Finish(queue * 100, (queue * 100) + 50);
    poll(queue, 0);
  }
  Write(Jobs(60, kQueues * 100, "job", 100), /*owner=*/1, /*in_run=*/true);
  Resolve({}, 1, now);
  for (int queue = 0; queue < kQueues; ++queue) ASSERT_LE(poll(queue, 1), 10U) << queue;
}

TEST_P(QueueCost, ResolvedIntentsAroundOpenOnesCostLittle) {
  // With the larger number, the shard no longer lists the keys of its intents.
  for (const int resolved : {kJobs, 21'000}) {
    Write(Jobs(0, resolved), /*owner=*/1);
    Resolve(Jobs(0, resolved), 1, 0);
    const QueueRows open = Jobs(100, resolved, "job", resolved / 20);
    Write(open, /*owner=*/2);
    Poll(0, now - 1);
    EXPECT_LE(Poll(0, now - 1), 150U) << resolved;
    Resolve(open, 2, 0);
  }
}

TEST_P(QueueCost, KeysThatComeBackCostNoSeeksForLong) {
  Finish(0, 1000);
  Poll(0);
  Write(Jobs(0, 1000));
  Poll(1000);
  EXPECT_LE(Poll(1000), 3100U);  // each has three versions
}

TEST_P(QueueCost, ABlockThatIsIngestedIntoADeadSpanIsRead) {
  Finish(0, 1000);
  Poll(0);
  Purge();
  ASSERT_TRUE(Ingest(Jobs(500, 503)));
  EXPECT_LE(Poll(3), 20U);
}

TEST_P(QueueCost, ManyRangeDeletionsCostOnlyTheFirstScan) {
  for (int job = 0; job < kJobs; job += 20) {
    Write(Jobs(job, job + 20));
    ASSERT_TRUE(Drop(QueueSpan(KeyOf(job), KeyOf(job + 19) + '\0')));
  }
  Poll(0);
  EXPECT_LE(Poll(0), 10U);
}

}  // namespace
}  // namespace coterie::ranges
