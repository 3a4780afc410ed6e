#include "sql/catalog/column_set.h"

#include <algorithm>

namespace coterie::sql {

std::uint64_t ColumnSet::BitsAt(int index) const {
  if (index == 0) return low_;
  const auto found = std::ranges::lower_bound(high_, index, {}, &Word::index);
  return found != high_.end() && found->index == index ? found->bits : 0;
}

void ColumnSet::AddWord(Word word) {
  if (word.index == 0) {
    low_ |= word.bits;
    return;
  }
  const auto at = std::ranges::lower_bound(high_, word.index, {}, &Word::index);
  if (at != high_.end() && at->index == word.index) {
    at->bits |= word.bits;
  } else if (word.bits != 0) {
    high_.insert(at, word);
  }
}

void ColumnSet::Add(ColumnId column) {
  AddWord({.index = column / kWordBits, .bits = std::uint64_t{1} << (column % kWordBits)});
}

void ColumnSet::Add(const ColumnSet& other) {
  low_ |= other.low_;
  if (high_.empty()) {
    high_ = other.high_;
    return;
  }
  for (const Word word : other.high_) AddWord(word);
}

void ColumnSet::Remove(const ColumnSet& other) {
  low_ &= ~other.low_;
  for (Word& word : high_) word.bits &= ~other.BitsAt(word.index);
  std::erase_if(high_, [](Word word) { return word.bits == 0; });
}

ColumnSet ColumnSet::Intersection(const ColumnSet& other) const {
  if (other.high_.size() < high_.size()) return other.Intersection(*this);
  ColumnSet out;
  out.low_ = low_ & other.low_;
  for (const Word word : high_)
    out.AddWord({.index = word.index, .bits = word.bits & other.BitsAt(word.index)});
  return out;
}

bool ColumnSet::Contains(ColumnId column) const {
  return column >= 0 && (BitsAt(column / kWordBits) >> (column % kWordBits) & 1U) != 0;
}

bool ColumnSet::ContainsAll(const ColumnSet& other) const {
  return (other.low_ & ~low_) == 0 && std::ranges::all_of(other.high_, [this](Word word) {
           return (word.bits & ~BitsAt(word.index)) == 0;
         });
}

bool ColumnSet::Intersects(const ColumnSet& other) const {
  if (other.high_.size() < high_.size()) return other.Intersects(*this);
  return (low_ & other.low_) != 0 || std::ranges::any_of(high_, [&](Word word) {
           return (word.bits & other.BitsAt(word.index)) != 0;
         });
}

}  // namespace coterie::sql
