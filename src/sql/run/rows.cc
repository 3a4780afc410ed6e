// Steps that take rows one by one.
#include <algorithm>
#include <optional>
#include <utility>

#include "sql/plan/nodes.h"
#include "sql/run/execution.h"
#include "sql/run/open_plan.h"
#include "sql/run/row_order.h"
#include "sql/run/scan/scan_prefetcher.h"
#include "sql/run/step_cursors.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// The only row of a query without FROM.
class OneRowCursor final : public Cursor {
 public:
  OneRowCursor(const Condition& condition, Execution& x, const Frame& frame)
      : condition_(condition), x_(x), frame_(frame) {}

  Task<SqlResult<Batch>> Next(std::size_t) override {
    Batch out;
    if (std::exchange(done_, true)) co_return out;
    out.push_back(*frame_.row);
    COT_CO_TRY(co_await x_.Filter(&condition_, frame_.outer, &out));
    co_return out;
  }

 private:
  const Condition& condition_;
  Execution& x_;
  const Frame frame_;
  bool done_ = false;
};

class QueryCursor final : public Cursor {
 public:
  QueryCursor(const QueryScan& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), frame_(frame), inner_(OpenPlan(*plan.query, x, frame)) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    for (;;) {
      COT_CO_ASSIGN(Batch rows, co_await inner_->Next(want));
      if (rows.empty()) co_return rows;
      for (Row& row : rows) {
        Row wide = *frame_.row;
        std::move(row.begin(), row.begin() + plan_.places.count, wide.begin() + plan_.places.first);
        row = std::move(wide);
      }
      COT_CO_TRY(co_await x_.Filter(&plan_.condition, frame_.outer, &rows));
      if (!rows.empty()) co_return rows;
    }
  }

 private:
  const QueryScan& plan_;
  Execution& x_;
  const Frame frame_;
  const std::unique_ptr<Cursor> inner_;
};

class FilterCursor final : public Cursor {
 public:
  FilterCursor(const Filter& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), outer_(frame.outer), inner_(OpenPlan(*plan.inner, x, frame)) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    for (;;) {
      COT_CO_ASSIGN(Batch rows, co_await inner_->Next(want));
      if (rows.empty()) co_return rows;
      COT_CO_TRY(co_await x_.Filter(&plan_.condition, outer_, &rows, &prefetcher_));
      if (!rows.empty()) co_return rows;
    }
  }

 private:
  const Filter& plan_;
  Execution& x_;
  const Frame* const outer_;
  const std::unique_ptr<Cursor> inner_;
  ScanPrefetcher prefetcher_{x_};
};

/// Tests rows one by one, and only until it has as many as are wanted.
class LazyFilterCursor final : public Cursor {
 public:
  LazyFilterCursor(const Filter& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), outer_(frame.outer), inner_(OpenPlan(*plan.inner, x, frame)) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    Batch out;
    Row holds;
    while (out.empty()) {
      if (at_ == rows_.size()) {
        at_ = 0;
        rows_.clear();
        COT_CO_ASSIGN(rows_, co_await inner_->Next(kBatchRows.value()));
        if (rows_.empty()) break;
        if (x_.Count(rows_.size())) COT_CO_TRY(co_await x_.Rest());
      }
      for (; at_ < rows_.size() && out.size() < want; ++at_) {
        const Frame frame{.row = &rows_[at_], .outer = outer_};
        COT_CO_TRY(co_await x_.Compute(&plan_.condition, frame, &holds));
        if (!holds[0].is_null() && holds[0].boolean()) out.push_back(std::move(rows_[at_]));
      }
    }
    co_return out;
  }

 private:
  const Filter& plan_;
  Execution& x_;
  const Frame* const outer_;
  const std::unique_ptr<Cursor> inner_;
  Batch rows_;
  std::size_t at_ = 0;
};

class LevelCursor final : public Cursor {
 public:
  LevelCursor(const Level& plan, Execution& x, const Frame& frame)
      : base_(static_cast<std::size_t>(plan.width)),
        outer_(frame),
        inner_(OpenPlan(*plan.inner, x, Frame{.row = &base_, .outer = &outer_})) {}
  Task<SqlResult<Batch>> Next(std::size_t want) override { return inner_->Next(want); }

 private:
  const Row base_;
  const Frame outer_;
  const std::unique_ptr<Cursor> inner_;
};

