// The statements about existing triggers, and the copies that partitions have of them.
#include "sql/define/routines/triggers.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "sql/catalog/inheritance.h"
#include "sql/catalog/triggers.h"
#include "sql/define/definer.h"
#include "sql/define/statements.h"
#include "sql/define/tables/table_drafts.h"
#include "sql/state/rights.h"

namespace coterie::sql {

namespace {

std::unexpected<SqlError> NoSuchTrigger(std::string_view name, const catalog::Relation& relation) {
  return Refuse("42704", fmt::format("trigger \"{}\" for table \"{}\" does not exist", name,
                                     relation.name()));
}

template <class Removes>
void EraseTriggers(catalog::Relation* relation, Removes removes) {
  auto& all = *relation->mutable_triggers();
  all.erase(std::remove_if(all.begin(), all.end(), removes), all.end());
}

/// `words`: the relation's name, and then the trigger's.
SqlResult<TablePtr> FindRelationOfTrigger(Definer& definer, Nodes words) {
  if (words.size() < 2 || words.size() > 4) return Refuse("42601", "improper qualified name");
  PgQuery__RangeVar name = PG_QUERY__RANGE_VAR__INIT;
  name.location = -1;
  name.relname = words[words.size() - 2]->string->sval;
  if (words.size() > 2) name.schemaname = words[words.size() - 3]->string->sval;
  if (words.size() > 3) name.catalogname = words[0]->string->sval;
  COT_ASSIGN(TablePtr relation, definer.Find(name, "rvmS"));
  COT_TRY(CheckOwner(definer.session(), *relation));
  return relation;
}

/// Calls `change` with each relation that has the trigger or a copy of it, and saves the result.
template <class Change>
SqlStatus ChangeTriggerAndCopies(Definer& definer, const TablePtr& table, Oid trigger,
                                 Change change) {
  std::set<Oid> changed;
  definer.guard().AllowAll();  // the partitions may have other owners
  for (const TablePtr& member : TableAndDescendants(definer.current(), table)) {
    for (const catalog::Trigger& one : member->stored.triggers()) {
      if (one.oid() != trigger && !changed.contains(one.parent())) continue;
      changed.insert(one.oid());
      catalog::Relation relation = member->stored;
      EraseTriggers(&relation, [&](const catalog::Trigger& own) { return own.oid() == one.oid(); });
      COT_TRY(change(one, &relation));
      COT_TRY(definer.Save(std::move(relation)));
    }
  }
  return {};
}

SqlStatus DropTrigger(Definer& definer, const Node& statement) {
  const PgQuery__DropStmt& s = *statement.drop_stmt;
  definer.SetTag("DROP TRIGGER");
  const Nodes words = COT_NODES(s.objects[0]->list, items);
  const std::string_view name = LastWord(words);
  const SqlResult<TablePtr> table = FindRelationOfTrigger(definer, words);
  if (s.missing_ok != 0 && definer.SkipsMissing(table)) return {};
  COT_TRY(table);
  const catalog::Relation& relation = (*table)->stored;
  const auto trigger = std::ranges::find(relation.triggers(), name, &catalog::Trigger::name);
  if (trigger == relation.triggers().end()) {
    if (s.missing_ok == 0) return NoSuchTrigger(name, relation);
    definer.session().Notice(
        "NOTICE",
        {.state = "00000",
         .message = fmt::format("trigger \"{}\" for relation \"{}\" does not exist, skipping", name,
                                relation.name())});
    return {};
  }
  if (trigger->parent() != 0) {
    return Refuse("2BP01",
                  fmt::format("cannot drop trigger {0} on table {1} because trigger {0} on "
                              "its partitioned table requires it",
                              name, relation.name()));
  }
  return ChangeTriggerAndCopies(
      definer, *table, trigger->oid(),
      [](const catalog::Trigger& /*gone*/, catalog::Relation* /*without*/) { return SqlStatus(); });
}

SqlStatus RenameTrigger(Definer& definer, const Node& statement) {
  const PgQuery__RenameStmt& s = *statement.rename_stmt;
  definer.SetTag("ALTER TRIGGER");
  COT_ASSIGN(const TablePtr table, definer.Find(*s.relation, "rv"));
  const auto& triggers = table->stored.triggers();
  const auto trigger =
      std::ranges::find(triggers, std::string_view(s.subname), &catalog::Trigger::name);
  if (trigger == triggers.end()) return NoSuchTrigger(s.subname, table->stored);
  if (trigger->parent() != 0) {
    return std::unexpected(SqlError{
        .state = "0A000",
        .message =
            fmt::format("cannot rename trigger \"{}\" on table \"{}\"", s.subname, table->name()),
        .hint = "Rename the trigger on the partitioned table instead."});
  }
  const auto rename = [&s](catalog::Trigger one, catalog::Relation* without) -> SqlStatus {
    if (FindTrigger(without, s.newname) != nullptr) return TriggerExists(s.newname, *without);
    one.set_name(s.newname);
    PutTrigger(std::move(one), without);
    return {};
  };
  return ChangeTriggerAndCopies(definer, table, trigger->oid(), rename);
}

SqlStatus CommentOnTrigger(Definer& definer, const Node& statement) {
  const PgQuery__CommentStmt& s = *statement.comment_stmt;
  definer.SetTag("COMMENT");
  const Nodes words = COT_NODES(s.object->list, items);
  COT_ASSIGN(const TablePtr table, FindRelationOfTrigger(definer, words));
  catalog::Relation relation = table->stored;
  catalog::Trigger* const trigger = FindTrigger(&relation, LastWord(words));
  if (trigger == nullptr) return NoSuchTrigger(LastWord(words), relation);
  trigger->set_comment(s.comment);
  return definer.Save(std::move(relation));
}

/// The actions, for one partition's rows, of the foreign keys onto the tables above it.
SqlStatus SetPartitionActions(TableDrafts& drafts, Oid partition, const std::string& state) {
  const Catalog& all = drafts.definer().current();
  std::vector<Oid> inverted;
  for (const TablePtr& above : PartitionAncestors(all, *all.Find(partition))) {
    for (const TablePtr& other : all.ReferencingTables(above->oid())) {
      COT_TRY(CheckMayDefine(drafts.definer().session()));
      for (const catalog::ForeignKey& key : drafts.Peek(other->oid()).foreign_keys()) {
        if (key.table() == above->oid() && key.action_enabled() != state)
          inverted.push_back(key.oid());
      }
    }
  }
  drafts.Open(partition).table.mutable_inverted_actions()->Assign(inverted.begin(), inverted.end());
  return {};
}

/// The checks of the table's own foreign keys, and the actions of those that reference it.
SqlStatus SetForeignKeyState(TableDrafts& drafts, Oid table, const std::string& state,
                             bool recurses) {
  const SessionState& session = drafts.definer().session();
  COT_TRY(SetPartitionActions(drafts, table, state));
  const std::vector<TablePtr> referencing = drafts.definer().current().ReferencingTables(table);
  if (drafts.Peek(table).foreign_keys().empty() && referencing.empty()) return {};
  COT_TRY(CheckMayDefine(session));
  for (catalog::ForeignKey& key : *drafts.Open(table).table.mutable_foreign_keys())
    key.set_check_enabled(state);
  // The partitions record the state, so later ones start enabled. Only version 11 disabled the key.
  if (drafts.Peek(table).has_partition_key() && !(recurses && state.empty())) return {};
  for (const TablePtr& other : referencing) {
    for (catalog::ForeignKey& key : *drafts.Open(other->oid()).table.mutable_foreign_keys()) {
      if (key.table() == table) key.set_action_enabled(state);
    }
  }
  return {};
}

}  // namespace

catalog::Trigger* FindTrigger(catalog::Relation* relation, std::string_view name) {
  for (catalog::Trigger& trigger : *relation->mutable_triggers()) {
    if (trigger.name() == name) return &trigger;
  }
  return nullptr;
}

void PutTrigger(catalog::Trigger trigger, catalog::Relation* relation) {
  EraseTriggers(relation,
                [&](const catalog::Trigger& one) { return one.name() == trigger.name(); });
  auto& all = *relation->mutable_triggers();
  *all.Add() = std::move(trigger);
  for (int i = all.size() - 1; i > 0 && all[i].name() < all[i - 1].name(); --i)
    all.SwapElements(i, i - 1);
}

std::unexpected<SqlError> TriggerExists(std::string_view name, const catalog::Relation& relation) {
  return Refuse("42710", fmt::format("trigger \"{}\" for relation \"{}\" already exists", name,
                                     relation.name()));
}

catalog::Trigger CopyOfTrigger(catalog::Trigger trigger, const catalog::Relation& parent,
                               const catalog::Relation& child) {
  trigger.set_parent(trigger.oid());
  trigger.clear_oid();
  trigger.clear_constraint_oid();
  trigger.clear_comment();
  trigger.clear_constraint_comment();
  for (std::uint32_t& column : *trigger.mutable_columns())
    column = MapColumn(parent, column, child);
  if (!trigger.has_bindings()) return trigger;
  for (catalog::Bindings::Name& name : *trigger.mutable_bindings()->mutable_names()) {
    if (name.kind() != "a" || name.oid() != parent.oid()) continue;
    name.set_oid(child.oid());
    for (std::uint32_t& column : *name.mutable_used()) column = MapColumn(parent, column, child);
  }
  return trigger;
}

SqlStatus CheckTriggersOfChild(const catalog::Relation& child) {
  for (const catalog::Trigger& trigger : child.triggers()) {
    if (!IsForRows(trigger) || (trigger.old_table().empty() && trigger.new_table().empty()))
      continue;
    return std::unexpected(SqlError{
        .state = "0A000",
        .message = fmt::format("trigger \"{}\" prevents table \"{}\" from getting a parent",
                               trigger.name(), child.name()),
        .detail = "ROW triggers with transition tables are not supported on partitions and "
                  "inheritance children."});
  }
  return {};
}

SqlStatus InheritTriggers(const catalog::Relation& parent, catalog::Relation* child,
                          Catalog* catalog) {
  COT_TRY(CheckTriggersOfChild(*child));
  for (const catalog::Trigger& trigger : parent.triggers()) {
    if (!IsForRows(trigger)) continue;
    if (const catalog::Trigger* const own = FindTrigger(child, trigger.name())) {
      if (own->parent() == trigger.oid()) continue;
      return TriggerExists(trigger.name(), *child);
    }
    catalog::Trigger copy = CopyOfTrigger(trigger, parent, *child);
    copy.set_oid(catalog->NewOid());
    if (trigger.constraint_oid() != 0) copy.set_constraint_oid(catalog->NewOid());
    PutTrigger(std::move(copy), child);
  }
  return {};
}

void DisinheritTriggers(const catalog::Relation* parent, catalog::Relation* child) {
  EraseTriggers(child, [parent](const catalog::Trigger& one) {
    return one.parent() != 0 &&
           (parent == nullptr ||
            std::ranges::count(parent->triggers(), one.parent(), &catalog::Trigger::oid) == 0);
  });
}

SqlStatus SetTriggerState(TableDrafts& drafts, Oid table, const PgQuery__AlterTableCmd& command,
                          bool recurses) {
  const PgQuery__AlterTableType type = command.subtype;
  const bool all = type == PG_QUERY__ALTER_TABLE_TYPE__AT_EnableTrigAll ||
                   type == PG_QUERY__ALTER_TABLE_TYPE__AT_DisableTrigAll;
  const bool disables = type == PG_QUERY__ALTER_TABLE_TYPE__AT_DisableTrig ||
                        type == PG_QUERY__ALTER_TABLE_TYPE__AT_DisableTrigAll ||
                        type == PG_QUERY__ALTER_TABLE_TYPE__AT_DisableTrigUser;
  std::string state = disables ? "D" : "O";
  if (type == PG_QUERY__ALTER_TABLE_TYPE__AT_EnableAlwaysTrig) state = "A";
  if (type == PG_QUERY__ALTER_TABLE_TYPE__AT_EnableReplicaTrig) state = "R";
  const std::string_view name = command.name;
  std::set<Oid> changed;
  for (const Oid oid : drafts.TreeOf(table, recurses && drafts.Peek(table).has_partition_key())) {
    for (catalog::Trigger& trigger : *drafts.Open(oid).table.mutable_triggers()) {
      const bool is_meant = oid == table ? name.empty() || trigger.name() == name
                                         : changed.contains(trigger.parent());
      if (!is_meant) continue;
      trigger.set_enabled(state);
      changed.insert(trigger.oid());
    }
    if (all) COT_TRY(SetForeignKeyState(drafts, oid, disables ? "D" : "", recurses));
  }
  if (!name.empty() && changed.empty()) return NoSuchTrigger(name, drafts.Peek(table));
  return {};
}

std::span<const DefinitionStatement> TriggerStatements() {
  constexpr PgQuery__ObjectType kTrigger = PG_QUERY__OBJECT_TYPE__OBJECT_TRIGGER;
  static constexpr DefinitionStatement kStatements[] = {
      {.node = COT_NODE(CREATE_TRIG_STMT), .run = CreateTrigger},
      {.node = COT_NODE(DROP_STMT), .object = kTrigger, .run = DropTrigger},
      {.node = COT_NODE(RENAME_STMT), .object = kTrigger, .run = RenameTrigger},
      {.node = COT_NODE(COMMENT_STMT), .object = kTrigger, .run = CommentOnTrigger},
  };
  return kStatements;
}

}  // namespace coterie::sql
