#include "sql/logical/node.h"

#include <utility>

#include "sql/logical/expressions.h"
#include "sql/types/type.h"

namespace coterie::sql::logical {

namespace {

void AddRange(ColumnId first, int count, ColumnSet* out) {
  for (int i = 0; i < count; ++i) out->Add(first + i);
}

void AddScanned(const Scan& scan, ColumnSet* out) {
  AddRange(scan.first, scan.width(), out);
  if (scan.key >= 0) out->Add(scan.key);
  if (scan.tree != nullptr) out->Add(scan.table_oid());
  if (scan.has_version) out->Add(scan.version());
}

/// How many of its first inputs' columns a node gives too.
std::size_t PassedInputs(const Node& node) {
  switch (node.kind) {
    case Kind::kSetOperation:
    case Kind::kRecursion:
    case Kind::kInsert:
    case Kind::kModify:
      return 0;
    case Kind::kWith:
      return 1;
    case Kind::kJoin:
      return node.join == JoinKind::kSemi || node.join == JoinKind::kAnti ? 1 : 2;
    default:
      return node.inputs.size();
  }
}

void AddSubqueries(const Expr& e, Node* node) {
  if (e.kind == Expr::Kind::kSubquery) {
    node->has_subquery = true;
    node->kinds |= e.query->root->kinds;
    node->is_volatile = node->is_volatile || e.query->root->is_volatile;
  }
  for (const ExprPtr& argument : e.arguments) AddSubqueries(*argument, node);
}

}  // namespace

void AddUsedColumns(const Node& node, ColumnSet* out) {
  ForEachExpression(node, [&](const ExprPtr& e) {
    if (e != nullptr) AddColumns(*e, out);
  });
  for (const SortKey& key : node.partition) out->Add(key.column);
  for (const SortKey& key : node.keys) out->Add(key.column);
  for (const RowLockTarget& target : node.locks) {
    AddRange(target.places.first, target.places.count, out);
    out->Add(target.key_place);
    if (target.tree != nullptr) out->Add(target.key_place + 1);
  }
  if (node.kind == Kind::kModify && !node.modify->actions.empty()) AddScanned(*node.scan, out);
}

void AddOwnColumns(const Node& node, ColumnSet* out) {
  for (const ColumnId column : node.columns) out->Add(column);
  for (const AggregateCall& aggregate : node.aggregates) out->Add(aggregate.place);
  for (const GroupingCall& grouping : node.groupings) out->Add(grouping.place);
  for (const WindowCall& call : node.calls) out->Add(call.place);
  if (node.kind == Kind::kScan) AddScanned(*node.scan, out);
}

NodePtr Make(Node node) {
  node.outputs = node.outer = {};
  node.kinds = 1U << static_cast<int>(node.kind);
  node.has_subquery = false;
  node.is_volatile =
      node.kind == Kind::kLock || node.kind == Kind::kInsert || node.kind == Kind::kModify;
  AddUsedColumns(node, &node.outer);
  ForEachExpression(node, [&](const ExprPtr& e) {
    if (e == nullptr) return;
    AddSubqueries(*e, &node);
    node.is_volatile = node.is_volatile || IsVolatile(*e);
  });
  for (const NodePtr& input : node.inputs) {
    node.outer.Add(input->outer);
    node.kinds |= input->kinds;
    node.has_subquery = node.has_subquery || input->has_subquery;
    node.is_volatile = node.is_volatile || input->is_volatile;
  }
  ColumnSet inside;
  for (const NodePtr& input : node.inputs) inside.Add(input->outputs);
  if (node.kind == Kind::kInsert || node.kind == Kind::kModify) AddScanned(*node.scan, &inside);
  if (node.excluded >= 0) AddRange(node.excluded, node.scan->width(), &inside);
  node.outer.Remove(inside);
  for (std::size_t i = 0; i < PassedInputs(node); ++i) node.outputs.Add(node.inputs[i]->outputs);
  AddOwnColumns(node, &node.outputs);
  return std::make_shared<const Node>(std::move(node));
}

NodePtr MakeFilter(NodePtr input, const Exprs& conditions) {
  Exprs all = Conjuncts(conditions);
  if (all.empty()) return input;
  if (input->kind == Kind::kFilter && !input->fixed) {
    all.insert(all.begin(), input->conditions.begin(), input->conditions.end());
    input = NodePtr(input->input());
  }
  return Make({.kind = Kind::kFilter, .inputs = {std::move(input)}, .conditions = std::move(all)});
}

NodePtr MakeCompute(NodePtr input, std::vector<ColumnId> columns, Exprs values) {
  if (values.empty()) return input;
  return Make({.kind = Kind::kCompute,
               .inputs = {std::move(input)},
               .columns = std::move(columns),
               .values = std::move(values)});
}

NodePtr MakeJoin(JoinKind kind, NodePtr left, NodePtr right, const Exprs& conditions) {
  return Make({.kind = Kind::kJoin,
               .inputs = {std::move(left), std::move(right)},
               .conditions = Conjuncts(conditions),
               .join = kind});
}

NodePtr MakeLimit(NodePtr input, std::int64_t count) {
  return Make({.kind = Kind::kLimit,
               .inputs = {std::move(input)},
               .count = Expr::Constant(type_oid::kInt8, Datum(count))});
}

NodePtr WithInputs(const NodePtr& node, std::vector<NodePtr> inputs) {
  if (inputs == node->inputs) return node;
  Node out = *node;
  out.inputs = std::move(inputs);
  return Make(std::move(out));
}

}  // namespace coterie::sql::logical
