#include "model/ranges/dead_spans.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <iterator>
#include <utility>
#include <vector>

#include "model/ranges/layout.h"
#include "txn/mutants.h"

namespace coterie::ranges {

namespace {

/// Of one shard. An eviction visits all of its spans at once.
constexpr Knob kDeadSpanBytesMax("ranges.dead_span_bytes", 4U << 20, 1024);
constexpr Knob kAdjacentDeadSpansMax("ranges.adjacent_dead_spans", 32);
constexpr Knob kSeeksInRunMax("ranges.seeks_in_run", 256);
constexpr std::size_t kDeadSpanOverhead = 160;

struct DeadSpanMemory {
  std::atomic<std::size_t> bytes_max = 32U << 20;
  std::atomic<std::size_t> bytes = 0;
  std::atomic<std::size_t> shards = 0;  // that have any
};
DeadSpanMemory& AllDeadSpans() {
  static DeadSpanMemory memory;
  return memory;
}

std::ptrdiff_t SharedKeyBytes(std::string_view a, std::string_view b) {
  return std::ranges::mismatch(a, b).in1 - a.begin();
}

/// A guess at the share of reads that are older than `time`. Most are only milliseconds old.
double ShareOfReadsBefore(clock::HybridTime time, clock::HybridTime now) {
  constexpr double kMillisecond = 1U << 16;
  return kMillisecond / (kMillisecond + static_cast<double>(now.value - time.value));
}

}  // namespace

// The other half is for shards that are below their fair share when the first half is used up.
void LimitDeadSpans(std::size_t bytes) { AllDeadSpans().bytes_max = bytes / 2; }

DeadSpans::Map::iterator DeadSpans::Insert(Map::const_iterator next, std::string begin,
                                           Entry entry) {
  const std::size_t bytes = kDeadSpanOverhead + begin.size() + entry.end.size();
  if (spans_.empty()) ++AllDeadSpans().shards;
  bytes_ += bytes;
  AllDeadSpans().bytes += bytes;
  return spans_.emplace_hint(next, std::move(begin), std::move(entry));
}

DeadSpans::Map::node_type DeadSpans::Extract(Map::const_iterator one) {
  const std::size_t bytes = kDeadSpanOverhead + one->first.size() + one->second.end.size();
  if (spans_.size() == 1) --AllDeadSpans().shards;
  bytes_ -= bytes;
  AllDeadSpans().bytes -= bytes;
  return spans_.extract(one);
}

void DeadSpans::Clear() {
  while (!spans_.empty()) Extract(spans_.begin());
}

DeadSpans::Map::const_iterator DeadSpans::From(std::string_view key) const {
  const auto next = spans_.upper_bound(key);
  return next != spans_.begin() && std::prev(next)->second.end > key ? std::prev(next) : next;
}

std::optional<DeadSpans::Dead> DeadSpans::AtFront(const txn::Span& span, bool reverse,
                                                  HybridTime at) const {
  if (COT_TXN_MUTANT(kDeadSpanHidesPast)) at = HybridTime(UINT64_MAX);
  Dead dead;
  const std::string* start = nullptr;
  const std::string* front = reverse ? &span.end() : &span.begin();
  auto next = reverse ? spans_.lower_bound(*front) : From(*front);
  while (next != (reverse ? spans_.begin() : spans_.end())) {
    const auto& [begin, entry] = reverse ? *--next : *next++;
    if (entry.since > at || (reverse ? entry.end < *front : begin > *front)) break;
    if (start == nullptr) start = reverse ? &entry.end : &begin;
    front = reverse ? &begin : &entry.end;
    dead.since = std::max(dead.since, entry.since);
    dead.records += entry.records;
  }
  if (start == nullptr) return std::nullopt;
  dead.begin = reverse ? *front : *start;
  dead.end = reverse ? *start : *front;
  return dead;
}

bool DeadSpans::EndAtNext(txn::Span& span, bool reverse, HybridTime at) const {
  constexpr std::size_t kTooNewMax = 64;
  const bool bounded = !span.end().empty();
  auto next = !reverse  ? spans_.upper_bound(span.begin())
              : bounded ? From(span.end())
                        : spans_.end();
  for (std::size_t too_new = 0; next != (reverse ? spans_.begin() : spans_.end());) {
    const auto& [begin, entry] = reverse ? *--next : *next++;
    if (reverse ? entry.end <= span.begin() : bounded && begin >= span.end()) break;
    if (reverse && entry.end == span.end()) continue;
    if (entry.since > at && ++too_new < kTooNewMax) continue;
    reverse ? span.set_begin(entry.end) : span.set_end(begin);
    return true;
  }
  return false;
}

void DeadSpans::Add(Dead dead) {
  if (dead.begin >= dead.end) return;
  Forget(dead.begin, dead.end);
  JoinAround(Insert(spans_.end(), std::move(dead.begin),
                    {.end = std::move(dead.end), .since = dead.since, .records = dead.records}));
  EvictIfFull();
}

// Two joined spans have the later of their times, so a read between those loses the older span. If
// all were joined, a statement that began just before a queue's latest deletion would step over all
// finished jobs. So several stay apart, and those are joined that cost such reads least.
void DeadSpans::JoinAround(Map::iterator one) {
  while (one != spans_.begin() && std::prev(one)->second.end == one->first) --one;
  std::vector<Map::iterator> row;
  std::size_t records = 0;
  HybridTime now;
  for (; one != spans_.end() && (row.empty() || row.back()->second.end == one->first); ++one) {
    row.push_back(one);
    records += one->second.records;
    now = std::max(now, one->second.since);
  }
  const auto loss_with_next = [&](std::size_t n) {
    const auto [older, newer] =
        std::ranges::minmax(row[n]->second, row[n + 1]->second, {}, &Entry::since);
    return static_cast<double>(older.records) *
           (ShareOfReadsBefore(newer.since, now) - ShareOfReadsBefore(older.since, now));
  };
  const std::size_t kept =
      std::min(records / (2 * kDeadRecordsMin.value()), kAdjacentDeadSpansMax.value());
  while (row.size() > 1) {
    std::pair least(loss_with_next(0), std::size_t{0});
    for (std::size_t n = 1; n + 1 < row.size(); ++n)
      least = std::min(least, {loss_with_next(n), n});
    if (row.size() <= kept && least.first > 0) return;
    const auto place = row.begin() + static_cast<std::ptrdiff_t>(least.second);
    const auto next = std::next(place[1]);
    const Map::node_type left = Extract(place[0]);
    Entry joined = std::move(Extract(place[1]).mapped());
    joined.since = COT_TXN_MUTANT(kDeadSpanJoinsEarly)
                       ? std::min(joined.since, left.mapped().since)
                       : std::max(joined.since, left.mapped().since);
    joined.records += left.mapped().records;
    joined.was_cut = false;
    *row.erase(place) = Insert(next, std::move(left.key()), std::move(joined));
  }
}

// Nothing says on which side of a cut the records are, so each gets half. But further cuts near one
// end are usually ascending or descending inserts, which have no records between them.
void DeadSpans::Forget(const std::string& begin, const std::string& end) {
  for (auto next = From(begin); next != spans_.end() && next->first < end;) {
    const Map::node_type cut = Extract(next++);
    Entry& right = cut.mapped();
    const bool has_left = cut.key() < begin;
    const bool has_right = right.end > end;
    const std::ptrdiff_t nearer_begin =
        right.was_cut ? SharedKeyBytes(cut.key(), begin) - SharedKeyBytes(right.end, end) : 0;
    std::size_t left_records = right.records / 2;
    if (nearer_begin != 0) left_records = nearer_begin > 0 ? 0 : right.records;
    if (has_left != has_right) left_records = has_left ? right.records : 0;
    right.records -= left_records;
    right.was_cut = true;
    if (has_left) {
      Insert(next, std::move(cut.key()),
             {.end = begin, .since = right.since, .records = left_records, .was_cut = true});
    }
    if (has_right) Insert(next, end, std::move(right));
  }
  EvictIfFull();
}

void DeadSpans::Disturb(std::string_view record, std::string_view value) {
  if (COT_TXN_MUTANT(kDeadSpanMissesWrites)) return;
  const auto parsed = kv::layout::ParseKeyRecord(record);
  const auto key = parsed ? kv::layout::UserKey(parsed->prefix, scratch_) : std::nullopt;
  if (!key) return Clear();
  const auto around = From(*key);
  if (around == spans_.end() || around->first > *key) return;
  // The conversion of a run writes deletions that reads have seen already.
  const auto version = layout::ParseVersion(value);
  const HybridTime written(static_cast<std::uint64_t>(parsed->revision));
  if (version && version->removed && written <= around->second.since) return;
  const std::string begin(*key);
  Forget(begin, begin + '\0');
}

// A run's bounds reach from a table to its last index, and most spans between have none of its
// keys.
void DeadSpans::OnRunCommitted(const storage::Engine& stored, const txn::Run& run) {
  std::string from = run.keys().begin();
  const std::string& end = run.keys().end();
  if (spans_.empty() || from >= end || COT_TXN_MUTANT(kDeadSpanMissesRuns)) return;
  const auto at =
      stored.Iterate(layout::RunKey(run.number(), from), layout::RunKey(run.number(), end));
  for (std::size_t seeks = 0; seeks < kSeeksInRunMax.value(); ++seeks) {
    const auto next = From(from);
    if (from >= end || next == spans_.end() || next->first >= end) return;
    at->Seek(layout::RunKey(run.number(), std::max(from, next->first)));
    if (!at->status()) break;
    if (!at->Valid()) return;
    from = at->key().substr(layout::kRunPrefixBytes);
    if (from >= next->second.end) continue;
    next->second.end < end ? at->SeekForPrev(layout::RunKey(run.number(), next->second.end))
                           : at->SeekToLast();
    if (!at->Valid()) break;
    std::string behind = std::string(at->key().substr(layout::kRunPrefixBytes)) + '\0';
    Forget(from, behind);
    from = std::move(behind);
  }
  if (from < end) Forget(from, end);
}

// The half that saves reads the least goes.
void DeadSpans::EvictIfFull() {
  const DeadSpanMemory& all = AllDeadSpans();
  const bool over_share = all.bytes > all.bytes_max && bytes_ * all.shards > all.bytes_max;
  if (!over_share && bytes_ <= kDeadSpanBytesMax.value()) return;
  std::vector<Map::iterator> spans;
  spans.reserve(spans_.size());
  for (auto one = spans_.begin(); one != spans_.end(); ++one) spans.push_back(one);
  const auto median = spans.begin() + (std::ssize(spans) / 2);
  std::ranges::nth_element(spans, median, std::greater(),
                           [](auto one) { return one->second.records; });
  // When useful spans compete, the survivors age, or those that no read needs would stay for ever.
  if ((*median)->second.records >= kDeadRecordsMin.value())
    std::for_each(spans.begin(), median, [](auto one) { one->second.records /= 2; });
  std::for_each(median, spans.end(), [this](auto one) { Extract(one); });
}

}  // namespace coterie::ranges