class ProjectCursor final : public Cursor {
 public:
  ProjectCursor(const Project& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        outer_(frame.outer),
        inner_(OpenPlan(*plan.inner, x, frame)),
        memory_(x) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    memory_.GiveAll();
    if (at_ == rows_.size()) {
      at_ = 0;
      rows_.clear();
      COT_CO_ASSIGN(rows_, co_await inner_->Next(plan_.single_rows ? 1 : want));
      if (x_.Count(rows_.size())) COT_CO_TRY(co_await x_.Rest());
    }
    const std::size_t count = std::min(rows_.size() - at_, plan_.lazy ? want : rows_.size());
    Batch out;
    out.reserve(count);
    while (out.size() < count && (out.empty() || !x_.EndsBatch(memory_.bytes()))) {
      const Row row = std::move(rows_[at_++]);
      const Frame frame{.row = &row, .outer = outer_};
      Row& values = out.emplace_back();
      if (!x_.TryInTurn(plan_.targets, frame, &values)) {
        const ScanPrefetcher::Scope scope(prefetcher_, row,
                                          std::span(rows_).subspan(at_, count - out.size()));
        COT_CO_TRY(co_await x_.Compute(&plan_.targets, frame, &values));
      }
      if (x_.computed_bytes() > 0) COT_CO_TRY(memory_.Take(x_.computed_bytes()));
    }
    co_return out;
  }

 private:
  const Project& plan_;
  Execution& x_;
  const Frame* const outer_;
  const std::unique_ptr<Cursor> inner_;
  Memory memory_;  // of the last batch
  Batch rows_;
  std::size_t at_ = 0;
  ScanPrefetcher prefetcher_{x_};
};

class ExtendCursor final : public Cursor {
 public:
  ExtendCursor(const Extend& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        outer_(frame.outer),
        inner_(OpenPlan(*plan.inner, x, frame)),
        memory_(x) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    memory_.GiveAll();
    if (at_ == rows_.size()) {
      at_ = 0;
      rows_.clear();
      COT_CO_ASSIGN(rows_, co_await inner_->Next(plan_.single_rows ? 1 : want));
    }
    const std::size_t count = std::min(rows_.size() - at_, plan_.lazy ? want : rows_.size());
    Batch out;
    out.reserve(count);
    while (out.size() < count && (out.empty() || !x_.EndsBatch(memory_.bytes()))) {
      Row& row = out.emplace_back(std::move(rows_[at_++]));
      const Frame frame{.row = &row, .outer = outer_};
      if (!x_.TryInTurn(plan_.values, frame, &values_)) {
        const ScanPrefetcher::Scope scope(prefetcher_, row,
                                          std::span(rows_).subspan(at_, count - out.size()));
        COT_CO_TRY(co_await x_.Compute(&plan_.values, frame, &values_));
      }
      if (x_.computed_bytes() > 0) COT_CO_TRY(memory_.Take(values_));
      std::ranges::move(values_, row.begin() + plan_.first_place);
    }
    co_return out;
  }

 private:
  const Extend& plan_;
  Execution& x_;
  const Frame* const outer_;
  const std::unique_ptr<Cursor> inner_;
  Memory memory_;  // of the last batch
  Batch rows_;
  std::size_t at_ = 0;
  Row values_;
  ScanPrefetcher prefetcher_{x_};
};

/// Whether it matters when the value is computed.
bool MayUseSession(const ExprPtr& e) {
  return e->kind == Expr::Kind::kSession || e->kind == Expr::Kind::kSubquery ||
         std::ranges::any_of(e->arguments, MayUseSession);
}

class ValuesCursor final : public Cursor {
 public:
  ValuesCursor(const Values& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), frame_(frame) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    Batch out;
    std::size_t bytes = 0;
    for (; at_ < plan_.rows.size() && out.size() < kBatchRows.value() && !x_.EndsBatch(bytes);
         ++at_) {
      const std::vector<ExprPtr>& row = plan_.rows[at_];
      if (!out.empty() && out.size() >= want && std::ranges::any_of(row, MayUseSession)) break;
      if (!x_.TryInTurn(row, frame_, &out.emplace_back())) {
        COT_CO_TRY(co_await x_.Compute(&row, frame_, &out.back()));
      }
      bytes += x_.computed_bytes();
    }
    if (x_.Count(out.size())) COT_CO_TRY(co_await x_.Rest());
    co_return out;
  }

 private:
  const Values& plan_;
  Execution& x_;
  const Frame frame_;
  std::size_t at_ = 0;
};

