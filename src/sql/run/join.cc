#include <algorithm>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "sql/plan/nodes.h"
#include "sql/run/execution.h"
#include "sql/run/join_table.h"
#include "sql/run/key_spans.h"
#include "sql/run/large_rows.h"
#include "sql/run/locking.h"
#include "sql/run/spill_file.h"
#include "sql/state/work.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

class LoopCursor final : public Cursor {
 public:
  LoopCursor(const LoopJoin& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), outer_(frame.outer), left_(plan.left->Open(x, frame)) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    Batch out;
    // The right side stops charging for its rows when it ends, so few are gathered across ends.
    for (std::size_t bytes = 0; out.size() < want && bytes < kBatchBytes.value();) {
      if (right_ == nullptr) {
        if (at_ == rows_.size()) {
          at_ = 0;
          COT_CO_ASSIGN(rows_, co_await left_->Next(want));
          if (rows_.empty()) break;
        }
        if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
        matched_ = false;
        right_ = plan_.right->Open(x_, Frame{.row = &rows_[at_], .outer = outer_});
      }
      COT_CO_ASSIGN(Batch found, co_await right_->Next(want - out.size()));
      if (found.empty()) {
        right_.reset();
        if (plan_.outer && !matched_) out.push_back(std::move(rows_[at_]));
        ++at_;
        continue;
      }
      COT_CO_TRY(co_await x_.Filter(&plan_.condition, outer_, &found));
      matched_ = matched_ || !found.empty();
      for (const Row& row : found) {
        for (const Datum& value : row) {
          if (value.sharers() == 1) bytes += BytesOf(value);
        }
      }
      std::ranges::move(found, std::back_inserter(out));
    }
    co_return out;
  }

 private:
  const LoopJoin& plan_;
  Execution& x_;
  const Frame* const outer_;
  const std::unique_ptr<Cursor> left_;
  Batch rows_;
  std::size_t at_ = 0;
  std::unique_ptr<Cursor> right_;
  bool matched_ = false;
};

/// Each row of the left side finds one of a table at most, by its primary key: those of many rows
/// are asked for together.
class LookupCursor final : public Cursor {
 public:
  /// Null: the plan is no such.
  static const TableScan* ScanOf(const LoopJoin& plan) {
    const auto* const scan = dynamic_cast<const TableScan*>(plan.right.get());
    const auto is_at_hand = [](const ExprPtr& e) {
      return e->kind == Expr::Kind::kSlot || e->kind == Expr::Kind::kConstant ||
             e->kind == Expr::Kind::kParameter;
    };
    const bool fits = scan != nullptr && scan->index != nullptr && scan->index->primary() &&
                      scan->unique && scan->bounds.any == nullptr && scan->key_place < 0 &&
                      std::ranges::all_of(scan->bounds.equal, is_at_hand);
    return fits ? scan : nullptr;
  }

