// Plans the scan of a table with its partitions or children. Each of them is planned as a table
// with columns of its own, which then share the places of the root's columns.
#include "sql/plan/tree_paths.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <vector>

#include "base/knob.h"
#include "sql/logical/expressions.h"
#include "sql/plan/costs.h"
#include "sql/plan/hooks.h"
#include "sql/plan/nearest.h"
#include "sql/plan/pruning.h"
#include "sql/plan/search.h"
#include "sql/rewrite/rules.h"
#include "sql/state/session_state.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// Up to so many tables are each planned by their own statistics. Of more, those with the same
/// columns and indexes are all read like the largest of them.
constexpr Knob kTablesPlannedApart("sql.partitions_planned_apart", 16, 1);

/// What makes the steps of a tree's scan, once its path is chosen.
struct TreeScanDraft {
  struct Pattern {
    std::shared_ptr<const logical::Scan> scan;
    Path path;
    ExprPtr distance{};  ///< by which the members are merged; null: there is none
  };

  logical::Scan root;
  ColumnSet placed{};  ///< the root's columns that anything looks at
  std::vector<Pattern> patterns{};
  std::shared_ptr<Append> append = std::make_shared<Append>();
  logical::Exprs tested_above{};
  double rows = 0;
  ColumnId distance = -1;

  PlanPtr Build(Layout& layout) const {
    // Locks expect the columns, the key and the table's OID in consecutive places.
    placed.ForEach([&](ColumnId column) { layout.Add(column); });
    if (distance >= 0) layout.Add(distance);
    for (const Pattern& pattern : patterns) {
      SharePlaces(*pattern.scan, layout);
      append->patterns.push_back(pattern.path.build(layout));
      if (distance < 0) continue;
      auto extend = MakeStep<Extend>(pattern.path.rows, pattern.path.cost);
      extend->inner = std::move(append->patterns.back());
      extend->values = {layout.Lower(pattern.distance)};
      extend->first_place = layout.PlaceOf(distance);
      extend->lazy = true;
      append->patterns.back() = std::move(extend);
    }
    for (PruningStep& step : append->steps)
      step.keys.bounds.values = layout.Lower(step.keys.bounds.values);
    for (SortKey& key : append->merge_keys) key.column = layout.PlaceOf(key.column);
    append->oid_place = layout.PlaceOf(root.table_oid());
    PlanPtr out = append;
    if (append->members.empty()) {
      const auto none = MakeStep<OneRow>(0, 0);
      none->condition = {Expr::Constant(type_oid::kBool, Datum(false))};
      out = none;
    } else if (append->members.size() == 1 && append->oid_place < 0) {
      out = append->patterns[0];
    }
    return Search::Filtered(std::move(out), tested_above, layout, rows, append->estimated_cost);
  }

  void SharePlaces(const logical::Scan& member, Layout& layout) const {
    const ColumnMap& columns = root.tree->MemberOf(member.table->oid()).columns;
    for (int i = 0; i < root.width(); ++i) {
      const int own = columns.is_identity() ? i : columns.Down(i);
      if (own >= 0 && placed.Contains(root.first + i))
        layout.Share(member.first + own, layout.PlaceOf(root.first + i));
    }
    if (root.key >= 0) layout.Share(member.key, layout.PlaceOf(root.key));
    if (root.has_version) layout.Share(member.version(), layout.PlaceOf(root.version()));
  }
};

class TreeScanPlanner {
 public:
  TreeScanPlanner(const ScanRequest& request, Rewriter& rewriter, MemberScans* scans)
      : request_(request),
        root_(request.scan),
        rewriter_(rewriter),
        scans_(*scans),
        draft_(std::make_shared<TreeScanDraft>(TreeScanDraft{.root = request.scan})),
        append_(*draft_->append) {
    for (ColumnId id = root_.first; id <= root_.table_oid(); ++id) own_.Add(id);
    if (root_.has_version) own_.Add(root_.version());
    for (const ExprPtr& one : request.conditions)
      (CanMove(*one) ? conditions_ : draft_->tested_above).push_back(one);
    needed_ = ColumnsOf(draft_->tested_above);
    needed_.Add(request.goal.needed);
    for (const OrderKey& key : request.goal.order) {
      if (!CanMove(*key.value)) break;
      order_.push_back(key);
      AddColumns(*key.value, &needed_);
    }
    needed_ = root_.key >= 0 ? own_ : needed_.Intersection(own_);
    draft_->placed = ColumnsOf(conditions_).Intersection(own_);
    draft_->placed.Add(needed_);
  }

