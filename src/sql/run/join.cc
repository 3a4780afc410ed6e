#include <algorithm>
#include <map>
#include <optional>
#include <unordered_map>
#include <utility>

#include "sql/plan/nodes.h"
#include "sql/run/execution.h"
#include "sql/run/key_spans.h"
#include "sql/run/large_rows.h"
#include "sql/run/locking.h"
#include "sql/run/spill_file.h"
#include "sql/run/work.h"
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
    for (std::size_t bytes = 0; out.size() < want && bytes < kBatchBytes;) {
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
      : plan_(plan), x_(x), frame_(frame), left_(plan.left->Open(x, frame)), memory_(x), file_(x) {}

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
  struct Kept {
    Row values;  // in the order of right_places
    bool matched = false;
    const std::string* key = nullptr;  // in buckets_; null: it has none
  };
  struct Sides {
    SpillFile::Run left;
    SpillFile::Run right;
  };

  Task<SqlResult<Batch>> JoinSome(std::size_t want) {
    Batch out;
    while (out.size() < want) {
      if (at_ == rows_.size()) {
        at_ = 0;
        auto next = partitions_.empty() ? left_->Next(std::max(want, kBatchRows))
                                        : file_.Read(&partitions_.back().left);
        COT_CO_ASSIGN(rows_, co_await std::move(next));
        if (rows_.empty()) break;
      }
      COT_CO_TRY(co_await Probe(&out));
    }
    if (out.empty() && plan_.kind == HashJoin::Kind::kFull) AddUnmatched(want, &out);
    co_return out;
  }

  /// False: a key is NULL, and so equals none.
  Task<SqlResult<bool>> KeyOf(const std::vector<ExprPtr>* keys, const Row* row, std::string* out) {
    const Frame frame{.row = row, .outer = frame_.outer};
    if (!x_.TryInTurn(*keys, frame, &key_)) COT_CO_TRY(co_await x_.Compute(keys, frame, &key_));
    out->clear();
    for (std::size_t i = 0; i < key_.size(); ++i) {
      if (key_[i].is_null()) co_return false;
      AppendKey(plan_.key_types[i], key_[i], false, *out);
    }
    co_return true;
  }

  Task<SqlStatus> Build() {
    built_ = true;
    const std::unique_ptr<Cursor> right = plan_.right->Open(x_, frame_);
    std::string key;
    for (;;) {
      COT_CO_ASSIGN(const Batch rows, co_await right->Next(kBatchRows));
      if (rows.empty()) break;
      if (x_.Count(rows.size())) COT_CO_TRY(co_await x_.Rest());
      for (const Row& row : rows) {
        COT_CO_ASSIGN(const bool usable, co_await KeyOf(&plan_.right_keys, &row, &key));
        if (!usable && plan_.kind != HashJoin::Kind::kFull) continue;
        Row values;
        for (const Places& places : plan_.right_places) {
          const auto begin = row.begin() + places.first;
          values.insert(values.end(), begin, begin + places.count);
        }
        if (partitions_.empty()) {
          COT_CO_TRY(Keep(std::move(values), usable ? &key : nullptr));
        } else {
          Spill(std::move(values), usable ? &key : nullptr, &Sides::right);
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

  SqlStatus Keep(Row values, const std::string* key) {
    COT_TRY(memory_.Take(kept_.emplace_back(std::move(values)).values));
    if (key == nullptr) return {};
    auto& [stored, bucket] = *buckets_.try_emplace(*key).first;
    kept_.back().key = &stored;
    if (bucket.empty()) COT_TRY(memory_.Take(key->size()));
    bucket.push_back(kept_.size() - 1);
    return {};
  }

  void Spill(Row row, const std::string* key, SpillFile::Run Sides::* side) {
    row.push_back(key == nullptr ? Datum() : Datum(*key));
    const std::size_t partition = key == nullptr ? 0 : SpillFile::PartitionOf(*key, 0);
    file_.Add(row, &(partitions_[partition].*side));
  }

  Task<SqlStatus> SpillKept() {
    partitions_.resize(SpillFile::kPartitions);
    for (Kept& kept : kept_) {
      Spill(std::move(kept.values), kept.key, &Sides::right);
      COT_CO_TRY(co_await file_.Write());
    }
    buckets_.clear();
    kept_.clear();
    memory_.GiveAll();
    co_return SqlStatus();
  }

  Task<SqlStatus> SpillLeft() {
    std::string key;
    for (;;) {
      COT_CO_ASSIGN(Batch rows, co_await left_->Next(kBatchRows));
      if (rows.empty()) co_return SqlStatus();
      if (x_.Count(rows.size())) COT_CO_TRY(co_await x_.Rest());
      for (Row& row : rows) {
        COT_CO_ASSIGN(const bool usable, co_await KeyOf(&plan_.left_keys, &row, &key));
        if (!usable && plan_.kind == HashJoin::Kind::kInner) continue;
        Spill(std::move(row), usable ? &key : nullptr, &Sides::left);
        COT_CO_TRY(co_await file_.Write());
      }
    }
  }

  /// The right side of the last partition.
  Task<SqlStatus> LoadPartition() {
    kept_.clear();
    buckets_.clear();
    memory_.GiveAll();
    unmatched_ = 0;
    while (!partitions_.back().right.empty()) {
      COT_CO_ASSIGN(Batch rows, co_await file_.Read(&partitions_.back().right));
      for (Row& row : rows) {
        const Datum key = std::move(row.back());
        row.pop_back();
        COT_CO_TRY(Keep(std::move(row), key.is_null() ? nullptr : &key.text()));
      }
    }
    co_return SqlStatus();
  }

  /// `row` with the kept values in their places.
  Row Joined(const Row& row, const Kept& kept) const {
    Row out = row;
    auto from = kept.values.begin();
    for (const Places& places : plan_.right_places) {
      std::copy(from, from + places.count, out.begin() + places.first);
      from += places.count;
    }
    return out;
  }

  /// One row of the left side, or the next part of what it meets.
  Task<SqlStatus> Probe(Batch* out) {
    Row& row = rows_[at_];
    if (bucket_ == nullptr) {
      std::string key;
      bool usable = false;
      if (partitions_.empty()) {
        COT_CO_ASSIGN(usable, co_await KeyOf(&plan_.left_keys, &row, &key));
      } else {
        usable = !row.back().is_null();
        if (usable) key = row.back().text();
        row.pop_back();
      }
      const auto found = usable ? buckets_.find(key) : buckets_.end();
      static const std::vector<std::size_t> kNone;
      bucket_ = found == buckets_.end() ? &kNone : &found->second;
      in_bucket_ = 0;
      matched_ = false;
    }
    Row holds;
    for (std::size_t n = 0; in_bucket_ < bucket_->size() && n < kBatchRows; ++n) {
      Kept& kept = kept_[(*bucket_)[in_bucket_++]];
      Row joined = Joined(row, kept);
      if (!plan_.condition.empty()) {
        const Frame frame{.row = &joined, .outer = frame_.outer};
        if (!x_.TryInTurn(plan_.condition, frame, &holds)) {
          COT_CO_TRY(co_await x_.Compute(&plan_.condition, frame, &holds));
        }
        if (holds[0].is_null() || !holds[0].boolean()) continue;
      }
      matched_ = kept.matched = true;
      out->push_back(std::move(joined));
    }
    if (x_.Count(kBatchRows / 8)) COT_CO_TRY(co_await x_.Rest());
    if (in_bucket_ < bucket_->size()) co_return SqlStatus();
    bucket_ = nullptr;
    if (!matched_ && plan_.kind != HashJoin::Kind::kInner) out->push_back(std::move(row));
    ++at_;
    co_return SqlStatus();
  }

  void AddUnmatched(std::size_t want, Batch* out) {
    for (; unmatched_ < kept_.size() && out->size() < want; ++unmatched_) {
      if (!kept_[unmatched_].matched) out->push_back(Joined(*frame_.row, kept_[unmatched_]));
    }
  }

  const HashJoin& plan_;
  Execution& x_;
  const Frame frame_;
  const std::unique_ptr<Cursor> left_;
  Memory memory_;
  SpillFile file_;
  std::vector<Sides> partitions_;  // the last one is being joined; none: nothing has spilled
  std::vector<Kept> kept_;
  std::unordered_map<std::string, std::vector<std::size_t>> buckets_;
  bool built_ = false;
  Batch rows_;
  std::size_t at_ = 0;
  Row key_;
  const std::vector<std::size_t>* bucket_ = nullptr;  // of the row at_
  std::size_t in_bucket_ = 0;
  bool matched_ = false;
  std::size_t unmatched_ = 0;
};

}  // namespace

std::unique_ptr<Cursor> LoopJoin::Open(Execution& execution, const Frame& frame) const {
  if (const TableScan* const scan = LookupCursor::ScanOf(*this))
    return std::make_unique<LookupCursor>(*this, *scan, execution, frame);
  return std::make_unique<LoopCursor>(*this, execution, frame);
}
std::unique_ptr<Cursor> HashJoin::Open(Execution& execution, const Frame& frame) const {
  return std::make_unique<HashCursor>(*this, execution, frame);
}

}  // namespace coterie::sql
