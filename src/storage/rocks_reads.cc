#include "storage/rocks_reads.h"

#include <rocksdb/db.h>
#include <rocksdb/iterator.h>
#include <rocksdb/options.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/slice.h>
#include <rocksdb/snapshot.h>

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/prefix_end.h"
#include "storage/rocks_garbage.h"
#include "storage/rocks_read_pool.h"
#include "storage/skip_count.h"
#include "storage/skip_limit.h"
#include "storage/uncached_scan.h"

namespace coterie::storage {
namespace {

constexpr Duration kKept = 100ms;

rocksdb::Slice SliceOf(std::string_view bytes) { return {bytes.data(), bytes.size()}; }
std::string_view ViewOf(const rocksdb::Slice& slice) { return {slice.data(), slice.size()}; }

/// Has RocksDB count, while this exists, the entries that this thread's iterators pass. It does not
/// count otherwise, since it would count every comparison of a write too.
class PassedEntries {
 public:
  PassedEntries() : counts_(*rocksdb::get_perf_context()) {
    counts_.internal_key_skipped_count = counts_.internal_delete_skipped_count = 0;
    counts_.internal_merge_count = 0;
    counts_.next_on_memtable_count = counts_.prev_on_memtable_count = 0;
    rocksdb::SetPerfLevel(rocksdb::PerfLevel::kEnableCount);
  }
  PassedEntries(const PassedEntries&) = delete;
  ~PassedEntries() { rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable); }

  /// Without `live` entries, which RocksDB counts too when it steps off them.
  std::uint64_t Beyond(std::uint64_t live) const {
    // Entries that a range deletion hides show only as steps in the memtable.
    const std::uint64_t passed =
        std::max(counts_.internal_key_skipped_count + counts_.internal_delete_skipped_count +
                     counts_.internal_merge_count,
                 counts_.next_on_memtable_count + counts_.prev_on_memtable_count);
    return passed - std::min(passed, live);
  }

 private:
  rocksdb::PerfContext& counts_;
};

}  // namespace

/// An iterator, and what it refers to.
struct RocksReads::Range {
  Range(rocksdb::DB& db, std::string from, std::string to, const rocksdb::Snapshot* snapshot)
      : lower(std::move(from)), upper(std::move(to)), lower_slice(lower), upper_slice(upper) {
    rocksdb::ReadOptions options;
    options.snapshot = snapshot;
    options.total_order_seek = true;  // prefixes are FirstVersion's alone
    options.max_skippable_internal_keys = SkipLimit::Current();
    options.fill_cache = !UncachedScan::Active();
    options.iterate_lower_bound = &lower_slice;
    if (!upper.empty()) options.iterate_upper_bound = &upper_slice;
    it.reset(db.NewIterator(options));
  }
  /// RocksDB reads the bounds again at each seek. Requires: a seek comes next, and `to` is empty
  /// exactly if `upper` is.
  void SetBounds(const std::string& from, const std::string& to) {
    lower_slice = lower = from;
    upper_slice = upper = to;
  }
  std::string lower;
  std::string upper;
  rocksdb::Slice lower_slice;
  rocksdb::Slice upper_slice;
  std::unique_ptr<rocksdb::Iterator> it;
};

class RocksReads::RangeIterator final : public Iterator {
 public:
  /// `left`: somebody had the range before, perhaps with another lower bound. `missed`: a read
  /// missed the cache while the range was created; `error`: one failed.
  RangeIterator(RocksReads& reads, std::unique_ptr<Range> range, std::string lower, bool newest,
                bool left, bool missed, ReadError error)
      : reads_(reads),
        range_(std::move(range)),
        it_(*range_->it),
        lower_(std::move(lower)),
        state_(newest ? reads.states_ : kNone),
        left_(left),
        missed_(missed),
        error_(std::move(error)) {}
  ~RangeIterator() override {
    if (missed_ || error_ || state_ != reads_.states_ || !it_.status().ok()) return;
    reads_.range_ = std::move(range_);
    reads_.ForgetLater();
  }

  bool Valid() const override { return valid_; }
  void Seek(std::string_view key) override {
    key = std::max(key, std::string_view(lower_));
    // `key` may be a view into this iterator's own entry, which the move replaces.
    const std::string& sought = reads_.sought_ = key;
    Move(
        [&] {
          if (!IsNear(key)) it_.Seek(SliceOf(key));
        },
        sought);
  }
  void SeekForPrev(std::string_view key) override {
    if (!range_->upper.empty() && key >= std::string_view(range_->upper)) return SeekToLast();
    MoveBack([&] { it_.SeekForPrev(SliceOf(key)); });
  }
  void SeekToFirst() override {
    Move([&] { it_.Seek(SliceOf(lower_)); }, lower_);
  }
  void SeekToLast() override {
    MoveBack([&] { it_.SeekToLast(); });
  }
  void Next() override {
    COT_ASSERT(valid_);
    live_steps_ = 1;
    Move([&] { it_.Next(); });
  }
  void Prev() override {
    COT_ASSERT(valid_);
    MoveBack([&] { it_.Prev(); });
  }
  std::string_view key() const override {
    COT_ASSERT(valid_);
    return key_;
  }
  std::string_view value() const override {
    COT_ASSERT(valid_);
    return ViewOf(it_.value());
  }
  Status status() const override {
    if (missed_) return CacheMiss();
    const rocksdb::Status status = error_ ? *error_ : it_.status();
    return status.IsIncomplete() ? Status(Fail(SkipLimit::kError)) : reads_.check_(status);
  }

