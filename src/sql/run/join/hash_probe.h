#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "sql/plan/nodes.h"
#include "sql/run/execution.h"
#include "sql/run/join/join_key.h"
#include "sql/run/join/join_table.h"

namespace coterie::sql {

/// Whether the join gives the rows of that side that match none.
constexpr bool GivesUnmatchedLeft(JoinKind kind) {
  return kind == JoinKind::kLeft || kind == JoinKind::kFull || kind == JoinKind::kAnti;
}
constexpr bool GivesUnmatchedRight(JoinKind kind) {
  return kind == JoinKind::kRight || kind == JoinKind::kFull || kind == JoinKind::kRightAnti;
}

/// The part of a hash join that runs in memory: it keeps rows of the right side, and joins batches
/// of the left side with them. A kept row is decoded into the left row itself, which is copied only
/// if it has further candidates.
class HashProbe {
 public:
  /// As OpenPlan. `left_keys` outlives it too.
  HashProbe(const HashJoin& plan, Execution& execution, const Frame& frame,
            JoinKeyEncoder& left_keys);

  /// Where a wide row has the values that are kept of the right side.
  [[nodiscard]] std::span<const int> places() const { return places_; }
  [[nodiscard]] const JoinTable& table() const { return table_; }
  [[nodiscard]] std::size_t bytes() const { return memory_.bytes(); }
  /// Keeps a right row, whose values are at `from`. Error: 53200.
  SqlStatus Keep(Row& row, std::span<const int> from, JoinTable::Key key);
  /// Discards the kept rows, to join others.
  void Clear();

  /// Whether further left rows could change the result.
  [[nodiscard]] bool needs_left() const;
  /// Whether all left rows that it was given are joined.
  [[nodiscard]] bool is_idle() const { return at_ == rows_.size(); }
  /// `keyed`: each row has its key behind it (JoinKeyEncoder::AppendTo). Requires: is_idle().
  void Give(Batch left_rows, bool keyed);
  /// Adds to `out` until it has `want` rows or is_idle(). Errors: those of the expressions, 57014.
  runtime::Task<SqlStatus> Join(std::size_t want, Batch* out);
  /// The same with the kept rows that matched none, if the join gives those, after all left rows.
  runtime::Task<SqlStatus> AddUnmatched(std::size_t want, Batch* out);

 private:
  /// The current left row matches that kept row, whose values it has if there is a condition.
  void AddMatch(JoinTable::RowId id, Batch* out);
  void EndRow(Batch* out);
  void AddKept(JoinTable::RowId id, Batch* out) const;
  void ClearPlaces(Row& row) const;

  const HashJoin& plan_;
  Execution& x_;
  const Frame frame_;
  JoinKeyEncoder& left_keys_;
  const bool only_left_;   // a semi-join or an anti-join
  const bool only_right_;  // the same with the sides exchanged
  const std::span<const int> places_;
  Memory memory_;
  JoinTable table_;
  std::size_t charged_bytes_ = 0;  // of table_.bytes()

  Batch rows_;
  bool keyed_ = false;
  std::size_t at_ = 0;
  JoinTable::Matches candidates_;  // of the row at_; none: it has not been looked up
  bool matched_ = false;
  Row holds_;
  JoinTable::RowId unmatched_ = JoinTable::kNone;  // the next row that AddUnmatched looks at
};

}  // namespace coterie::sql
