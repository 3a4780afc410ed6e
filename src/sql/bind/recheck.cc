// As in PostgreSQL, a recheck looks for no new join partners. Each table, function and subquery
// that groups, sorts or limits keeps the row that it gave.
#include "sql/bind/recheck.h"

#include <utility>

#include "sql/logical/expressions.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

bool IsRecheckedNode(const logical::Node& node) {
  using enum logical::Kind;
  return node.kind == kFilter || node.kind == kCompute || node.kind == kBarrier ||
         (node.kind == kJoin && (node.join == JoinKind::kInner || node.join == JoinKind::kLeft));
}

class RecheckBuilder {
 public:
  explicit RecheckBuilder(const logical::Node& lock) {
    for (const RowLockTarget& target : lock.locks) {
      for (ColumnId column = target.places.first; column <= target.key_place; ++column)
        changing_.Add(column);
      changing_.Add(target.key_place + logical::kVersionAfterKey);
    }
  }

  /// `outer_join`: takes the conditions on the nullable side of such a join; null: it is on none.
  void Visit(const logical::Node& node, logical::Exprs* outer_join) {
    if (!IsRecheckedNode(node)) return;
    if (!node.outputs.Intersects(changing_) && !node.outer.Intersects(changing_)) return;
    Visit(*node.input(), outer_join);
    if (node.kind == logical::Kind::kJoin && node.join == JoinKind::kLeft)
      return VisitNullable(node);
    if (node.kind == logical::Kind::kJoin) Visit(*node.inputs[1], outer_join);
    AddConditions(node, outer_join);
    // On a nullable side, a row without a match must keep its NULLs.
    for (std::size_t i = 0; i < node.columns.size(); ++i) {
      const ExprPtr& value = node.values[i];
      if (!MayChange(*value) || IsVolatile(*value)) continue;
      const ExprPtr column = Expr::Slot(node.columns[i], value->type);
      Step& step = steps_.emplace_back();
      step.condition = outer_join == nullptr
                           ? Expr::Constant(type_oid::kBool, Datum(false))
                           : Expr::Make(Expr::Kind::kIsNull, type_oid::kBool, {column});
      step.columns.Add(node.columns[i]);
      step.value = value;
      changing_.Add(node.columns[i]);
    }
  }

  /// The steps as a kLock has them, without the columns that nothing after them looks at.
  std::vector<logical::Exprs> Finish(ColumnSet needed) const {
    std::vector<logical::Exprs> rows;
    for (auto step = steps_.rbegin(); step != steps_.rend(); ++step) {
      logical::Exprs row = {step->condition};
      step->columns.Intersection(needed).ForEach([&](ColumnId column) {
        row.insert(row.end(), {Expr::Slot(column, step->value->type), step->value});
      });
      if (step->value != nullptr && row.size() == 1) continue;
      needed.Add(ColumnsOf(row));
      rows.insert(rows.begin(), std::move(row));
    }
    return rows;
  }

 private:
  struct Step {
    ExprPtr condition{};
    ColumnSet columns{};
    ExprPtr value{};  ///< for each of the columns; null: the row is dropped
  };

  bool MayChange(const Expr& expression) const {
    return ColumnsOf(expression).Intersects(changing_);
  }

  void AddConditions(const logical::Node& node, logical::Exprs* outer_join) {
    for (const ExprPtr& condition : node.conditions) {
      if (!MayChange(*condition)) continue;
      outer_join != nullptr ? outer_join->push_back(condition)
                            : steps_.push_back({.condition = condition});
    }
  }

  void VisitNullable(const logical::Node& join) {
    const logical::Node& right = *join.inputs[1];
    logical::Exprs conditions;
    Visit(right, &conditions);
    AddConditions(join, &conditions);
    if (conditions.empty()) return;
    steps_.push_back({.condition = Joined(std::move(conditions)).front(),
                      .columns = right.outputs,
                      .value = Expr::Constant(type_oid::kUnknown, Datum())});
    changing_.Add(right.outputs);
  }

  ColumnSet changing_;
  std::vector<Step> steps_;
};

}  // namespace

void AddRechecks(const logical::Node& from, ColumnSet selected, logical::Node* lock) {
  RecheckBuilder builder(*lock);
  builder.Visit(from, nullptr);
  selected.Add(ColumnsOf(lock->conditions));
  lock->rows = builder.Finish(std::move(selected));
}

}  // namespace coterie::sql