  Path Run() {
    if (order_.empty() != request_.goal.order.empty()) return {};
    PrunedTree tree = PruneTree(root_, conditions_, own_, rewriter_);
    NoteTablesToLock(tree.leaves);
    std::size_t sorted = order_.size();
    for (const TablePtr& table : ChoosePatterns(tree.leaves)) {
      CheckColumnsOf(*table);
      if (!rewriter_.Step()) return {};
      std::shared_ptr<const logical::Scan> scan = ScanOfMember(table);
      std::optional<Path> path = PathOfMember(*scan, tree.leaves.size() == 1);
      if (!path) return {};
      sorted = std::min(sorted, path->sorted);
      draft_->patterns.push_back({.scan = std::move(scan), .path = std::move(*path)});
    }
    if (tree.leaves.size() > 1 && sorted > 0) sorted = CombineInOrder(tree.ordered_by, sorted);
    if (sorted == 0 && !order_.empty()) return {};
    Estimate(tree.leaves, /*reads_all=*/!append_.merge_keys.empty() || sorted < order_.size());
    append_.table = root_.table;
    append_.alias = root_.alias;
    append_.steps = std::move(tree.steps);
    const double share = rewriter_.estimator.Selectivity(draft_->tested_above, own_);
    draft_->rows = std::max(1.0, append_.estimated_rows * share);
    return {.rows = draft_->rows,
            .cost = append_.estimated_cost +
                    (append_.estimated_rows * Search::CostOf(draft_->tested_above)),
            .sorted = sorted,
            .build = [draft = draft_](Layout& layout) { return draft->Build(layout); }};
  }

 private:
  /// Whether a member's scan can compute it.
  bool CanMove(const Expr& e) const {
    const ColumnSet used = ColumnsOf(e);
    return !used.Contains(root_.table_oid()) && !used.Contains(root_.version()) &&
           !HasSubqueryOver(e, own_);
  }

  void NoteTablesToLock(const std::vector<PrunedTree::Leaf>& leaves) {
    constexpr std::size_t kLockedAheadMax = 32;
    Assumptions& assumed = rewriter_.estimator.assumptions();
    if (leaves.size() > kLockedAheadMax) {
      assumed.has_more_descendants = true;
      return;
    }
    const Oid root = root_.table->oid();
    for (const PrunedTree::Leaf& leaf : leaves) {
      if (!assumed.descendants.emplace(root, leaf.table->oid()).second || leaf.table == root_.table)
        continue;
      for (const TablePtr& above : PartitionAncestors(root_.tree->catalog(), *leaf.table)) {
        if (above->oid() == root) break;
        assumed.descendants.emplace(root, above->oid());
      }
    }
  }

  /// Fills in the members, and returns the table to plan for each pattern.
  std::vector<TablePtr> ChoosePatterns(const std::vector<PrunedTree::Leaf>& leaves) {
    const bool apart = leaves.size() <= kTablesPlannedApart.value();
    constexpr std::size_t kComparedMax = 8;
    std::vector<TablePtr> patterns;
    std::vector<double> sizes;
    for (const PrunedTree::Leaf& leaf : leaves) {
      std::size_t at =
          apart ? patterns.size() : std::max(patterns.size(), kComparedMax) - kComparedMax;
      while (at < patterns.size() && !HaveSameShape(*patterns[at], *leaf.table)) ++at;
      const double size = apart ? 0 : rewriter_.session().statistics.Peek(*leaf.table).rows;
      if (at == patterns.size()) {
        patterns.push_back(leaf.table);
        sizes.push_back(size);
      } else if (size > sizes[at]) {
        patterns[at] = leaf.table;
        sizes[at] = size;
      }
      append_.members.push_back({.table = leaf.table, .pattern = at});
      if (append_.members.size() % 8 == 0 && !rewriter_.Step()) break;
    }
    return patterns;
  }

  /// Other sessions do not see a temporary child, so they can alter its parent without it.
  void CheckColumnsOf(const Table& member) {
    const ColumnMap& columns = root_.tree->MemberOf(member.oid()).columns;
    for (int i = 0; i < root_.width() && !columns.is_identity(); ++i) {
      const catalog::Column& column = root_.table->stored.columns(i);
      const int own = columns.Down(i);
      if (column.dropped() || (own >= 0 && member.stored.columns(own).type() == column.type()))
        continue;
      rewriter_.Fail({.state = "42804",
                      .message = fmt::format("child table \"{}\" does not match column \"{}\" of "
                                             "its parent any more",
                                             member.name(), column.name())});
    }
  }

  std::shared_ptr<const logical::Scan> ScanOfMember(const TablePtr& table) {
    std::shared_ptr<const logical::Scan>& known = scans_[{root_.first, table->oid()}];
    if (known != nullptr) return known;
    logical::Scan scan{.table = table, .alias = root_.alias, .has_version = root_.has_version};
    scan.first = rewriter_.ids.Take(scan.width() + logical::kHiddenColumns);
    if (root_.key >= 0) scan.key = scan.first + scan.width();
    scan.forms = Hooks<PlanHooks>().index_forms_of(rewriter_.session(), table, scan.first);
    FoldIndexForms(&scan, rewriter_.estimator);
    rewriter_.estimator.AddScan(scan);
    // The root has no statistics of the whole tree, so those of its first member stand in.
    for (int i = 0; i < root_.width(); ++i) {
      const catalog::Column& column = root_.table->stored.columns(i);
      if (column.dropped()) continue;
      rewriter_.estimator.AddColumn(root_.first + i,
                                    OverMember(Expr::Slot(root_.first + i, column.type()), scan));
    }
    return known = std::make_shared<const logical::Scan>(std::move(scan));
  }

