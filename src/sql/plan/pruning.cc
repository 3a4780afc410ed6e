// Partition pruning treats the partition key as a unique index. So it understands all conditions
// that bound an index, and its spans are those of run/key_spans.h.
#include "sql/plan/pruning.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "sql/estimate/constant_evaluator.h"
#include "sql/logical/expressions.h"
#include "sql/plan/hooks.h"
#include "sql/plan/index_match.h"
#include "sql/plan/normal_form.h"
#include "sql/rewrite/rules.h"

namespace coterie::sql {

namespace {

/// The guess for the partitions that a range with unknown ends overlaps.
constexpr double kOverlappedShare = 1.0 / 3;

class TreePruner {
 public:
  TreePruner(const logical::Scan& scan, const logical::Exprs& conditions, const ColumnSet& own,
             Rewriter& rewriter)
      : scan_(scan), rewriter_(rewriter) {
    logical::Exprs constant;
    for (const ExprPtr& one : conditions) {
      if (own.ContainsAll(ColumnsOf(*one)) &&
          DependenceOf(*one, Dependence::kNothing) == Dependence::kNothing) {
        constant.push_back(one);
      }
    }
    constant_ = indexing::AnalyzeConditions(constant, own, rewriter.estimator);
    if (constant.size() < conditions.size())
      all_ = indexing::AnalyzeConditions(conditions, own, rewriter.estimator);
  }

  PrunedTree Run() && {
    if (constant_.contradictory || all_.contradictory) return {};
    AddPartitions(scan_.table, {});
    if (!prunes_later_) out_.steps.clear();
    return std::move(out_);
  }

 private:
  /// Returns the number of its step; -1: planning has failed.
  int AddPartitions(const TablePtr& table, PrunedTree::Leaf inherited) {
    const auto level = Hooks<PlanHooks>().partitioning_of(rewriter_.session(), *scan_.tree, *table);
    if (!level) rewriter_.Fail(level.error());
    if (!rewriter_.Step()) return -1;
    logical::Exprs key;
    for (const ExprPtr& part : (*level)->key)
      key.push_back(FoldedValue(Shifted(part, scan_.first), rewriter_.estimator));
    PruningStep step = EmptyStep(table, (*level)->map);
    const bool prunes = !(*level)->is_outdated;
    const std::vector<int> kept =
        prunes ? PartitionsForConstants(key, &step) : step.PartitionsFor(Row(), "UTC");
    const std::vector<TablePtr>& partitions = step.map->partitions();
    const std::shared_ptr<const PartitionMap> map = step.map;
    if (!all_.conjuncts.empty()) {
      step.children.resize(partitions.size());
      if (prunes) SetRunTimeBounds(key, kept.size(), &step, &inherited);
    }
    const std::size_t number = out_.steps.size();
    out_.steps.push_back(std::move(step));
    bool ordered = prunes && map->strategy() == PartitionStrategy::kRange;
    for (const int at : kept) {
      const std::size_t before = out_.leaves.size();
      const TablePtr& partition = partitions[static_cast<std::size_t>(at)];
      PruningStep::Child child;
      if (partition->is_partitioned()) {
        child.step = AddPartitions(partition, inherited);
      } else {
        child.member = static_cast<int>(before);
        out_.leaves.emplace_back(inherited).table = partition;
      }
      if (!all_.conjuncts.empty())
        out_.steps[number].children[static_cast<std::size_t>(at)] = child;
      ordered = ordered && at != map->default_partition() && out_.leaves.size() <= before + 1;
    }
    if (number == 0 && ordered) out_.ordered_by = std::move(key);
    return static_cast<int>(number);
  }

  static PruningStep EmptyStep(const TablePtr& table, std::shared_ptr<const PartitionMap> map) {
    auto index = std::make_shared<catalog::Index>();
    index->set_unique(true);
    index->set_primary(true);
    PruningStep step{.map = std::move(map), .key_index = index};
    for (const Oid type : step.map->types()) {
      index->add_parts();
      step.keys.parts.push_back({.type = type});
    }
    step.keys.table = table;
    step.keys.index = index.get();
    return step;
  }

  static indexing::IndexMatch MatchKey(const logical::Exprs& key, const PruningStep& step,
                                       const indexing::TableConditions& conditions) {
    indexing::IndexShape shape{.index = step.key_index.get(), .own_parts = key.size()};
    for (std::size_t i = 0; i < key.size(); ++i) {
      const Expr& part = indexing::WithoutRelabeling(*key[i]);
      const bool is_column = part.kind == Expr::Kind::kSlot;
      shape.parts.push_back({.key = step.keys.parts[i],
                             .column = is_column ? part.place.slot : -1,
                             .expression = is_column ? nullptr : &part});
    }
    return indexing::MatchIndex(shape, conditions);
  }

  /// Leaves the step without bounds.
  std::vector<int> PartitionsForConstants(const logical::Exprs& key, PruningStep* step) {
    step->keys.bounds = indexing::BoundsOfMatch(MatchKey(key, *step, constant_));
    Row values;
    for (const ExprPtr& one : step->keys.bounds.values) {
      std::optional<Datum> value =
          one->kind == Expr::Kind::kConstant ? one->value : rewriter_.estimator.Fold(one);
      if (!value) break;
      values.push_back(std::move(*value));
    }
    if (values.size() < step->keys.bounds.values.size()) step->keys.bounds = {};
    // An immutable condition does not depend on the time zone.
    std::vector<int> kept = step->PartitionsFor(values, "UTC");
    step->keys.bounds = {};
    return kept;
  }

  void SetRunTimeBounds(const logical::Exprs& key, std::size_t partitions, PruningStep* step,
                        PrunedTree::Leaf* leaf) {
    const indexing::IndexMatch match = MatchKey(key, *step, all_);
    Bounds bounds = indexing::BoundsOfMatch(match);
    const auto is_constant = [](const ExprPtr& e) { return e->kind == Expr::Kind::kConstant; };
    const auto compares_times = [](const Bounds::Box& box) {
      return std::ranges::any_of(box, [](const KeyTest& test) { return test.time_type != 0; });
    };
    const bool varies = !std::ranges::all_of(bounds.values, is_constant) ||
                        std::ranges::any_of(bounds.boxes, compares_times);
    const bool helps = match.unique || step->map->strategy() != PartitionStrategy::kHash;
    if (!varies || !helps || partitions == 0) return;
    prunes_later_ = true;
    const double one = 1 / static_cast<double>(partitions);
    const bool one_key = std::ranges::all_of(
        match.boxes[0], [](const auto& use) { return use.restriction->fixes_value(); });
    const bool looks_up = one_key && match.boxes.size() == 1;
    leaf->share *= looks_up ? one : std::max(one, kOverlappedShare);
    leaf->is_looked_up = leaf->is_looked_up || looks_up;
    step->keys.bounds = std::move(bounds);
  }

  const logical::Scan& scan_;
  Rewriter& rewriter_;
  indexing::TableConditions constant_;
  indexing::TableConditions all_;  // empty if all conditions are constant
  PrunedTree out_;
  bool prunes_later_ = false;
};

}  // namespace

PrunedTree PruneTree(const logical::Scan& scan, const logical::Exprs& conditions,
                     const ColumnSet& own, Rewriter& rewriter) {
  if (scan.table->is_partitioned()) return TreePruner(scan, conditions, own, rewriter).Run();
  PrunedTree out;
  for (TablePtr& table : TableAndDescendants(scan.tree->catalog(), scan.table))
    out.leaves.push_back({.table = std::move(table)});
  return out;
}

}  // namespace coterie::sql
