#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "coterie/pushdown.pb.h"
#include "sql/plan/table_scan.h"
#include "sql/run/execution.h"

namespace coterie::sql {

/// Translates expressions over a scan's rows for the shards. Parts that are the same for all rows
/// are computed here. Whether a shard accepts the result is for ScanEvaluator::Compile to say.
class ExpressionPusher {
 public:
  /// All outlive it. `frame`: what the scan is opened with.
  ExpressionPusher(const TableScan& scan, Execution& x, const Frame& frame)
      : scan_(scan), x_(x), frame_(frame) {}

  /// False: it cannot be sent. Never runs a subquery, and never fails the statement.
  bool Push(const Expr& expression, pushdown::Expression* out);
  /// Nullopt: it differs between the scan's rows, or could not be had.
  std::optional<Datum> FixedValueOf(const Expr& e) {
    return IsSameForAllRows(e) ? ValueOf(e) : std::nullopt;
  }
  /// Whether a value could not be had without waiting or failing, so that a later try may succeed.
  bool missed_value() const { return missed_value_; }
  /// The column of the table that is at this place; nullopt: none.
  std::optional<std::size_t> ColumnAt(Place place) const;

 private:
  /// The Lets around an expression, the nearest first.
  struct Lets {
    const Expr* let;
    const Lets* outer;
  };
  bool Push(const Expr& e, const Lets* lets, pushdown::Expression* out);
  bool PushByKind(const Expr& e, const Lets* lets, pushdown::Expression* out);
  bool PushTest(const Expr& e, const Lets* lets, pushdown::Expression* out);
  bool PushList(const Expr& e, const Lets* lets, pushdown::Expression* out);
  bool PushArguments(const Expr& e, const Lets* lets, pushdown::Expression* out);
  bool IsSameForAllRows(const Expr& e) const;
  std::optional<Datum> ValueOf(const Expr& e);

  const TableScan& scan_;
  Execution& x_;
  const Frame& frame_;
  int depth_ = 0;
  std::size_t parts_ = 0;
  bool missed_value_ = false;
};

}  // namespace coterie::sql
