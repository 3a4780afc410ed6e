#include <algorithm>
#include <memory>
#include <numeric>
#include <optional>
#include <utility>
#include <vector>

#include "sql/plan/costs.h"
#include "sql/plan/nodes.h"
#include "sql/plan/startup_cost.h"
#include "sql/run/execution.h"
#include "sql/run/input_demand.h"
#include "sql/run/join/hash_probe.h"
#include "sql/run/join/runtime_filter.h"
#include "sql/run/open_plan.h"
#include "sql/run/spill/sorter.h"
#include "sql/run/spill/spill_file.h"
#include "sql/run/step_cursors.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// If the right side does not fit in memory, both sides go to disk, partitioned by their keys, and
/// the partitions are joined one after the other. A spilled row has its key behind it. To keep the
/// order, a left row has its number before that, by which the joined rows are sorted.
class HashCursor final : public Cursor {
 public:
  HashCursor(const HashJoin& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        frame_(frame),
        left_keys_(x, plan.left_keys, plan.key_types),
        right_keys_(x, plan.right_keys, plan.key_types),
        probe_(plan, x, frame, left_keys_),
        filter_(plan, x),
        file_(x) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!std::exchange(begun_, true)) COT_CO_TRY(co_await Begin());
    if (!ordered_) co_return co_await JoinSome(want);
    COT_CO_ASSIGN(Batch rows, co_await ordered_->Next(want));
    for (Row& row : rows) row.pop_back();
    co_return rows;
  }

 private:
  struct Sides {
    SpillFile::Run left;
    SpillFile::Run right;
  };

  /// If one side is empty, the other may not be needed, so it begins with the cheaper look.
  [[nodiscard]] bool ReadsLeftFirst() const {
    if (GivesUnmatchedRight(plan_.kind)) return false;
    if (GivesUnmatchedLeft(plan_.kind)) return true;
    // The look is a request of its own, and a selective condition may make it a long one.
    const Plan& left = *plan_.left;
    const double first_row = left.estimated_cost / std::max(left.estimated_rows, 1.0);
    return std::max(StartupCost(left), first_row) + 2 * cost::kRequest <
           plan_.right->estimated_cost;
  }

  Task<SqlStatus> Begin() {
    if (ReadsLeftFirst()) {
      COT_CO_ASSIGN(first_left_, co_await ReadLeft(1));
      if (first_left_.empty()) co_return SqlStatus();
    }
    COT_CO_TRY(co_await Build());
    filter_.Publish();
    if (partitions_.empty()) co_return SqlStatus();
    COT_CO_TRY(co_await SpillLeft());
    COT_CO_TRY(co_await LoadPartition());
    if (plan_.keeps_order) COT_CO_TRY(co_await JoinAllInOrder());
    co_return SqlStatus();
  }

  Task<SqlResult<Batch>> ReadLeft(std::size_t want) {
    if (!first_left_.empty() || left_ended_) co_return std::exchange(first_left_, {});
    if (left_ == nullptr) left_ = OpenPlan(*plan_.left, x_, frame_);
    COT_CO_ASSIGN(Batch rows, co_await left_->Next(want));
    left_ended_ = rows.empty();
    if (left_ended_) left_.reset();  // its memory is free for the steps above
    co_return rows;
  }

  Task<SqlStatus> Build() {
    const std::unique_ptr<Cursor> right = OpenPlan(*plan_.right, x_, frame_);
    // Whether the right side has any row is then all that counts.
    const bool needs_one = plan_.right_keys.empty() && plan_.condition.empty() &&
                           (plan_.kind == JoinKind::kSemi || plan_.kind == JoinKind::kAnti);
    while (!needs_one || probe_.table().empty()) {
      COT_CO_ASSIGN(Batch rows, co_await right->Next(needs_one ? 1 : kBatchRows.value()));
      if (rows.empty()) break;
      for (std::size_t at = 0; at < rows.size(); ++at) {
        if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
        right_keys_.PrefetchAfter(rows, at, probe_.table());
        Row& row = rows[at];
        const Frame frame{.row = &row, .outer = frame_.outer};
        if (!right_keys_.TryEncode(frame)) COT_CO_TRY(co_await right_keys_.Encode(frame));
        const JoinTable::Key key = right_keys_.key();
        if (!key && !GivesUnmatchedRight(plan_.kind)) continue;
        if (key) filter_.Add(right_keys_.ValuesOf(row));
        if (partitions_.empty()) {
          COT_CO_TRY(probe_.Keep(row, probe_.places(), key));
        } else {
          SpillRight(row, key);
        }
      }
      // Without keys all rows would be in one partition.
      if (partitions_.empty() && !plan_.right_keys.empty() && file_.IsDueOrPressed(probe_.bytes()))
        COT_CO_TRY(co_await SpillKept());
      COT_CO_TRY(co_await file_.Write());
    }
    co_return SqlStatus();
  }

  Task<SqlResult<Batch>> JoinSome(std::size_t want) {
    Batch out;
    while (out.empty()) {
      if (probe_.is_idle()) COT_CO_TRY(co_await Refill(want));
      if (!probe_.is_idle()) {
        COT_CO_TRY(co_await probe_.Join(want, &out));
        continue;
      }
      COT_CO_TRY(co_await probe_.AddUnmatched(want, &out));
      if (!out.empty() || partitions_.size() <= 1) break;
      partitions_.pop_back();
      COT_CO_TRY(co_await LoadPartition());
    }
    demand_.Note(0, out.size());
    co_return out;
  }

  /// Gives the probe the next left rows, if there are any that count.
  Task<SqlStatus> Refill(std::size_t want) {
    probe_.Give({}, false);  // the storage of its rows serves the next ones
    // The file frees its space once all its blocks have been read.
    if (!partitions_.empty()) {
      COT_CO_ASSIGN(Batch spilled, co_await file_.Read(&partitions_.back().left));
      probe_.Give(std::move(spilled), true);
      co_return SqlStatus();
    }
    if (!probe_.needs_left()) co_return SqlStatus();
    // The first row of this kind comes only after all left rows.
    const bool reads_all = plan_.kind == JoinKind::kRightAnti;
    COT_CO_ASSIGN(Batch rows,
                  co_await ReadLeft(reads_all ? kBatchRows.value() : demand_.For(want)));
    demand_.Note(rows.size(), 0);
    probe_.Give(std::move(rows), false);
    co_return SqlStatus();
  }

  /// Rows without a key match none, so they may be anywhere, and are spread evenly.
  Sides& PartitionOf(JoinTable::Key key) {
    return partitions_[key ? SpillFile::PartitionOf(*key, 0) : ++keyless_ % partitions_.size()];
  }

  /// Spills the kept values of a wide row.
  void SpillRight(Row& row, JoinTable::Key key) {
    narrow_.clear();
    for (const int place : probe_.places())
      narrow_.push_back(std::move(row[static_cast<std::size_t>(place)]));
    JoinKeyEncoder::AppendTo(narrow_, key);
    file_.Add(narrow_, &PartitionOf(key).right);
  }

  Task<SqlStatus> SpillKept() {
    partitions_.resize(SpillFile::kPartitions);
    const JoinTable& table = probe_.table();
    Row row(frame_.row->size());
    for (JoinTable::RowId id = table.First(); id != JoinTable::kNone; id = table.After(id)) {
      if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
      table.Load(id, probe_.places(), row);
      SpillRight(row, table.KeyOf(id));
      COT_CO_TRY(co_await file_.Write());
    }
    probe_.Clear();
    co_return SqlStatus();
  }

  Task<SqlStatus> SpillLeft() {
    for (std::int64_t number = 0;;) {
      COT_CO_ASSIGN(Batch rows, co_await ReadLeft(kBatchRows.value()));
      if (rows.empty()) co_return SqlStatus();
      for (Row& row : rows) {
        if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
        const Frame frame{.row = &row, .outer = frame_.outer};
        if (!left_keys_.TryEncode(frame)) COT_CO_TRY(co_await left_keys_.Encode(frame));
        const JoinTable::Key key = left_keys_.key();
        Sides& sides = PartitionOf(key);
        if ((!key || sides.right.empty()) && !GivesUnmatchedLeft(plan_.kind)) continue;
        row.reserve(row.size() + 2);
        if (plan_.keeps_order) row.emplace_back(number++);
        JoinKeyEncoder::AppendTo(row, key);
        file_.Add(row, &sides.left);
        COT_CO_TRY(co_await file_.Write());
      }
    }
  }

  /// Keeps the right side of the last partition.
  Task<SqlStatus> LoadPartition() {
    probe_.Clear();
    std::vector<int> places(probe_.places().size());
    std::iota(places.begin(), places.end(), 0);
    while (!partitions_.back().right.empty()) {
      COT_CO_ASSIGN(Batch rows, co_await file_.Read(&partitions_.back().right));
      for (Row& row : rows) {
        right_keys_.TakeFrom(row);
        COT_CO_TRY(probe_.Keep(row, places, right_keys_.key()));
      }
    }
    co_return SqlStatus();
  }

  Task<SqlStatus> JoinAllInOrder() {
    const SortKey number{.column = static_cast<int>(frame_.row->size()), .type = type_oid::kInt8};
    ordered_.emplace(x_, std::vector<SortKey>{number});
    for (;;) {
      COT_CO_ASSIGN(Batch rows, co_await JoinSome(kBatchRows.value()));
      if (rows.empty()) break;
      for (Row& row : rows) COT_CO_TRY(ordered_->Add(std::move(row)));
      COT_CO_TRY(co_await ordered_->Write());
    }
    probe_.Clear();
    co_return SqlStatus();
  }

  const HashJoin& plan_;
  Execution& x_;
  const Frame frame_;
  JoinKeyEncoder left_keys_;
  JoinKeyEncoder right_keys_;
  HashProbe probe_;
  RuntimeFilter filter_;
  bool begun_ = false;

  std::unique_ptr<Cursor> left_;  // null: not opened yet, or ended
  bool left_ended_ = false;
  Batch first_left_;  // read before the right side
  InputDemand demand_;

  SpillFile file_;
  std::vector<Sides> partitions_;  // the last one is being joined; none: nothing has spilled
  std::size_t keyless_ = 0;
  Row narrow_;
  std::optional<Sorter> ordered_;  // all joined rows, if they have spilled and keep their order
};

}  // namespace

std::unique_ptr<Cursor> OpenStep(const HashJoin& plan, Execution& execution, const Frame& frame) {
  return std::make_unique<HashCursor>(plan, execution, frame);
}

}  // namespace coterie::sql
