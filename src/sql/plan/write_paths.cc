// Paths of the operators that lock and change rows.
#include <algorithm>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/plan/costs.h"
#include "sql/plan/search.h"

namespace coterie::sql {

namespace {

/// A locked table's columns lie directly before the place of its key (plan/table_scan.h).
Places PlacesBefore(int key_place, int count) {
  return {.first = key_place - count, .count = count};
}

std::vector<Assignment> AssignmentsOf(const logical::Node& node, Layout& layout) {
  std::vector<Assignment> out;
  out.reserve(node.assigned.size());
  for (std::size_t i = 0; i < node.assigned.size(); ++i)
    out.push_back({.column = node.assigned[i], .value = layout.Lower(node.values[i])});
  return out;
}

std::vector<Condition> CheckConditionsOf(const logical::Node& node, Layout& layout) {
  std::vector<Condition> out;
  out.reserve(node.checks.size());
  for (const ExprPtr& check : node.checks) out.push_back({layout.Lower(check)});
  return out;
}

LockRows::Recheck LowerRecheck(const logical::Exprs& row, Layout& layout) {
  LockRows::Recheck out{.condition = {layout.Lower(row[0])}};
  for (std::size_t i = 1; i < row.size(); i += 2) {
    out.places.push_back(layout.PlaceOf(row[i]->place.slot));
    out.values.push_back(layout.Lower(row[i + 1]));
  }
  return out;
}

/// Where the step finds a row's old values, and what it does with the row.
void LowerModify(const logical::Node& node, Layout& layout, Modify* modify) {
  const logical::Scan& scan = *node.scan;
  if (scan.table->is_table()) {
    modify->key_place = layout.PlaceOf(scan.key);
    modify->places = PlacesBefore(modify->key_place, scan.width());
    modify->tree = scan.tree;
    if (scan.has_version) modify->version_place = layout.PlaceOf(scan.version());
  } else {
    modify->old_values = layout.Lower(node.rows[0]);
    modify->places = {.first = layout.width(), .count = scan.width()};
    for (int i = 0; i < scan.width(); ++i) layout.Add(scan.first + i);
  }
  for (std::size_t i = 0; i < modify->actions.size(); ++i) {
    const logical::Exprs& row = node.rows[i];
    modify->clauses.push_back(
        {.condition = {layout.Lower(row[0])}, .values = layout.Lower(std::span(row).subspan(1))});
  }
  modify->matches = layout.LowerCondition(node.conditions);
  modify->assignments = AssignmentsOf(node, layout);
  modify->check_conditions = CheckConditionsOf(node, layout);
  modify->returning = layout.Lower(node.returning);
}

}  // namespace

Path Search::LockPath(const NodePtr& node, const Goal& goal) {
  Goal below{.needed = goal.needed, .wanted = goal.wanted};
  AddUsedColumns(*node, &below.needed);
  const auto input = std::make_shared<Path>(PathOf(node->input(), below));
  Path out{
      .rows = input->rows,
      .cost = input->cost + cost::kRequest + std::min(input->rows, goal.wanted) * cost::kLookup};
  out.build = [this, node, input, total = out.cost](Layout& layout) {
    auto lock = MakeStep<LockRows>(input->rows, total);
    lock->inner = input->build(layout);
    lock->targets = node->locks;
    for (RowLockTarget& target : lock->targets) {
      target.version_place = layout.PlaceOf(target.key_place + logical::kVersionAfterKey);
      target.key_place = layout.PlaceOf(target.key_place);
      target.places = PlacesBefore(target.key_place, target.places.count);
    }
    for (const Exprs& row : node->rows) lock->rechecks.push_back(LowerRecheck(row, layout));
    lock->is_only_read = !reads_several_times_;
    lock->condition = layout.LowerCondition(node->conditions);
    lock->words = node->words;
    return lock;
  };
  return out;
}

// It needs the places from 0 on, which `build_narrow` has: that is called for a Level's top steps.
Path Search::InsertPath(const NodePtr& node, const Goal& goal) {
  const auto source =
      std::make_shared<Path>(PathOf(node->input(), {.needed = ColumnsOf(node->rows[0])}));
  Path out{.rows = source->rows, .cost = source->cost + source->rows * cost::kLookup};
  out.build_narrow = [this, node, source, total = out.cost](Layout& layout, const Exprs& outputs) {
    auto insert = MakeStep<Insert>(source->rows, total);
    static_cast<InsertTarget&>(*insert) = *node->insert;
    insert->source = AsLevel(*source, node->rows[0], layout.outer());
    for (const ColumnId first : {node->scan->first, node->excluded}) {
      for (int i = 0; first >= 0 && i < node->scan->width(); ++i) layout.Add(first + i);
    }
    if (node->scan->tree != nullptr) insert->table_oid_place = layout.Add(node->scan->table_oid());
    if (node->scan->has_version) insert->version_place = layout.Add(node->scan->version());
    insert->check_conditions = CheckConditionsOf(*node, layout);
    insert->assignments = AssignmentsOf(*node, layout);
    insert->condition = layout.LowerCondition(node->conditions);
    insert->returning = layout.Lower(node->returning);
    return Selected(std::move(insert), node->columns, outputs);
  };
  out.build = Boxed(out, *node, goal).build;
  return out;
}

Path Search::ModifyPath(const NodePtr& node, const Goal& goal) {
  Goal below;
  AddUsedColumns(*node, &below.needed);
  const auto input = std::make_shared<Path>(PathOf(node->input(), below));
  Path out{.rows = input->rows, .cost = input->cost + input->rows * cost::kLookup};
  out.build_narrow = [node, input, total = out.cost](Layout& layout, const Exprs& outputs) {
    auto modify = MakeStep<Modify>(input->rows, total);
    static_cast<ModifyTarget&>(*modify) = *node->modify;
    modify->inner = input->build(layout);
    LowerModify(*node, layout, modify.get());
    return Selected(std::move(modify), node->columns, outputs);
  };
  out.build = Boxed(out, *node, goal).build;
  return out;
}

}  // namespace coterie::sql
