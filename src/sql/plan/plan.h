#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include <cstdint>
#include "runtime/task.h"
#include "sql/error.h"
#include "sql/plan/expression.h"

namespace coterie::sql {

using Batch = std::vector<Row>;

/// A plan that runs: rows are taken as they are wanted. Destroying it ends it.
class Cursor {
 public:
  virtual ~Cursor() = default;
  /// About as many rows as are wanted, more or fewer; none: there are no more. Requires: want > 0.
  virtual runtime::Task<SqlResult<Batch>> Next(std::size_t want) = 0;
};

enum class StepKind : std::uint8_t {
  kAppend,
  kCustomScan,
  kDistinct,
  kExtend,
  kFilter,
  kFunctionScan,
  kGroup,
  kHashJoin,
  kIndexUnion,
  kInsert,
  kLevel,
  kLimit,
  kLockRows,
  kLoopJoin,
  kMemoize,
  kModify,
  kOneRow,
  kProject,
  kQueryScan,
  kSetOperation,
  kSharedScan,
  kSort,
  kSystemScan,
  kTableScan,
  kTrim,
  kValues,
  kWindow,
  kWith,
};

/// A step of how a statement is answered. Below a query's Level, rows are wide: each gives what it
/// was opened with and fills in its own places. So whatever is opened with a row may look at it,
/// and a join is no more than to open the one for each row of the other. Never changes; any number
/// of executions may run it at once.
struct Plan {
  explicit Plan(StepKind its_kind) : step_kind(its_kind) {}
  virtual ~Plan() = default;

  /// OpenPlan (run/open_plan.h) chooses the cursor by it.
  StepKind step_kind;

  // For EXPLAIN.
  /// What the planner expects each time that it is opened, with the steps below it.
  double estimated_rows = 0;
  double estimated_cost = 0;  ///< see costs.h
  virtual std::string Title() const = 0;
  virtual std::vector<std::string> Details() const { return {}; }
  virtual std::vector<const Plan*> Inner() const { return {}; }
};
using PlanPtr = std::shared_ptr<const Plan>;

/// The base of the one struct that has this kind.
template <StepKind kKind>
struct PlanStep : Plan {
  PlanStep() : Plan(kKind) {}
};

}  // namespace coterie::sql
