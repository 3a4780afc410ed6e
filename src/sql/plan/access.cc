#include "sql/plan/access.h"

#include <algorithm>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/mutants.h"
#include "sql/plan/costs.h"
#include "sql/plan/nearest.h"
#include "sql/plan/scan_costs.h"
#include "sql/plan/scan_steps.h"
#include "sql/plan/tid_scan.h"
#include "sql/state/locks/schema_locks.h"
#include "sql/state/session_state.h"
#include "sql/types/type.h"

namespace coterie::sql {
namespace indexing {

namespace {

/// Unions are tried for so many ORs of a scan, with so many arms each.
constexpr int kUnionsMax = 4;
constexpr std::size_t kUnionArmsMax = 100;

/// Its own keys, and each index that can be read.
std::vector<IndexShape> ShapesOfTable(const logical::Scan& scan, const SchemaLocks* locks) {
  std::vector<IndexShape> out;
  if (scan.table->primary() == nullptr) out.emplace_back();
  for (const catalog::Index& index : scan.table->stored.indexes()) {
    if (locks != nullptr && locks->IsTooNew(*scan.table, index)) continue;
    if (std::optional<IndexShape> shape = ShapeOf(index, scan)) out.push_back(std::move(*shape));
  }
  return out;
}

/// The commonest statement compares each column of the primary key with a value, and nothing else.
/// Its scan is made without analyzing anything. Null: it is another.
std::shared_ptr<TableScan> DraftKeyLookup(const ScanRequest& request) {
  const Table& table = *request.scan.table;
  const catalog::Index* const primary = table.primary();
  if (primary == nullptr || request.batch > 1 || !request.goal.order.empty() ||
      std::cmp_not_equal(request.conditions.size(), primary->parts_size())) {
    return nullptr;
  }
  std::shared_ptr<TableScan> scan;
  for (const catalog::IndexPart& part : primary->parts()) {
    const int column = static_cast<int>(part.column()) - 1;
    const auto equal = std::ranges::find_if(request.conditions, [&](const ExprPtr& e) {
      return e->kind == Expr::Kind::kCompare && e->comparison == Comparison::kEqual &&
             ColumnOf(*e->arguments[0]) == request.scan.first + column &&
             (e->arguments[1]->kind == Expr::Kind::kConstant ||
              e->arguments[1]->kind == Expr::Kind::kParameter);
    });
    if (equal == request.conditions.end()) return nullptr;
    if (scan == nullptr) scan = MakeStep<TableScan>(1, cost::kRequest + cost::kLookup);
    scan->bounds.boxes.resize(1);
    scan->bounds.boxes[0].push_back({.part = scan->parts.size(), .value = scan->parts.size()});
    scan->bounds.values.push_back((*equal)->arguments[1]);
    scan->parts.push_back(
        {.type = table.types[part.column() - 1], .column = column, .not_null = true});
  }
  scan->table = request.scan.table;
  scan->alias = request.scan.alias;
  scan->index = primary;
  scan->unique = true;
  return scan;
}

std::optional<ScanChoice> CheapestScan(const AccessContext& context,
                                       std::span<const IndexShape> shapes,
                                       const TableConditions& conditions) {
  std::vector<ScanChoice> choices;
  for (const IndexShape& shape : shapes) {
    std::optional<ScanChoice> choice = ConsiderIndex(context, shape, conditions);
    if (!choice) continue;
    if (choice->match.one_row && context.options.indexscan) {
      EstimateKeyLookup(context, &*choice);
      return choice;
    }
    choices.push_back(std::move(*choice));
  }
  if (choices.empty()) return std::nullopt;
  EstimateScans(context, conditions, choices);
  return std::move(*std::ranges::min_element(choices, {}, &ScanChoice::rank));
}

ExprPtr AnyOfArms(logical::Exprs arms) {
  if (arms.size() == 1) return arms.front();
  return Expr::Make(Expr::Kind::kOr, type_oid::kBool, std::move(arms));
}

/// Reads the arms of one OR through several indexes.
class UnionPlanner {
 public:
  struct Union {
    std::vector<std::shared_ptr<TableScan>> scans{};
    double cost = 0;  ///< of all rows
  };

