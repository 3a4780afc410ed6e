#pragma once

#include <memory>
#include "sql/plan/append.h"
#include "sql/plan/memoize.h"
#include "sql/plan/write.h"

// What OpenPlan does for each kind of step. Each function is defined beside its cursor.

namespace coterie::sql {

std::unique_ptr<Cursor> OpenStep(const Append& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const Distinct& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const Extend& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const Filter& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const FunctionScan& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const Group& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const HashJoin& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const IndexUnion& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const Insert& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const Level& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const Limit& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const LockRows& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const LoopJoin& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const Memoize& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const Modify& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const OneRow& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const Project& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const QueryScan& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const SetOperation& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const SharedScan& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const Sort& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const TableScan& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const Trim& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const Values& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const Window& plan, Execution& x, const Frame& frame);
std::unique_ptr<Cursor> OpenStep(const With& plan, Execution& x, const Frame& frame);

}  // namespace coterie::sql
