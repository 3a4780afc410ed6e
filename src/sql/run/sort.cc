#include <algorithm>
#include <optional>
#include <utility>

#include "sql/plan/nodes.h"
#include "sql/run/execution.h"
#include "sql/run/open_plan.h"
#include "sql/run/row_order.h"
#include "sql/run/sort_prefix.h"
#include "sql/run/spill/sorter.h"
#include "sql/run/step_cursors.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

int CompareRows(const std::vector<SortKey>& keys, const Row& a, const Row& b) {
  for (const SortKey& key : keys) {
    const Datum& x = a[static_cast<std::size_t>(key.column)];
    const Datum& y = b[static_cast<std::size_t>(key.column)];
    int order = 0;
    if (x.is_null() || y.is_null()) {
      order = x.is_null() - y.is_null();
      if (key.nulls_first) order = -order;
    } else {
      order = Compare(key.type, x, y);
      if (key.descending) order = -order;
    }
    if (order != 0) return order;
  }
  return 0;
}

void SortRows(const std::vector<SortKey>& keys, Batch* rows) {
  std::vector<std::pair<SortPrefix, std::size_t>> order;
  order.reserve(rows->size());
  for (const Row& row : *rows) order.emplace_back(SortPrefixOf(keys, row), order.size());
  std::ranges::sort(order, [&](const auto& a, const auto& b) {
    if (a.first != b.first) return a.first < b.first;
    const int compared = CompareRows(keys, (*rows)[a.second], (*rows)[b.second]);
    return compared != 0 ? compared < 0 : a.second < b.second;
  });
  Batch sorted;
  sorted.reserve(order.size());
  for (const auto& [prefix, at] : order) sorted.push_back(std::move((*rows)[at]));
  *rows = std::move(sorted);
}

namespace {

/// The sum of a Sort's limit and offset, and at least 1; nullopt: all rows are wanted.
Task<SqlResult<std::optional<std::size_t>>> SortedRowsWanted(const Sort* plan, Execution* x,
                                                             Frame frame) {
  constexpr std::int64_t kCountMax = std::int64_t{1} << 40;
  std::optional<std::size_t> all;
  if (plan->limit == nullptr) co_return all;
  std::vector<ExprPtr> both = {plan->limit};
  if (plan->offset != nullptr) both.push_back(plan->offset);
  Row values;
  COT_CO_TRY(co_await x->Compute(&both, frame, &values));
  std::int64_t sum = 0;
  for (const Datum& value : values) {
    if (value.is_null() || value.integer() < 0 || value.integer() > kCountMax) co_return all;
    sum += value.integer();
  }
  co_return std::optional(static_cast<std::size_t>(std::max<std::int64_t>(sum, 1)));
}

/// Up to so many first rows are kept in memory, instead of sorting all.
constexpr Knob kTopRowsMax("sql.top_rows", 1000, 4);

class SortCursor final : public Cursor {
 public:
  SortCursor(const Sort& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        frame_(frame),
        inner_(OpenPlan(*plan.inner, x, frame)),
        sorter_(x, plan.keys) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!std::exchange(begun_, true)) COT_CO_TRY(co_await Gather());
    co_return co_await sorter_.Next(want);
  }

 private:
  Task<SqlStatus> Gather() {
    COT_CO_ASSIGN(const auto wanted, co_await SortedRowsWanted(&plan_, &x_, frame_));
    if (wanted && *wanted <= kTopRowsMax.value()) sorter_.KeepFirst(*wanted);
    for (;;) {
      COT_CO_ASSIGN(Batch rows, co_await inner_->Next(kBatchRows.value()));
      if (rows.empty()) co_return SqlStatus();
      for (Row& row : rows) COT_CO_TRY(sorter_.Add(std::move(row)));
      COT_CO_TRY(co_await sorter_.Write());
    }
  }

  const Sort& plan_;
  Execution& x_;
  const Frame frame_;
  const std::unique_ptr<Cursor> inner_;
  Sorter sorter_;
  bool begun_ = false;
};

/// Sorts rows that are already in the order of the first keys, one section at a time. A section
/// ends where those keys change, once it has as many rows as are wanted.
class IncrementalSortCursor final : public Cursor {
 public:
  IncrementalSortCursor(const Sort& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        frame_(frame),
        prefix_(plan.keys.begin(), plan.keys.begin() + static_cast<std::ptrdiff_t>(plan.presorted)),
        inner_(OpenPlan(*plan.inner, x, frame)) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    for (;;) {
      if (section_) {
        COT_CO_ASSIGN(Batch rows, co_await section_->Next(want));
        if (!rows.empty() || ended_) co_return rows;
      }
      COT_CO_ASSIGN(const auto wanted, co_await SortedRowsWanted(&plan_, &x_, frame_));
      section_.emplace(x_, plan_.keys);
      if (wanted && *wanted <= kTopRowsMax.value()) section_->KeepFirst(*wanted);
      const std::size_t some =
          plan_.approximate ? SIZE_MAX / 2 : std::min(want, kBatchRows.value());
      COT_CO_TRY(co_await Gather(wanted.value_or(some)));
      ended_ = ended_ || wanted.has_value();
    }
  }

 private:
  Task<SqlStatus> Gather(std::size_t rows_min) {
    Row last;  // a copy of the row that made them enough
    for (std::size_t count = 0;;) {
      for (; at_ < rows_.size(); ++at_) {
        if (count >= rows_min && CompareRows(prefix_, last, rows_[at_]) != 0)
          co_return co_await section_->Write();
        if (++count == rows_min) last = rows_[at_];
        COT_CO_TRY(section_->Add(std::move(rows_[at_])));
      }
      COT_CO_TRY(co_await section_->Write());
      // One row more than are enough shows whether the keys change.
      const std::size_t missing = count < rows_min ? rows_min - count : count - rows_min;
      const std::size_t ask = std::min(std::max(missing + 1, read_ / 4), kBatchRows.value());
      at_ = 0;
      rows_.clear();
      COT_CO_ASSIGN(rows_, co_await inner_->Next(ask));
      read_ += rows_.size();
      ended_ = rows_.empty();
      if (ended_) co_return SqlStatus();
    }
  }

  const Sort& plan_;
  Execution& x_;
  const Frame frame_;
  const std::vector<SortKey> prefix_;
  const std::unique_ptr<Cursor> inner_;
  std::optional<Sorter> section_;
  Batch rows_;
  std::size_t at_ = 0;
  std::size_t read_ = 0;
  bool ended_ = false;  // section_ is the last one
};

}  // namespace

std::unique_ptr<Cursor> OpenStep(const Sort& plan, Execution& x, const Frame& frame) {
  if (plan.presorted > 0) return std::make_unique<IncrementalSortCursor>(plan, x, frame);
  return std::make_unique<SortCursor>(plan, x, frame);
}

}  // namespace coterie::sql
