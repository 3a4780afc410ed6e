#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/logical/operands.h"
#include "sql/plan/plan.h"

/// The steps that plans are made of. Their cursors are in run/, their texts in step_text.cc.
namespace coterie::sql {

/// What every step says of itself.
#define COT_PLAN_STEP                                \
  std::string Title() const override;                \
  std::vector<std::string> Details() const override; \
  std::vector<const Plan*> Inner() const override

// Steps whose rows are wide.

/// The row that it is opened with.
struct OneRow final : PlanStep<StepKind::kOneRow> {
  Condition condition{};
  COT_PLAN_STEP;
};

/// A table of pg_catalog.
struct SystemScan final : PlanStep<StepKind::kSystemScan> {
  TablePtr table;
  Places places{};
  Condition condition{};
  COT_PLAN_STEP;
};

/// A query in FROM.
struct QueryScan final : PlanStep<StepKind::kQueryScan> {
  PlanPtr query;
  Places places{};
  Condition condition{};
  std::string alias{};
  COT_PLAN_STEP;
};

/// Functions in FROM, side by side: rows of the shorter ones are filled up with NULLs.
struct FunctionScan final : PlanStep<StepKind::kFunctionScan> {
  std::vector<ExprPtr> calls{};
  Places places{};
  bool ordinality = false;
  /// Of calls in a select list, instead of `places`: the place of each, where a record stays whole.
  std::vector<int> slots{};
  Condition condition{};
  COT_PLAN_STEP;
};

/// Opens `right` anew for each row of `left`, which it may look at. Keeps the order of `left`.
struct LoopJoin final : PlanStep<StepKind::kLoopJoin> {
  PlanPtr left;
  PlanPtr right;
  JoinKind kind = JoinKind::kInner;  ///< kInner, kLeft, kSemi or kAnti
  Condition condition{};
  COT_PLAN_STEP;
};

/// Keeps all rows of `right`, by their keys. No keys: each row meets all.
struct HashJoin final : PlanStep<StepKind::kHashJoin> {
  PlanPtr left;
  PlanPtr right;
  JoinKind kind = JoinKind::kInner;
  std::vector<ExprPtr> left_keys{};
  std::vector<ExprPtr> right_keys{};
  std::vector<Oid> key_types{};
  /// What `right` fills in and `condition` or a step above looks at. Only that is kept.
  std::vector<int> right_places{};
  Condition condition{};
  /// Rows come in the order of `left` even if `right` spills. For kInner, kLeft, kSemi and kAnti.
  bool keeps_order = false;
  COT_PLAN_STEP;
};

struct Filter final : PlanStep<StepKind::kFilter> {
  PlanPtr inner;
  Condition condition{};
  bool lazy = false;  ///< tests no more rows than it takes to find those that are wanted
  COT_PLAN_STEP;
};

/// A row for each group: its first one, with the keys and aggregates in places of their own.
struct Group final : PlanStep<StepKind::kGroup> {
  PlanPtr inner;
  std::vector<ExprPtr> keys{};
  int first_key_place = 0;
  /// Grouping sets: for each, which keys count. The others are NULL. One with all: GROUP BY.
  std::vector<std::vector<bool>> sets{};
  std::vector<GroupingCall> groupings{};
  std::vector<AggregateCall> aggregates{};
  /// The places of the first row that a step above looks at. The others may be NULL.
  std::vector<int> passed_places{};
  /// The rows of a group come one after the other, and groups are given in that order. One set.
  bool sorted = false;
  COT_PLAN_STEP;
};

/// All window functions over one order. `inner` is sorted by its keys, and each of those has a
/// place. Keeps a partition's rows, and reads them only as far as the functions look ahead.
struct Window final : PlanStep<StepKind::kWindow> {
  PlanPtr inner;
  std::vector<SortKey> partition{};
  std::vector<SortKey> order{};
  std::vector<WindowCall> calls{};
  Condition run_condition{};  ///< it ends before the first row that fails this
  COT_PLAN_STEP;
};

/// Puts values into places of their own.
struct Extend final : PlanStep<StepKind::kExtend> {
  PlanPtr inner;
  std::vector<ExprPtr> values{};
  int first_place = 0;
  bool lazy = false;         ///< computes no more rows than are wanted
  bool single_rows = false;  ///< asks its input for one row at a time: see SessionEffects
  COT_PLAN_STEP;
};

/// A query's own rows: makes wide ones for what is inside, seeing the row it is opened with from
/// one query further in.
struct Level final : PlanStep<StepKind::kLevel> {
  PlanPtr inner;
  int width = 0;
  COT_PLAN_STEP;
};

// Steps whose rows are the columns of a result.

struct Project final : PlanStep<StepKind::kProject> {
  PlanPtr inner;
  std::vector<ExprPtr> targets{};
  bool lazy = false;         ///< computes no more rows than are wanted
  bool single_rows = false;  ///< asks its input for one row at a time: see SessionEffects
  COT_PLAN_STEP;
};

struct Values final : PlanStep<StepKind::kValues> {
  std::vector<std::vector<ExprPtr>> rows{};
  COT_PLAN_STEP;
};

struct Sort final : PlanStep<StepKind::kSort> {
  PlanPtr inner;
  std::vector<SortKey> keys{};
  ExprPtr limit{};  ///< no more than this and `offset` are looked at; null: all
  ExprPtr offset{};
  /// `inner` is already sorted by so many of the keys, so with a limit not all of it is read.
  std::size_t presorted = 0;
  bool approximate = false;  ///< they are only nearly in that order
  COT_PLAN_STEP;
};

/// Rows that are equal in the first `columns` come once; requires for DISTINCT ON: sorted by them.
struct Distinct final : PlanStep<StepKind::kDistinct> {
  PlanPtr inner;
  std::vector<SortKey> keys{};
  bool sorted = false;  ///< equal rows come one after the other, and their order is kept
  COT_PLAN_STEP;
};

struct Limit final : PlanStep<StepKind::kLimit> {
  PlanPtr inner;
  ExprPtr count{};   ///< null: all
  ExprPtr offset{};  ///< null: 0
  /// WITH TIES: the rows that equal the last one in these keys are given too.
  std::vector<SortKey> ties{};
  COT_PLAN_STEP;
};

/// Leaves the first columns: the others were there to sort by.
struct Trim final : PlanStep<StepKind::kTrim> {
  PlanPtr inner;
  std::size_t columns = 0;
  COT_PLAN_STEP;
};

struct SetOperation final : PlanStep<StepKind::kSetOperation> {
  SetOperationKind kind = SetOperationKind::kUnion;
  bool all = false;
  PlanPtr left;
  PlanPtr right;
  std::vector<Oid> types{};
  COT_PLAN_STEP;
};

/// A query of WITH: run once for all that refer to it.
struct SharedQuery {
  std::string name{};
  PlanPtr query{};
  PlanPtr step{};            ///< of a recursive one: what follows from the rows of before
  bool unique = false;       ///< UNION: a row comes once
  std::vector<Oid> types{};  ///< of a recursive one
  bool eager = false;        ///< it changes something: it is run to its end whoever refers to it
};
struct With final : PlanStep<StepKind::kWith> {
  std::vector<std::shared_ptr<const SharedQuery>> queries{};
  PlanPtr inner;
  COT_PLAN_STEP;
};
struct SharedScan final : PlanStep<StepKind::kSharedScan> {
  const SharedQuery* query;  ///< of a With around this
  bool step = false;         ///< of the recursive part itself: only what the step before gave
  COT_PLAN_STEP;
};

}  // namespace coterie::sql
