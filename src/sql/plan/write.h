#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "sql/logical/write_command.h"
#include "sql/plan/nodes.h"

/// The steps that change tables.
namespace coterie::sql {

struct Assignment {
  int column;
  ExprPtr value;
};

/// Inserts what `source` gives. Its own wide row has the table's columns and behind them, for ON
/// CONFLICT, those that were to be inserted.
struct Insert final : PlanStep<StepKind::kInsert>, InsertTarget {
  PlanPtr source;  ///< opened with the row around the statement
  std::vector<Assignment> assignments{};
  Condition condition{};  ///< of DO UPDATE
  Condition filter{};     ///< of COPY, over a row with its defaults
  std::vector<Condition> check_conditions{};
  int table_oid_place = -1;  ///< of the partition that a row went to; -1: there are none
  int version_place = -1;    ///< of the row's xmin; -1: it is not read
  std::vector<ExprPtr> returning{};
  COT_PLAN_STEP;
};

/// Has nobody else change the rows that `inner` finds until the transaction ends. Who has waited
/// for one looks at it as it is then: it stays if the condition still holds.
struct LockRows final : PlanStep<StepKind::kLockRows> {
  PlanPtr inner;
  std::vector<RowLockTarget> targets{};
  /// Unless the condition holds, the places get the values. Without places the row is dropped.
  struct Recheck {
    Condition condition;
    std::vector<int> places{};
    std::vector<ExprPtr> values{};
  };
  std::vector<Recheck> rechecks{};  ///< the FROM clause, for a row that has changed
  Condition condition{};            ///< tested after those
  bool is_only_read = false;        ///< the statement's snapshot serves only one scan, below this
  std::string_view words{};  ///< "FOR UPDATE"; "": UPDATE and DELETE, which lock at read committed
  COT_PLAN_STEP;
};

/// UPDATE, DELETE and MERGE of the rows that `inner` finds. All are found before the first is
/// changed. `inner` is a LockRows, except for MERGE, which locks only the rows that it changes, and
/// for a view.
struct Modify final : PlanStep<StepKind::kModify>, ModifyTarget {
  PlanPtr inner;
  Places places{};         ///< of the table's columns
  int key_place = 0;       ///< of the row's own key, which is NULL where MERGE has found no match
  TableTreePtr tree{};     ///< as in RowLockTarget
  int version_place = -1;  ///< the same
  std::vector<Assignment> assignments{};
  std::vector<Condition> check_conditions{};
  /// Of a view: OLD. Its `places` then get only the row that the triggers return.
  std::vector<ExprPtr> old_values{};
  struct Clause {
    Condition condition;
    std::vector<ExprPtr> values;
  };
  std::vector<Clause> clauses{};  ///< by action
  Condition matches{};            ///< of MERGE: ON, for a row that another transaction has changed
  std::vector<ExprPtr> returning{};
  COT_PLAN_STEP;
};

}  // namespace coterie::sql
