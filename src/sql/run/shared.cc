// WITH: queries that are run once, however many refer to them.
#include <algorithm>
#include <optional>
#include <unordered_set>
#include <utility>

#include "sql/plan/nodes.h"
#include "sql/run/execution.h"
#include "sql/run/open_plan.h"
#include "sql/run/spill/row_store.h"
#include "sql/run/step_cursors.h"
#include "sql/run/write/after_events.h"
#include "sql/state/work.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// The rows of one such query, as far as anybody has wanted them.
class SharedRows {
 public:
  SharedRows(const SharedQuery& query, Execution& x, const Frame& frame)
      : query_(query),
        x_(x),
        frame_(frame),
        cursor_(OpenPlan(*query.query, x, frame)),
        memory_(x),
        rows_(x) {}

  /// Until there are `count` rows or no more come.
  Task<SqlStatus> Fill(std::size_t count) {
    while (rows_.size() < count && cursor_ != nullptr) {
      COT_CO_ASSIGN(Batch rows,
                    co_await cursor_->Next(std::min(count - rows_.size(), kBatchRows.value())));
      if (x_.Count(rows.size() + 1)) COT_CO_TRY(co_await x_.Rest());
      if (rows.empty()) {
        NextStep();
        continue;
      }
      for (Row& row : rows) {
        COT_CO_ASSIGN(const bool fresh, IsFresh(row));
        if (fresh) COT_CO_TRY(rows_.Add(std::move(row)));
      }
      COT_CO_TRY(co_await rows_.Write());
    }
    co_return SqlStatus();
  }

  RowStore& rows() { return rows_; }
  std::size_t step_begin() const { return step_begin_; }
  std::size_t step_end() const { return step_end_; }

 private:
  /// What came of one step of a recursive query is what the next one works on.
  void NextStep() {
    cursor_.reset();
    step_begin_ = std::exchange(step_end_, rows_.size());
    if (query_.step != nullptr && step_begin_ < step_end_) {
      x_.subqueries.Invalidate();
      cursor_ = OpenPlan(*query_.step, x_, frame_);
    }
  }

  SqlResult<bool> IsFresh(const Row& row) {
    if (!query_.unique) return true;
    std::string key;
    for (std::size_t i = 0; i < query_.types.size(); ++i) {
      AppendKey(query_.types[i], row[i], false, key);
    }
    const auto [at, fresh] = seen_.insert(std::move(key));
    if (fresh) COT_TRY(memory_.Take(at->size() + 48));
    return fresh;
  }

  const SharedQuery& query_;
  Execution& x_;
  const Frame frame_;
  std::unique_ptr<Cursor> cursor_;
  Memory memory_;
  RowStore rows_;
  std::unordered_set<std::string> seen_;
  std::size_t step_begin_ = 0;
  std::size_t step_end_ = 0;
};

/// Up to `want` rows from `*at` on, and before `all`.
Task<SqlResult<Batch>> ReadSharedRows(Execution* x, RowStore* rows, std::size_t* at,
                                      std::size_t all, std::size_t want) {
  const std::size_t end = std::min(all, *at + std::min(want, kBatchRows.value()));
  Batch out;
  out.reserve(end - *at);
  for (std::size_t bytes = 0; *at < end && !x->EndsBatch(bytes); ++*at) {
    const Row* row = rows->Find(*at);
    if (row == nullptr) {
      COT_CO_ASSIGN(row, co_await rows->Load(*at));
      for (const Datum& value : *row) bytes += BytesOf(value);
    }
    out.push_back(*row);
  }
  co_return out;
}

class WithCursor final : public Cursor {
 public:
  WithCursor(const With& plan, Execution& x, const Frame& frame) : plan_(plan), x_(x) {
    x.subqueries.Invalidate();  // its queries may look at `frame`
    if (std::ranges::any_of(plan.queries, [](const auto& query) { return query->eager; })) {
      x.snapshot.NoteSeveralWriters();
      events_.emplace(x).Collect();
    }
    for (const auto& query : plan.queries) {
      shared_.push_back(std::make_unique<SharedRows>(*query, x, frame));
      before_.push_back(std::exchange(x.shared[query.get()], shared_.back().get()));
    }
    inner_ = OpenPlan(*plan.inner, x, frame);
  }
  ~WithCursor() override {
    inner_.reset();
    x_.subqueries.Invalidate();
    for (std::size_t i = shared_.size(); i-- > 0;) {
      x_.shared[plan_.queries[i].get()] = before_[i];
      shared_[i].reset();
    }
  }

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!events_) co_return co_await inner_->Next(want);
    if (!result_) COT_CO_TRY(co_await RunAll());
    co_return co_await ReadSharedRows(&x_, &*result_, &at_, result_->size(), want);
  }

 private:
  /// All writes are done before the first row is returned. As in PostgreSQL, the main query runs
  /// first, and then what is left of the others, from the last one on.
  Task<SqlStatus> RunAll() {
    result_.emplace(x_);
    for (;;) {
      COT_CO_ASSIGN(Batch rows, co_await inner_->Next(kBatchRows.value()));
      if (rows.empty()) break;
      for (Row& row : rows) COT_CO_TRY(result_->Add(std::move(row)));
      COT_CO_TRY(co_await result_->Write());
    }
    for (std::size_t i = shared_.size(); i-- > 0;) {
      if (plan_.queries[i]->eager) COT_CO_TRY(co_await shared_[i]->Fill(~std::size_t{0}));
    }
    co_return co_await events_->Fire();
  }

  const With& plan_;
  Execution& x_;
  std::optional<AfterEvents> events_;  // if some of its queries write
  std::vector<std::unique_ptr<SharedRows>> shared_;
  std::vector<void*> before_;  // what an execution around this one has under the same names
  std::unique_ptr<Cursor> inner_;
  std::optional<RowStore> result_;
  std::size_t at_ = 0;
};

class SharedCursor final : public Cursor {
 public:
  SharedCursor(const SharedScan& plan, Execution& x)
      : x_(x), rows_(*static_cast<SharedRows*>(x.shared[plan.query])), step_(plan.step) {
    if (step_) at_ = rows_.step_begin();
  }

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!step_) COT_CO_TRY(co_await rows_.Fill(at_ + std::min(want, kBatchRows.value())));
    const std::size_t all = step_ ? rows_.step_end() : rows_.rows().size();
    co_return co_await ReadSharedRows(&x_, &rows_.rows(), &at_, all, want);
  }

 private:
  Execution& x_;
  SharedRows& rows_;
  const bool step_;
  std::size_t at_ = 0;
};

}  // namespace

std::unique_ptr<Cursor> OpenStep(const With& plan, Execution& x, const Frame& frame) {
  return std::make_unique<WithCursor>(plan, x, frame);
}
std::unique_ptr<Cursor> OpenStep(const SharedScan& plan, Execution& x, const Frame&) {
  return std::make_unique<SharedCursor>(plan, x);
}

}  // namespace coterie::sql