 private:
  static constexpr std::uint64_t kNone = ~std::uint64_t{0};

  /// Keeps Valid and the key: both are asked for several times at each place, and RocksDB goes
  /// through three iterators of its own. A miss or error is final, so no later seek can hide it.
  /// `from`: where a forward seek begins.
  template <class Step>
  void Move(Step step, std::optional<std::string_view> from = std::nullopt, bool back = false) {
    const PassedEntries passed;
    if (!missed_ && !error_) {
      missed_ = !reads_.pool_.Try(step);
      error_ = TakeReadError();
    }
    valid_ = !missed_ && !error_ && it_.Valid();
    if (!valid_ && !error_ && it_.status().IsCorruption()) {  // as of a blob
      error_ = std::make_shared<const rocksdb::Status>(it_.status());
    }
    if (valid_) key_ = ViewOf(it_.key());
    const std::uint64_t skipped = passed.Beyond(std::exchange(live_steps_, 0));
    reads_.garbage_.OnRead(skipped);
    SkipCount::Add(skipped);
    if (skipped <= RocksGarbage::kLongRun) return;
    const std::string_view bound = back ? lower_ : range_->upper;
    const std::string_view end = valid_ ? key_ : bound;
    reads_.garbage_.OnLongRun(skipped, from.value_or(end), end);
  }
  template <class Step>
  void MoveBack(Step step) {
    live_steps_ = 1;
    Move(step, std::nullopt, /*back=*/true);
    valid_ = valid_ && key_ >= lower_;
  }
  /// Steps to the first key from `key` on if the range was left a little in front of that: a search
  /// looks into every file.
  bool IsNear(std::string_view key) {
    constexpr int kStepsMax = 2;
    if (!std::exchange(left_, false) || !it_.Valid() || ViewOf(it_.key()) > key) return false;
    for (int steps = 0; it_.Valid() && ViewOf(it_.key()) < key; ++steps) {
      if (steps == kStepsMax) return false;
      ++live_steps_;
      it_.Next();
    }
    return it_.Valid();
  }

  RocksReads& reads_;
  std::unique_ptr<Range> range_;
  rocksdb::Iterator& it_;
  const std::string lower_;
  const std::uint64_t state_;
  bool left_;
  bool missed_;
  ReadError error_;
  bool valid_ = false;
  std::uint64_t live_steps_ = 0;  // of the current move
  std::string_view key_;
};

RocksReads::RocksReads(runtime::World& world, rocksdb::DB& db, ReadPool& pool,
                       RocksGarbage& garbage, Check check)
    : world_(world), db_(db), pool_(pool), garbage_(garbage), check_(std::move(check)) {}
RocksReads::~RocksReads() = default;

void RocksReads::Forget() {
  ++states_;
  first_versions_.reset();
  range_.reset();
}

void RocksReads::ForgetLater() {
  if (!armed()) world_.executor().Arm(*this, world_.Now() + kKept);
}

std::unique_ptr<Iterator> RocksReads::Iterate(std::string lower, std::string upper,
                                              const rocksdb::Snapshot* snapshot) {
  // Only an iterator with the usual options can be shared.
  const bool newest = snapshot == nullptr && SkipLimit::Current() == 0 && !UncachedScan::Active();
  const bool reused = newest && range_ != nullptr && range_->upper.empty() == upper.empty();
  const bool goes_on = reused && range_->upper == upper && range_->lower <= lower;
  std::unique_ptr<Range> range = reused ? std::move(range_) : nullptr;
  if (reused && !goes_on) range->SetBounds(lower, upper);
  const bool cached = reused || pool_.Try([&] {
    range = std::make_unique<Range>(db_, lower, std::move(upper), snapshot);
  });
  return std::make_unique<RangeIterator>(*this, std::move(range), std::move(lower), newest, goes_on,
                                         !cached, reused ? nullptr : TakeReadError());
}

Result<std::optional<Engine::Record>> RocksReads::FirstVersion(std::string_view prefix) {
  const PassedEntries passed;
  const bool cached = pool_.Try([&] {
    if (first_versions_ == nullptr) {
      rocksdb::ReadOptions options;
      options.prefix_same_as_start = true;
      first_versions_.reset(db_.NewIterator(options));
      ForgetLater();
    }
    first_versions_->Seek(std::string(prefix) + std::string(Engine::kVersionBytes, '\0'));
  });
  const std::uint64_t skipped = passed.Beyond(0);
  garbage_.OnRead(skipped);
  if (skipped > RocksGarbage::kLongRun)
    garbage_.OnLongRun(skipped, prefix, PrefixEnd(std::string(prefix)));
  if (!cached) {
    first_versions_.reset();  // it would remember an index that it failed to read
    return CacheMiss();
  }
  if (const ReadError dropped = TakeReadError()) {
    first_versions_.reset();
    return std::unexpected(check_(*dropped).error());
  }
  const rocksdb::Iterator& it = *first_versions_;
  COT_TRY(check_(it.status()));
  if (!it.Valid()) return std::optional<Engine::Record>();
  COT_ASSERT(it.key().size() == prefix.size() + Engine::kVersionBytes);
  return Engine::Record{it.key().ToString(), it.value().ToString()};
}

}  // namespace coterie::storage
