// CREATE TRIGGER.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <bit>
#include <utility>

#include "sql/bind/trigger_binder.h"
#include "sql/catalog/routines.h"
#include "sql/catalog/triggers.h"
#include "sql/define/definer.h"
#include "sql/define/routines/triggers.h"
#include "sql/guard.h"
#include "sql/parse/columns.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/state/rights.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

std::unexpected<SqlError> WrongRelationForTrigger(const Table& relation, std::string detail) {
  return std::unexpected(SqlError{.state = "42809",
                                  .message = fmt::format("\"{}\" is a {}", relation.name(),
                                                         relation.is_table() ? "table" : "view"),
                                  .detail = std::move(detail)});
}

SqlStatus CheckTriggerKind(const PgQuery__CreateTrigStmt& s, const catalog::Trigger& trigger,
                           const Table& relation) {
  const bool instead = (trigger.type() & trigger_type::kInstead) != 0;
  const bool truncates = HasEvent(trigger, TriggerEvent::kTruncate);
  if (relation.is_table() && instead)
    return WrongRelationForTrigger(relation, "Tables cannot have INSTEAD OF triggers.");
  if (!relation.is_table() && !instead && IsForRows(trigger))
    return WrongRelationForTrigger(relation,
                                   "Views cannot have row-level BEFORE or AFTER triggers.");
  if (!relation.is_table() && truncates)
    return WrongRelationForTrigger(relation, "Views cannot have TRUNCATE triggers.");
  if (truncates && IsForRows(trigger))
    return Refuse("0A000", "TRUNCATE FOR EACH ROW triggers are not supported");
  if (!instead) return {};
  if (!IsForRows(trigger)) return Refuse("0A000", "INSTEAD OF triggers must be FOR EACH ROW");
  if (s.when_clause != nullptr)
    return Refuse("0A000", "INSTEAD OF triggers cannot have WHEN conditions");
  if (s.n_columns > 0) return Refuse("0A000", "INSTEAD OF triggers cannot have column lists");
  return {};
}

SqlStatus CheckMayHaveTransitionTables(const PgQuery__CreateTrigStmt& s,
                                       const catalog::Trigger& trigger, const Table& relation) {
  if (!relation.is_table())
    return WrongRelationForTrigger(relation, "Triggers on views cannot have transition tables.");
  if (IsForRows(trigger) && (relation.is_partitioned() || !relation.stored.parents().empty())) {
    return Refuse("0A000",
                  "ROW triggers with transition tables are not supported on partitioned tables, "
                  "partitions and inheritance children");
  }
  if (s.timing != 0)
    return Refuse("42P17", "transition table name can only be specified for an AFTER trigger");
  if (HasEvent(trigger, TriggerEvent::kTruncate))
    return Refuse("0A000", "TRUNCATE triggers with transition tables are not supported");
  if (!std::has_single_bit(static_cast<std::uint32_t>(s.events))) {
    return Refuse("0A000",
                  "transition tables cannot be specified for triggers with more than one event");
  }
  if (s.n_columns > 0)
    return Refuse("0A000", "transition tables cannot be specified for triggers with column lists");
  return {};
}

SqlStatus SetTransitionTables(const PgQuery__CreateTrigStmt& s, const Table& relation,
                              catalog::Trigger* trigger) {
  for (const Node* node : COT_NODES(&s, transition_rels)) {
    const PgQuery__TriggerTransition& named = *node->trigger_transition;
    if (named.is_table == 0)
      return Refuse("0A000", "ROW variable naming in the REFERENCING clause is not supported");
    COT_TRY(CheckMayHaveTransitionTables(s, *trigger, relation));
    const bool is_new = named.is_new != 0;
    const std::string_view which = is_new ? "NEW" : "OLD";
    if (HasEvent(*trigger, is_new ? TriggerEvent::kDelete : TriggerEvent::kInsert)) {
      return Refuse("42P17", fmt::format("{} TABLE can only be specified for {} or UPDATE trigger",
                                         which, is_new ? "an INSERT" : "a DELETE"));
    }
    std::string& name = is_new ? *trigger->mutable_new_table() : *trigger->mutable_old_table();
    if (!name.empty())
      return Refuse("42P17", fmt::format("{} TABLE cannot be specified multiple times", which));
    name = named.name;
  }
  if (!trigger->old_table().empty() && trigger->old_table() == trigger->new_table())
    return Refuse("42P17", "OLD TABLE name and NEW TABLE name cannot be the same");
  return {};
}

