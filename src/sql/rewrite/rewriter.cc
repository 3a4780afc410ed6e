#include "sql/rewrite/rewriter.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/knob.h"
#include "sql/guard.h"
#include "sql/logical/expressions.h"
#include "sql/state/fiber.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using logical::NodePtr;

namespace {

/// A step takes up to about a microsecond. A statement may take more of them for each of its
/// columns.
constexpr Knob kStepsWithoutYield("sql.planner_steps", 5000, 50);
constexpr std::size_t kLeisurelySteps = 200'000;
constexpr int kLeisurelyColumns = 100'000;  // copies of copies would double them without end
constexpr std::size_t kPlanningStepsMax = 2'000'000;
constexpr std::size_t kPlanningStepsPerColumn = 200;

/// The subquery with another query; itself if that is the same.
ExprPtr WithQuery(const ExprPtr& subquery, logical::Query query) {
  const logical::Query& before = *subquery->query;
  const bool flat = std::ranges::all_of(subquery->captures, [](Place p) { return p.depth == 0; });
  if (flat && query.root == before.root && query.outputs == before.outputs) return subquery;
  auto out = std::make_shared<Expr>(*subquery);
  out->captures.clear();
  query.root->outer.ForEach(
      [&](ColumnId column) { out->captures.push_back({.depth = 0, .slot = column}); });
  query.id = before.id;
  out->query = std::make_shared<const logical::Query>(std::move(query));
  return out;
}

}  // namespace

Rewriter::Rewriter(SessionState& session, Estimator& its_estimator, ColumnIds its_ids)
    : estimator(its_estimator),
      options(session.planner_options()),
      ids(its_ids),
      session_(session),
      steps_max_(kPlanningStepsMax +
                 kPlanningStepsPerColumn * static_cast<std::size_t>(ids.size())) {}

bool Rewriter::Step() {
  if (!status_) return false;
  if (++steps_ > steps_max_) {
    status_ = Refuse("54001", "the statement is too complex to be planned");
  } else if (!HasStack()) {
    status_ = std::unexpected(TooDeep());
  } else if (session_.fiber != nullptr) {
    status_ = session_.fiber->Step();
    if (status_ && steps_ % kStepsWithoutYield.value() == 0) status_ = session_.CheckRunning();
  } else if (may_restart && steps_ > kStepsWithoutYield.value()) {
    status_ = Refuse(kNeedsFiber, "the statement must be planned in turns");
  }
  return status_.has_value();
}

bool Rewriter::is_hurried() const {
  return steps_ > kLeisurelySteps || ids.size() > kLeisurelyColumns;
}

NodePtr Rewriter::MapInputs(const NodePtr& node, const NodeMap& map) {
  if (node->inputs.empty() || !Step()) return node;
  std::vector<NodePtr> inputs;
  inputs.reserve(node->inputs.size());
  for (const NodePtr& input : node->inputs) inputs.push_back(map(input));
  return WithInputs(node, std::move(inputs));
}

NodePtr Rewriter::MapExpressions(const NodePtr& node, const ExprMap& map) {
  if (!Step()) return node;
  std::map<const Expr*, ExprPtr> changed;
  ForEachExpression(*node, [&](const ExprPtr& e) {
    if (e == nullptr || changed.contains(e.get())) return;
    if (ExprPtr now = map(e); now != e) changed[e.get()] = std::move(now);
  });
  if (changed.empty()) return node;
  auto out = std::make_unique<logical::Node>(*node);
  ForEachExpression(*out, [&](ExprPtr& e) {
    if (const auto found = changed.find(e.get()); found != changed.end()) e = found->second;
  });
  out->conditions = Conjuncts(out->conditions);
  return Make(std::move(*out));
}

