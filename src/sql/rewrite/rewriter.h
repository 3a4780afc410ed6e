#pragma once

#include <cstddef>
#include <functional>
#include <optional>

#include "sql/estimate/estimator.h"
#include "sql/logical/node.h"
#include "sql/state/planner_options.h"

namespace coterie::sql {

/// What the rules and the planner's search share for one statement, and how they walk its tree.
class Rewriter {
 public:
  using NodeMap = std::function<logical::NodePtr(const logical::NodePtr&)>;
  using ExprMap = std::function<ExprPtr(const ExprPtr&)>;
  using QueryMap = std::function<logical::Query(const logical::Query&)>;

  /// Both outlive it.
  Rewriter(SessionState& session, Estimator& its_estimator, ColumnIds its_ids);

  Estimator& estimator;
  const PlannerOptions options;
  ColumnIds ids;
  struct Estimate {
    double rows;
    double cost;
  };
  /// Of the best way to get all rows of a tree, for rules that pay off only sometimes.
  std::function<Estimate(const logical::NodePtr&)> estimate;

  /// Counts a step of work, and yields now and then in a large statement. False: planning has
  /// failed, and whoever asks returns anything at once.
  bool Step();
  /// If it is not on a Fiber, it gives up with kNeedsFiber before it holds the reactor for long.
  bool may_restart = false;
  static constexpr std::string_view kNeedsFiber = "COT02";
  /// Errors: 54001, 57014, kNeedsFiber.
  const SqlStatus& status() const { return status_; }
  void Fail(SqlError error) { status_ = std::unexpected(std::move(error)); }
  SessionState& session() const { return session_; }
  /// Whether it has worked so long that alternatives should not be tried any more.
  bool is_hurried() const;

  // Each of these gives the node itself if nothing changes.

  logical::NodePtr MapInputs(const logical::NodePtr& node, const NodeMap& map);
  /// Of the node itself, and not those within them.
  logical::NodePtr MapExpressions(const logical::NodePtr& node, const ExprMap& map);
  /// Those in the node's own expressions.
  logical::NodePtr MapSubqueries(const logical::NodePtr& node, const QueryMap& map);
  /// The same for their trees, whose outputs must stay.
  logical::NodePtr MapSubqueryTrees(const logical::NodePtr& node, const NodeMap& map);
  /// Applies a rule to each node of the tree and its subqueries, after those below it.
  logical::NodePtr Transform(const logical::NodePtr& node, const NodeMap& rule);

  /// Replaces ids wherever they occur. Requires: the columns of a table stay consecutive, and those
  /// of a table that is written or locked stay as they are.
  logical::Query Rename(const logical::Query& query, const ExprMap& rename_column);
  /// A copy in which all columns that the tree makes have new ids. Requires: it is not volatile.
  logical::Query Renumber(const logical::Query& query);

 private:
  ExprPtr RenameIn(const ExprPtr& expression, const ExprMap& rename_column);
  logical::NodePtr RenameIn(const logical::NodePtr& node, const ExprMap& rename_column);
  logical::NodePtr ShiftOwnColumns(const logical::NodePtr& node, int by);

  SessionState& session_;
  const std::size_t steps_max_;
  SqlStatus status_;
  std::size_t steps_ = 0;
};

}  // namespace coterie::sql
