#include "sql/effects/consumed_offsets.h"

#include <algorithm>
#include <vector>

namespace coterie::sql {

Consumption ConsumptionOf(const effects::Consumed& consumed, std::int64_t offset) {
  if (offset >= consumed.next()) return Consumption::kNotConsumed;
  if (offset < consumed.forgotten()) return Consumption::kForgotten;
  const auto& gaps = consumed.gaps();
  const bool in_gap = (std::upper_bound(gaps.begin(), gaps.end(), offset) - gaps.begin()) % 2 == 1;
  return in_gap ? Consumption::kNotConsumed : Consumption::kConsumed;
}

std::int64_t FirstUnconsumed(const effects::Consumed& consumed) {
  return consumed.gaps().empty() ? consumed.next() : consumed.gaps(0);
}

void MarkConsumed(effects::Consumed& consumed, std::int64_t begin, std::int64_t end) {
  if (begin >= end) return;
  std::vector<std::int64_t> gaps;
  const auto keep = [&gaps](std::int64_t from, std::int64_t to) {
    if (from < to) gaps.insert(gaps.end(), {from, to});
  };
  for (int i = 0; i + 1 < consumed.gaps_size(); i += 2) {
    keep(consumed.gaps(i), std::min(consumed.gaps(i + 1), begin));
    keep(std::max(consumed.gaps(i), end), consumed.gaps(i + 1));
  }
  keep(consumed.next(), begin);
  consumed.set_next(std::max(consumed.next(), end));
  const bool overflows = gaps.size() > 2 * kConsumedGapsMax;
  if (overflows) consumed.set_forgotten(gaps[1]);
  consumed.mutable_gaps()->Assign(gaps.begin() + (overflows ? 2 : 0), gaps.end());
}

}  // namespace coterie::sql