  ExprPtr OverMember(const ExprPtr& e, const logical::Scan& member) const {
    if (e->kind != Expr::Kind::kSlot)
      return MapArguments(e, [&](const ExprPtr& one) { return OverMember(one, member); });
    if (e->place.slot == root_.key) return Expr::Slot(member.key, e->type, -1, e->name);
    const int column = e->place.slot - root_.first;
    if (column < 0 || column >= root_.width()) return e;
    auto out = std::make_shared<Expr>(*e);
    out->place.slot = member.first + root_.tree->MemberOf(member.table->oid()).columns.Down(column);
    return out;
  }

  std::optional<Path> PathOfMember(const logical::Scan& scan, bool alone) const {
    const ColumnMap& columns = root_.tree->MemberOf(scan.table->oid()).columns;
    Goal goal;
    if (draft_->tested_above.empty()) goal.wanted = request_.goal.wanted;
    for (int i = 0; i < root_.width(); ++i) {
      if (columns.Down(i) >= 0 && needed_.Contains(root_.first + i))
        goal.needed.Add(scan.first + columns.Down(i));
    }
    for (const OrderKey& key : order_)
      goal.order.push_back(
          {OverMember(key.value, scan), key.descending, key.nulls_first, key.approximate});
    logical::Exprs conditions;
    for (const ExprPtr& one : conditions_) conditions.push_back(OverMember(one, scan));
    logical::Exprs tested_above;
    for (const ExprPtr& one : draft_->tested_above) tested_above.push_back(OverMember(one, scan));
    // Only a plain scan is looked up in batches.
    const bool plain =
        alone && draft_->tested_above.empty() && !needed_.Contains(root_.table_oid());
    const ScanRequest request{.scan = scan,
                              .conditions = conditions,
                              .goal = goal,
                              .batch = plain ? request_.batch : 1,
                              .tested_above = tested_above};
    return ChooseAccess(request, rewriter_.estimator, rewriter_.options);
  }

  /// Each member's rows are sorted by the first `sorted` keys. Returns by how many all of them are.
  std::size_t CombineInOrder(const logical::Exprs& partition_key, std::size_t sorted) {
    if (order_[0].approximate && ColumnOf(*order_[0].value) < 0) {
      draft_->distance = rewriter_.ids.Take(1);
      for (TreeScanDraft::Pattern& pattern : draft_->patterns)
        pattern.distance = OverMember(order_[0].value, *pattern.scan);
      append_.merge_keys.push_back({.column = draft_->distance, .type = type_oid::kFloat8});
      return 1;
    }
    std::size_t matched = 0;
    while (matched < std::min(sorted, partition_key.size()) &&
           order_[matched].descending == order_[0].descending &&
           IsSame(*order_[matched].value, *partition_key[matched])) {
      ++matched;
    }
    if (matched > 0 && matched == std::min(sorted, partition_key.size())) {
      append_.reverse = order_[0].descending;
      return sorted;
    }
    for (const OrderKey& key : std::span(order_).first(sorted)) {
      if (ColumnOf(*key.value) < 0 || !own_.Contains(ColumnOf(*key.value))) break;
      append_.merge_keys.push_back({.column = ColumnOf(*key.value),
                                    .type = key.value->type,
                                    .descending = key.descending,
                                    .nulls_first = key.nulls_first});
    }
    return append_.merge_keys.size();
  }

  /// `reads_all`: every member is begun, even if few rows are wanted.
  void Estimate(const std::vector<PrunedTree::Leaf>& leaves, bool reads_all) {
    double rows = 0, total = 0;
    for (std::size_t i = 0; i < append_.members.size(); ++i) {
      const std::size_t at = append_.reverse ? append_.members.size() - 1 - i : i;
      const Path& path = draft_->patterns[append_.members[at].pattern].path;
      if (reads_all || rows < request_.goal.wanted) total += leaves[at].share * path.cost;
      rows += (leaves[at].is_looked_up ? leaves[at].share : 1) * path.rows;
    }
    append_.estimated_rows = std::max(rows, 1.0);
    append_.estimated_cost = total;
  }

  const ScanRequest& request_;
  const logical::Scan& root_;
  Rewriter& rewriter_;
  MemberScans& scans_;
  const std::shared_ptr<TreeScanDraft> draft_;
  Append& append_;
  ColumnSet own_;
  ColumnSet needed_;           // by the steps above the members' scans
  logical::Exprs conditions_;  // that those scans test
  std::vector<OrderKey> order_;
};

}  // namespace

Path TreeScanPath(const ScanRequest& request, Rewriter& rewriter, MemberScans* scans) {
  return TreeScanPlanner(request, rewriter, scans).Run();
}

}  // namespace coterie::sql