  /// The OR is the conjunct with that number.
  UnionPlanner(const AccessContext& context, const TableConditions& conditions,
               std::size_t conjunct)
      : conditions_(conditions),
        conjunct_(conjunct),
        goal_{.needed = context.request.goal.needed},
        request_{.scan = context.request.scan, .conditions = {}, .goal = goal_},
        context_{.request = request_,
                 .estimator = context.estimator,
                 .options = context.options,
                 .own = context.own} {}

  /// Nullopt: an arm has no index, or all have the same.
  std::optional<Union> Run(std::span<const IndexShape> shapes) const {
    std::vector<logical::Exprs> arms(shapes.size());  // by the index that suits them
    for (const ExprPtr& arm : conditions_.conjuncts[conjunct_]->arguments) {
      const TableConditions one = InPlaceOfOr({arm});
      const std::optional<ScanChoice> best = CheapestScan(context_, shapes, one);
      if (!best || best->reads_all_rows()) return std::nullopt;
      arms[static_cast<std::size_t>(best->shape - shapes.data())].push_back(arm);
    }
    Union out;
    logical::Exprs earlier;
    std::vector<std::size_t> order;
    for (std::size_t i = 0; i < shapes.size(); ++i) {
      if (!arms[i].empty()) order.push_back(i);
    }
    // Later scans evaluate the arms of earlier ones, and an index may disagree with that result.
    std::ranges::sort(order, {}, [&](std::size_t i) { return std::pair(shapes[i].may_drift, i); });
    for (const std::size_t i : order) {
      // Testing a row against the earlier arms takes no memory, unlike a set of the rows so far.
      logical::Exprs tests;
      if (!earlier.empty() && !COT_SQL_MUTANT(kUnionRepeats))
        tests.push_back(Expr::Make(Expr::Kind::kIsNotTrue, type_oid::kBool, {AnyOfArms(earlier)}));
      tests.push_back(AnyOfArms(arms[i]));
      const TableConditions group = InPlaceOfOr(tests);
      std::optional<ScanChoice> choice = CheapestScan(context_, shapes.subspan(i, 1), group);
      if (!choice || choice->reads_all_rows()) return std::nullopt;
      if (shapes[i].may_drift && i != order.back()) {
        choice->conditions.push_back(tests.back());
        choice->covered = false;
        if (choice->inverted) choice->inverted->needs_only_keys = false;
      }
      out.cost += choice->cost;
      out.scans.push_back(DraftScan(request_, group.given, std::move(*choice)));
      earlier.insert(earlier.end(), arms[i].begin(), arms[i].end());
    }
    if (out.scans.size() < 2) return std::nullopt;
    return out;
  }

 private:
  TableConditions InPlaceOfOr(const logical::Exprs& tests) const {
    logical::Exprs all = conditions_.conjuncts;
    const auto at = all.erase(all.begin() + static_cast<std::ptrdiff_t>(conjunct_));
    all.insert(at, tests.begin(), tests.end());
    return AnalyzeConditions(all, context_.own, context_.estimator);
  }

