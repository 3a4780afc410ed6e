#include <algorithm>
#include <iterator>
#include <optional>
#include <unordered_map>
#include <utility>

#include "sql/plan/nodes.h"
#include "sql/run/execution.h"
#include "sql/run/input_demand.h"
#include "sql/run/open_plan.h"
#include "sql/run/row_order.h"
#include "sql/run/spill/sorter.h"
#include "sql/run/step_cursors.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Decides which rows a set operation gives, by counting the rows of each key. DISTINCT is a UNION
/// with one input. Once memory is short, rows with new keys are deferred: they are sorted by key to
/// be counted, and those that stay are sorted back into the order in which they came.
class RowMatcher {
 public:
  RowMatcher(Execution& x, SetOperationKind kind, bool all, std::vector<SortKey> keys)
      : x_(x), kind_(kind), all_(all), keys_(std::move(keys)), memory_(x), file_(x) {}

  /// Of the right side of INTERSECT or EXCEPT, which comes first.
  Task<SqlStatus> AddRight(Batch rows) {
    for (const Row& row : rows) {
      std::string key = KeyOf(row);
      const auto known = tallies_.find(key);
      if (known != tallies_.end()) {
        ++known->second.right;
      } else if (!IsFull()) {
        COT_CO_TRY(Remember(std::move(key), {.right = 1}));
      } else {
        defers_right_ = true;
        COT_CO_TRY(deferred_->Add({Datum(std::move(key))}));
      }
    }
    co_return co_await Write(rows.size());
  }

  /// Those of the rows that are known to stay.
  Task<SqlResult<Batch>> Filter(Batch rows) {
    Batch out;
    for (Row& row : rows) {
      COT_CO_ASSIGN(const bool stays, StaysNow(&row));
      if (stays) out.push_back(std::move(row));
    }
    COT_CO_TRY(co_await Write(rows.size()));
    co_return out;
  }

  /// The deferred rows that stay, after all others.
  Task<SqlResult<Batch>> Rest(std::size_t want) {
    if (deferred_) COT_CO_TRY(co_await MatchDeferred());
    if (!staying_) co_return Batch();
    COT_CO_ASSIGN(Batch rows, co_await staying_->Next(want));
    for (Row& row : rows) row.erase(row.begin(), row.begin() + 2);
    co_return rows;
  }

 private:
  struct Tally {
    std::size_t right = 0;
    bool given = false;
  };
  static constexpr std::size_t kTallyBytes = 80;

  std::string KeyOf(const Row& row) const {
    std::string key;
    for (const SortKey& part : keys_)
      AppendKey(part.type, row[static_cast<std::size_t>(part.column)], false, key);
    return key;
  }

  bool IsFull() {
    if (!deferred_ && file_.IsDueOrPressed(memory_.bytes()))
      deferred_.emplace(x_, std::vector<SortKey>{{.column = 0, .type = type_oid::kBytea}});
    return deferred_.has_value();
  }

  SqlStatus Remember(std::string key, Tally tally) {
    COT_TRY(memory_.Take(key.size() + kTallyBytes));
    tallies_.emplace(std::move(key), tally);
    return {};
  }

  Task<SqlStatus> Write(std::size_t rows) {
    if (x_.Count(rows)) COT_CO_TRY(co_await x_.Rest());
    if (deferred_) COT_CO_TRY(co_await deferred_->Write());
    co_return SqlStatus();
  }

  /// [PG15 §7.4]: with ALL, a row that is m times on the left and n times on the right comes
  /// min(m, n) times out of INTERSECT, and max(m - n, 0) times out of EXCEPT.
  bool Stays(Tally* tally) const {
    if (kind_ != SetOperationKind::kUnion) {
      const bool there = tally->right > 0;
      if (there && all_) --tally->right;
      if (there != (kind_ == SetOperationKind::kIntersect)) return false;
      if (all_) return true;
    }
    return !std::exchange(tally->given, true);
  }

  SqlResult<bool> StaysNow(Row* row) {
    std::string key = KeyOf(*row);
    if (const auto known = tallies_.find(key); known != tallies_.end())
      return Stays(&known->second);
    if (!defers_right_) {
      Tally tally;
      const bool stays = Stays(&tally);
      if (!tally.given) return stays;
      if (!IsFull()) {
        COT_TRY(Remember(std::move(key), tally));
        return stays;
      }
    }
    Row deferred;
    deferred.reserve(2 + row->size());
    deferred.emplace_back(std::move(key));
    deferred.emplace_back(++sequence_);
    std::ranges::move(*row, std::back_inserter(deferred));
    COT_TRY(deferred_->Add(std::move(deferred)));
    return false;
  }

