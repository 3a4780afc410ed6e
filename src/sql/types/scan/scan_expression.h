#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "coterie/pushdown.pb.h"
#include "sql/types/function.h"
#include "sql/types/scan/row_batch.h"
#include "sql/types/scan/scan_functions.h"
#include "sql/types/scan/scan_value.h"

namespace coterie::sql {

/// A checked expression of a program, or a part of one.
struct ScanExpression {
  enum class Step : std::uint8_t {
    kColumn,
    kConstant,
    kCompare,
    kDistinct,
    kAnd,
    kOr,
    kNot,
    kIsNull,
    kIsTrue,
    kCase,
    kCoalesce,
    kInList,
    kInFilter,
    kCall,
    kCast,
    // Calls and casts that need no Datum for most values.
    kIntegerArithmetic,
    kNumericArithmetic,
    kLike,
    kSameValue,
    kIntegerToNumeric,
    kTrimBlanks,
  };
  Step step = Step::kConstant;
  Form form{};
  Arithmetic arithmetic = Arithmetic::kNone;
  bool negated = false;   ///< kLike
  bool has_null = false;  ///< kInList
  Oid type = 0;
  std::uint32_t number = 0;  ///< as in pushdown.proto
  std::int32_t modifier = -1;
  ScanValue value{};
  std::vector<ScanExpression*> arguments{};
  std::vector<ScanValue> list{};
  std::string_view filter{};
  const Function* function = nullptr;
  std::optional<PlainLikePattern> pattern{};
  ScanValue* values = nullptr;  ///< one for each row of the batch
  bool is_decoded = false;      ///< kColumn: for all rows that are left of the batch
};

/// Evaluates the expressions of one program on batches of stored rows, with one loop for each step.
class ScanEvaluator {
 public:
  static constexpr int kDepthMax = 32;
  static constexpr std::size_t kExpressionsMax = 1000;  ///< with all their parts
  static constexpr std::size_t kListMax = 10'000;       ///< elements of one IN

  /// Call it first. False: they are not valid. `program` outlives this.
  bool SetColumns(const pushdown::Program& program) { return batch_.SetColumns(program); }
  /// Null: it is not valid, or not for a shard to compute. `source` outlives its evaluation.
  ScanExpression* Compile(const pushdown::Expression& source, int depth = 0);
  /// The same of one that has to be boolean.
  ScanExpression* CompileCondition(const pushdown::Expression& source, int depth = 0);

  /// How many rows a batch may have, so that its memory is bounded. Call it after Compile.
  std::size_t rows_max() const;
  /// As RowBatch::Begin.
  Selection Begin(std::span<const std::string_view> rows);
  /// Says that only these rows of the batch are evaluated from now on.
  void Narrow(Selection rows) { rows_left_ = rows.size(); }
  RowBatch& batch() { return batch_; }

  /// Returns `e.values`, which then has the values of those rows, until the next batch.
  const ScanValue* Evaluate(ScanExpression& e, Selection rows);
  /// Returns those for which the condition is true or has failed, which its `values` tell apart.
  /// Only the former may be evaluated further, after Narrow. Requires: `rows` are all that are
  /// left.
  Selection Filter(ScanExpression& condition, Selection rows, SelectionBuffer& out);

  /// What all rows have cost so far, in nanoseconds at the most, about.
  std::size_t work() const { return work_; }
  /// False: that is too much for one value, or the batch has cost too much.
  bool Charge(std::size_t work) {
    if (work > kValueWorkMax) return false;
    work_ += work;
    return work_ <= work_max_;
  }

 private:
  static constexpr std::size_t kValueWorkMax = 500'000;

  // scan_compile.cc
  bool Check(const pushdown::Expression& source, ScanExpression& e) const;

  void EvaluateStep(ScanExpression& e, Selection rows);
  void EvaluateComparison(ScanExpression& e, Selection rows);
  void EvaluateUnary(ScanExpression& e, Selection rows);
  void EvaluateArithmetic(ScanExpression& e, Selection rows);
  /// `narrows`: the rows that it decides are not evaluated any further.
  void EvaluateLogic(ScanExpression& e, Selection rows, bool narrows);
  void EvaluateChoice(ScanExpression& e, Selection rows);
  void EvaluateCall(ScanExpression& e, Selection rows);
  /// Its function or cast, by the code that sessions use.
  ScanValue Apply(const ScanExpression& e, std::span<const ScanValue> values);

  RowBatch batch_;
  std::deque<ScanExpression> expressions_;
  std::vector<ScanValue> values_;  // of all expressions
  std::deque<Datum> held_;         // what the values of calls point into
  const CallContext context_{.result_bytes_max = 64U << 10};
  std::size_t rows_left_ = 0;
  std::size_t work_ = 0;
  std::size_t work_max_ = 0;  // at the end of this batch
};

}  // namespace coterie::sql
