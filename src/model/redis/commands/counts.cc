#include "model/redis/commands/counts.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "model/kv/staged_txn.h"
#include "model/redis/commands/mutants.h"

namespace coterie::redis::ordered {

using runtime::Task;

const std::vector<std::size_t>& CountedRange::Sums() const {
  std::size_t before = 0;
  if (sums_.empty()) sums_.reserve(blocks_.size());
  for (std::size_t i = sums_.size(); i < blocks_.size(); before += blocks_[i++].size) {
    sums_.push_back(before);
  }
  return sums_;
}

CountedRange::Mark CountedRange::Before(const std::string& record) const {
  const auto behind = std::ranges::upper_bound(blocks_, record, {}, &Block::first);
  const auto block = behind == blocks_.begin() ? behind : behind - 1;
  return {block->first, Sums()[static_cast<std::size_t>(block - blocks_.begin())]};
}

CountedRange::Mark CountedRange::At(std::size_t n) const {
  const auto behind = std::ranges::upper_bound(Sums(), n);
  const auto at = static_cast<std::size_t>(behind - sums_.begin()) - 1;  // the first sum is 0
  return {blocks_[at].first, sums_[at]};
}

std::size_t CountedRange::size() const { return Sums().back() + blocks_.back().size; }

void CountedRange::Append(std::string_view record) {
  sums_.clear();
  if (blocks_.back().size == kBlock.value()) blocks_.push_back({std::string(record), 0});
  ++blocks_.back().size;
}

void CountedRange::OnEvent(const mvccpb::Event& event) {
  const auto behind = std::ranges::upper_bound(blocks_, event.kv().key(), {}, &Block::first);
  Block& block = behind == blocks_.begin() ? blocks_.front() : *(behind - 1);
  if (event.type() == mvccpb::Event::DELETE) {
    block.size -= std::min<std::size_t>(block.size, 1);
  } else if (event.kv().create_revision() == event.kv().mod_revision()) {
    ++block.size;
  }
  sums_.clear();
  const bool empty = block.size == 0 && &block != &blocks_.front();
  if (empty || block.size > 2 * kBlock.value()) settled_ = false;
}

Status CountedRange::Settle(const kv::Store& store) {
  std::vector<Block> settled;
  for (std::size_t i = 0; i < blocks_.size(); ++i) {
    Block& block = blocks_[i];
    if (block.size <= 2 * kBlock.value()) {
      if (block.size > 0 || settled.empty()) settled.push_back(std::move(block));
      continue;
    }
    const std::string& end = i + 1 < blocks_.size() ? blocks_[i + 1].first : range_.end;
    settled.push_back({block.first, 0});
    COT_TRY(store.VisitRange(block.first, end, [&](std::string_view record, auto, auto) {
      if (settled.back().size == kBlock.value()) settled.push_back({std::string(record), 0});
      ++settled.back().size;
      return true;
    }));
  }
  blocks_ = std::move(settled);
  sums_.clear();
  settled_ = true;
  return Ok();
}

Counts::Ranges::iterator Counts::Locate(const KeyRange& range) {
  kv::Store* const store = store_();
  if (store != of_) ranges_.clear();
  of_ = store;
  return std::ranges::find_if(ranges_, [&](const auto& one) { return one->range_ == range; });
}

Result<bool> Counts::Follow(CountedRange& range) {
  constexpr std::size_t kBytes = 256u << 10;
  constexpr Knob kEventsMax{"redis.counted_events", 4'000, 4};
  std::size_t events = 0;
  while (range.watcher_->pending() && !COT_ORDERED_MUTANT(kStaleCounts)) {
    if (events > kEventsMax.value()) return false;
    if (range.watcher_->synced_to() < kv::LastLargeRevision(*of_)) {
      return Fail(ErrorCode::kCompacted, "too many changes in one revision");
    }
    COT_ASSIGN(const auto polled, range.watcher_->Poll(kBytes));
    for (const auto& event : polled.events) range.OnEvent(event);
    events += polled.events.size() + 1;
  }
  if (!range.settled_) COT_TRY(range.Settle(*of_));
  return true;
}

const CountedRange* Counts::Find(const KeyRange& range) {
  const auto found = Locate(range);
  if (found == ranges_.end() || !(*found)->ready_) return nullptr;
  const auto followed = Follow(**found);
  if (!followed) ranges_.erase(found);  // its past was compacted: it is counted anew
  if (!followed || !*followed) return nullptr;
  (*found)->used_ = world_.Now();
  return found->get();
}

// What was there, at one revision; what changes from then on is told by the watcher.
Task<Status> Counts::CountAll(std::shared_ptr<CountedRange> range, kv::Store* store) {
  constexpr Knob kRecordsPerStep{"redis.count_step", 1'000};
  kv::Store::VisitProgress progress{.revision = store->revision(), .next = {}};
  while (!progress.done) {
    COT_CO_TRY(store->VisitSome(range->range_.begin, range->range_.end, progress,
                                kRecordsPerStep.value(), [&](std::string_view record, auto, auto) {
                                  range->Append(record);
                                  return true;
                                }));
    co_await runtime::Yield(world_.executor());
    if (store_() != store) co_return Fail(ErrorCode::kNotReplica, "it has just moved");
  }
  co_return Ok();
}

Task<void> Counts::Build(std::shared_ptr<CountedRange> range, kv::Store* store) {
  const Status counted = co_await CountAll(range, store);
  range->ready_ = counted.has_value();
  if (!counted) std::erase(ranges_, range);
  built_.NotifyAll();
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
  while (found != ranges_.end() && (*found)->ready_) {
    const auto followed = Follow(**found);
    if (!followed) ranges_.erase(found);
    co_await runtime::Yield(world_.executor());
    if (!followed || *followed) co_return Ok();
    if (world_.Now() >= deadline)
      co_return Fail(ErrorCode::kTimedOut, "the collection is still being counted");
    found = Locate(range);
  }
  if (of_ == nullptr) co_return Fail(ErrorCode::kNotReplica, "it has just moved");
  if (found == ranges_.end()) {
    const auto idle = std::ranges::find_if(ranges_, [](const auto& one) { return one->ready_; });
    if (ranges_.size() >= kRangesMax && idle == ranges_.end()) {
      co_return Fail(ErrorCode::kOverloaded, "large collections are being counted");
    }
    if (ranges_.size() >= kRangesMax) ranges_.erase(idle);
    auto made = std::make_shared<CountedRange>();
    made->range_ = range;
    made->blocks_ = {{range.begin, 0}};
    made->used_ = world_.Now();
    made->watcher_ = of_->Watch({.key = range.begin, .range_end = range.end}, woken_);
    ranges_.push_back(made);
    scope_.Spawn(Build(std::move(made), of_));
  }
  const bool in_time = co_await built_.WaitUntil(deadline);
  if (!in_time) co_return Fail(ErrorCode::kTimedOut, "the collection is still being counted");
  co_return Ok();
}

void Counts::Forget() {
  searches.Forget();
  if (ranges_.empty()) return;
  const Instant now = world_.Now();
  const bool gone = store_() != of_;
  std::erase_if(ranges_, [&](const auto& range) {
    return gone || (range->ready_ && now - range->used_ > kUnused);
  });
}

}  // namespace coterie::redis::ordered
