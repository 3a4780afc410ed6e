// MERGE: its source joined with its target, and an action for each of the joined rows.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include "sql/bind/write_binder.h"
#include "sql/bind/write_order.h"
#include "sql/logical/expressions.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

SqlStatus CheckWhenClauses(Nodes clauses) {
  std::array<bool, 2> unconditional{};  // by whether it is WHEN MATCHED
  for (const Node* node : clauses) {
    const PgQuery__MergeWhenClause& clause = *node->merge_when_clause;
    bool& seen = unconditional[clause.matched != 0 ? 1 : 0];
    if (seen)
      return Refuse("42601", "unreachable WHEN clause specified after unconditional WHEN clause");
    seen = clause.condition == nullptr;
  }
  return {};
}

}  // namespace

SqlResult<Query> Binder::BindMerge(const PgQuery__MergeStmt& merge, QueryLevel* outer) {
  if (merge.with_clause != nullptr && merge.with_clause->recursive != 0)
    return Refuse("42601", "WITH RECURSIVE is not supported for MERGE statement");
  return BindWith(merge.with_clause, outer,
                  [&] { return WriteBinder(*this, outer).BindMerge(merge); });
}

SqlResult<Query> WriteBinder::BindMerge(const PgQuery__MergeStmt& merge) {
  const Nodes clauses = COT_NODES(&merge, merge_when_clauses);
  COT_TRY(CheckWhenClauses(clauses));
  const auto plan = std::make_shared<ModifyTarget>();
  command_ = plan.get();
  node_.modify = plan;
  COT_ASSIGN(const TablePtr relation, binder_.FindTable(*merge.relation, 0));
  if (relation->kind() == 'v' || relation->kind() == 'm' || relation->kind() == 'S') {
    return Refuse("0A000",
                  fmt::format("cannot execute MERGE on relation \"{}\"", relation->name()));
  }
  COT_TRY(OpenTarget(*merge.relation, TriggerEvent::kUpdate, 0));
  plan->events = 0;
  row_.scan->key = row_.scan->first + row_.scan->width();
  // The source is bound first, since it must not see the target.
  binder_.level_ = &level_;
  COT_ASSIGN(const FromItemPtr source, binder_.BindFrom({&merge.source_relation, 1}));
  COT_TRY(EnterTarget());
  COT_ASSIGN(const ExprPtr matches, binder_.BindBool(merge.join_condition, "JOIN/ON"));
  for (const Node* node : clauses) COT_TRY(BindWhen(*node->merge_when_clause, plan.get()));
  NoteReads(level_.sources[source_]);
  COT_TRY(AddMergeChecks());
  Exprs recheck;
  COT_ASSIGN(
      logical::NodePtr rows,
      RowsToChange(logical::Make({.kind = logical::Kind::kScan, .scan = row_.scan}), 0, &recheck));
  recheck.push_back(matches);
  node_.conditions = Conjuncts(recheck);
  const bool inserts = (plan->events & trigger_type::kInsert) != 0;
  node_.inputs = {MakeJoin(inserts ? JoinKind::kLeft : JoinKind::kInner,
                           binder_.RowsOf(source.get()), std::move(rows), {matches})};
  return Close({});
}

SqlStatus WriteBinder::BindWhen(const PgQuery__MergeWhenClause& clause, ModifyTarget* plan) {
  MergeAction& action = plan->actions.emplace_back();
  action.matched = clause.matched != 0;
  // Without a match there is no row of the target to name.
  const ScopedAssign visible(level_.visible, level_.visible);
  const ScopedAssign hidden(level_.sources[source_].hidden, !action.matched);
  if (!action.matched)
    level_.visible.resize(level_.visible.size() - level_.sources[source_].columns.size());
  Exprs row = {Expr::Constant(type_oid::kBool, Datum(true))};
  if (clause.condition != nullptr) {
    COT_ASSIGN(row[0], binder_.BindBool(clause.condition, "WHEN"));
  }
  Exprs values;
  if (clause.command_type == PG_QUERY__CMD_TYPE__CMD_INSERT) {
    action.kind = MergeAction::Kind::kInsert;
    plan->events |= trigger_type::kInsert;
    target_.Need(privilege::kInsert);
    COT_TRY(BindMergeInsert(clause, &action, &values));
  } else if (clause.command_type == PG_QUERY__CMD_TYPE__CMD_UPDATE) {
    action.kind = MergeAction::Kind::kUpdate;
    plan->events |= trigger_type::kUpdate;
    COT_TRY(BindAssignments(COT_NODES(&clause, target_list), &action.columns, &values));
    std::ranges::copy(action.columns, std::back_inserter(plan->updated));
  } else if (clause.command_type == PG_QUERY__CMD_TYPE__CMD_DELETE) {
    action.kind = MergeAction::Kind::kDelete;
    plan->events |= trigger_type::kDelete;
    target_.Need(privilege::kDelete);
  } else {
    target_.Need(privilege::kSelect);
    reads_target_ = true;
  }
  std::ranges::move(values, std::back_inserter(row));
  node_.rows.push_back(std::move(row));
  return {};
}

SqlStatus WriteBinder::BindMergeInsert(const PgQuery__MergeWhenClause& clause, MergeAction* action,
                                       Exprs* values) {
  COT_ASSIGN(std::vector<InsertColumn> columns, InsertColumns(COT_NODES(&clause, target_list)));
  if (clause.n_values > 0) {
    const ScopedAssign within(level_.clause, "VALUES");
    COT_ASSIGN(*values, BindValueList(COT_NODES(&clause, values)));
    COT_ASSIGN(action->columns, FitColumns(&columns, clause.n_target_list > 0, values->size()));
    COT_ASSIGN(*values, InsertedRow(columns, std::move(*values), clause.override));
  }
  COT_ASSIGN(const Exprs defaults, target_.Defaults(action->columns));
  AppendDefaults(defaults, &action->columns, values);
  SortDependentValues(*binder_.session_.catalog, &action->columns, values);
  return {};
}

SqlStatus WriteBinder::AddMergeChecks() {
  using enum RowCheck::Kind;
  if ((command_->events & trigger_type::kUpdate) != 0) {
    COT_TRY(AddPolicyChecks(kMergeUpdatePolicy, privilege::kUpdate, PolicyClause::kUsing));
    COT_TRY(AddNewRowChecks(kUpdatePolicy, privilege::kUpdate));
  }
  if ((command_->events & trigger_type::kDelete) != 0)
    COT_TRY(AddPolicyChecks(kMergeDeletePolicy, privilege::kDelete, PolicyClause::kUsing));
  if ((command_->events & trigger_type::kInsert) != 0)
    COT_TRY(AddPolicyChecks(kInsertPolicy, privilege::kInsert, PolicyClause::kWithCheck));
  return {};
}

}  // namespace coterie::sql
