#include "sql/run/join/hash_probe.h"

#include <utility>

namespace coterie::sql {

using runtime::Task;

HashProbe::HashProbe(const HashJoin& plan, Execution& execution, const Frame& frame,
                     JoinKeyEncoder& left_keys)
    : plan_(plan),
      x_(execution),
      frame_(frame),
      left_keys_(left_keys),
      only_left_(plan.kind == JoinKind::kSemi || plan.kind == JoinKind::kAnti),
      only_right_(plan.kind == JoinKind::kRightSemi || plan.kind == JoinKind::kRightAnti),
      places_(only_left_ && plan.condition.empty() ? std::span<const int>()
                                                   : std::span<const int>(plan.right_places)),
      memory_(execution),
      table_(places_.size(), only_left_ && plan.condition.empty()) {}

SqlStatus HashProbe::Keep(Row& row, std::span<const int> from, JoinTable::Key key) {
  for (const int place : from) {
    const Datum& value = row[static_cast<std::size_t>(place)];
    if (value.sharers() > 0) COT_TRY(memory_.Take(value));
  }
  table_.Add(row, from, key);
  unmatched_ = table_.First();
  const std::size_t before = std::exchange(charged_bytes_, table_.bytes());
  return memory_.Take(charged_bytes_ - before);
}

void HashProbe::Clear() {
  table_.Clear();
  memory_.GiveAll();
  charged_bytes_ = 0;
  unmatched_ = JoinTable::kNone;
}

bool HashProbe::needs_left() const {
  if (GivesUnmatchedLeft(plan_.kind)) return true;
  return only_right_ ? !table_.is_all_marked() : !table_.empty();
}

void HashProbe::Give(Batch left_rows, bool keyed) {
  rows_ = std::move(left_rows);
  keyed_ = keyed;
  at_ = 0;
}

Task<SqlStatus> HashProbe::Join(std::size_t want, Batch* out) {
  while (at_ < rows_.size() && out->size() < want) {
    if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
    Row& row = rows_[at_];
    const Frame frame{.row = &row, .outer = frame_.outer};
    if (candidates_.empty()) {
      left_keys_.PrefetchAfter(rows_, at_, table_);
      if (keyed_) {
        left_keys_.TakeFrom(row);
      } else if (!left_keys_.TryEncode(frame)) {
        COT_CO_TRY(co_await left_keys_.Encode(frame));
      }
      if (const JoinTable::Key key = left_keys_.key()) candidates_ = table_.Find(*key);
      matched_ = false;
    }
    if (!candidates_.empty()) {
      const JoinTable::RowId id = table_.Pop(candidates_);
      if (only_right_ && table_.IsMarked(id)) {
        // Without a condition, the left row that marked one has marked all with the key.
        if (plan_.condition.empty()) candidates_ = {};
      } else if (plan_.condition.empty()) {
        AddMatch(id, out);
      } else {
        table_.Load(id, places_, row);
        if (!x_.TryInTurn(plan_.condition, frame, &holds_)) {
          COT_CO_TRY(co_await x_.Compute(&plan_.condition, frame, &holds_));
        }
        if (!holds_[0].is_null() && holds_[0].boolean()) AddMatch(id, out);
      }
    }
    if (candidates_.empty()) EndRow(out);
  }
  co_return SqlStatus();
}

void HashProbe::AddMatch(JoinTable::RowId id, Batch* out) {
  matched_ = true;
  if (only_left_) {
    candidates_ = {};
    return;
  }
  if ((only_right_ || GivesUnmatchedRight(plan_.kind)) && !table_.IsMarked(id)) table_.Mark(id);
  if (only_right_) {
    if (plan_.kind == JoinKind::kRightSemi) AddKept(id, out);
    return;
  }
  Row& row = rows_[at_];
  Row& joined = candidates_.empty() ? out->emplace_back(std::move(row)) : out->emplace_back(row);
  if (plan_.condition.empty()) table_.Load(id, places_, joined);
}

void HashProbe::EndRow(Batch* out) {
  Row& row = rows_[at_++];
  if (matched_ ? plan_.kind != JoinKind::kSemi : !GivesUnmatchedLeft(plan_.kind)) return;
  if (!plan_.condition.empty()) ClearPlaces(row);
  out->push_back(std::move(row));
}

void HashProbe::AddKept(JoinTable::RowId id, Batch* out) const {
  table_.Load(id, places_, out->emplace_back(*frame_.row));
}

void HashProbe::ClearPlaces(Row& row) const {
  for (const int place : places_) row[static_cast<std::size_t>(place)] = Datum();
}

Task<SqlStatus> HashProbe::AddUnmatched(std::size_t want, Batch* out) {
  if (!GivesUnmatchedRight(plan_.kind)) co_return SqlStatus();
  for (; unmatched_ != JoinTable::kNone && out->size() < want;
       unmatched_ = table_.After(unmatched_)) {
    if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
    if (!table_.IsMarked(unmatched_)) AddKept(unmatched_, out);
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql
