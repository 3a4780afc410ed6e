#include <algorithm>
#include <utility>

#include "sql/plan/nodes.h"
#include "sql/run/execution.h"
#include "sql/run/sort_prefix.h"
#include "sql/run/sorter.h"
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

class SortCursor final : public Cursor {
 public:
  SortCursor(const Sort& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        frame_(frame),
        inner_(plan.inner->Open(x, frame)),
        sorter_(x, plan.keys) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!std::exchange(begun_, true)) COT_CO_TRY(co_await Gather());
    co_return co_await sorter_.Next(want);
  }

 private:
  Task<SqlStatus> Gather() {
    COT_CO_TRY(co_await FindMost());
    for (;;) {
      COT_CO_ASSIGN(Batch rows, co_await inner_->Next(kBatchRows.value()));
      if (rows.empty()) co_return SqlStatus();
      for (Row& row : rows) COT_CO_TRY(sorter_.Add(std::move(row)));
      COT_CO_TRY(co_await sorter_.Write());
    }
  }

  /// Tells the sorter if only a few rows are wanted.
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
    sorter_.KeepFirst(static_cast<std::size_t>(std::max<std::int64_t>(most, 1)));
    co_return SqlStatus();
  }

  const Sort& plan_;
  Execution& x_;
  const Frame frame_;
  const std::unique_ptr<Cursor> inner_;
  Sorter sorter_;
  bool begun_ = false;
};

}  // namespace

std::unique_ptr<Cursor> Sort::OpenCursor(Execution& x, const Frame& frame) const {
  return std::make_unique<SortCursor>(*this, x, frame);
}

}  // namespace coterie::sql
