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
  Datum held{};  ///< what its last value points into
};

/// Evaluates the expressions of one program on stored rows, in place. It goes through a row only as
/// far as the columns that are asked for.
class ScanEvaluator {
 public:
  static constexpr int kDepthMax = 32;
  static constexpr std::size_t kExpressionsMax = 1000;  ///< with all their parts
  static constexpr std::size_t kListMax = 10'000;       ///< elements of one IN

  /// Call it first. False: they are not valid. `program` outlives this.
  bool SetColumns(const pushdown::Program& program);
  /// Null: it is not valid, or not for a shard to compute. `source` outlives its evaluation.
  ScanExpression* Compile(const pushdown::Expression& source, int depth = 0);
  /// The same of one that has to be boolean.
  ScanExpression* CompileCondition(const pushdown::Expression& source, int depth = 0);

  /// False: it is no row of the table, or a large one. `row` outlives the values computed of it.
  bool Begin(std::string_view row) {
    reached_ = 0;
    ++rows_;
    row_end_ = row.data() + row.size();
    row_work_begin_ = work_;
    work_ += kStepWork * expressions_.size();
    return OpenStored(table_columns_, row, &row_);
  }
  /// Finds the first `count` columns of the row. False: it is damaged.
  bool Reach(std::size_t count) { return count <= reached_ || ReachMore(count); }
  /// As AppendValue wrote it. Requires: Reach has found it.
  std::string_view StoredOf(std::size_t column) const { return columns_[column].stored; }

  /// Valid until the expression is evaluated again.
  ScanValue Evaluate(ScanExpression& e) {
    if (e.step == ScanExpression::Step::kColumn) return ValueOfColumn(e.number);
    return e.step == ScanExpression::Step::kConstant ? e.value : EvaluateStep(e);
  }
  /// Appends its value as AppendValue does. False: it has failed.
  bool Append(ScanExpression& e, std::string& out);

  /// What all rows have cost so far, in nanoseconds at the most, about.
  std::size_t work() const { return work_; }

 private:
  static constexpr std::size_t kStepWork = 8;
  struct StoredColumn {
    Oid type;
    Form form;
    bool plain;  // the first byte of a short value is its length
    std::string_view missing;
    std::string_view stored{};  // in the current row
    ScanValue value{};
    std::uint64_t value_of_row = 0;  // as rows_ counts
  };

  // scan_compile.cc
  bool Check(const pushdown::Expression& source, ScanExpression& e) const;

  bool ReachMore(std::size_t count);
  ScanValue ValueOfColumn(std::size_t index);
  ScanValue EvaluateComparison(ScanExpression& e);
  ScanValue EvaluateStep(ScanExpression& e);
  ScanValue EvaluateUnary(ScanExpression& e);
  ScanValue EvaluateBinary(ScanExpression& e);
  ScanValue EvaluateLogic(ScanExpression& e, bool decides);
  ScanValue EvaluateChoice(ScanExpression& e);
  ScanValue EvaluateCall(ScanExpression& e);
  /// Its function or cast, by the code that sessions use.
  ScanValue Apply(ScanExpression& e, std::span<const ScanValue> values);
  /// False: the row has cost too much.
  bool Charge(std::size_t work);

  std::size_t table_columns_ = 0;
  std::vector<StoredColumn> columns_;
  std::deque<ScanExpression> expressions_;
  const CallContext context_{.result_bytes_max = 64U << 10};
  StoredValues row_;         // what is left of it
  std::size_t reached_ = 0;  // columns
  const char* row_end_ = nullptr;
  std::uint64_t rows_ = 0;
  std::size_t work_ = 0;
  std::size_t row_work_begin_ = 0;
};

}  // namespace coterie::sql