  Task<SqlStatus> MatchDeferred() {
    tallies_.clear();
    memory_.GiveAll();
    staying_.emplace(x_, std::vector<SortKey>{{.column = 1, .type = type_oid::kInt8}});
    Datum key;
    for (Tally tally;;) {
      COT_CO_ASSIGN(Batch rows, co_await deferred_->Next(kBatchRows.value()));
      if (rows.empty()) break;
      for (Row& row : rows) {
        if (key.is_null() || key.text() != row[0].text()) tally = {};
        key = std::exchange(row[0], {});
        if (row.size() == 1) {
          ++tally.right;
        } else if (Stays(&tally)) {
          COT_CO_TRY(staying_->Add(std::move(row)));
        }
      }
      COT_CO_TRY(co_await staying_->Write());
    }
    deferred_.reset();
    co_return SqlStatus();
  }

  Execution& x_;
  const SetOperationKind kind_;
  const bool all_;
  const std::vector<SortKey> keys_;
  Memory memory_;
  SpillFile file_;  // only says when memory is short
  std::unordered_map<std::string, Tally> tallies_;
  std::optional<Sorter> deferred_;  // a key; of the left side also a sequence number and the row
  std::optional<Sorter> staying_;
  std::int64_t sequence_ = 0;
  bool defers_right_ = false;
};

std::vector<SortKey> KeysOfColumns(const std::vector<Oid>& types) {
  std::vector<SortKey> keys;
  keys.reserve(types.size());
  for (const Oid type : types) keys.push_back({static_cast<int>(keys.size()), type});
  return keys;
}

class SetCursor final : public Cursor {
 public:
  SetCursor(const SetOperation& plan, Execution& x, const Frame& frame)
      : x_(x),
        left_(OpenPlan(*plan.left, x, frame)),
        right_(OpenPlan(*plan.right, x, frame)),
        appends_(plan.kind == SetOperationKind::kUnion) {
    if (!appends_ || !plan.all) matcher_.emplace(x, plan.kind, plan.all, KeysOfColumns(plan.types));
  }
  SetCursor(const Distinct& plan, Execution& x, const Frame& frame)
      : x_(x), left_(OpenPlan(*plan.inner, x, frame)), appends_(true) {
    matcher_.emplace(x, SetOperationKind::kUnion, false, plan.keys);
  }

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    while (!appends_ && second_ != nullptr) {
      COT_CO_ASSIGN(Batch rows, co_await second_->Next(kBatchRows.value()));
      if (rows.empty()) second_ = nullptr;
      COT_CO_TRY(co_await matcher_->AddRight(std::move(rows)));
    }
    while (first_ != nullptr) {
      COT_CO_ASSIGN(Batch rows, co_await first_->Next(want));
      if (rows.empty()) {
        first_ = std::exchange(second_, nullptr);
      } else if (matcher_) {
        COT_CO_ASSIGN(rows, co_await matcher_->Filter(std::move(rows)));
      } else if (x_.Count(rows.size())) {
        COT_CO_TRY(co_await x_.Rest());
      }
      if (!rows.empty()) co_return rows;
    }
    if (!matcher_) co_return Batch();
    co_return co_await matcher_->Rest(want);
  }

 private:
  Execution& x_;
  const std::unique_ptr<Cursor> left_;
  const std::unique_ptr<Cursor> right_;  // null: DISTINCT
  Cursor* first_ = left_.get();          // of those that have not ended
  Cursor* second_ = right_.get();
  const bool appends_;                 // the rows of right_ follow those of left_
  std::optional<RowMatcher> matcher_;  // empty: UNION ALL
};

/// Gives the first of each run of equal rows.
class SortedDistinctCursor final : public Cursor {
 public:
  SortedDistinctCursor(const Distinct& plan, Execution& x, const Frame& frame)
      : keys_(plan.keys), x_(x), inner_(OpenPlan(*plan.inner, x, frame)) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    Batch out;
    while (out.empty()) {
      COT_CO_ASSIGN(Batch rows, co_await inner_->Next(demand_.For(want)));
      if (rows.empty()) co_return rows;
      if (x_.Count(rows.size())) COT_CO_TRY(co_await x_.Rest());
      const Row* before = last_ ? &*last_ : nullptr;
      for (Row& row : rows) {
        if (before == nullptr || CompareRows(keys_, *before, row) != 0)
          before = &out.emplace_back(std::move(row));
      }
      demand_.Note(rows.size(), out.size());
    }
    last_ = out.back();
    co_return out;
  }

 private:
  const std::vector<SortKey>& keys_;
  Execution& x_;
  const std::unique_ptr<Cursor> inner_;
  InputDemand demand_;
  std::optional<Row> last_;  // that was given
};

}  // namespace

std::unique_ptr<Cursor> OpenStep(const Distinct& plan, Execution& x, const Frame& frame) {
  if (plan.sorted) return std::make_unique<SortedDistinctCursor>(plan, x, frame);
  return std::make_unique<SetCursor>(plan, x, frame);
}
std::unique_ptr<Cursor> OpenStep(const SetOperation& plan, Execution& x, const Frame& frame) {
  return std::make_unique<SetCursor>(plan, x, frame);
}

}  // namespace coterie::sql
