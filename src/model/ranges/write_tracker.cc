#include "model/ranges/write_tracker.h"

#include <algorithm>
#include <atomic>
#include <iterator>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/knob.h"
#include "model/ranges/layout.h"
#include "model/ranges/write_tracker_memory.h"

namespace coterie::ranges {
namespace {

constexpr std::size_t kBackupMarksMax = 256;
constexpr Knob kTrackedBytesMax("ranges.tracked_bytes", 1U << 20, 1024);
/// A shard gets that much again for each such part of its size, while sorting the list stays short.
constexpr std::uint64_t kShardBytesPerShare = 64U << 20;
constexpr std::uint64_t kTrackedSharesMax = 4;
constexpr std::size_t kTrackedBytesMin = 8U << 10;

std::atomic<std::size_t>& AllTrackedBytes() {
  static std::atomic<std::size_t> bytes = 0;
  return bytes;
}

/// Once all replicas of the process hold this much, each may grow only to kTrackedBytesMin.
std::atomic<std::size_t>& AllTrackedBytesMax() {
  static std::atomic<std::size_t> bytes = 32U << 20;
  return bytes;
}

/// Orders the gaps between keys by their width, reading keys as fractions. Requires: `from` < `to`.
using GapWidth = std::pair<std::size_t, int>;
GapWidth WidthOfGap(std::string_view from, std::string_view to) {
  const auto [low, high] = std::ranges::mismatch(from, to);
  const int first = low == from.end() ? 0 : static_cast<unsigned char>(*low);
  return {SIZE_MAX - 1 - static_cast<std::size_t>(low - from.begin()),
          static_cast<unsigned char>(*high) - first};
}

}  // namespace

// The other half is for the unused capacity of the lists.
void LimitWriteTrackers(std::size_t bytes) { AllTrackedBytesMax() = bytes / 2; }

void WriteTracker::Reset() {
  marks_.clear();
  entries_.clear();
  floor_ = base_at_ = marked_at_ = 0;
  Recount();
}

void WriteTracker::Recount() {
  sorted_begin_ = sorted_end_ = 0;
  entries_.shrink_to_fit();
  AllTrackedBytes() -= std::exchange(bytes_, 0);
  for (const Entry& entry : entries_) bytes_ += entry.bytes();
  AllTrackedBytes() += bytes_;
}

void WriteTracker::Follow(const storage::Batch& batch, const txn::ShardMeta& before,
                          const txn::ShardMeta& after) {
  if (marks_.empty()) return;
  shares_ = std::min(1 + (after.bytes() / kShardBytesPerShare), kTrackedSharesMax);
  // What the other shard has deleted and purged is in none of its pages.
  if (!before.end().empty() && after.end() != before.end())
    Add({before.end(), after.end()}, after.newest());
  std::string scratch;
  for (const storage::Batch::Change& change : batch.changes()) {
    if (change.kind != storage::Batch::Kind::kPut) continue;
    if (change.key[0] == layout::kTombstones) {
      const auto tombstone = layout::ParseTombstone(change.key);
      if (!tombstone) return Reset();
      Add({tombstone->begin, tombstone->end}, tombstone->at.value);
    } else if (change.key[0] == kv::layout::kKeys) {
      const auto record = kv::layout::ParseKeyRecord(change.key);
      const auto key = record ? kv::layout::UserKey(record->prefix, scratch) : std::nullopt;
      if (!key) return Reset();
      if (!before.end().empty() && *key >= before.end()) continue;
      AddKey(*key, static_cast<std::uint64_t>(record->revision));
    }
  }
}

// In a busy shard most keys are soon in some entry, and then need no allocation and no sorting.
void WriteTracker::AddKey(std::string_view key, std::uint64_t at) {
  if (marks_.empty()) return;
  const auto sorted = std::span(entries_).first(sorted_end_).subspan(sorted_begin_);
  const auto after = std::ranges::upper_bound(
      sorted, key, {}, [](const Entry& entry) { return std::string_view(entry.span.begin); });
  if (after != sorted.begin()) {
    Entry& entry = *std::prev(after);
    if (entry.span.end.empty() || key < entry.span.end) {
      entry.at = std::max(entry.at, at);
      return;
    }
  }
  std::string end(key.size() + 1, '\0');
  key.copy(end.data(), key.size());
  Add({std::string(key), std::move(end)}, at);
}

void WriteTracker::Add(txn::KeySpan span, std::uint64_t at) {
  if (marks_.empty() || at <= floor_ || span.empty()) return;
  entries_.push_back({std::move(span), at});
  const std::size_t added = entries_.back().bytes();
  bytes_ += added;
  const bool scarce = (AllTrackedBytes() += added) > AllTrackedBytesMax();
  if (bytes_ > (scarce ? kTrackedBytesMin : shares_ * kTrackedBytesMax.value())) Shrink();
}

void WriteTracker::ForgetBeforeBase() {
  floor_ = std::max(floor_, base_at_);
  std::erase_if(entries_, [this](const Entry& entry) { return entry.at <= floor_; });
  Recount();
}

void WriteTracker::Shrink() {
  const std::size_t wanted = std::max<std::size_t>(entries_.size() / 2, 2);
  ForgetBeforeBase();
  // Joining costs the next backup more reads, so it waits if a quarter has become free.
  if (entries_.size() <= wanted + (wanted / 2)) return;
  // Writes before the latest backup stay apart from later ones, or the next would read them again.
  const auto is_new = [this](const Entry& entry) { return entry.at > marked_at_; };
  std::ranges::sort(entries_, {}, [&](const Entry& entry) {
    return std::pair(is_new(entry), std::string_view(entry.span.begin));
  });
  std::vector<std::pair<GapWidth, std::size_t>> gaps;  // each with the entry after it
  std::vector<bool> joins(entries_.size());
  std::size_t left = entries_.size();
  txn::KeySpan reach = entries_.front().span;
  for (std::size_t i = 1; i < entries_.size(); ++i) {
    const txn::KeySpan& span = entries_[i].span;
    if (is_new(entries_[i]) != is_new(entries_[i - 1])) {
      reach = span;
    } else if (reach.Reaches(span.begin)) {
      joins[i] = true;
      --left;
    } else {
      gaps.emplace_back(WidthOfGap(reach.end, span.begin), i);
    }
    reach.ExtendTo(span.end);
  }
  const std::size_t closed = left - std::min(left, wanted);
  std::ranges::nth_element(gaps, gaps.begin() + static_cast<std::ptrdiff_t>(closed));
  for (std::size_t i = 0; i < closed; ++i) joins[gaps[i].second] = true;
  std::vector<Entry> joined;
  joined.reserve(left - closed);
  for (std::size_t i = 0; i < entries_.size(); ++i) {
    if (joins[i]) {
      joined.back().span.ExtendTo(entries_[i].span.end);
      joined.back().at = std::max(joined.back().at, entries_[i].at);
    } else {
      joined.push_back(std::move(entries_[i]));
    }
  }
  entries_ = std::move(joined);
  Recount();
  sorted_end_ = entries_.size();
  sorted_begin_ = sorted_end_ - static_cast<std::size_t>(std::ranges::count_if(entries_, is_new));
}

txn::WrittenPage WriteTracker::Answer(const txn::WrittenQuery& query, const txn::KeySpan& span,
                                      const txn::ShardMeta& meta) {
  txn::WrittenPage page{.begin = span.begin};
  const bool marked = std::ranges::find(marks_, query.mark) != marks_.end();
  if (query.since == 0 && !marked) {
    if (marks_.empty()) floor_ = meta.newest();
    if (marks_.size() == kBackupMarksMax) marks_.erase(marks_.begin());
    marks_.push_back(query.mark);
    marked_at_ = meta.newest();
    sorted_begin_ = sorted_end_ = 0;
  }
  page.known = marked && query.since != 0 && query.since >= floor_;
  if (!page.known) return page;
  base_at_ = query.since;
  // A shard that is no longer written would otherwise keep its share for good.
  if (AllTrackedBytes() > AllTrackedBytesMax() / 2) ForgetBeforeBase();
  for (const Entry& entry : entries_) {
    if (entry.at > query.since && entry.span.Reaches(span.begin) && span.Reaches(entry.span.begin))
      page.spans.push_back(entry.span);
  }
  // The keys of a run are noted only when they are converted.
  for (const txn::Run& run : meta.runs()) {
    if (run.committed_at() > query.since)
      page.spans.push_back({run.keys().begin(), run.keys().end()});
  }
  page.spans = txn::UnionWithin(std::move(page.spans), span);
  return page;
}

}  // namespace coterie::ranges
