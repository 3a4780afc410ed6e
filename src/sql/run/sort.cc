#include <algorithm>
#include <functional>
#include <iterator>
#include <numeric>
#include <utility>

#include "sql/plan/nodes.h"
#include "sql/run/execution.h"
#include "sql/run/spill_file.h"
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
  std::vector<std::size_t> order(rows->size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::ranges::sort(order, [&](std::size_t a, std::size_t b) {
    const int compared = CompareRows(keys, (*rows)[a], (*rows)[b]);
    return compared != 0 ? compared < 0 : a < b;
  });
  Batch sorted;
  sorted.reserve(order.size());
  for (const std::size_t at : order) sorted.push_back(std::move((*rows)[at]));
  *rows = std::move(sorted);
}

namespace {

/// Sorts runs that are short enough for one turn, and merges them as rows are taken. Equal rows
/// stay in the order in which they came. When memory is short, the runs are merged into one on
/// disk.
class SortCursor final : public Cursor {
 public:
  SortCursor(const Sort& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        frame_(frame),
        inner_(plan.inner->Open(x, frame)),
        memory_(x),
        file_(x) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!std::exchange(begun_, true)) COT_CO_TRY(co_await Gather());
    co_return co_await Merge(want);
  }

 private:
  static constexpr std::size_t kRunRows = 1000;
  struct Run {
    Batch rows;
    std::size_t at = 0;
    SpillFile::Run* rest = nullptr;  ///< what follows `rows`; null: nothing
  };

  Task<SqlResult<Batch>> Merge(std::size_t want) {
    Batch out;
    if (x_.Count(want)) COT_CO_TRY(co_await x_.Rest());
    for (std::size_t bytes = 0; out.size() < want && bytes < kBatchBytes && !heads_.empty();) {
      const std::size_t run = heads_.front();
      std::ranges::pop_heap(heads_, later_);
      Run& from = runs_[run];
      out.push_back(std::move(from.rows[from.at++]));
      if (from.rest != nullptr) {
        for (const Datum& value : out.back()) bytes += BytesOf(value);
        if (from.at == from.rows.size()) {
          from.at = 0;
          COT_CO_ASSIGN(from.rows, co_await file_.Read(from.rest));
        }
      }
      if (from.at < from.rows.size()) {
        std::ranges::push_heap(heads_, later_);
      } else {
        heads_.pop_back();
      }
    }
    co_return out;
  }

  void BeginMerge() {
    for (std::size_t i = 0; i < runs_.size(); ++i) heads_.push_back(i);
    std::ranges::make_heap(heads_, later_);
  }

  Task<SqlStatus> Spill() {
    BeginMerge();
    SpillFile::Run& spilled = spilled_.emplace_back();
    while (!heads_.empty()) {
      COT_CO_ASSIGN(const Batch rows, co_await Merge(kBatchRows));
      for (const Row& row : rows) {
        file_.Add(row, &spilled);
        COT_CO_TRY(co_await file_.Write());
      }
    }
    runs_.clear();
    memory_.GiveAll();
    co_return SqlStatus();
  }

  /// The runs on disk come before those in memory, as their rows did.
  Task<SqlStatus> OpenSpilled() {
    std::vector<Run> all;
    for (SpillFile::Run& spilled : spilled_) {
      COT_CO_ASSIGN(Batch rows, co_await file_.Read(&spilled));
      std::size_t bytes = 0;
      for (const Row& row : rows) {
        for (const Datum& value : row) bytes += sizeof(Datum) + BytesOf(value);
      }
      COT_CO_TRY(memory_.Take(bytes));
      all.push_back({.rows = std::move(rows), .rest = &spilled});
    }
    std::ranges::move(runs_, std::back_inserter(all));
    runs_ = std::move(all);
    co_return SqlStatus();
  }

  Task<SqlStatus> Gather() {
    COT_CO_TRY(co_await FindMost());
    Batch run;
    for (;;) {
      COT_CO_ASSIGN(Batch rows, co_await inner_->Next(kBatchRows));
      if (rows.empty()) break;
      for (Row& row : rows) {
        COT_CO_TRY(memory_.Take(row));
        run.push_back(std::move(row));
      }
      const bool spills = most_ == 0 && file_.IsDue(memory_.bytes());
      if (run.size() < kRunRows + most_ && !spills) continue;
      if (most_ > 0) {
        SortRows(plan_.keys, &run);
        run.resize(most_);
        memory_.GiveAll();
        for (const Row& row : run) COT_CO_TRY(memory_.Take(row));
      } else {
        Close(std::exchange(run, {}));
      }
      if (spills) COT_CO_TRY(co_await Spill());
      if (x_.Count(kRunRows)) COT_CO_TRY(co_await x_.Rest());
    }
    if (!run.empty()) Close(std::move(run));
    if (!spilled_.empty()) COT_CO_TRY(co_await OpenSpilled());
    BeginMerge();
    co_return SqlStatus();
  }

  /// How many rows anybody will see; 0: not few.
  Task<SqlStatus> FindMost() {
    if (plan_.limit == nullptr) co_return SqlStatus();
    std::vector<ExprPtr> both = {plan_.limit};
    if (plan_.offset != nullptr) both.push_back(plan_.offset);
    Row values;
    COT_CO_TRY(co_await x_.Compute(&both, frame_, &values));
    std::int64_t most = 0;
    for (const Datum& value : values) {
      if (value.is_null() || value.integer() < 0 || value.integer() > 1000) co_return SqlStatus();
      most += value.integer();
    }
    most_ = static_cast<std::size_t>(std::max<std::int64_t>(most, 1));
    co_return SqlStatus();
  }

  void Close(Batch run) {
    SortRows(plan_.keys, &run);
    runs_.push_back({.rows = std::move(run)});
  }

  const Sort& plan_;
  Execution& x_;
  const Frame frame_;
  const std::unique_ptr<Cursor> inner_;
  Memory memory_;
  SpillFile file_;
  std::vector<SpillFile::Run> spilled_;
  std::vector<Run> runs_;
  std::vector<std::size_t> heads_;  // a heap of the runs that have rows
  std::function<bool(std::size_t, std::size_t)> later_ = [this](std::size_t a, std::size_t b) {
    const int order =
        CompareRows(plan_.keys, runs_[a].rows[runs_[a].at], runs_[b].rows[runs_[b].at]);
    return order != 0 ? order > 0 : a > b;
  };
  std::size_t most_ = 0;
  bool begun_ = false;
};

}  // namespace

std::unique_ptr<Cursor> Sort::Open(Execution& x, const Frame& frame) const {
  return std::make_unique<SortCursor>(*this, x, frame);
}

}  // namespace coterie::sql
