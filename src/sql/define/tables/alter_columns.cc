// The commands of ALTER TABLE that add, drop and change columns, but not their types.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/collations.h"
#include "sql/catalog/definitions.h"
#include "sql/catalog/dependencies.h"
#include "sql/define/clauses.h"
#include "sql/define/tables/table_commands.h"
#include "sql/guard.h"
#include "sql/parse/columns.h"
#include "sql/parse/parser.h"

namespace coterie::sql {

using runtime::Task;

namespace {

bool IndexHasColumn(const catalog::Index& index, std::uint32_t column) {
  return std::ranges::count(index.parts(), column, &catalog::IndexPart::column) > 0;
}

bool IsNamedIn(const std::string& column, const std::string& expression) {
  return !expression.empty() && ColumnsIn(expression).contains(column);
}

/// Whether it is over the column, or an expression of it, or has only some rows because of it.
bool IsOver(const catalog::Index& index, std::uint32_t number, const std::string& column) {
  return IndexHasColumn(index, number) || std::ranges::count(index.include(), number) > 0 ||
         IsNamedIn(column, index.predicate()) ||
         std::ranges::any_of(
             index.parts(), [&](const auto& part) { return IsNamedIn(column, part.expression()); });
}

std::string ColumnOfRelation(std::string_view column, const catalog::Relation& table) {
  return fmt::format("column \"{}\" of relation \"{}\"", column, table.name());
}

std::unexpected<SqlError> RefuseComputed(const catalog::Column& column,
                                         const catalog::Relation& table) {
  return Refuse("42601", fmt::format("{} is {} column", ColumnOfRelation(column.name(), table),
                                     column.generated() ? "a generated" : "an identity"));
}

/// What the rows that exist get in a new column; null: its sequence or expression tells. A rewrite
/// must not take a default that the same statement sets later.
SqlResult<ExprPtr> FirstValueOf(Definer& definer, const catalog::Column& column) {
  if (column.sequence() != 0 || column.generated()) return ExprPtr();
  Binder binder = definer.NewBinder();
  if (!column.default_text().empty()) {
    COT_ASSIGN(const Parsed parsed, ParseExpression(column.default_text()));
    return binder.BindDefault(parsed.statement, column);
  }
  COT_ASSIGN(ExprPtr of_type, binder.DefaultOfType(column.type()));
  return of_type != nullptr ? of_type : Expr::Constant(column.type(), Datum());
}

void NoteNewColumn(const ExprPtr& value, TableDraft* draft) {
  const catalog::Relation& table = draft->table;
  if (value != nullptr) draft->todo.values.emplace_back(table.columns_size() - 1, value);
  // It may have the name of one that went, and inline views would go on with it.
  for (int i = 0; i < draft->old->stored.columns_size() && !table.inline_views().empty(); ++i) {
    if (table.columns(i).dropped() && !draft->old->stored.columns(i).dropped())
      draft->todo.rebuild = true;
  }
}

SqlStatus PassOnColumn(TableDrafts& drafts, Oid parent, const catalog::Column& column,
                       const ExprPtr& value) {
  COT_TRY(CheckStack());
  for (const Oid oid : drafts.ChildrenOf(parent)) {
    TableDraft& child = drafts.Open(oid);
    if (const std::uint32_t number = Definer::NumberOf(column.name(), child.table)) {
      const catalog::Column& own = child.table.columns(static_cast<int>(number) - 1);
      if (own.type() != column.type() || own.modifier() != column.modifier()) {
        return Refuse("42804",
                      fmt::format("child table \"{}\" has different type for column \"{}\"",
                                  child.table.name(), column.name()));
      }
      COT_TRY(CheckSameCollation(own, column));
      drafts.definer().Notice(fmt::format("merging definition of column \"{}\" for child \"{}\"",
                                          column.name(), child.table.name()));
      continue;
    }
    if (static_cast<std::size_t>(child.table.columns_size()) >= kColumnsMax)
      return Refuse("54011", "tables can have at most 1600 columns");
    COT_TRY(drafts.definer().CheckColumnOf(child.table, column.name(), column.type()));
    *child.table.add_columns() = column;
    NoteNewColumn(value, &child);
    COT_TRY(PassOnColumn(drafts, oid, column, value));
  }
  return {};
}

SqlStatus DropColumnInTree(const AlterCommand& c, Oid oid) {
  COT_TRY(CheckStack());
  TableDraft& draft = c.drafts.Open(oid);
  const int at = static_cast<int>(Definer::NumberOf(c.written.name, draft.table)) - 1;
  if (IsInPartitionKey(draft.table, at)) {
    return Refuse("42P16", fmt::format("cannot drop column \"{}\" because it is part of the "
                                       "partition key of relation \"{}\"",
                                       c.written.name, draft.table.name()));
  }
  const bool cascade = c.written.behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
  COT_TRY(c.definer().RemoveColumn(at, cascade, &draft.table, &draft.todo));
  for (const Oid below : c.drafts.ChildrenOf(oid)) {
    catalog::Relation& child = c.drafts.Open(below).table;
    if (const std::uint32_t number = Definer::NumberOf(c.written.name, child)) {
      catalog::Column& column = *child.mutable_columns(static_cast<int>(number) - 1);
      if (!c.recurses) column.set_only_inherited(false);
      if (column.only_inherited() && ParentsWithColumn(c.drafts, child, column.name()) == 0)
        COT_TRY(DropColumnInTree(c, below));
    }
    // A child that keeps the column keeps the checks of it as its own.
    for (catalog::Check& check : *child.mutable_checks()) {
      if (ParentsWithCheck(c.drafts, child, check.name()) == 0) check.set_only_inherited(false);
    }
  }
  return {};
}

}  // namespace

SqlResult<int> FindAlteredColumn(const catalog::Relation& table, std::string_view name) {
  if (const std::uint32_t number = Definer::NumberOf(name, table))
    return static_cast<int>(number) - 1;
  if (table.kind() == "r" && !CheckColumnName(name))
    return Refuse("0A000", fmt::format("cannot alter system column \"{}\"", name));
  return Refuse("42703", ColumnOfRelation(name, table) + " does not exist");
}

SqlStatus AlterAddColumn(const AlterCommand& c) {
  Definer& definer = c.definer();
  TableDraft& draft = c.draft();
  const PgQuery__ColumnDef& definition = *c.written.def->column_def;
  if (draft.table.of_type() != 0) return Refuse("42809", "cannot add column to typed table");
  if (draft.old->is_partition()) return Refuse("42809", "cannot add column to a partition");
  if (c.written.missing_ok && Definer::NumberOf(definition.colname, draft.table) != 0) {
    definer.Notice(ColumnOfRelation(definition.colname, draft.table) + " already exists, skipping",
                   "42701");
    return {};
  }
  const std::set<Oid> before = ConstraintOidsOf(draft.table);
  COT_TRY(definer.AddColumn(definition, &draft.table, &draft.todo));
  COT_TRY(definer.AddConstraints(&draft.table, &draft.todo));
  const catalog::Column& column = *draft.table.columns().rbegin();
  if (c.skips_children()) return Refuse("42P16", "column must be added to child tables too");
  if (!column.identity().empty() && definer.current().HasChildren(c.table))
    return Refuse("42P16", "cannot recursively add identity column to table that has child tables");
  COT_ASSIGN(const ExprPtr value, FirstValueOf(definer, column));
  NoteNewColumn(value, &draft);
  COT_TRY(PassOnColumn(c.drafts, c.table, InheritedColumn(definer, column), value));
  return PassOnConstraints(c.drafts, c.table, before, c.recurses);
}

SqlStatus AlterDropColumn(const AlterCommand& c) {
  const catalog::Relation& table = c.draft().table;
  if (table.of_type() != 0) return Refuse("42809", "cannot drop column from typed table");
  const SqlResult<int> at = FindAlteredColumn(table, c.written.name);
  if (!at && at.error().state == "42703" && c.written.missing_ok) {
    c.definer().Notice(at.error().message + ", skipping", "42703");
    return {};
  }
  COT_TRY(at);
  if (ParentsWithColumn(c.drafts, table, c.written.name) > 0)
    return Refuse("42P16", fmt::format("cannot drop inherited column \"{}\"", c.written.name));
  if (table.has_partition_key() && c.skips_children()) {
    return Refuse("42P16",
                  "cannot drop column from only the partitioned table when partitions exist");
  }
  return DropColumnInTree(c, c.table);
}

SqlStatus Definer::RemoveColumn(int at, bool cascade, Relation* table, Todo* todo) {
  const auto number = static_cast<std::uint32_t>(at) + 1;
  const std::string name = table->columns(at).name();
  // Triggers are bound with the table's rules, which is before DropDependents would find them.
  const std::vector<Dependency> all = DependenciesOf(*table);
  for (int i = table->triggers_size(); i-- > 0;) {
    const Dependency use{
        .kind = PartKind::kTrigger, .at = i, .object = table->oid(), .column = number};
    if (!std::ranges::binary_search(all, use)) continue;
    const std::string trigger =
        fmt::format("trigger {} on table {}", table->triggers(i).name(), table->name());
    if (!cascade)
      return Depended(fmt::format("column {} of table {}", name, table->name()), trigger);
    session_.Notice("NOTICE", {.state = "00000", .message = "drop cascades to " + trigger});
    table->mutable_triggers()->DeleteSubrange(i, 1);
  }
  table->mutable_columns(at)->set_generated(false);
  for (int i = 0; i < table->columns_size(); ++i) {
    const catalog::Column& other = table->columns(i);
    if (!other.generated() || !IsNamedIn(name, other.default_text())) continue;
    if (!cascade) {
      return Depended(fmt::format("column {} of table {}", name, table->name()),
                      fmt::format("column {} of table {}", other.name(), table->name()));
    }
    COT_TRY(RemoveColumn(i, cascade, table, todo));
  }
  for (const catalog::Index& index : table->indexes()) {
    if (!IsOver(index, number, name)) continue;
    if (index.primary()) todo->rebuild = true;
    if (!index.primary() && index.storage() != 0) COT_TRY(work_.EndStorage(index.storage()));
  }
  EraseFrom(table->mutable_indexes(),
            [&](const catalog::Index& index) { return IsOver(index, number, name); });
  EraseFrom(table->mutable_foreign_keys(), [&](const catalog::ForeignKey& key) {
    return std::ranges::find(key.columns(), number) != key.columns().end();
  });
  EraseFrom(table->mutable_checks(),
            [&](const catalog::Check& check) { return IsNamedIn(name, check.expression()); });
  catalog::Column& column = *table->mutable_columns(at);
  for (const TablePtr& sequence : SequencesOf(*catalog_, table->oid(), number))
    COT_TRY(ForgetSequence(*sequence));
  const Oid type = column.type();
  column.Clear();
  column.set_name(name);
  column.set_type(type);
  column.set_modifier(-1);
  column.set_dropped(true);
  return {};
}

SqlStatus AlterDefault(const AlterCommand& c) {
  for (const Oid oid : c.drafts.TreeOf(c.table, c.recurses)) {
    TableDraft& draft = c.drafts.Open(oid);
    COT_ASSIGN(const int at, FindAlteredColumn(draft.table, c.written.name));
    catalog::Column& column = *draft.table.mutable_columns(at);
    if (!column.identity().empty() || column.generated())
      return RefuseComputed(column, draft.table);
    // The rows that exist get the default with which the column was added.
    for (const auto& [added, value] : draft.todo.values) {
      if (added == at && !IsFixed(*value)) draft.todo.rebuild = true;
    }
    column.clear_default_text();
    column.clear_bindings();
    if (c.written.def != nullptr) COT_TRY(c.definer().SetDefault(c.written.def, at, &draft.table));
  }
  return {};
}

SqlStatus AlterDropNotNull(const AlterCommand& c) {
  const std::string_view name = c.written.name;
  if (c.draft().old->is_partitioned() && c.skips_children()) {
    return Refuse("42P16",
                  "cannot remove constraint from only the partitioned table when partitions exist");
  }
  for (const Oid oid : c.drafts.TreeOf(c.table, c.recurses)) {
    catalog::Relation& table = c.drafts.Open(oid).table;
    COT_ASSIGN(const int at, FindAlteredColumn(table, name));
    if (!table.columns(at).identity().empty()) return RefuseComputed(table.columns(at), table);
    for (const catalog::Index& index : table.indexes()) {
      if (!IndexHasColumn(index, static_cast<std::uint32_t>(at) + 1)) continue;
      if (IsPrimaryKey(index))
        return Refuse("42P16", fmt::format("column \"{}\" is in a primary key", name));
      if (index.replica_identity()) {
        return Refuse("42P16",
                      fmt::format("column \"{}\" is in index used as replica identity", name));
      }
    }
    if (table.has_partition_bound()) {
      const catalog::Relation& parent = c.drafts.Peek(table.parents(0));
      COT_ASSIGN(const int above, FindAlteredColumn(parent, name));
      if (parent.columns(above).not_null())
        return Refuse("42P16",
                      fmt::format("column \"{}\" is marked NOT NULL in parent table", name));
    }
    table.mutable_columns(at)->set_not_null(false);
  }
  return {};
}

SqlStatus SetNotNull(TableDrafts& drafts, Oid root, const std::string& name, bool recurses) {
  for (const Oid oid : drafts.TreeOf(root, recurses || drafts.Peek(root).has_partition_key())) {
    COT_ASSIGN(const int at, FindAlteredColumn(drafts.Peek(oid), name));
    if (drafts.Peek(oid).columns(at).not_null()) continue;
    if (oid != root && !recurses)
      return Refuse("42P16", "constraint must be added to child tables too");
    TableDraft& draft = drafts.Open(oid);
    catalog::Column& column = *draft.table.mutable_columns(at);
    column.set_not_null(true);
    draft.todo.checks.push_back(
        ViolationOf(column, draft.table, drafts.definer().OnlyNameOf(draft.table)));
  }
  return {};
}

SqlStatus AlterDropExpression(const AlterCommand& c) {
  if (c.skips_children())
    return Refuse("0A000", "ALTER TABLE / DROP EXPRESSION must be applied to child tables too");
  if (ParentsWithColumn(c.drafts, c.draft().table, c.written.name) > 0)
    return Refuse("42P16", "cannot drop generation expression from inherited column");
  for (const Oid oid : c.drafts.TreeOf(c.table)) {
    catalog::Relation& table = c.drafts.Open(oid).table;
    COT_ASSIGN(const int at, FindAlteredColumn(table, c.written.name));
    catalog::Column& column = *table.mutable_columns(at);
    if (!column.generated()) {
      const std::string message =
          ColumnOfRelation(column.name(), table) + " is not a stored generated column";
      if (!c.written.missing_ok) return Refuse("55000", message);
      c.definer().Notice(message + ", skipping");
      continue;
    }
    column.set_generated(false);
    column.clear_default_text();
    column.clear_bindings();
  }
  return {};
}

SqlStatus AlterAddOrDropIdentity(const AlterCommand& c) {
  Definer& definer = c.definer();
  TableDraft& draft = c.draft();
  COT_ASSIGN(const int at, FindAlteredColumn(draft.table, c.written.name));
  catalog::Column& column = *draft.table.mutable_columns(at);
  const std::string which = ColumnOfRelation(column.name(), draft.table);
  if (c.written.subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_AddIdentity) {
    if (!column.not_null())
      return Refuse("55000", which + " must be declared NOT NULL before identity can be added");
    if (!column.identity().empty())
      return Refuse("55000", which + " is already an identity column");
    if (!column.default_text().empty())
      return Refuse("55000", which + " already has a default value");
    return definer.ConstrainColumn(*c.written.def->constraint, at, &draft.table, &draft.todo);
  }
  if (column.identity().empty()) {
    if (!c.written.missing_ok) return Refuse("55000", which + " is not an identity column");
    definer.Notice(which + " is not an identity column, skipping");
    return {};
  }
  if (const TablePtr sequence = definer.current().Find(column.sequence()))
    COT_TRY(definer.ForgetSequence(*sequence));
  column.clear_identity();
  column.clear_sequence();
  return {};
}

Task<SqlStatus> AlterSetIdentity(const AlterCommand* c) {
  catalog::Relation& table = c->draft().table;
  COT_CO_ASSIGN(const int at, FindAlteredColumn(table, c->written.name));
  catalog::Column& column = *table.mutable_columns(at);
  if (column.identity().empty())
    co_return Refuse("55000",
                     ColumnOfRelation(column.name(), table) + " is not an identity column");
  std::vector<Node*> options;
  bool says_when = false;
  for (Node* const node : COT_NODES(c->written.def->list, items)) {
    if (std::string_view(node->def_elem->defname) != "generated") {
      options.push_back(node);
    } else if (std::exchange(says_when, true)) {
      co_return Refuse("42601", "conflicting or redundant options");
    } else {
      column.set_identity(std::string(1, static_cast<char>(node->def_elem->arg->integer->ival)));
    }
  }
  if (options.empty()) co_return SqlStatus();
  Definer& definer = c->definer();
  co_return co_await definer.ChangeSequence(definer.current().Find(column.sequence()), options);
}

}  // namespace coterie::sql
