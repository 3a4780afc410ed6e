#include "model/ranges/timestamp_cache.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "txn/mutants.h"

namespace coterie::ranges {

void TimestampCache::Reset(HybridTime low) {
  low_ = COT_TXN_MUTANT(kForgetfulLeader) ? HybridTime() : std::max(low_, low);
  newer_.clear();
  older_.clear();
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
  if (newer_.size() >= marks_max_) {
    low_ = std::max(low_, newest_in_older_);
    older_ = std::exchange(newer_, {});
    newest_in_older_ = std::exchange(newest_in_newer_, HybridTime());
  }
  newest_in_newer_ = std::max(newest_in_newer_, at);
  auto here = SplitAt(newer_, span.begin());
  const auto end = span.end().empty() ? newer_.end() : SplitAt(newer_, span.end());
  while (here != end) {
    Mark& mark = here->second;
    if (mark.reader == reader.number()) {
      mark.at = std::max(mark.at, at);
    } else if (mark.at < at) {
      mark = {at, reader.number(), mark.at};
    } else {
      mark.others = std::max(mark.others, at);
    }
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
  for (const Marks* marks : {&newer_, &older_}) {
    const Mark mark = Find(*marks, key);
    last = std::max(last, mark.reader == writer.number() ? mark.others : mark.at);
  }
  return last;
}

}  // namespace coterie::ranges
