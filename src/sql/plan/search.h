#pragma once

#include <map>
#include <memory>
#include <vector>

#include "sql/plan/path.h"
#include "sql/plan/tree_paths.h"
#include "sql/rewrite/rewriter.h"

namespace coterie::sql {

/// Finds the cheapest way to run each part of a logical plan, from the top down. The tree, the
/// search and the rewriter outlive the paths.
class Search {
 public:
  explicit Search(Rewriter& rewriter);
  Search(const Search&) = delete;
  Search& operator=(const Search&) = delete;

  /// Steps that give the query's outputs, opened with a row of `around`; null: an empty one.
  PlanPtr PlanLevel(const logical::Query& query, double wanted, Layout* around);
  Path PathOf(const logical::NodePtr& node, const Goal& goal);

  /// An input of a join. Unless it only reads, joins and tests rows, it gets a Level of its own, so
  /// that what it keeps in memory is no wider than it needs. `batch`: see ScanRequest.
  Path InputPathOf(const logical::NodePtr& node, const Goal& goal, double batch = 1);
  /// The goal's order by sorting all of the node's rows. Requires: its keys are of those.
  Path SortedPathOf(const logical::NodePtr& node, const Goal& goal);
  /// The first of the rows that are equal in the values, which become the new `columns`.
  static logical::NodePtr Distinguished(const logical::NodePtr& node, const logical::Exprs& values,
                                        const std::vector<ColumnId>& columns);
  /// How many combinations of the values so many rows have.
  double GroupsOf(std::span<const ExprPtr> values, double rows);
  /// What testing one row costs.
  static double CostOf(std::span<const ExprPtr> expressions);
  /// Passes on the rows for which the conditions hold.
  static PlanPtr Filtered(PlanPtr plan, std::span<const ExprPtr> conditions, Layout& layout,
                          double rows, double cost);
  /// The path behind conditions that are tested once, before it is opened.
  static Path Gated(Path path, logical::Exprs conditions);

  Rewriter& rewriter() const { return rewriter_; }

 private:
  using NodePtr = logical::NodePtr;
  using Exprs = logical::Exprs;
  /// Makes steps whose rows are a node's own columns.
  using BuildRows = std::function<PlanPtr(Layout&)>;

  // search.cc
  static PlanPtr Narrow(const Path& path, Layout& layout, const Exprs& outputs);
  PlanPtr AsLevel(const Path& path, const Exprs& outputs, Layout* around);
  /// Has `build` read the needed columns from a Level of its own.
  Path Boxed(Path path, const logical::Node& node, const Goal& goal);
  /// The path of a node whose steps give rows of its own columns.
  static Path OfRows(const NodePtr& node, double rows, double cost, BuildRows build);
  /// The column with its name, if it is a table's.
  ExprPtr ColumnExpr(ColumnId column, Oid type = 0) const;

  // source_paths.cc
  Path ScanPath(const NodePtr& scan, const Exprs& conditions, const Goal& goal, double batch);
  Path SystemScanPath(const NodePtr& scan, const Exprs& conditions);
  Path FunctionPath(const NodePtr& node, const Exprs& conditions);
  static Path ValuesPath(const NodePtr& node);
  Path SharedScanPath(const NodePtr& node);
  Path SetOperationPath(const NodePtr& node, const Goal& goal);
  Path WithPath(const NodePtr& node, const Goal& goal);
  void BuildShared(const logical::Node& with, std::size_t number, const Path& first, Layout& layout,
                   With* out);

  // row_paths.cc
  Path FilterPath(const NodePtr& node, const Goal& goal, double batch = 1);
  Path TestedPath(const NodePtr& node, const Exprs& conditions, const Goal& goal);
  Path ComputePath(const NodePtr& node, const Goal& goal);
  Path LimitPath(const NodePtr& node, const Goal& goal);
  Path BarrierPath(const NodePtr& node, const Goal& goal);

  // ordering_paths.cc
  Path SortPath(const NodePtr& node, const Goal& goal);
  Path WithSort(Path input, const NodePtr& node, const Goal& goal);
  Path DistinctPath(const NodePtr& node, const Goal& goal);
  Path GroupPath(const NodePtr& node, const Goal& goal);
  /// Makes a step that compares rows by keys, above wide rows or above narrow ones.
  using BuildKeyed = std::function<PlanPtr(PlanPtr inner, std::vector<SortKey> keys, Layout&)>;
  Path Keyed(Path input, const std::vector<SortKey>& keys, const BuildKeyed& build);

  // window_paths.cc
  /// `tested_above`: conditions on its rows. It may leave out rows that fail them.
  Path WindowPath(const NodePtr& node, const Goal& goal, const Exprs& tested_above = {});

  // write_paths.cc
  Path LockPath(const NodePtr& node, const Goal& goal);
  Path InsertPath(const NodePtr& node, const Goal& goal);
  Path ModifyPath(const NodePtr& node, const Goal& goal);

  Rewriter& rewriter_;
  Estimator& estimator_;
  const Layout::PlanSubquery plan_subquery_;
  std::map<ColumnId, std::shared_ptr<const logical::Scan>> scans_;  // by their first columns
  MemberScans member_scans_;
  bool reads_several_times_ = false;  // known only of a statement that locks rows
  struct SharedRows {
    double rows = 1000;
    const SharedQuery* query = nullptr;  // once its With is being built
  };
  std::map<const logical::Shared*, SharedRows> shared_;
};

/// Orders the inputs of inner, left, semi- and anti-joins, and chooses each join's method. `node`:
/// a kJoin, or a kFilter above one.
Path JoinPathOf(const logical::NodePtr& node, const Goal& goal, Search& search);

/// Rows that are the columns `wanted`, of rows that are the columns `have`.
PlanPtr Selected(PlanPtr plan, std::span<const ColumnId> have, const logical::Exprs& wanted);

}  // namespace coterie::sql
