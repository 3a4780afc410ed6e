#include "sql/plan/scan_costs.h"

#include <algorithm>
#include <cmath>

#include "sql/plan/costs.h"
#include "sql/plan/implication.h"
#include "sql/types/inverted/operator_classes.h"

namespace coterie::sql::indexing {

namespace {

/// Of more boxes, so many stand for all.
constexpr std::size_t kEstimatedBoxesMax = 16;
constexpr double kUsualListLength = 10;
constexpr double kUsualDistinctValues = 200;
/// So many left rows of a join share a request.
constexpr double kRowsOfRequest = 256;
/// An entry that is sent and taken apart, beside reading it.
constexpr double kSentEntry = cost::kFetchedRow + 2 * cost::kRow;
/// Added to the rank of a scan without bounds. Such a scan conflicts with every writer of the
/// table, and suffers most if the table has grown since it was sampled.
constexpr double kUnboundedHandicap = 2 * cost::kRequest;

double SpansInBox(const IndexMatch::Box& box, Estimator& estimator) {
  double spans = 1;
  for (const IndexMatch::Use& use : box) {
    if (use.restriction->test.kind != KeyTest::Kind::kAny) continue;
    const ExprPtr& list = use.restriction->value;
    const std::size_t written = WrittenLength(*list);
    spans *= written > 0 ? static_cast<double>(written)
                         : std::max(estimator.Magnitude(list).value_or(kUsualListLength), 1.0);
  }
  return spans;
}

double ShareInBox(const AccessContext& context, const ScanChoice& choice,
                  const IndexMatch::Box& box) {
  logical::Exprs tests;
  for (const IndexMatch::Use& use : box) {
    // The primary key behind a secondary index may repeat one of its columns.
    const ExprPtr& test = use.restriction->condition;
    if (use.part < choice.shape->own_parts || std::ranges::find(tests, test) == tests.end())
      tests.push_back(test);
  }
  for (const ExprPtr& one : choice.predicate) {
    if (!Implies(tests, one, nullptr)) tests.push_back(one);
  }
  return tests.empty() ? 1 : context.estimator.Selectivity(tests, context.own);
}

void EstimateEntries(const AccessContext& context, double table_rows, ScanChoice* choice) {
  const std::vector<IndexMatch::Box>& boxes = choice->match.boxes;
  if (choice->inverted) {
    logical::Exprs tests = choice->inverted->conditions;
    tests.insert(tests.end(), choice->predicate.begin(), choice->predicate.end());
    choice->entries = table_rows * context.estimator.Selectivity(tests, context.own);
    return;
  }
  if (boxes.empty()) {
    choice->entries = table_rows * ShareInBox(context, *choice, {});
    return;
  }
  const std::size_t sampled = std::min(boxes.size(), kEstimatedBoxesMax);
  double spans = 0, entries = 0;
  for (std::size_t i = 0; i < sampled; ++i) {
    const IndexMatch::Box& box = boxes[i * boxes.size() / sampled];
    const double keys = SpansInBox(box, context.estimator);
    spans += keys;
    entries += NamesUniqueKeys(*choice->shape, box)
                   ? keys
                   : table_rows * ShareInBox(context, *choice, box);
  }
  const double scale = static_cast<double>(boxes.size()) / static_cast<double>(sampled);
  choice->spans = spans * scale;
  choice->entries = std::min(entries * scale, table_rows);
}

/// How many rows that pass have to be read for those that are wanted. If the order is only partly
/// given, the last group of equal rows is read to its end.
double RowsTaken(const AccessContext& context, const ScanChoice& choice) {
  const Goal& goal = context.request.goal;
  const double rows = std::max(choice.rows, 1.0);
  if (goal.wanted >= rows) return rows;
  if (choice.order.sorted == goal.order.size() || choice.order.total)
    return std::max(goal.wanted, 1.0);
  double groups = 1;
  for (const ExprPtr& key : choice.order.keys)
    groups *= std::max(context.estimator.DistinctValues(key).value_or(kUsualDistinctValues), 1.0);
  return std::min(rows, goal.wanted + rows / groups);
}

void SetInvertedCost(const AccessContext& context, ScanChoice* choice) {
  // A scan of the table tests each row, and its cost counts that as a cheap comparison. Here most
  // rows are spared an operator on a document, or even computing the document.
  constexpr double kShareWithOperators = 0.4, kShareWithComputedDocuments = 0.1;
  const InvertedMatch& match = *choice->inverted;
  const bool batched = context.request.batch > 1 && match.is_one_key();
  const double taken = RowsTaken(context, *choice);
  const double share = taken / std::max(choice->rows, 1.0);
  const double of_row =
      cost::kLookup + (cost::kCondition * static_cast<double>(choice->conditions.size()));
  // A span is sorted before its first row is given.
  double work =
      choice->entries * (((1 + kSentEntry) * (match.has_spans ? 1 : share)) + (of_row * share));
  if (match.has_operators)
    work *= match.has_expressions ? kShareWithComputedDocuments : kShareWithOperators;
  if (batched) work = (work + cost::kSeek) * cost::kJoinLookupFactor;
  const double sharers = batched ? std::min(context.request.batch, kRowsOfRequest) : 1;
  choice->cost = (2 * cost::kRequest / sharers) + work;
  const Oid method = choice->shape->index->method();
  const bool only_bitmaps = method == method_oid::kGin || method == method_oid::kBrin;
  if (!context.options.bitmapscan && (only_bitmaps || !context.options.indexscan))
    choice->cost += cost::kDisabled;
  choice->rank = choice->cost;
  if (choice->order.sorted < context.request.goal.order.size())
    choice->rank += taken * (cost::kRow + (cost::kComparison * std::log2(taken + 1)));
}

/// In a table that exceeds the processor's caches, each lookup waits for memory several times,
/// while a scan costs the same for each row.
double CacheMissFactor(double table_rows) {
  constexpr double kCachedRows = 100'000, kFactorMax = 2.5;
  return std::min(1 + std::log10(std::max(table_rows / kCachedRows, 1.0)), kFactorMax);
}

/// `fetched`: the entries that pass the entry conditions.
void SetCost(const AccessContext& context, double fetched, ScanChoice* choice) {
  const ScanRequest& request = context.request;
  const bool unique = choice->match.unique;
  const bool batched = request.batch > 1 && !choice->match.boxes.empty();
  const bool fetches = choice->is_secondary() && !choice->covered;
  const auto tests = [](const logical::Exprs& conditions) {
    return cost::kCondition * static_cast<double>(conditions.size());
  };
  double work =
      choice->entries * tests(choice->entry_conditions) + fetched * tests(choice->conditions);
  if (unique) {
    work += choice->spans * cost::kLookup;
  } else {
    work += (choice->spans - (batched ? 0 : 1)) * cost::kSeek + choice->entries;
    // The shards filter the rows of a table, except for a join.
    const double sent = batched ? choice->entries : choice->rows;
    work += choice->is_secondary() ? choice->entries * kSentEntry : sent * cost::kFetchedRow;
  }
  if (fetches) work += fetched * (cost::kLookup - cost::kFetchedRow);
  const double factor = batched ? cost::kJoinLookupFactor *
                                      CacheMissFactor(context.estimator.RowsOf(*request.scan.table))
                                : 1;
  work *= factor;
  const double taken = RowsTaken(context, *choice);
  const double sharers = batched ? std::min(request.batch, kRowsOfRequest) : 1;
  choice->cost = (fetches ? 2 : 1) * cost::kRequest / sharers +
                 std::max(work * taken / std::max(choice->rows, 1.0),
                          batched ? factor * (unique ? cost::kLookup : cost::kSeek) : 0);
  if (!(choice->is_sequential() ? context.options.seqscan : context.options.indexscan))
    choice->cost += cost::kDisabled;
  choice->rank = choice->cost + (choice->reads_all_rows() ? kUnboundedHandicap : 0);
  if (choice->order.sorted < request.goal.order.size())
    choice->rank += taken * (cost::kRow + cost::kComparison * std::log2(taken + 1));
}

}  // namespace

void EstimateScans(const AccessContext& context, const TableConditions& conditions,
                   std::span<ScanChoice> choices) {
  Estimator& estimator = context.estimator;
  const double table_rows = estimator.RowsOf(*context.request.scan.table);
  double rows = table_rows;
  if (!conditions.conjuncts.empty())
    rows *= estimator.Selectivity(conditions.conjuncts, context.own);
  for (ScanChoice& choice : choices) {
    EstimateEntries(context, table_rows, &choice);
    rows = std::min(rows, choice.entries);
  }
  for (ScanChoice& choice : choices) {
    choice.rows = rows;
    if (choice.inverted) {
      SetInvertedCost(context, &choice);
      continue;
    }
    const double passing = choice.entry_conditions.empty()
                               ? 1
                               : estimator.Selectivity(choice.entry_conditions, context.own);
    SetCost(context, std::max(choice.entries * passing, rows), &choice);
  }
}

void EstimateKeyLookup(const AccessContext& context, ScanChoice* choice) {
  SetCost(context, /*fetched=*/1, choice);
}

}  // namespace coterie::sql::indexing