  LookupCursor(const LoopJoin& plan, const TableScan& scan, Execution& x, const Frame& frame)
      : plan_(plan), scan_(scan), x_(x), outer_(frame.outer), left_(plan.left->Open(x, frame)) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    Batch out;
    while (out.empty()) {
      if (at_ == rows_.size()) {
        at_ = 0;
        COT_CO_ASSIGN(rows_, co_await left_->Next(want));
        if (rows_.empty()) break;
      }
      COT_CO_TRY(co_await JoinSome(&out));
    }
    co_return out;
  }

 private:
  Task<SqlStatus> JoinSome(Batch* out) {
    const std::size_t end = std::min(rows_.size(), at_ + RowsAtOnce(x_));
    std::map<std::string, std::size_t> places;
    std::vector<std::optional<std::size_t>> finds;  // which of the keys; nullopt: it can have none
    std::vector<std::string> keys;
    for (std::size_t i = at_; i < end; ++i) {
      const auto key = KeyFoundBy(scan_, x_, Frame{.row = &rows_[i], .outer = outer_});
      if (key && places.try_emplace(*key, keys.size()).second) keys.push_back(*key);
      finds.push_back(key ? std::optional(places[*key]) : std::nullopt);
    }
    COT_CO_ASSIGN(const auto values, co_await x_.work.GetMany(std::move(keys)));
    for (const std::optional<std::size_t> find : finds) {
      const Row& row = rows_[at_++];
      const std::string* const value = find && values[*find] ? &*values[*find] : nullptr;
      if (value != nullptr) {
        COT_CO_ASSIGN(const bool joined, co_await Join(&row, value, out));
        if (joined && IsLargeRow(*value) && x_.row_bytes > kInlineRowBytesMax) break;
        if (joined) continue;
      }
      if (plan_.outer) out->push_back(row);
    }
    co_return SqlStatus();
  }

  /// Adds the row with what it has found, if that is wanted.
  Task<SqlResult<bool>> Join(const Row* row, const std::string* value, Batch* out) {
    std::string loaded;
    if (IsLargeRow(*value)) {
      loaded = *std::exchange(value, &loaded);
      const auto columns = static_cast<std::size_t>(scan_.columns);
      COT_CO_ASSIGN(const bool exists, co_await LoadLargeRow(&x_, &loaded, columns));
      if (!exists) co_return false;
    }
    Batch one = {*row};
    COT_CO_TRY(ReadRow(scan_, *value, x_, one[0]));
    COT_CO_TRY(co_await x_.Filter(&scan_.condition, outer_, &one));
    COT_CO_TRY(co_await x_.Filter(&plan_.condition, outer_, &one));
    if (!one.empty()) out->push_back(std::move(one[0]));
    co_return !one.empty();
  }

  const LoopJoin& plan_;
  const TableScan& scan_;
  Execution& x_;
  const Frame* const outer_;
  const std::unique_ptr<Cursor> left_;
  Batch rows_;
  std::size_t at_ = 0;
};