NodePtr Rewriter::MapSubqueries(const NodePtr& node, const QueryMap& map) {
  if (!node->has_subquery) return node;
  std::map<const Expr*, ExprPtr> mapped;  // SET (a, b) = (SELECT ...) has one subquery twice
  const ExprMap visit = [&](const ExprPtr& e) {
    if (e->query == nullptr) return MapArguments(e, visit);
    ExprPtr& out = mapped[e.get()];
    if (out == nullptr) out = WithQuery(e, map(*e->query));
    return out;
  };
  return MapExpressions(node, visit);
}

NodePtr Rewriter::MapSubqueryTrees(const NodePtr& node, const NodeMap& map) {
  if (!node->has_subquery) return node;
  return MapSubqueries(node, [&](const logical::Query& query) {
    return logical::Query{.root = map(query.root), .outputs = query.outputs};
  });
}

NodePtr Rewriter::Transform(const NodePtr& node, const NodeMap& rule) {
  const NodeMap below = [&](const NodePtr& one) { return Transform(one, rule); };
  const NodePtr out = MapSubqueryTrees(MapInputs(node, below), below);
  return status_ ? rule(out) : node;
}

ExprPtr Rewriter::RenameIn(const ExprPtr& e, const ExprMap& rename_column) {
  if (e->kind == Expr::Kind::kSlot) return rename_column(e);
  return MapArguments(e, [&](const ExprPtr& one) { return RenameIn(one, rename_column); });
}

NodePtr Rewriter::RenameIn(const NodePtr& node, const ExprMap& rename_column) {
  NodePtr out =
      MapInputs(node, [&](const NodePtr& input) { return RenameIn(input, rename_column); });
  out = MapSubqueries(out, [&](const logical::Query& one) { return Rename(one, rename_column); });
  out = MapExpressions(out, [&](const ExprPtr& e) { return RenameIn(e, rename_column); });
  if (out->keys.empty() && out->partition.empty()) return out;
  auto sorted = std::make_unique<logical::Node>(*out);
  for (std::vector<SortKey>* const keys : {&sorted->partition, &sorted->keys}) {
    for (SortKey& key : *keys)
      key.column = rename_column(Expr::Slot(key.column, key.type))->place.slot;
  }
  return Make(std::move(*sorted));
}

logical::Query Rewriter::Rename(const logical::Query& query, const ExprMap& rename_column) {
  logical::Query out{.root = RenameIn(query.root, rename_column)};
  for (const ExprPtr& output : query.outputs)
    out.outputs.push_back(RenameIn(output, rename_column));
  return out;
}

NodePtr Rewriter::ShiftOwnColumns(const NodePtr& node, int by) {
  auto out = std::make_unique<logical::Node>(*node);
  for (ColumnId& column : out->columns) column += by;
  for (AggregateCall& aggregate : out->aggregates) aggregate.place += by;
  for (GroupingCall& grouping : out->groupings) grouping.place += by;
  for (WindowCall& call : out->calls) call.place += by;
  if (node->scan != nullptr) {
    auto scan = std::make_shared<logical::Scan>(*node->scan);
    scan->first += by;
    if (scan->key >= 0) scan->key += by;
    for (auto& [index, form] : scan->forms) {
      for (ExprPtr& part : form.parts) part = part == nullptr ? part : Shifted(part, by);
      for (ExprPtr& condition : form.predicate) condition = Shifted(condition, by);
    }
    out->scan = std::move(scan);
  }
  return Make(std::move(*out));
}

logical::Query Rewriter::Renumber(const logical::Query& query) {
  ColumnSet own;
  Transform(query.root, [&](const NodePtr& node) {
    AddOwnColumns(*node, &own);
    return node;
  });
  ColumnId first = ids.size(), last = -1;
  own.ForEach([&](ColumnId column) { first = std::min(first, column), last = column; });
  if (last < 0) return query;
  const int by = ids.Take(last - first + 1) - first;
  const NodePtr shifted =
      Transform(query.root, [&](const NodePtr& node) { return ShiftOwnColumns(node, by); });
  return Rename({.root = shifted, .outputs = query.outputs}, [&](const ExprPtr& column) {
    return own.Contains(column->place.slot) ? Shifted(column, by) : column;
  });
}

}  // namespace coterie::sql
