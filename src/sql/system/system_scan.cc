// Scans of system tables, and of a sequence as a table of one row.
#include <algorithm>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/plan/nodes.h"
#include "sql/plan/planner.h"
#include "sql/run/execution.h"
#include "sql/run/scan/transition_table.h"
#include "sql/state/work.h"
#include "sql/system/sequence_functions.h"
#include "sql/system/system_prepared.h"
#include "sql/system/system_scan.h"
#include "sql/system/system_tables.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

class SystemCursor final : public Cursor {
 public:
  SystemCursor(const SystemScan& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), frame_(frame) {}

  Task<SqlResult<Batch>> Next(std::size_t) override {
    if (rows_ == nullptr) {
      COT_CO_TRY(co_await Load());
      FindEquality();
    }
    while (at_ < rows_->size()) {
      Batch out;
      const std::size_t begin = at_;
      for (; at_ < rows_->size() && out.size() < kBatchRows.value(); ++at_) {
        const Row& own = (*rows_)[at_];
        if (!MayMatch(own)) continue;
        std::ranges::copy(own, out.emplace_back(*frame_.row).begin() + plan_.places.first);
      }
      x_.Spend(at_ - begin);
      COT_CO_TRY(co_await x_.Filter(&plan_.condition, frame_.outer, &out));
      if (!out.empty()) co_return out;
    }
    co_return Batch();
  }

 private:
  Task<SqlStatus> Load() {
    const Table* const table = plan_.table.get();
    // set_config changes pg_settings, and nextval the sequences, within a statement.
    const bool of_sequences = table->stored.has_sequence() || table->name() == "pg_sequences";
    if (!of_sequences && table->name() != "pg_settings" && table->name() != "pg_prepared_xacts") {
      if (x_.system_rows == nullptr) x_.system_rows = std::make_shared<SystemRowCache>();
      cache_ = x_.system_rows;
      COT_CO_TRY(co_await cache_->Load(table, &x_));
      COT_CO_ASSIGN(const bool keyed, co_await LoadByKey());
      rows_ = keyed ? &own_rows_ : &cache_->All(*table, x_);
      co_return SqlStatus();
    }
    if (of_sequences || table->name() == "pg_prepared_xacts") {
      const auto read = table->stored.has_sequence() ? SequenceStateRow
                        : of_sequences               ? SequenceRows
                                                     : PreparedRows;
      COT_CO_ASSIGN(own_rows_, co_await read(table, &x_));
    } else {
      own_rows_ = SystemRows(*table, x_);
    }
    rows_ = &own_rows_;
    co_return SqlStatus();
  }

  /// Whether the condition is on a key, so that own_rows_ has the rows that may pass.
  Task<SqlResult<bool>> LoadByKey() {
    const std::vector<ExprPtr> conjuncts = Conjuncts(plan_.condition);
    const std::optional<SystemKeyCondition> found =
        FindSystemKeyCondition(*plan_.table, plan_.places.first, conjuncts);
    if (!found) co_return false;
    const std::vector<ExprPtr> wanted(1, found->value);
    Row values;
    const SqlStatus computed = co_await x_.Compute(&wanted, frame_, &values);
    // The condition raises the error itself, unless an earlier one guards it.
    if (!computed) co_return false;
    if (found->any && !values[0].is_null()) values = Row(values[0].array().elements);
    // 0 stands for no relation, and many rows have it.
    const bool is_name = found->key.kind == SystemKey::Kind::kName;
    const auto is_zero = [](const Datum& one) { return !one.is_null() && one.integer() == 0; };
    if (!is_name && std::ranges::any_of(values, is_zero)) co_return false;
    own_rows_ = cache_->WithKey(*plan_.table, found->key, values, x_);
    x_.Spend(own_rows_.size());
    co_return true;
  }

  /// Finds `column = outer column` in the condition, which rejects most rows without copying them.
  void FindEquality() {
    for (const ExprPtr& one : Conjuncts(plan_.condition)) {
      if (one->kind != Expr::Kind::kCompare || one->comparison != Comparison::kEqual) continue;
      for (const std::size_t side : {0, 1}) {
        const Expr& own = *one->arguments[side];
        const Expr& other = *one->arguments[1 - side];
        if (own.kind != Expr::Kind::kSlot || other.kind != Expr::Kind::kSlot) continue;
        const int column = own.place.slot - plan_.places.first;
        if (own.place.depth != 0 || other.place.depth == 0) continue;
        if (column < 0 || column >= plan_.places.count) continue;
        column_ = column;
        compared_ = one->compared;
        wanted_ = Evaluate(other, frame_, x_);
        return;
      }
    }
  }

  bool MayMatch(const Row& row) const {
    if (column_ < 0) return true;
    const Datum& value = row[static_cast<std::size_t>(column_)];
    return !value.is_null() && !wanted_.is_null() && Compare(compared_, value, wanted_) == 0;
  }

  const SystemScan& plan_;
  Execution& x_;
  const Frame frame_;
  std::shared_ptr<SystemRowCache> cache_;
  const Batch* rows_ = nullptr;
  Batch own_rows_;
  std::size_t at_ = 0;
  int column_ = -1;  // of the equality; -1: there is none
  Oid compared_ = 0;
  Datum wanted_;
};

}  // namespace

std::unique_ptr<Cursor> OpenSystemScan(const SystemScan& plan, Execution& x, const Frame& frame) {
  if (IsTransitionTable(*plan.table)) return OpenTransitionTable(plan, x, frame);
  return std::make_unique<SystemCursor>(plan, x, frame);
}

}  // namespace coterie::sql