/// If the right side does not fit in memory, both sides go to disk, partitioned by their keys, and
/// the partitions are joined one after the other. A spilled row has its key behind it, or NULL.
class HashCursor final : public Cursor {
 public:
  HashCursor(const HashJoin& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        frame_(frame),
        left_(plan.left->Open(x, frame)),
        memory_(x),
        file_(x),
        kept_(WidthOf(plan.right_places)) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!built_) COT_CO_TRY(co_await Build());
    for (;;) {
      COT_CO_ASSIGN(Batch out, co_await JoinSome(want));
      if (!out.empty() || partitions_.size() <= 1) co_return out;
      partitions_.pop_back();
      COT_CO_TRY(co_await LoadPartition());
    }
  }

 private:
  using Key = std::optional<std::string_view>;  // nullopt: a value of it is NULL
  struct Sides {
    SpillFile::Run left;
    SpillFile::Run right;
  };

  static std::size_t WidthOf(const std::vector<Places>& all) {
    std::size_t width = 0;
    for (const Places& places : all) width += static_cast<std::size_t>(places.count);
    return width;
  }

  Task<SqlResult<Batch>> JoinSome(std::size_t want) {
    Batch out;
    while (out.size() < want) {
      if (at_ == rows_.size()) {
        at_ = 0;
        auto next = partitions_.empty() ? left_->Next(std::max(want, kBatchRows.value()))
                                        : file_.Read(&partitions_.back().left);
        COT_CO_ASSIGN(rows_, co_await std::move(next));
        if (rows_.empty()) break;
      }
      COT_CO_TRY(co_await Probe(&out));
    }
    if (out.empty() && plan_.kind == HashJoin::Kind::kFull) AddUnmatched(want, &out);
    co_return out;
  }

  /// Encodes the values in key_values_. Valid until the next call.
  Key EncodedKey() {
    key_.clear();
    for (std::size_t i = 0; i < key_values_.size(); ++i) {
      if (key_values_[i].is_null()) return std::nullopt;
      AppendKey(plan_.key_types[i], key_values_[i], false, key_);
    }
    return key_;
  }

  /// Removes the key from the end of a spilled row. Valid until the next call.
  Key TakeSpilledKey(Row& row) {
    const bool null = row.back().is_null();
    if (!null) key_ = row.back().text();
    row.pop_back();
    return null ? Key() : key_;
  }

  Task<SqlStatus> Build() {
    built_ = true;
    const std::unique_ptr<Cursor> right = plan_.right->Open(x_, frame_);
    Row values;
    for (;;) {
      COT_CO_ASSIGN(Batch rows, co_await right->Next(kBatchRows.value()));
      if (rows.empty()) break;
      if (x_.Count(rows.size())) COT_CO_TRY(co_await x_.Rest());
      for (Row& row : rows) {
        const Frame frame{.row = &row, .outer = frame_.outer};
        if (!x_.TryInTurn(plan_.right_keys, frame, &key_values_)) {
          COT_CO_TRY(co_await x_.Compute(&plan_.right_keys, frame, &key_values_));
        }
        const Key key = EncodedKey();
        if (!key && plan_.kind != HashJoin::Kind::kFull) continue;
        values.clear();
        for (const Places& places : plan_.right_places) {
          const auto begin = row.begin() + places.first;
          std::move(begin, begin + places.count, std::back_inserter(values));
        }
        if (partitions_.empty()) {
          COT_CO_TRY(Keep(values, key));
        } else {
          Spill(values, key, &Sides::right);
        }
      }
      // Without keys all rows would be in one partition.
      if (partitions_.empty() && !plan_.right_keys.empty() && file_.IsDue(memory_.bytes())) {
        COT_CO_TRY(co_await SpillKept());
      }
      COT_CO_TRY(co_await file_.Write());
    }
    if (partitions_.empty()) co_return SqlStatus();
    COT_CO_TRY(co_await SpillLeft());
    co_return co_await LoadPartition();
  }

  /// Moves the values out of the row.
  SqlStatus Keep(Row& values, Key key) {
    COT_TRY(memory_.Take(JoinTable::kRowOverheadBytes + key.value_or("").size()));
    COT_TRY(memory_.Take(values));
    kept_.Add(values, key);
    kept_matched_.push_back(false);
    return {};
  }

  void ClearKept() {
    kept_.Clear();
    kept_matched_.clear();
    memory_.GiveAll();
    unmatched_ = 0;
  }

  /// Appends the key to the row.
  void Spill(Row& row, Key key, SpillFile::Run Sides::* side) {
    row.push_back(key ? Datum::Text(*key) : Datum());
    file_.Add(row, &(partitions_[key ? SpillFile::PartitionOf(*key, 0) : 0].*side));
  }

  Task<SqlStatus> SpillKept() {
    partitions_.resize(SpillFile::kPartitions);
    Row values;
    for (std::uint32_t row = 0; row < kept_.size(); ++row) {
      values.assign(kept_.ValuesOf(row).begin(), kept_.ValuesOf(row).end());
      Spill(values, kept_.KeyOf(row), &Sides::right);
      COT_CO_TRY(co_await file_.Write());
    }
    ClearKept();
    co_return SqlStatus();
  }

  Task<SqlStatus> SpillLeft() {
    for (;;) {
      COT_CO_ASSIGN(Batch rows, co_await left_->Next(kBatchRows.value()));
      if (rows.empty()) co_return SqlStatus();
      if (x_.Count(rows.size())) COT_CO_TRY(co_await x_.Rest());
      for (Row& row : rows) {
        const Frame frame{.row = &row, .outer = frame_.outer};
        if (!x_.TryInTurn(plan_.left_keys, frame, &key_values_)) {
          COT_CO_TRY(co_await x_.Compute(&plan_.left_keys, frame, &key_values_));
        }
        const Key key = EncodedKey();
        if (!key && plan_.kind == HashJoin::Kind::kInner) continue;
        Spill(row, key, &Sides::left);
        COT_CO_TRY(co_await file_.Write());
      }
    }
  }

  /// The right side of the last partition.
  Task<SqlStatus> LoadPartition() {
    ClearKept();
    while (!partitions_.back().right.empty()) {
      COT_CO_ASSIGN(Batch rows, co_await file_.Read(&partitions_.back().right));
      for (Row& row : rows) {
        const Key key = TakeSpilledKey(row);
        COT_CO_TRY(Keep(row, key));
      }
    }
    co_return SqlStatus();
  }

  /// `row` with the values of a kept row in their places.
  Row Joined(Row row, std::uint32_t kept) const {
    auto from = kept_.ValuesOf(kept).begin();
    for (const Places& places : plan_.right_places) {
      std::copy(from, from + places.count, row.begin() + places.first);
      from += places.count;
    }
    return row;
  }

  /// One row of the left side, or the next part of what it meets.
  Task<SqlStatus> Probe(Batch* out) {
    Row& row = rows_[at_];
    if (candidate_ == JoinTable::kNone) {
      const Frame frame{.row = &row, .outer = frame_.outer};
      if (partitions_.empty() && !x_.TryInTurn(plan_.left_keys, frame, &key_values_)) {
        COT_CO_TRY(co_await x_.Compute(&plan_.left_keys, frame, &key_values_));
      }
      const Key key = partitions_.empty() ? EncodedKey() : TakeSpilledKey(row);
      if (key) candidate_ = kept_.First(*key);
      matched_ = false;
    }
    Row holds;
    for (std::size_t n = 0; candidate_ != JoinTable::kNone && n < kBatchRows.value(); ++n) {
      const std::uint32_t kept = std::exchange(candidate_, kept_.Next(candidate_));
      const bool last_use = candidate_ == JoinTable::kNone &&
                            (plan_.condition.empty() || plan_.kind == HashJoin::Kind::kInner);
      Row joined = Joined(last_use ? std::move(row) : Row(row), kept);
      if (!plan_.condition.empty()) {
        const Frame frame{.row = &joined, .outer = frame_.outer};
        if (!x_.TryInTurn(plan_.condition, frame, &holds)) {
          COT_CO_TRY(co_await x_.Compute(&plan_.condition, frame, &holds));
        }
        if (holds[0].is_null() || !holds[0].boolean()) continue;
      }
      kept_matched_[kept] = matched_ = true;
      out->push_back(std::move(joined));
    }
    if (x_.Count(kBatchRows.value() / 8)) COT_CO_TRY(co_await x_.Rest());
    if (candidate_ != JoinTable::kNone) co_return SqlStatus();
    if (!matched_ && plan_.kind != HashJoin::Kind::kInner) out->push_back(std::move(row));
    ++at_;
    co_return SqlStatus();
  }

  void AddUnmatched(std::size_t want, Batch* out) {
    for (; unmatched_ < kept_.size() && out->size() < want; ++unmatched_) {
      if (!kept_matched_[unmatched_]) out->push_back(Joined(*frame_.row, unmatched_));
    }
  }

  const HashJoin& plan_;
  Execution& x_;
  const Frame frame_;
  const std::unique_ptr<Cursor> left_;
  Memory memory_;
  SpillFile file_;
  std::vector<Sides> partitions_;  // the last one is being joined; none: nothing has spilled
  JoinTable kept_;                 // the right side's values, in the order of right_places
  std::vector<bool> kept_matched_;
  bool built_ = false;
  Batch rows_;
  std::size_t at_ = 0;
  Row key_values_;
  std::string key_;
  std::uint32_t candidate_ = JoinTable::kNone;  // the next kept row that the row at_ meets
  bool matched_ = false;
  std::uint32_t unmatched_ = 0;
};

}  // namespace

std::unique_ptr<Cursor> LoopJoin::OpenCursor(Execution& execution, const Frame& frame) const {
  if (const TableScan* const scan = LookupCursor::ScanOf(*this))
    return std::make_unique<LookupCursor>(*this, *scan, execution, frame);
  return std::make_unique<LoopCursor>(*this, execution, frame);
}
std::unique_ptr<Cursor> HashJoin::OpenCursor(Execution& execution, const Frame& frame) const {
  return std::make_unique<HashCursor>(*this, execution, frame);
}

}  // namespace coterie::sql
