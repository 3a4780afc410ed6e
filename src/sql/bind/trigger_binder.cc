#include "sql/bind/trigger_binder.h"

#include <algorithm>
#include <utility>

#include "sql/bind/hooks.h"
#include "sql/bind/no_parameters.h"
#include "sql/guard.h"
#include "sql/logical/expressions.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/scoped_assign.h"
#include "sql/state/binding_scope.h"

namespace coterie::sql {

namespace {

/// The same with the columns from the id `first` on moved to the places from `to` on.
ExprPtr WithColumnsMoved(const ExprPtr& e, int first, int to) {
  if (e->kind != Expr::Kind::kSlot)
    return MapArguments(e, [=](const ExprPtr& one) { return WithColumnsMoved(one, first, to); });
  return e->place.slot < first ? e : Shifted(e, to - first);
}

}  // namespace

SqlResult<TriggerBinder::When> TriggerBinder::BindWhen(Binder& binder, const TablePtr& table,
                                                       const Node* condition) {
  COT_TRY(CheckQueryFields(*condition));
  if (std::ranges::count(NodesBelow(*condition), &pg_query__sub_link__descriptor,
                         &ProtobufCMessage::descriptor) > 0) {
    return Refuse("0A000", "cannot use subquery in trigger WHEN condition");
  }
  QueryLevel level{.clause = "trigger WHEN conditions"};
  const ScopedAssign current(binder.level_, &level);
  for (const char* const name : {"old", "new"}) {
    binder.AddTable(table, name);
    Source source = std::move(level.sources.back());
    level.sources.pop_back();
    COT_TRY(binder.Enter(std::move(source)));
  }
  const ScopedAssign names(binder.session_.scoped_names, binder.session_.scoped_names);
  SqlResult<ExprPtr> bound;
  COT_TRY(Contain([&] { bound = binder.BindBool(condition, "WHEN"); }));
  COT_TRY(bound);
  COT_TRY(RefuseParameters(binder));
  const Places new_places = level.sources[1].places;
  return When{.condition = WithColumnsMoved(*bound, new_places.first, new_places.count),
              .old_columns = std::move(level.sources[0].used),
              .new_columns = std::move(level.sources[1].used)};
}

catalog::Bindings TriggerBinder::ConditionBindings(const Table& table,
                                                   const catalog::Trigger& trigger) {
  catalog::Bindings out = trigger.bindings();
  // The copy on a partition lists the columns of its parent, which may be in another order.
  for (catalog::Bindings::Name& name : *out.mutable_names()) {
    if (trigger.parent() != 0 && name.oid() == table.oid()) name.clear_columns();
  }
  return out;
}

SqlResult<TableRules::Trigger> TriggerBinder::Bind(SessionState& session, const TablePtr& table,
                                                   const catalog::Trigger& trigger) {
  TableRules::Trigger out{.stored = &trigger};
  if (!HasBuiltInFunction(trigger)) {
    out.function = session.catalog->FindFunction(trigger.function());
    // The trigger of a temporary table does not keep other sessions from dropping its function.
    if (out.function == nullptr)
      return Refuse("42883", "the function of trigger \"" + trigger.name() + "\" does not exist");
    out.uses_tables = Hooks<BindHooks>().may_use_tables(session, *out.function);
  }
  if (trigger.condition().empty()) return out;
  COT_ASSIGN(const Parsed parsed, ParseExpression(trigger.condition()));
  const catalog::Bindings bindings = ConditionBindings(*table, trigger);
  const BindingScope scope(session, &bindings);
  Binder binder(session, trigger.condition(), {});
  COT_ASSIGN(When when, BindWhen(binder, table, parsed.statement));
  out.when = {std::move(when.condition)};
  out.uses_tables = out.uses_tables || binder.may_write();
  return out;
}

}  // namespace coterie::sql