class LimitCursor final : public Cursor {
 public:
  LimitCursor(const Limit& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), frame_(frame), inner_(OpenPlan(*plan.inner, x, frame)) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!begun_) COT_CO_TRY(co_await Begin());
    while (left_ > 0) {
      const std::size_t enough = std::min(left_, std::size_t{1} << 40) + skip_;
      const std::size_t some = std::min({want + skip_, enough, want + 4 * kBatchRows.value()});
      COT_CO_ASSIGN(Batch rows, co_await inner_->Next(some));
      if (rows.empty()) co_return rows;
      const std::size_t skipped = std::min(skip_, rows.size());
      skip_ -= skipped;
      rows.erase(rows.begin(), rows.begin() + static_cast<std::ptrdiff_t>(skipped));
      const std::size_t counted = std::min(left_, rows.size());
      left_ -= counted;
      if (left_ == 0 && !plan_.ties.empty()) last_ = rows[counted - 1];
      KeepTies(counted, &rows);
      if (!rows.empty()) co_return rows;
    }
    if (!last_) co_return Batch();
    // Rows that are read may be locked or have effects, so it reads little more than it gives.
    tie_rows_ = std::min((2 * tie_rows_) + 1, want);
    COT_CO_ASSIGN(Batch rows, co_await inner_->Next(tie_rows_));
    KeepTies(0, &rows);
    co_return rows;
  }

 private:
  /// Of the rows from `at` on, leaves those that tie with the last one that was counted.
  void KeepTies(std::size_t at, Batch* rows) {
    while (last_ && at < rows->size() && CompareRows(plan_.ties, *last_, (*rows)[at]) == 0) ++at;
    if (at < rows->size() || rows->empty()) last_.reset();
    rows->resize(at);
  }

  Task<SqlStatus> Begin() {
    begun_ = true;
    const std::vector<ExprPtr> both = {
        plan_.count != nullptr ? plan_.count : Expr::Constant(type_oid::kInt8, Datum()),
        plan_.offset != nullptr ? plan_.offset : Expr::Constant(type_oid::kInt8, Datum())};
    Row values;
    COT_CO_TRY(co_await x_.Compute(&both, frame_, &values));
    if (!values[0].is_null() && values[0].integer() < 0) {
      co_return Refuse("2201W", "LIMIT must not be negative");
    }
    if (!values[1].is_null() && values[1].integer() < 0) {
      co_return Refuse("2201X", "OFFSET must not be negative");
    }
    if (!values[0].is_null()) left_ = static_cast<std::size_t>(values[0].integer());
    if (!values[1].is_null()) skip_ = static_cast<std::size_t>(values[1].integer());
    co_return SqlStatus();
  }

  const Limit& plan_;
  Execution& x_;
  const Frame frame_;
  const std::unique_ptr<Cursor> inner_;
  bool begun_ = false;
  std::size_t left_ = ~std::size_t{0};
  std::size_t skip_ = 0;
  std::optional<Row> last_;   // of WITH TIES, while more rows may equal it
  std::size_t tie_rows_ = 0;  // that were last asked for
};

class TrimCursor final : public Cursor {
 public:
  TrimCursor(const Trim& plan, Execution& x, const Frame& frame)
      : columns_(plan.columns), inner_(OpenPlan(*plan.inner, x, frame)) {}
  Task<SqlResult<Batch>> Next(std::size_t want) override {
    COT_CO_ASSIGN(Batch rows, co_await inner_->Next(want));
    for (Row& row : rows) row.resize(columns_);
    co_return rows;
  }

 private:
  const std::size_t columns_;
  const std::unique_ptr<Cursor> inner_;
};

}  // namespace

std::unique_ptr<Cursor> OpenStep(const OneRow& plan, Execution& x, const Frame& frame) {
  return std::make_unique<OneRowCursor>(plan.condition, x, frame);
}
std::unique_ptr<Cursor> OpenStep(const QueryScan& plan, Execution& x, const Frame& frame) {
  return std::make_unique<QueryCursor>(plan, x, frame);
}
std::unique_ptr<Cursor> OpenStep(const Filter& plan, Execution& x, const Frame& frame) {
  if (plan.lazy) return std::make_unique<LazyFilterCursor>(plan, x, frame);
  return std::make_unique<FilterCursor>(plan, x, frame);
}
std::unique_ptr<Cursor> OpenStep(const Level& plan, Execution& x, const Frame& frame) {
  return std::make_unique<LevelCursor>(plan, x, frame);
}
std::unique_ptr<Cursor> OpenStep(const Project& plan, Execution& x, const Frame& frame) {
  return std::make_unique<ProjectCursor>(plan, x, frame);
}
std::unique_ptr<Cursor> OpenStep(const Extend& plan, Execution& x, const Frame& frame) {
  return std::make_unique<ExtendCursor>(plan, x, frame);
}
std::unique_ptr<Cursor> OpenStep(const Values& plan, Execution& x, const Frame& frame) {
  return std::make_unique<ValuesCursor>(plan, x, frame);
}
std::unique_ptr<Cursor> OpenStep(const Limit& plan, Execution& x, const Frame& frame) {
  return std::make_unique<LimitCursor>(plan, x, frame);
}
std::unique_ptr<Cursor> OpenStep(const Trim& plan, Execution& x, const Frame& frame) {
  return std::make_unique<TrimCursor>(plan, x, frame);
}

}  // namespace coterie::sql
