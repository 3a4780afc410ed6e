// UPDATE and DELETE, and what all statements that write have in common.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/hooks.h"
#include "sql/bind/write_binder.h"
#include "sql/bind/write_order.h"
#include "sql/catalog/inheritance.h"
#include "sql/catalog/routines.h"
#include "sql/expr/row_tid.h"
#include "sql/logical/expressions.h"
#include "sql/state/trigger_data.h"

namespace coterie::sql {

namespace {

bool CallsTableUser(SessionState& session, const logical::Node& node);

/// Whether it calls a function that may see, or change, the rows that its statement has written.
bool CallsTableUser(SessionState& session, const ExprPtr& e) {
  if (e == nullptr) return false;
  if (e->kind == Expr::Kind::kSubquery && CallsTableUser(session, *e->query->root)) return true;
  if (e->routine != nullptr) {
    const catalog::Function& function = *e->routine->function;
    if (function.volatility() == "v" &&
        (!IsPlpgsql(function) || Hooks<BindHooks>().may_use_tables(session, function))) {
      return true;
    }
  }
  return std::ranges::any_of(e->arguments,
                             [&](const ExprPtr& one) { return CallsTableUser(session, one); });
}

bool CallsTableUser(SessionState& session, const logical::Node& node) {
  bool calls = false;
  ForEachExpression(node, [&](const ExprPtr& e) { calls = calls || CallsTableUser(session, e); });
  return calls || std::ranges::any_of(node.inputs, [&](const logical::NodePtr& input) {
           return input->is_volatile && CallsTableUser(session, *input);
         });
}

/// Whether the condition compares a ctid with one that an earlier statement may have read.
bool TestsEarlierTid(const ExprPtr& e) {
  const auto is_tid = [](ExprPtr side) {
    while (side->kind == Expr::Kind::kCast) side = side->arguments[0];
    return IsRowTid(*side);
  };
  const auto is_given = [](const ExprPtr& side) { return IsFixed(*side) && !HasSubquery(*side); };
  if (e->kind != Expr::Kind::kCompare && e->kind != Expr::Kind::kAny)
    return std::ranges::any_of(e->arguments, TestsEarlierTid);
  return e->comparison == Comparison::kEqual && std::ranges::any_of(e->arguments, is_tid) &&
         std::ranges::any_of(e->arguments, is_given);
}

void WarnOfEarlierTid(const ExprPtr& condition, SessionState& session) {
  if (!TestsEarlierTid(condition)) return;
  session.Notice("WARNING", {.state = "01000",
                             .message = "a row keeps its ctid when it is updated",
                             .detail = "Unlike in PostgreSQL, this condition also matches a row "
                                       "that has changed since its ctid was read.",
                             .hint = "Compare xmin too, or use the primary key."});
}

}  // namespace

bool WriteBinder::NeedsSingleRows(std::span<const ExprPtr> defaults) const {
  if (StagesShareSessionState(*binder_.session_.catalog, node_, defaults, *command_->rules))
    return true;
  if (!binder_.may_write_) return false;
  SessionState& session = binder_.session_;
  const auto calls = [&](const ExprPtr& e) { return CallsTableUser(session, e); };
  return CallsTableUser(session, node_) || std::ranges::any_of(defaults, calls) ||
         std::ranges::any_of(command_->rules->checks,
                             [&](const TableRules::Check& check) { return calls(check.holds[0]); });
}

SqlResult<TablePtr> Binder::FindWritten(const PgQuery__RangeVar& name, Privileges needed) {
  COT_ASSIGN(TablePtr table, FindTable(name, needed));
  if (table->is_system())
    return Refuse("42501", fmt::format("permission denied for table {}", table->name()),
                  name.location);
  writes_ = true;
  ++volatiles_;
  if (table->kind() == 'm') {
    return Refuse("42809", fmt::format("cannot change materialized view \"{}\"", table->name()),
                  name.location);
  }
  if (table->is_table() || table->kind() == 'v') return table;
  if (table->kind() == 'c')
    return Refuse("42809", fmt::format("\"{}\" is a composite type", table->name()), name.location);
  return Refuse("42809", fmt::format("cannot change sequence \"{}\"", table->name()),
                name.location);
}

SqlResult<Query> Binder::BindUpdate(const PgQuery__UpdateStmt& update, QueryLevel* outer) {
  return BindWith(update.with_clause, outer, [&] {
    return WriteBinder(*this, outer)
        .BindModify({.relation = update.relation,
                     .others = COT_NODES(&update, from_clause),
                     .where = update.where_clause,
                     .targets = COT_NODES(&update, target_list),
                     .returning = COT_NODES(&update, returning_list)});
  });
}

SqlResult<Query> Binder::BindDelete(const PgQuery__DeleteStmt& remove, QueryLevel* outer) {
  return BindWith(remove.with_clause, outer, [&] {
    return WriteBinder(*this, outer)
        .BindModify({.remove = true,
                     .relation = remove.relation,
                     .others = COT_NODES(&remove, using_clause),
                     .where = remove.where_clause,
                     .returning = COT_NODES(&remove, returning_list)});
  });
}

SqlStatus WriteBinder::OpenTarget(const PgQuery__RangeVar& name, TriggerEvent event,
                                  Privileges needed) {
  if (*name.schemaname == '\0' && binder_.depth_ == 0 &&
      FindTransitionTable(binder_.session_, name.relname) != nullptr) {
    return binder_.Refuse(
        "0A000",
        fmt::format("relation \"{}\" cannot be the target of a modifying statement", name.relname));
  }
  COT_ASSIGN(TablePtr relation, binder_.FindWritten(name, needed));
  return UseTarget(std::move(relation), name, event, needed);
}

SqlStatus WriteBinder::UseTarget(TablePtr relation, const PgQuery__RangeVar& name,
                                 TriggerEvent event, Privileges needed) {
  binder_.writes_ = false;  // until it is known whether the statement's expressions write, too
  COT_TRY(target_.Open(std::move(relation), name, event, needed));
  COT_ASSIGN(row_, target_.Instantiate());
  COT_ASSIGN(command_->rules, binder_.RulesOf(target_.base()));
  command_->events = static_cast<std::uint32_t>(event);
  command_->counts = binder_.counts_;
  node_.scan = row_.scan;
  return {};
}

SqlStatus WriteBinder::EnterTarget() {
  binder_.level_ = &level_;
  source_ = level_.sources.size();
  return binder_.Enter(std::move(row_.source));
}

void WriteBinder::NoteReads(const Source& source) {
  if (source.used.empty()) return;
  reads_target_ = true;
  target_.Read(std::vector<int>(source.used.begin(), source.used.end()));
}

SqlStatus WriteBinder::RefuseKeysOfNewRows(std::span<const ExprPtr> expressions) const {
  if (!target_.is_view()) return {};
  const ColumnSet used = ColumnsOf(expressions);
  for (const ColumnId first : {node_.scan->first, node_.excluded}) {
    if (first >= 0 && used.Contains(first + node_.scan->width()))
      return Refuse("0A000", "system column \"ctid\" is not supported here");
  }
  return {};
}

Query WriteBinder::Close(Query query) {
  target_.Close();
  const std::span<const ExprPtr> defaults =
      node_.insert != nullptr ? std::span(node_.insert->defaults) : std::span<const ExprPtr>();
  command_->calls_writers = std::exchange(binder_.writes_, true) || NeedsSingleRows(defaults);
  query.root = logical::Make(std::move(node_));
  return query;
}

SqlStatus WriteBinder::AddPolicyChecks(RowCheck::Kind kind, Privileges command,
                                       PolicyClause clause) {
  COT_ASSIGN(PolicyConditions policies, target_.Policies(row_, command, clause));
  for (PolicyCondition& one : policies) {
    command_->checks.push_back(
        {.kind = kind, .relation = target_.base()->name(), .policy = std::move(one.policy)});
    node_.checks.push_back(std::move(one.holds));
  }
  return {};
}

SqlStatus WriteBinder::AddNewRowChecks(RowCheck::Kind kind, Privileges command) {
  COT_TRY(AddPolicyChecks(kind, command, PolicyClause::kWithCheck));
  if (!reads_target_) return {};
  return AddPolicyChecks(kind, privilege::kSelect, PolicyClause::kUsing);
}

SqlResult<logical::NodePtr> WriteBinder::RowsToChange(logical::NodePtr rows, Privileges command,
                                                      Exprs* recheck) {
  Exprs policies;
  for (const Privileges one : {command, reads_target_ ? privilege::kSelect : 0U}) {
    if (one == 0) continue;
    COT_ASSIGN(PolicyConditions found, target_.Policies(row_, one, PolicyClause::kUsing));
    for (PolicyCondition& policy : found) policies.push_back(std::move(policy.holds));
  }
  recheck->insert(recheck->end(), policies.begin(), policies.end());
  return target_.Restrict(Binder::WithPolicies(std::move(rows), policies), row_, recheck);
}

SqlResult<logical::NodePtr> WriteBinder::RowsOfView() {
  const Table& view = *target_.base();
  COT_ASSIGN(Query query, binder_.BindView(view));
  std::vector<ColumnId> columns;
  Exprs& old_values = node_.rows.emplace_back();
  for (int i = 0; i < view.stored.columns_size(); ++i) {
    const catalog::Column& column = view.stored.columns(i);
    columns.push_back(row_.scan->first + i);
    old_values.push_back(Expr::Slot(columns.back(), column.type(), column.modifier()));
    if (query.outputs.size() < columns.size())
      query.outputs.push_back(Expr::Constant(column.type(), Datum()));
  }
  return MakeCompute(std::move(query.root), std::move(columns), std::move(query.outputs));
}

SqlResult<logical::NodePtr> WriteBinder::RowsToModify(const ModifyClauses& clauses,
                                                      Exprs* recheck) {
  logical::NodePtr rows;
  if (clauses.where != nullptr && clauses.where->node_case == COT_NODE(CURRENT_OF_EXPR)) {
    COT_ASSIGN(rows, CurrentRow(*clauses.where->current_of_expr));
  } else if (!target_.base()->is_table()) {
    COT_ASSIGN(rows, RowsOfView());
  } else {
    rows = logical::Make({.kind = logical::Kind::kScan, .scan = row_.scan});
  }
  return RowsToChange(std::move(rows), clauses.remove ? privilege::kDelete : privilege::kUpdate,
                      recheck);
}

SqlResult<Query> WriteBinder::BindModify(const ModifyClauses& clauses) {
  const auto plan = std::make_shared<ModifyTarget>();
  command_ = plan.get();
  node_.modify = plan;
  plan->remove = clauses.remove;
  plan->joins = !clauses.others.empty();
  COT_TRY(OpenTarget(*clauses.relation,
                     plan->remove ? TriggerEvent::kDelete : TriggerEvent::kUpdate,
                     plan->remove ? privilege::kDelete : privilege::kUpdate));
  const TablePtr& table = target_.base();
  const Places places{.first = row_.scan->first, .count = row_.scan->width()};
  if (table->is_table()) row_.scan->key = places.first + places.count;
  row_.source.gives_keys = !target_.is_view();
  COT_TRY(EnterTarget());
  COT_ASSIGN(const FromItemPtr others, binder_.BindFrom(clauses.others));
  if (others != nullptr && RefersTo(*others, places)) {
    return Refuse("42P10", fmt::format("invalid reference to FROM-clause entry for table \"{}\"",
                                       level_.sources[0].name));
  }
  Exprs conditions;
  const bool is_current =
      clauses.where != nullptr && clauses.where->node_case == COT_NODE(CURRENT_OF_EXPR);
  if (clauses.where != nullptr && !is_current) {
    COT_ASSIGN(conditions.emplace_back(), binder_.BindBool(clauses.where, "WHERE"));
    if (!binder_.uses_row_versions_) WarnOfEarlierTid(conditions.back(), binder_.session_);
  }
  COT_TRY(BindAssignments(clauses.targets, &node_.assigned, &node_.values));
  if (!command_->rules->triggers.empty() || command_->rules->tree != nullptr)
    plan->updated = node_.assigned;
  // RETURNING and the checks see the new row. That of a table takes the old one's place.
  WriteTarget::Instance found = {.source = {}, .scan = row_.scan, .conditions = row_.conditions};
  if (!table->is_table()) COT_TRY(EnterReturnedRow());
  // The step knows only the old key of a row that it has moved within a tree.
  if (!plan->remove && row_.scan->tree != nullptr) level_.sources[0].gives_keys = false;
  COT_ASSIGN(Query out, BindReturning(clauses.returning));
  NoteReads(level_.sources[0]);
  if (!plan->remove) {
    COT_TRY(AddNewRowChecks(RowCheck::Kind::kUpdatePolicy, privilege::kUpdate));
    target_.AddViewChecks(row_, command_, &node_);
    COT_TRY(RefuseKeysOfNewRows(node_.checks));
    if (row_.scan->tree != nullptr) COT_TRY(RefuseKeysOfNewRows(node_.returning));
  }
  row_ = std::move(found);
  Exprs recheck;
  COT_ASSIGN(logical::NodePtr rows, RowsToModify(clauses, &recheck));
  if (others != nullptr)
    rows = MakeJoin(JoinKind::kInner, std::move(rows), binder_.RowsOf(others.get()));
  rows = MakeFilter(std::move(rows), conditions);
  node_.inputs = {table->is_table()
                      ? Locked(std::move(rows), std::move(recheck), conditions, is_current)
                      : std::move(rows)};
  return Close(std::move(out));
}

logical::NodePtr WriteBinder::Locked(logical::NodePtr rows, Exprs recheck, const Exprs& conditions,
                                     bool is_current) const {
  const logical::Scan& scan = *row_.scan;
  const bool removes = node_.modify->remove;
  const bool referenced = scan.tree != nullptr
                              ? TreeIsReferenced(*binder_.session_.catalog, scan.table)
                              : !command_->rules->children.empty();
  if (!recheck.empty()) recheck.insert(recheck.end(), conditions.begin(), conditions.end());
  return logical::Make(
      {.kind = logical::Kind::kLock,
       .inputs = {std::move(rows)},
       .conditions = Conjuncts(recheck.empty() ? conditions : recheck),
       .locks = {{.table = scan.table,
                  .places = {.first = scan.first, .count = scan.width()},
                  .key_place = scan.key,
                  .mode = removes ? txn::LockMode::kExclusive : txn::LockMode::kNoKeyUpdate,
                  .whole = removes && referenced,
                  .tree = scan.tree,
                  .is_current = is_current}}});
}

SqlStatus WriteBinder::EnterReturnedRow() {
  NoteReads(level_.sources[0]);
  COT_ASSIGN(row_, target_.Instantiate());
  node_.scan = row_.scan;
  level_.sources[0] = std::move(row_.source);
  for (std::size_t i = 0; i < level_.sources[0].columns.size(); ++i) {
    level_.sources[0].columns[i].source = 0;
    level_.visible[i] = level_.sources[0].columns[i];
  }
  return {};
}

SqlResult<Query> WriteBinder::BindReturning(Nodes list) {
  const ScopedAssign clause(level_.clause, "RETURNING");
  COT_ASSIGN(std::vector<Binder::Target> targets, binder_.BindTargets(list));
  COT_TRY(binder_.SettleTargets(&targets, {}));
  Query out;
  for (Binder::Target& target : targets) {
    out.columns.push_back(binder_.Describe(target));
    node_.returning.push_back(std::move(target.value));
  }
  out.outputs = binder_.AddColumns(out.columns, &node_);
  return out;
}

}  // namespace coterie::sql