  const TableConditions& conditions_;
  const std::size_t conjunct_;
  const Goal goal_;
  const ScanRequest request_;
  const AccessContext context_;
};

/// A union of indexes that ranks before `scan`, the best way through one index.
std::optional<Path> CheaperUnion(const AccessContext& context, std::span<const IndexShape> shapes,
                                 const TableConditions& conditions, const ScanChoice& scan) {
  constexpr double kLeastCost = 2 * cost::kRequest;
  const Goal& goal = context.request.goal;
  if (!context.options.bitmapscan || conditions.is_volatile || scan.match.one_row)
    return std::nullopt;
  const std::size_t sorted =
      OrderOfIndex({}, conditions, context.request, context.own, /*one_row=*/false).sorted;
  if (sorted < scan.order.sorted) return std::nullopt;
  const double rows = std::max(scan.rows, 1.0);
  const double share = sorted == goal.order.size() ? std::min(goal.wanted / rows, 1.0) : 1;
  std::optional<Path> best;
  double rank = scan.rank;
  int tried = 0;
  for (std::size_t i = 0; i < conditions.conjuncts.size() && rank > kLeastCost; ++i) {
    const Restriction& one = conditions.restrictions[i];
    if (one.shape != Restriction::Shape::kOr || one.children.size() > kUnionArmsMax ||
        scan.match.consumed[i] || ++tried > kUnionsMax) {
      continue;
    }
    std::optional<UnionPlanner::Union> found = UnionPlanner(context, conditions, i).Run(shapes);
    if (!found) continue;
    const double total = kLeastCost + (found->cost - kLeastCost) * share;
    if (total >= rank) continue;
    rank = total;
    for (const auto& draft : found->scans) draft->limited = goal.wanted != Goal::kAll;
    best = Path{.rows = rows, .cost = total, .sorted = sorted};
    SetBuilder(context.request, std::move(found->scans), &*best);
  }
  return best;
}

}  // namespace
}  // namespace indexing

std::optional<Path> ChooseAccess(const ScanRequest& request, Estimator& estimator,
                                 const PlannerOptions& options) {
  if (auto lookup = options.indexscan ? indexing::DraftKeyLookup(request) : nullptr) {
    Path path{.cost = lookup->estimated_cost};
    indexing::SetBuilder(request, {std::move(lookup)}, &path);
    return path;
  }
  const logical::Scan& scan = request.scan;
  ColumnSet own;
  for (int i = 0; i < scan.width(); ++i) own.Add(scan.first + i);
  if (scan.key >= 0) own.Add(scan.key);
  if (scan.has_version) own.Add(scan.version());
  estimator.AddScan(scan);
  const indexing::AccessContext context{
      .request = request, .estimator = estimator, .options = options, .own = own};
  const auto conditions = indexing::AnalyzeConditions(request.conditions, own, estimator);
  if (conditions.contradictory) {
    Path none{.sorted = request.goal.order.size()};
    indexing::SetBuilder(request, {}, &none);
    return none;
  }
  const std::vector<indexing::IndexShape> shapes =
      indexing::ShapesOfTable(scan, estimator.session().schema_locks);
  if (!request.goal.order.empty() && request.goal.order[0].approximate) {
    const double rows =
        estimator.RowsOf(*scan.table) * estimator.Selectivity(conditions.conjuncts, own);
    if (auto nearest = indexing::NearestPath(context, shapes, conditions, rows)) return nearest;
  }
  std::optional<indexing::ScanChoice> best = indexing::CheapestScan(context, shapes, conditions);
  if (!best) return std::nullopt;
  auto by_tid = options.indexscan ? indexing::DraftTidScan(context, conditions) : nullptr;
  // The length of a list is often a guess, so a scan that hopes to end early does not compete.
  if (by_tid != nullptr && (best->reads_all_rows() || by_tid->estimated_rows < best->entries)) {
    if (!request.goal.order.empty()) return std::nullopt;
    Path path{.rows = by_tid->estimated_rows, .cost = by_tid->estimated_cost};
    indexing::SetBuilder(request, {std::move(by_tid)}, &path);
    return path;
  }
  if (auto several = indexing::CheaperUnion(context, shapes, conditions, *best)) return several;
  Path path{.rows = std::max(best->rows, 1.0), .cost = best->cost, .sorted = best->order.sorted};
  auto draft = indexing::DraftScan(request, request.conditions, std::move(*best));
  if (draft->index == nullptr && options.indexscan)
    indexing::BoundByTidRange(context, conditions, draft.get());
  indexing::SetBuilder(request, {std::move(draft)}, &path);
  return path;
}

}  // namespace coterie::sql
