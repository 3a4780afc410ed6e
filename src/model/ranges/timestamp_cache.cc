#include "model/ranges/timestamp_cache.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "txn/mutants.h"

namespace coterie::ranges {

namespace {
bool MarksOneKey(const txn::Span& span) {
  return span.end().size() == span.begin().size() + 1 && span.end().back() == '\0' &&
         span.end().starts_with(span.begin());
}
}  // namespace

void TimestampCache::Mark::Add(HybridTime read_at, std::uint64_t by) {
  if (reader == by) {
    at = std::max(at, read_at);
  } else if (at < read_at) {
    *this = {read_at, by, at};
  } else {
    others = std::max(others, read_at);
  }
}

void TimestampCache::Reset(HybridTime low) {
  low_ = COT_TXN_MUTANT(kForgetfulLeader) ? HybridTime() : std::max(low_, low);
  newer_.clear();
  older_.clear();
  newer_keys_ = KeyMarks();
  older_keys_ = KeyMarks();
  newest_in_newer_ = newest_in_older_ = HybridTime();
}

TimestampCache::Marks::iterator TimestampCache::SplitAt(Marks& marks, const std::string& key) {
  const auto next = marks.lower_bound(key);
  if (next != marks.end() && next->first == key) return next;
  const Mark before = next == marks.begin() ? Mark() : std::prev(next)->second;
  return marks.emplace_hint(next, key, before);
}

void TimestampCache::Add(const txn::Span& span, HybridTime at, const txn::Id& reader) {
  if (COT_TXN_MUTANT(kNoTimestampCache)) return;
  if (newer_.size() + newer_keys_.size() >= marks_max_) {
    low_ = std::max(low_, newest_in_older_);
    older_ = std::exchange(newer_, {});
    older_keys_.swap(newer_keys_);
    newer_keys_.clear();
    newest_in_older_ = std::exchange(newest_in_newer_, HybridTime());
  }
  newest_in_newer_ = std::max(newest_in_newer_, at);
  if (MarksOneKey(span))
    return newer_keys_[std::hash<std::string_view>()(span.begin())].Add(at, reader.number());
  auto here = SplitAt(newer_, span.begin());
  const auto end = span.end().empty() ? newer_.end() : SplitAt(newer_, span.end());
  while (here != end) {
    Mark& mark = here->second;
    mark.Add(at, reader.number());
    const bool same = here != newer_.begin() && std::prev(here)->second == mark;
    here = same ? newer_.erase(here) : std::next(here);
  }
}

TimestampCache::Mark TimestampCache::Find(const Marks& marks, std::string_view key) {
  const auto next = marks.lower_bound(key);
  if (next != marks.end() && next->first == key) return next->second;
  return next == marks.begin() ? Mark() : std::prev(next)->second;
}

clock::HybridTime TimestampCache::LastRead(std::string_view key, const txn::Id& writer) const {
  HybridTime last = low_;
  const auto note = [&](const Mark& mark) {
    last = std::max(last, mark.reader == writer.number() ? mark.others : mark.at);
  };
  for (const Marks* marks : {&newer_, &older_}) note(Find(*marks, key));
  const std::size_t hash = std::hash<std::string_view>()(key);
  for (const KeyMarks* marks : {&newer_keys_, &older_keys_}) {
    if (const auto found = marks->find(hash); found != marks->end()) note(found->second);
  }
  return last;
}

}  // namespace coterie::ranges