bool NamesNewTableOid(const Node& condition) {
  return std::ranges::any_of(NodesBelow(condition), [](const ProtobufCMessage* node) {
    if (node->descriptor != &pg_query__column_ref__descriptor) return false;
    const Nodes fields = COT_NODES(reinterpret_cast<const PgQuery__ColumnRef*>(node), fields);
    return fields.size() == 2 && WordOf(fields[0]) == "new" && WordOf(fields[1]) == "tableoid";
  });
}

SqlStatus CheckWhenColumns(const TriggerBinder::When& when, const Node& condition,
                           const catalog::Trigger& trigger, const Table& table) {
  if (!IsForRows(trigger) && (!when.old_columns.empty() || !when.new_columns.empty()))
    return Refuse("42P17", "statement trigger's WHEN condition cannot reference column values");
  if (HasEvent(trigger, TriggerEvent::kInsert) && !when.old_columns.empty())
    return Refuse("42P17", "INSERT trigger's WHEN condition cannot reference OLD values");
  if (HasEvent(trigger, TriggerEvent::kDelete) && !when.new_columns.empty())
    return Refuse("42P17", "DELETE trigger's WHEN condition cannot reference NEW values");
  if ((trigger.type() & trigger_type::kBefore) == 0) return {};
  if (NamesNewTableOid(condition))
    return Refuse("0A000", "BEFORE trigger's WHEN condition cannot reference NEW system columns");
  const auto is_generated = [&](int column) { return table.stored.columns(column).generated(); };
  if (std::ranges::any_of(when.new_columns, is_generated))
    return Refuse("42P17",
                  "BEFORE trigger's WHEN condition cannot reference NEW generated columns");
  return {};
}

SqlStatus SetTriggerCondition(Definer& definer, const Node* written, const TablePtr& table,
                              catalog::Trigger* trigger) {
  COT_ASSIGN(const std::string text, TextOfExpression(written));
  COT_ASSIGN(const Parsed parsed, ParseExpression(text));
  const auto bind = [&](Binder& binder) -> SqlStatus {
    COT_ASSIGN(const TriggerBinder::When when,
               TriggerBinder::BindWhen(binder, table, parsed.statement));
    return CheckWhenColumns(when, *parsed.statement, *trigger, *table);
  };
  COT_ASSIGN(*trigger->mutable_bindings(), definer.Record(table->stored, text, bind));
  trigger->set_condition(text);
  // The columns that it names cannot be dropped or get another type. OLD.* names none.
  catalog::Bindings::Name& own = *trigger->mutable_bindings()->add_names();
  own.set_kind("a");
  own.set_oid(table->oid());
  for (const std::string& name : ColumnsIn(text)) {
    if (const int column = table->ColumnOf(name); column >= 0)
      own.add_used(static_cast<std::uint32_t>(column) + 1);
  }
  return {};
}

SqlResult<Oid> FindTriggerFunction(const Definer& definer, Nodes written) {
  const DottedName name = DottedNameOf(written);
  const CatalogNames names = definer.names();
  COT_TRY(CheckQualifier(names, name));
  const Oid meant = LookUpSignature(names, RoutineKind::kFunction, name, {});
  if (meant == 0)
    return Refuse("42883", fmt::format("function {}() does not exist", fmt::join(name, ".")));
  for (const auto& [oid, built_in] : kBuiltInTriggers) {
    if (oid == meant) return oid;
  }
  const FunctionPtr found = definer.current().FindFunction(meant);
  if (found == nullptr)
    return Refuse("42P17", fmt::format("function {} must return type trigger", name.back()));
  COT_TRY(CheckMayExecute(definer.session(), *found));
  if (found->result() != type_oid::kTrigger)
    return Refuse("42P17", fmt::format("function {} must return type trigger", found->name()));
  return found->oid();
}

