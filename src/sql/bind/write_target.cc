#include "sql/bind/write_target.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/view_options.h"
#include "sql/guard.h"
#include "sql/logical/expressions.h"
#include "sql/scoped_assign.h"
#include "sql/state/binding_scope.h"

namespace coterie::sql {

namespace {

constexpr std::size_t kWrittenViewsMax = 32;

/// What its clauses tell against writing through a view; "": nothing.
std::string_view UnwritableClause(const PgQuery__SelectStmt& select) {
  if (select.n_distinct_clause > 0) return "containing DISTINCT";
  if (select.n_group_clause > 0) return "containing GROUP BY";
  if (select.having_clause != nullptr) return "containing HAVING";
  if (select.op != PG_QUERY__SET_OPERATION__SETOP_NONE)
    return "containing UNION, INTERSECT, or EXCEPT";
  if (select.with_clause != nullptr) return "containing WITH";
  if (select.limit_count != nullptr || select.limit_offset != nullptr)
    return "containing LIMIT or OFFSET";
  if (select.n_from_clause != 1 || select.from_clause[0]->node_case != COT_NODE(RANGE_VAR))
    return "that do not select from a single table or view";
  return "";
}

std::string_view UnwritableResult(const QueryLevel& level) {
  if (!level.aggregates.empty()) return "that return aggregate functions";
  if (!level.windows.empty()) return "that return window functions";
  return level.sets.empty() ? "" : "that return set-returning functions";
}

/// The column of `source` that an item of a select list names; -1: it is an expression.
int NamedColumn(const Expr& value, const Source& source, std::span<const int> numbers) {
  for (std::size_t i = 0; i < source.columns.size(); ++i) {
    const Expr& column = *source.columns[i].value;
    if (value.kind == Expr::Kind::kSlot && column.kind == Expr::Kind::kSlot &&
        value.place.slot == column.place.slot && value.name == column.name &&
        value.type == column.type && value.modifier == column.modifier) {
      return numbers[i];
    }
  }
  return -1;
}

}  // namespace

bool HasInsteadTrigger(const Table& view, TriggerEvent event) {
  return std::ranges::any_of(view.stored.triggers(), [event](const catalog::Trigger& trigger) {
    return FiresAt(trigger, trigger_type::kRow | trigger_type::kInstead, event);
  });
}

std::unexpected<SqlError> WriteTarget::NotUpdatable(const Table& view,
                                                    std::string_view reason) const {
  const std::string_view verb = event_ == TriggerEvent::kInsert   ? "insert into"
                                : event_ == TriggerEvent::kUpdate ? "update"
                                                                  : "delete from";
  SqlError error{.state = "55000",
                 .message = fmt::format("cannot {} view \"{}\"", verb, view.name())};
  error.detail = fmt::format("Views {} are not automatically updatable.", reason);
  error.hint = fmt::format("Provide an INSTEAD OF {} trigger.", EventName(event_));
  return std::unexpected(std::move(error));
}

SqlStatus WriteTarget::Open(TablePtr relation, const PgQuery__RangeVar& name, TriggerEvent event,
                            Privileges needed, bool with_triggers) {
  event_ = event;
  named_ = {.relation = std::move(relation), .name = &name, .binder = &binder_};
  while (!base()->is_table() && !(with_triggers && HasInsteadTrigger(*base(), event))) {
    if (lower_.size() >= kWrittenViewsMax) {
      return Refuse("42P17", fmt::format("infinite recursion detected in rules for relation \"{}\"",
                                         named()->name()));
    }
    COT_TRY(Descend(needed));
  }
  return {};
}

SqlStatus WriteTarget::Descend(Privileges needed) {
  Layer& above = layer(lower_.size());
  const Table& view = *above.relation;
  COT_ASSIGN(above.query, Parse(view.stored.query()));
  const PgQuery__SelectStmt& select = *above.query.statement->select_stmt;
  if (const std::string_view reason = UnwritableClause(select); !reason.empty())
    return NotUpdatable(view, reason);
  const BindingScope scope(binder_.session_, BindingsOf(view.stored));
  above.inner = std::make_unique<Binder>(binder_.session_, view.stored.query(), std::vector<Oid>());
  above.inner->EnterView(view, *above.binder);
  const PgQuery__RangeVar& name = *select.from_clause[0]->range_var;
  COT_ASSIGN(TablePtr below, above.inner->FindTable(name, needed));
  if (below->is_system()) {
    return Refuse("42501", fmt::format("permission denied for table {}", below->name()));
  }
  if (below->kind() != 'v' && (!below->is_table() || below->kind() == 'm'))
    return NotUpdatable(view, "that do not select from a single table or view");
  Binder* const inner = above.inner.get();
  lower_.push_back({.relation = std::move(below), .name = &name, .binder = inner});
  return {};
}

SqlResult<WriteTarget::Instance> WriteTarget::Instantiate() {
  Binder& binder = *last().binder;
  QueryLevel level;
  {
    const ScopedAssign current(binder.level_, &level);
    binder.AddTable(base(), last().name->relname);
  }
  Instance out{.source = std::move(level.sources.back())};
  Source& source = out.source;
  binder.AddForms(&source);
  const bool inserts = event_ == TriggerEvent::kInsert;
  binder.IncludeDescendants(&source, inserts ? base()->is_partitioned() : last().name->inh != 0);
  out.scan = std::make_shared<logical::Scan>(logical::Scan{
      .table = base(), .first = source.places.first, .forms = source.forms, .tree = source.tree});
  source.written = out.scan;
  if (!base()->is_table()) {  // so it has no tableoid
    source.table = nullptr;
    source.row_type = base()->stored.row_type();
  }
  out.conditions.resize(lower_.size());
  source.gives_keys = !lower_.empty() && base()->is_table();  // a view may show ctid
  for (std::size_t at = lower_.size(); at-- > 0;) {
    COT_ASSIGN(source, Project(at, std::move(source), &out.conditions[at]));
  }
  COT_TRY(binder_.Rename(&source, named_.name->alias));
  out.scan->alias = lower_.empty() ? source.name : base()->name();
  return out;
}

SqlResult<Source> WriteTarget::Project(std::size_t at, Source below, ExprPtr* condition) {
  Layer& own = layer(at);
  const Table& view = *own.relation;
  const Layer& next = layer(at + 1);
  const PgQuery__SelectStmt& select = *own.query.statement->select_stmt;
  Binder& inner = *own.inner;
  const BindingScope scope(binder_.session_, BindingsOf(view.stored));
  QueryLevel level{.takes_sets = true};
  const ScopedAssign current(inner.level_, &level);
  // A view has no dropped columns, but those of a table have no place among the visible ones.
  std::vector<int> numbers;
  numbers.reserve(below.columns.size());
  for (const VisibleColumn& column : below.columns) {
    numbers.push_back(below.is_computed ? static_cast<int>(numbers.size())
                                        : column.value->place.slot - below.places.first);
  }
  COT_TRY(inner.Rename(&below, next.name->alias));
  COT_TRY(inner.Enter(std::move(below)));
  COT_TRY(inner.NameWindows(COT_NODES(&select, window_clause)));
  COT_ASSIGN(std::vector<Binder::Target> targets,
             inner.BindTargets(COT_NODES(&select, target_list)));
  COT_TRY(inner.SettleTargets(&targets, {}));
  if (const std::string_view reason = UnwritableResult(level); !reason.empty())
    return NotUpdatable(view, reason);
  if (select.where_clause != nullptr) {
    COT_ASSIGN(*condition, inner.BindBool(select.where_clause, "WHERE"));
  }
  Source out{.name = own.name->relname};
  out.row_type = view.stored.row_type();
  out.named = view.oid();
  out.is_computed = true;
  own.below.assign(static_cast<std::size_t>(view.stored.columns_size()), -1);
  own.reads.assign(level.sources[0].used.begin(), level.sources[0].used.end());
  for (std::size_t i = 0; i < std::min(targets.size(), own.below.size()); ++i) {
    own.below[i] = NamedColumn(*targets[i].value, level.sources[0], numbers);
    const std::string_view name =
        own.binder->context_->names->ColumnName(view, static_cast<int>(i));
    if (name.empty()) continue;  // the view above is older than the column
    auto value = std::make_shared<Expr>(*targets[i].value);
    value->location = -1;
    // Two columns of a view may be the same one below, and a view above must tell them apart.
    if (at > 0 && value->kind == Expr::Kind::kSlot) value->name = name;
    out.columns.push_back({.name = std::string(name), .value = std::move(value)});
  }
  if (event_ != TriggerEvent::kDelete && std::ranges::count(own.below, -1) == std::ssize(own.below))
    return NotUpdatable(view, "that have no updatable columns");
  return out;
}

int WriteTarget::ColumnOfBase(int column) const {
  for (std::size_t at = 0; at < lower_.size() && column >= 0; ++at)
    column = layer(at).below[static_cast<std::size_t>(column)];
  return column;
}

SqlResult<int> WriteTarget::Write(int column, Privileges command) {
  binder_.context_->names->NoteColumn(*named(), column);
  return WriteFrom(0, column, command);
}

SqlResult<int> WriteTarget::WriteFrom(std::size_t at, int column, Privileges command) {
  for (;; ++at) {
    const Layer& own = layer(at);
    own.binder->UseColumns(*own.relation, command, {&column, 1});
    if (at == lower_.size()) return column;
    const int below = own.below[static_cast<std::size_t>(column)];
    if (below < 0) {
      SqlError error{.state = "0A000"};
      error.message =
          fmt::format("cannot {} column \"{}\" of view \"{}\"",
                      command == privilege::kInsert ? "insert into" : "update",
                      own.relation->stored.columns(column).name(), own.relation->name());
      error.detail = "View columns that are not columns of their base relation are not updatable.";
      return std::unexpected(std::move(error));
    }
    column = below;
  }
}

void WriteTarget::Read(std::span<const int> columns) {
  binder_.UseColumns(*named(), privilege::kSelect, columns);
  for (std::size_t at = 0; at < lower_.size(); ++at)
    lower_[at].binder->UseColumns(*lower_[at].relation, privilege::kSelect, layer(at).reads);
}

SqlResult<ExprPtr> WriteTarget::DefaultValue(int column, TriggerEvent event) {
  std::size_t at = 0;
  // Only INSERT goes on to the default of the column below.
  while (at < lower_.size() && event == TriggerEvent::kInsert &&
         layer(at).relation->stored.columns(column).default_text().empty()) {
    column = layer(at++).below[static_cast<std::size_t>(column)];
  }
  const Table& relation = *layer(at).relation;
  COT_ASSIGN(ExprPtr value, binder_.DefaultOf(relation, column));
  if (value != nullptr) return value;
  return Expr::Constant(relation.stored.columns(column).type(), Datum());
}

SqlResult<std::vector<ExprPtr>> WriteTarget::Defaults(std::span<const int> given_of_base) {
  std::vector<ExprPtr> out(base()->types.size());
  const auto is_open = [&](int column) {
    return std::ranges::count(given_of_base, column) == 0 &&
           out[static_cast<std::size_t>(column)] == nullptr;
  };
  for (std::size_t at = 0; at < lower_.size(); ++at) {
    const Table& view = *layer(at).relation;
    for (int i = 0; i < view.stored.columns_size(); ++i) {
      if (view.stored.columns(i).default_text().empty()) continue;
      int below = layer(at).below[static_cast<std::size_t>(i)];
      // The default of a column that is not updatable makes every INSERT fail.
      COT_ASSIGN(below, below < 0 ? WriteFrom(at, i, privilege::kInsert)
                                  : WriteFrom(at + 1, below, privilege::kInsert));
      if (!is_open(below)) continue;
      COT_ASSIGN(out[static_cast<std::size_t>(below)], binder_.DefaultOf(view, i));
    }
  }
  for (int i = 0; i < base()->stored.columns_size(); ++i) {
    if (!is_open(i)) continue;
    COT_ASSIGN(out[static_cast<std::size_t>(i)], binder_.DefaultOf(*base(), i));
  }
  return out;
}

logical::NodePtr WriteTarget::Restrict(logical::NodePtr rows, const Instance& row,
                                       std::vector<ExprPtr>* recheck) const {
  for (std::size_t at = lower_.size(); at-- > 0;) {
    const ExprPtr& condition = row.conditions[at];
    if (condition == nullptr) continue;
    recheck->push_back(condition);
    rows = MakeFilter(std::move(rows), {condition});
    if (!layer(at).relation->stored.mergeable())
      rows = logical::Make({.kind = logical::Kind::kBarrier, .inputs = {std::move(rows)}});
  }
  return rows;
}

void WriteTarget::AddViewChecks(const Instance& row, WriteCommand* command,
                                logical::Node* node) const {
  std::size_t cascaded = 0;  // the first view with WITH CASCADED CHECK OPTION
  while (cascaded < lower_.size() && CheckOptionOf(layer(cascaded).relation->stored) != "cascaded")
    ++cascaded;
  for (std::size_t at = lower_.size(); at-- > 0;) {
    const Table& view = *layer(at).relation;
    if (row.conditions[at] == nullptr || (at < cascaded && CheckOptionOf(view.stored).empty()))
      continue;
    command->checks.push_back({.kind = RowCheck::Kind::kView, .relation = view.name()});
    node->checks.push_back(row.conditions[at]);
  }
}

SqlResult<PolicyConditions> WriteTarget::Policies(const Instance& row, Privileges command,
                                                  PolicyClause clause) {
  if (!base()->is_table()) return PolicyConditions();
  return last().binder->BindPolicies(base(), row.scan->first, command, clause);
}

void WriteTarget::Close() {
  for (const Layer& below : lower_) binder_.AddNeeds(*below.binder);
}

std::optional<std::vector<bool>> UpdatableColumns(SessionState& session, const TablePtr& relation,
                                                  TriggerEvent event, bool with_triggers) {
  if (relation->kind() != 'v') {
    if (!relation->is_table() || relation->kind() == 'm') return std::nullopt;
    return std::vector<bool>(relation->types.size(), true);
  }
  std::optional<std::vector<bool>> out;
  const ScopedAssign names(session.scoped_names, session.scoped_names);
  std::ignore = Contain([&] {
    Binder binder(session, {}, {});
    binder.BypassSecurity();
    WriteTarget target(binder);
    const PgQuery__RangeVar name = PG_QUERY__RANGE_VAR__INIT;
    if (!target.Open(relation, name, event, 0, with_triggers) || !target.Instantiate()) return;
    out.emplace();
    for (int i = 0; i < relation->stored.columns_size(); ++i)
      out->push_back(target.ColumnOfBase(i) >= 0);
  });
  return out;
}

std::optional<std::string> WriteTarget::WhyNotThrough(TablePtr view) {
  static const PgQuery__RangeVar no_name = PG_QUERY__RANGE_VAR__INIT;
  event_ = TriggerEvent::kInsert;
  named_ = {.relation = std::move(view), .name = &no_name, .binder = &binder_};
  if (const SqlStatus found = Descend(0); !found) return found.error().detail;
  if (const SqlResult<Instance> row = Instantiate(); !row) return row.error().detail;
  return std::nullopt;
}

}  // namespace coterie::sql
