#include "model/redis/commands/counts.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "model/kv/staged_txn.h"
#include "model/redis/commands/mutants.h"
#include "runtime/memory_budget.h"

namespace coterie::redis::ordered {

using runtime::Task;

struct Counts::Followed {
  Followed(KeyRange range, std::size_t& the_total) : counted(std::move(range)), total(the_total) {}
  Followed(const Followed&) = delete;
  Followed& operator=(const Followed&) = delete;
  ~Followed() { total -= memory.bytes(); }

  CountedRange counted;
  std::size_t& total;  ///< includes `memory`
  runtime::MemoryCharge memory;
  bool ready = false;
  std::unique_ptr<kv::Watcher> watcher;
  /// Records that were created (true) or deleted, and are not counted yet.
  std::deque<std::pair<std::string, bool>> changes;
  Instant used{};
  kv::Revision used_at = 0;  ///< the store's revision at that time
  /// Set once it has dropped its names for being idle: the queries since it was last idle.
  std::optional<std::size_t> queries_without_names;
};

bool HoldsScores(const KeyRange& range) {
  static const std::string prefix = Scores(Identity()).begin;
  return range.begin.starts_with(prefix);
}

void Counts::Clear() {
  ranges_.clear();
  searches.Forget();
}

Counts::Ranges::iterator Counts::Locate(const KeyRange& range) {
  kv::Store* const store = store_();
  if (store != of_) ranges_.clear();
  of_ = store;
  return ranges_.find(range.begin);
}

// With the names in memory a rank reads no record. Other ranges are read for their values anyway.
void Counts::Account(Followed& range) {
  constexpr std::size_t kNamesBytesMax = std::size_t{128} << 20;
  constexpr std::size_t kShareOfBudget = 4;
  bytes_ = bytes_ - range.memory.bytes() + range.counted.bytes();
  range.memory.Resize(range.counted.bytes());
  const runtime::MemoryPool& pool = *world_.memory().pool();
  range.counted.keeps_names =
      !range.queries_without_names && bytes_ < kNamesBytesMax &&
      HoldsScores(range.counted.range()) &&
      pool.charged(runtime::MemoryConsumer::kCatalogs) < pool.limit() / kShareOfBudget;
}

Result<bool> Counts::Poll(Followed& range) {
  constexpr std::size_t kBytes = 256u << 10;
  constexpr std::size_t kChangesMax = 1'000'000;  // then counting again is cheaper
  if (range.watcher == nullptr || !range.watcher->pending() || COT_ORDERED_MUTANT(kStaleCounts)) {
    return true;
  }
  if (range.watcher->synced_to() < kv::LastLargeRevision(*of_) ||
      range.changes.size() > kChangesMax) {
    return Fail(ErrorCode::kCompacted, "too many changes to follow");
  }
  COT_ASSIGN(auto polled, range.watcher->Poll(kBytes));
  for (mvccpb::Event& event : polled.events) {
    const bool put = event.type() != mvccpb::Event::DELETE;
    if (put && event.kv().create_revision() != event.kv().mod_revision()) continue;
    range.changes.emplace_back(std::move(*event.mutable_kv()->mutable_key()), put);
  }
  return !range.watcher->pending();
}

Result<bool> Counts::Follow(Followed& range) {
  constexpr Knob kChangesPerStep{"redis.counted_events", 4'000, 4};
  COT_ASSIGN(const bool polled, Poll(range));
  if (!range.ready) return polled;
  if (!range.changes.empty()) {
    for (std::size_t n = std::min(range.changes.size(), kChangesPerStep.value()); n > 0; --n) {
      const auto& [record, created] = range.changes.front();
      created ? range.counted.Insert(record) : range.counted.Erase(record);
      range.changes.pop_front();
    }
    Account(range);
  }
  return polled && range.changes.empty();
}

// A store without history keeps only its newest changes, so they cannot wait for the next query.
Task<void> Counts::FollowAll() {
  for (;;) {
    if (store_() != of_) ranges_.clear();
    bool behind = false;
    for (auto at = ranges_.begin(); at != ranges_.end();) {
      Result<bool> followed = Follow(*at->second);
      if (followed && *followed && at->second->ready) {
        if (Status settled = Settle(*at->second); !settled)
          followed = std::unexpected(settled.error());
      }
      behind = behind || !followed.value_or(true);
      at = followed ? std::next(at) : ranges_.erase(at);
    }
    if (!behind) co_await woken_.Wait();
    co_await runtime::Yield(world_.executor());
  }
}

Status Counts::Settle(Followed& range) {
  return range.counted.Settle([&](const std::string& begin, const CountedRange::Visitor& visit) {
    return of_->VisitRange(begin, range.counted.range().end,
                           [&visit](std::string_view record, auto, auto) { return visit(record); });
  });
}

const CountedRange* Counts::Find(const KeyRange& range) {
  const auto found = Locate(range);
  if (found == ranges_.end() || !found->second->ready) return nullptr;
  Followed& counted = *found->second;
  counted.used = world_.Now();
  counted.used_at = of_->revision();
  if (counted.queries_without_names) ++*counted.queries_without_names;
  const auto followed = Follow(counted);
  if (!followed) ranges_.erase(found);  // its changes were compacted, so it is counted again
  // Settle fails if it would wait for the disk. Count repeats it.
  return followed && *followed && Settle(counted) ? &counted.counted : nullptr;
}

CountedRanges Counts::Snapshot() {
  CountedRanges copies;
  if (store_() != of_) return copies;
  for (const auto& [begin, range] : ranges_) {
    const bool current = range->ready && range->changes.empty() && !range->watcher->pending();
    if (current) copies.emplace(begin, range->counted);
  }
  return copies;
}

// What was there, at one revision; what changes from then on is told by the watcher.
Task<Status> Counts::CountAll(std::shared_ptr<Followed> range, kv::Store* store) {
  constexpr Knob kRecordsPerStep{"redis.count_step", 1'000};
  const KeyRange& all = range->counted.range();
  if (store_() != store) co_return Fail(ErrorCode::kNotReplica, "it has just moved");
  range->watcher = store->Watch({.key = all.begin, .range_end = all.end}, woken_);
  kv::Store::VisitProgress progress{.revision = store->revision(), .next = {}};
  while (!progress.done) {
    Account(*range);
    COT_CO_TRY(store->VisitSome(all.begin, all.end, progress, kRecordsPerStep.value(),
                                [&](std::string_view record, auto, auto) {
                                  range->counted.Append(record);
                                  return true;
                                }));
    co_await runtime::Yield(world_.executor());
    if (store_() != store) co_return Fail(ErrorCode::kNotReplica, "it has just moved");
  }
  range->counted.Finish();
  Account(*range);
  co_return Ok();
}

Task<void> Counts::Build(std::shared_ptr<Followed> range, kv::Store* store) {
  const Status counted = co_await CountAll(range, store);
  range->ready = counted.has_value();
  range->used = world_.Now();
  if (!counted) std::erase_if(ranges_, [&range](const auto& one) { return one.second == range; });
  built_.NotifyAll();
}

Status Counts::Start(KeyRange range) {
  if (of_ == nullptr) return Fail(ErrorCode::kNotReplica, "it has just moved");
  if (ranges_.size() >= kRangesMax) {
    const auto idle = std::ranges::min_element(ranges_, {}, [](const auto& one) {
      return std::pair(!one.second->ready, one.second->used);
    });
    if (!idle->second->ready) {
      return Fail(ErrorCode::kOverloaded, "large collections are being counted");
    }
    ranges_.erase(idle);
  }
  auto followed = std::make_shared<Followed>(std::move(range), bytes_);
  followed->memory = world_.memory().Charge(runtime::MemoryConsumer::kCatalogs);
  ranges_.emplace(followed->counted.range().begin, followed);
  if (!std::exchange(following_, true)) scope_.Spawn(FollowAll());
  scope_.Spawn(Build(std::move(followed), of_));
  return Ok();
}

Task<Status> Counts::Search(Instant deadline) {
  kv::Store* const store = store_();
  if (store == nullptr) co_return Fail(ErrorCode::kNotReplica, "it has just moved");
  COT_CO_ASSIGN(std::optional<ListSearches::Search> search, searches.Begin(*store));
  if (!search) co_return Ok();  // the command finds out what the list is now
  while (!search->progress.done) {
    COT_CO_TRY(ListSearches::Step(*store, *search));
    co_await runtime::Yield(world_.executor());
    if (store_() != store) co_return Fail(ErrorCode::kNotReplica, "it has just moved");
    if (world_.Now() > deadline)
      co_return Fail(ErrorCode::kTimedOut, "the list is too long to be looked through in time");
  }
  searches.Keep(std::move(*search));
  co_return Ok();
}

Task<Status> Counts::Count(KeyRange range, Instant deadline) {
  if (searches.IsWantedIn(range)) {
    const Status searched = co_await Search(deadline);
    co_return searched;
  }
  auto found = Locate(range);
  while (found != ranges_.end() && found->second->ready) {
    const auto followed = Follow(*found->second);
    if (!followed || (*followed && !Settle(*found->second))) ranges_.erase(found);
    co_await runtime::Yield(world_.executor());
    if (!followed || *followed) co_return Ok();
    if (world_.Now() >= deadline)
      co_return Fail(ErrorCode::kTimedOut, "the collection is still being counted");
    found = Locate(range);
  }
  if (found == ranges_.end()) COT_CO_TRY(Start(range));
  if (!ranges_.contains(range.begin)) co_return Ok();  // its first step has failed
  const bool in_time = co_await built_.WaitUntil(deadline);
  if (!in_time) co_return Fail(ErrorCode::kTimedOut, "the collection is still being counted");
  co_return Ok();
}

void Counts::Forget() {
  searches.Forget();
  if (ranges_.empty()) return;
  const Instant now = world_.Now();
  const bool gone = store_() != of_;
  std::erase_if(ranges_, [&](const auto& one) {
    const Followed& range = *one.second;
    if (gone || !range.ready) return gone;
    const std::size_t size = range.counted.size();
    const auto periods = static_cast<std::int64_t>(1 + (size / kRecordsPerUnused));
    // By then the scans of blocks have cost more than counting again with names.
    constexpr std::size_t kRecordsPerQuery = 16;
    const bool busy = range.queries_without_names > size / kRecordsPerQuery;
    // A watcher adds to the cost of every write of the store.
    constexpr std::size_t kRecordsPerRevision = 16;
    const bool costly =
        std::cmp_greater(of_->revision() - range.used_at, size / kRecordsPerRevision);
    return busy || now - range.used > kUnused * (costly ? 1 : periods);
  });
  for (const auto& [begin, range] : ranges_) {
    if (!range->ready || now - range->used <= kUnused || !HoldsScores(range->counted.range()))
      continue;
    if (std::exchange(range->queries_without_names, 0)) continue;
    range->counted.DropNames();
    Account(*range);
  }
}

}  // namespace coterie::redis::ordered