SqlResult<catalog::Trigger> DescribeTrigger(Definer& definer, const PgQuery__CreateTrigStmt& s,
                                            const TablePtr& table) {
  catalog::Trigger trigger;
  trigger.set_name(s.trigname);
  trigger.set_enabled("O");
  // The grammar's bits are those of pg_trigger.
  trigger.set_type(static_cast<std::uint32_t>(s.timing) | static_cast<std::uint32_t>(s.events) |
                   (s.row != 0 ? trigger_type::kRow : 0));
  trigger.set_deferrable(s.deferrable != 0);
  trigger.set_deferred(s.initdeferred != 0);
  COT_TRY(CheckTriggerKind(s, trigger, *table));
  COT_TRY(SetTransitionTables(s, *table, &trigger));
  if (s.constrrel != nullptr) {
    COT_ASSIGN(const TablePtr referenced, definer.NewBinder().FindTable(*s.constrrel, 0));
    COT_TRY(CheckAnyPrivilege(definer.session(), *referenced, privilege::kTrigger));
    trigger.set_referenced_table(referenced->oid());
  }
  if (s.when_clause != nullptr)
    COT_TRY(SetTriggerCondition(definer, s.when_clause, table, &trigger));
  COT_ASSIGN(const Oid function, FindTriggerFunction(definer, COT_NODES(&s, funcname)));
  trigger.set_function(function);
  for (const Node* argument : COT_NODES(&s, args))
    trigger.add_arguments(std::string(WordOf(argument)));
  if (s.n_columns > 0) {
    COT_ASSIGN(const std::vector<int> columns,
               definer.NewBinder().ColumnsOf(COT_NODES(&s, columns), *table));
    for (const int column : columns) trigger.add_columns(static_cast<std::uint32_t>(column) + 1);
  }
  return trigger;
}

/// Stores the trigger in its relation, and copies of a row trigger in the partitions below.
SqlStatus InstallTrigger(Definer& definer, const PgQuery__CreateTrigStmt& s,
                         catalog::Trigger trigger, catalog::Relation relation) {
  COT_TRY(CheckStack());
  if (const catalog::Trigger* const old = FindTrigger(&relation, trigger.name())) {
    if (s.replace == 0) return TriggerExists(trigger.name(), relation);
    if (old->constraint_oid() != 0 || (old->parent() != 0 && trigger.parent() == 0)) {
      return Refuse("42710", fmt::format("trigger \"{}\" for relation \"{}\" is a {} trigger",
                                         trigger.name(), relation.name(),
                                         old->constraint_oid() != 0 ? "constraint" : "child"));
    }
    trigger.set_oid(old->oid());
    trigger.set_comment(old->comment());
  } else {
    trigger.set_oid(definer.current().NewOid());
  }
  if (s.isconstraint != 0) {
    COT_TRY(Definer::RefuseTakenConstraint(relation, trigger.name()));
    trigger.set_constraint_oid(definer.current().NewOid());
  }
  PutTrigger(trigger, &relation);
  COT_TRY(definer.Save(relation));
  if (!relation.has_partition_key() || !IsForRows(trigger)) return {};
  for (const Oid oid : definer.current().ChildrenOf(relation.oid())) {
    const TablePtr child = definer.current().Find(oid);
    COT_TRY(
        InstallTrigger(definer, s, CopyOfTrigger(trigger, relation, child->stored), child->stored));
  }
  return {};
}

}  // namespace

SqlStatus CreateTrigger(Definer& definer, const Node& statement) {
  const PgQuery__CreateTrigStmt& s = *statement.create_trig_stmt;
  definer.SetTag("CREATE TRIGGER");
  COT_TRY(CheckFields(s.base,
                      "replace isconstraint trigname relation funcname args row timing events "
                      "columns when_clause transition_rels deferrable initdeferred constrrel"));
  COT_ASSIGN(const TablePtr table, definer.Find(*s.relation, "rv"));
  COT_ASSIGN(catalog::Trigger trigger, DescribeTrigger(definer, s, table));
  return InstallTrigger(definer, s, std::move(trigger), table->stored);
}

}  // namespace coterie::sql
