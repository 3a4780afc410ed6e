#include "sql/run/spill/sorter.h"

#include <algorithm>
#include <iterator>
#include "sql/run/row_order.h"

namespace coterie::sql {

using runtime::Task;

SqlStatus Sorter::Add(Row row) {
  constexpr std::size_t kWideRowBytes = 1024;
  const std::size_t before = memory_.bytes();
  COT_TRY(memory_.Take(row));
  has_wide_rows_ = has_wide_rows_ || memory_.bytes() - before > kWideRowBytes;
  open_.push_back(std::move(row));
  const bool trims = most_ > 0 && open_.size() > 2 * most_ && file_.IsDue(memory_.bytes());
  if (open_.size() < kRunRows.value() + most_ && !trims) return {};
  x_.Count(kRunRows.value());
  if (most_ == 0) {
    CloseRun();
    return {};
  }
  SortRows(keys_, &open_);
  open_.resize(most_);
  memory_.GiveAll();
  for (const Row& kept : open_) COT_TRY(memory_.Take(kept));
  return {};
}

Task<SqlStatus> Sorter::Write() {
  if (x_.Count(0)) COT_CO_TRY(co_await x_.Rest());
  if (most_ > 0 || !file_.IsDueOrPressed(memory_.bytes())) co_return SqlStatus();
  CloseRun();
  COT_CO_TRY(co_await MergeInto(&spilled_.emplace_back()));
  memory_.GiveAll();
  file_.RestoreBudget();
  co_return SqlStatus();
}

Task<SqlStatus> Sorter::MergeInto(SpillFile::Run* merged) {
  BeginMerge();
  while (!heads_.empty()) {
    COT_CO_ASSIGN(const Batch rows, co_await Merge(kBatchRows.value()));
    for (const Row& row : rows) {
      file_.Add(row, merged);
      COT_CO_TRY(co_await file_.Write());
    }
  }
  file_.Close(merged);
  runs_.clear();
  co_return SqlStatus();
}

Task<SqlResult<Batch>> Sorter::Next(std::size_t want) {
  if (!std::exchange(merges_, true)) {
    CloseRun();
    if (!spilled_.empty()) COT_CO_TRY(co_await OpenSpilled());
    BeginMerge();
  }
  co_return co_await Merge(want);
}

Task<SqlResult<Row*>> Sorter::Peek() {
  if (peeked_at_ == peeked_.size()) {
    COT_CO_ASSIGN(peeked_, co_await Next(kBatchRows.value()));
    peeked_at_ = 0;
  }
  co_return peeked_.empty() ? nullptr : &peeked_[peeked_at_];
}

void Sorter::CloseRun() {
  if (open_.empty()) return;
  SortRows(keys_, &open_);
  runs_.push_back({.rows = std::exchange(open_, {})});
}

void Sorter::BeginMerge() {
  for (std::size_t i = 0; i < runs_.size(); ++i) heads_.push_back(HeadOf(i));
  std::ranges::make_heap(heads_, [this](const Head& a, const Head& b) { return IsLater(a, b); });
}

Sorter::Head Sorter::HeadOf(std::size_t run) const {
  return {SortPrefixOf(keys_, runs_[run].rows[runs_[run].at]), run};
}

bool Sorter::IsLater(const Head& a, const Head& b) const {
  if (a.prefix != b.prefix) return a.prefix > b.prefix;
  const Run& first = runs_[a.run];
  const Run& second = runs_[b.run];
  const int order = CompareRows(keys_, first.rows[first.at], second.rows[second.at]);
  return order != 0 ? order > 0 : a.run > b.run;
}

Task<SqlResult<Batch>> Sorter::Merge(std::size_t want) {
  const auto later = [this](const Head& a, const Head& b) { return IsLater(a, b); };
  Batch out;
  if (x_.Count(want)) COT_CO_TRY(co_await x_.Rest());
  for (std::size_t bytes = 0; out.size() < want && !x_.EndsBatch(bytes) && !heads_.empty();) {
    Run& from = runs_[heads_.front().run];
    std::ranges::pop_heap(heads_, later);
    out.push_back(std::move(from.rows[from.at++]));
    if (from.rest != nullptr || has_wide_rows_) {
      for (const Datum& value : out.back()) bytes += BytesOf(value);
    }
    if (from.rest != nullptr && from.at == from.rows.size()) {
      from.at = 0;
      COT_CO_ASSIGN(from.rows, co_await file_.Read(from.rest));
    }
    if (from.at < from.rows.size()) {
      heads_.back() = HeadOf(heads_.back().run);
      std::ranges::push_heap(heads_, later);
    } else {
      heads_.pop_back();
    }
  }
  co_return out;
}

Task<SqlStatus> Sorter::OpenRun(SpillFile::Run* spilled) {
  COT_CO_ASSIGN(Batch rows, co_await file_.Read(spilled));
  std::size_t bytes = 0;
  for (const Row& row : rows) {
    for (const Datum& value : row) bytes += sizeof(Datum) + BytesOf(value);
  }
  runs_.push_back({.rows = std::move(rows), .rest = spilled});
  co_return merge_memory_.Take(bytes);
}

/// Only neighbours are merged, and the runs on disk come before those in memory, as their rows did.
Task<SqlStatus> Sorter::OpenSpilled() {
  static constexpr Knob kMergeBytesMin("sql.merge_bytes", 1U << 20, 64);
  std::vector<Run> in_memory = std::exchange(runs_, {});
  for (std::size_t first = 0;;) {
    std::size_t end = first;
    for (; end < spilled_.size(); ++end) {
      const std::size_t bytes = merge_memory_.bytes();
      if (end >= first + 2 && bytes >= kMergeBytesMin.value() && !x_.HasRoom(1U << 20)) break;
      COT_CO_TRY(co_await OpenRun(&spilled_[end]));
    }
    if (first == 0 && end == spilled_.size()) break;
    SpillFile::Run merged;
    COT_CO_TRY(co_await MergeInto(&merged));
    merge_memory_.GiveAll();
    spilled_[first] = std::move(merged);
    spilled_.erase(spilled_.begin() + static_cast<std::ptrdiff_t>(first + 1),
                   spilled_.begin() + static_cast<std::ptrdiff_t>(end));
    first = first + 2 < spilled_.size() ? first + 1 : 0;
  }
  std::ranges::move(in_memory, std::back_inserter(runs_));
  co_return SqlStatus();
}

}  // namespace coterie::sql
