#pragma once

#include <cstddef>
#include <functional>
#include <limits>
#include <memory>
#include <vector>

#include "sql/plan/layout.h"

namespace coterie::sql {

struct OrderKey {
  ExprPtr value;
  bool descending = false;
  bool nulls_first = false;
  /// A sort with a limit takes the rows, and orders them again. So a vector index may give them.
  bool approximate = false;
};

/// What is wanted of a part of a logical plan.
struct Goal {
  static constexpr double kAll = std::numeric_limits<double>::infinity();

  ColumnSet needed{};             ///< the columns that steps above look at; it may have others too
  std::vector<OrderKey> order{};  ///< none: any
  double wanted = kAll;           ///< about so many rows are taken
  /// The kLimit that takes exactly its first rows; null: none does.
  const logical::Node* limit = nullptr;
};

/// One way to run a part of a logical plan.
/// If the goal has an order and `sorted` is 0, there is no such way, and the rest means nothing.
struct Path {
  double rows = 1;         ///< that it would give in all; at least 1
  double cost = 0;         ///< of giving those that are wanted
  std::size_t sorted = 0;  ///< its rows are in the order of so many of the goal's first keys
  /// Makes steps that give wide rows, and adds the needed columns to the layout. Called at most
  /// once.
  std::function<PlanPtr(Layout&)> build{};
  /// Instead of `build`: steps whose rows are these columns. Empty: a Project above `build` does
  /// it.
  std::function<PlanPtr(Layout&, const logical::Exprs&)> build_narrow{};
};

/// A new step with its estimates.
template <class Step>
std::shared_ptr<Step> MakeStep(double rows, double cost) {
  auto step = std::make_shared<Step>();
  step->estimated_rows = rows;
  step->estimated_cost = cost;
  return step;
}

}  // namespace coterie::sql
