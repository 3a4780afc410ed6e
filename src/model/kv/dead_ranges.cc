#include "model/kv/dead_ranges.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace coterie::kv {
namespace {

constexpr std::size_t kEntryOverheadBytes = 128;
// A reader of an old revision gives up after so many ranges that are too new for it.
constexpr int kTooNewMax = 8;
// With this weight two adjacent ranges are merged, and one is extended once enough keys follow it.
constexpr std::size_t kKeysOfKnownRange = DeadRanges::kKeysMin / 2;

}  // namespace

std::size_t DeadRanges::BytesOf(const Map::value_type& entry) {
  return kEntryOverheadBytes + entry.first.size() + entry.second.end.size();
}

void DeadRanges::Insert(std::string begin, Entry entry) {
  if (begin >= entry.end) return;
  bytes_ += BytesOf(*ranges_.emplace(std::move(begin), std::move(entry)).first);
}

DeadRanges::Map::iterator DeadRanges::Erase(Map::iterator at) {
  bytes_ -= BytesOf(*at);
  return ranges_.erase(at);
}

// Frees at least half, so the cost is constant for each insertion.
void DeadRanges::EvictIfFull() {
  if (bytes_ <= kBytesMax) return;
  for (auto at = ranges_.begin(); at != ranges_.end();) {
    at = std::exchange(at->second.used, false) ? std::next(at) : Erase(at);
  }
  if (bytes_ > kBytesMax / 2) Clear();
}

void DeadRanges::Clear() {
  ranges_.clear();
  bytes_ = 0;
}

void DeadRanges::Add(Range range, Revision since) {
  if (range.begin >= range.end) return;
  auto at = ranges_.upper_bound(range.begin);
  if (at != ranges_.begin() && std::prev(at)->second.end >= range.begin) --at;
  for (; at != ranges_.end() && at->first <= range.end; at = Erase(at)) {
    range.begin = std::min(range.begin, at->first);
    range.end = std::max(range.end, at->second.end);
    since = std::max(since, at->second.since);
  }
  Insert(std::move(range.begin), {std::move(range.end), since, true});
  EvictIfFull();
}

void DeadRanges::Revive(std::string_view key) {
  if (ranges_.empty()) return;
  std::string prefix = layout::KeyPrefix(key);
  auto at = ranges_.upper_bound(prefix);
  if (at == ranges_.begin()) return;
  --at;
  if (at->second.end <= prefix) return;
  const auto [begin, entry] = *at;
  Erase(at);
  Insert(layout::AfterVersions(prefix), {entry.end, entry.since, false});
  Insert(begin, {std::move(prefix), entry.since, false});
  EvictIfFull();
}

std::optional<DeadRanges::Range> DeadRanges::First(std::string_view begin, std::string_view end,
                                                   Revision revision) {
  auto at = ranges_.upper_bound(begin);
  if (at != ranges_.begin() && std::prev(at)->second.end > begin) --at;
  for (int tries = 0; tries < kTooNewMax && at != ranges_.end() && at->first < end; ++tries, ++at) {
    if (at->second.since > revision) continue;
    at->second.used = true;
    return Range{at->first, at->second.end};
  }
  return std::nullopt;
}

std::optional<DeadRanges::Range> DeadRanges::Last(std::string_view begin, std::string_view end,
                                                  Revision revision) {
  auto at = ranges_.lower_bound(end);
  for (int tries = 0; tries < kTooNewMax && at != ranges_.begin(); ++tries) {
    --at;
    if (at->second.end <= begin) break;
    if (at->second.since > revision) continue;
    at->second.used = true;
    return Range{at->first, at->second.end};
  }
  return std::nullopt;
}

DeadRangeScan::DeadRangeScan(DeadRanges& ranges, std::string_view begin, std::string_view end,
                             Revision revision)
    : ranges_(ranges), end_(end), revision_(revision), next_(ranges.First(begin, end, revision)) {
  // A scan that resumes among the versions of a key has not seen the newer ones.
  const auto record = layout::ParseKeyRecord(begin);
  run_begin_ = record ? layout::AfterVersions(record->prefix) : std::string(begin);
}

std::string DeadRangeScan::Skip(std::string_view position) {
  std::string to(position);
  while (next_ && to >= next_->begin) {
    // The Engine has stepped through a range that lies behind the position, over its tombstones.
    keys_ += next_->end > to ? kKeysOfKnownRange : DeadRanges::kKeysMin;
    if (next_->end > to) to = std::move(next_->end);
    next_ = ranges_.First(to, end_, revision_);
  }
  return to;
}

void DeadRangeScan::PassLive(std::string_view prefix) {
  EndRun(prefix);
  static const std::string suffix = layout::AfterVersions({});
  run_begin_.assign(prefix).append(suffix);  // without an allocation for each key
}

void DeadRangeScan::End() {
  if (next_) keys_ += DeadRanges::kKeysMin;  // as in Skip
  EndRun(end_);
}

void DeadRangeScan::EndRun(std::string_view position) {
  if (std::exchange(keys_, 0) < DeadRanges::kKeysMin) return;
  ranges_.Add({run_begin_, std::string(position)}, revision_);
}

ReverseDeadRangeScan::ReverseDeadRangeScan(DeadRanges& ranges, std::string_view begin,
                                           std::string_view end, Revision revision, bool learns)
    : ranges_(ranges),
      begin_(begin),
      revision_(revision),
      learns_(learns),
      next_(ranges.Last(begin, end, revision)),
      run_end_(end) {}

std::string ReverseDeadRangeScan::Skip(std::string_view position) {
  std::string to(position);
  while (next_ && to <= next_->end) {
    if (next_->begin < to) to = std::move(next_->begin);
    keys_ += kKeysOfKnownRange;
    next_ = ranges_.Last(begin_, to, revision_);
  }
  return to;
}

void ReverseDeadRangeScan::PassLive(std::string_view prefix) {
  if (keys_ > 0) EndRun(layout::AfterVersions(prefix));
  run_end_ = prefix;
}

void ReverseDeadRangeScan::EndRun(std::string_view position) {
  if (std::exchange(keys_, 0) < DeadRanges::kKeysMin || !learns_) return;
  ranges_.Add({std::string(position), run_end_}, revision_);
}

}  // namespace coterie::kv
