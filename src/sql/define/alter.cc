#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/definitions.h"
#include "sql/catalog/layout.h"
#include "sql/define/definer.h"
#include "sql/define/violations.h"
#include "sql/parse/columns.h"
#include "sql/parse/parser.h"
#include "sql/run/inner.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

bool UsesColumn(const catalog::Index& index, std::uint32_t column) {
  return std::ranges::any_of(index.parts(),
                             [&](const auto& part) { return part.column() == column; }) ||
         std::ranges::find(index.include(), column) != index.include().end();
}

bool IsNamedIn(const std::string& column, const std::string& expression) {
  return !expression.empty() && ColumnsIn(expression).contains(column);
}

/// Whether it is over the column, or an expression of it, or has only some rows because of it.
bool IsOver(const catalog::Index& index, std::uint32_t number, const std::string& column) {
  return UsesColumn(index, number) || IsNamedIn(column, index.predicate()) ||
         std::ranges::any_of(
             index.parts(), [&](const auto& part) { return IsNamedIn(column, part.expression()); });
}

/// In all that the table says of its rows.
void RenameColumn(catalog::Relation* table, int at, const std::string& to) {
  const std::string from = table->columns(at).name();
  const auto renamed = [&](const std::string& text) {
    return text.empty() ? text : WithColumnRenamed(text, from, to);
  };
  for (catalog::Check& check : *table->mutable_checks())
    check.set_expression(renamed(check.expression()));
  for (catalog::Index& index : *table->mutable_indexes()) {
    index.set_predicate(renamed(index.predicate()));
    for (catalog::IndexPart& part : *index.mutable_parts())
      part.set_expression(renamed(part.expression()));
  }
  for (catalog::Column& column : *table->mutable_columns()) {
    if (column.generated()) column.set_default_text(renamed(column.default_text()));
  }
  table->mutable_columns(at)->set_name(to);
}

template <class All, class Which>
bool Erase(All* all, Which which) {
  const int before = all->size();
  all->erase(std::remove_if(all->begin(), all->end(), which), all->end());
  return all->size() < before;
}

}  // namespace

Task<SqlStatus> Definer::AlterTable(const PgQuery__AlterTableStmt* s) {
  tag_ = s->objtype == PG_QUERY__OBJECT_TYPE__OBJECT_SEQUENCE ? "ALTER SEQUENCE"
         : s->objtype == PG_QUERY__OBJECT_TYPE__OBJECT_VIEW   ? "ALTER VIEW"
         : s->objtype == PG_QUERY__OBJECT_TYPE__OBJECT_INDEX  ? "ALTER INDEX"
                                                              : "ALTER TABLE";
  auto found = Find(*s->relation, s->objtype == PG_QUERY__OBJECT_TYPE__OBJECT_TABLE ? "r" : "rvS");
  if (!found && found.error().state == "42P01" && s->missing_ok) {
    session_.Notice("NOTICE", {.state = "42P01", .message = found.error().message + ", skipping"});
    co_return SqlStatus();
  }
  COT_CO_TRY(found);
  const TablePtr old = *found;
  Relation table = old->stored;
  Todo todo;
  for (const Node* node : COT_NODES(s, cmds))
    COT_CO_TRY(Alter(*node->alter_table_cmd, old, &table, &todo));
  if (!old->is_table()) co_return Save(std::move(table));
  // A new column may have the name of one that went, and inline views would go on with it.
  const bool drops = std::ranges::any_of(COT_NODES(s, cmds), [](const Node* node) {
    return node->alter_table_cmd->subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_DropColumn;
  });
  if (drops && table.columns_size() > old->stored.columns_size() && !table.inline_views().empty()) {
    todo.rebuild = true;
  }
  // What a new column's default gives each row anew, rows that are there get like any update.
  std::string fill;
  for (int i = static_cast<int>(old->types.size()); i < table.columns_size(); ++i) {
    const catalog::Column& column = table.columns(i);
    const bool anew = column.sequence() != 0 || column.generated() || column.missing() == "?";
    if (column.missing() == "?") table.mutable_columns(i)->clear_missing();
    if (anew && !column.generated())
      fill += fmt::format("{}{} = DEFAULT", fill.empty() ? "" : ", ", Quoted(column.name()));
    if (column.generated()) todo.rebuild = true;
  }
  if (todo.rebuild) fill.clear();  // they are all written anew
  const std::string name = NameOf(table);
  std::vector<Violation> checks = std::exchange(todo.checks, {});
  if (fill.empty()) todo.checks = std::exchange(checks, {});
  COT_CO_TRY(co_await Finish(old, std::move(table), std::move(todo)));
  const bool cascade = std::ranges::any_of(COT_NODES(s, cmds), [](const Node* node) {
    return node->alter_table_cmd->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
  });
  COT_CO_TRY(DropBroken(cascade));
  if (fill.empty()) co_return SqlStatus();
  const Row none;
  Execution x({.world = session_.database.world(), .work = work_, .session = session_}, none,
              session_.MakeContext());
  COT_CO_TRY(co_await RunInner(&x, fmt::format("UPDATE {} SET {}", name, fill), {}, {}));
  co_return co_await Verify(&checks);
}

SqlStatus Definer::Alter(const PgQuery__AlterTableCmd& c, const TablePtr& old, Relation* table,
                         Todo* todo) {
  switch (c.subtype) {
    case PG_QUERY__ALTER_TABLE_TYPE__AT_AddColumn: {
      const PgQuery__ColumnDef& definition = *c.def->column_def;
      if (c.missing_ok && old->ColumnOf(definition.colname) >= 0) {
        session_.Notice("NOTICE", {.state = "42701",
                                   .message = fmt::format(
                                       "column \"{}\" of relation \"{}\" already exists, skipping",
                                       definition.colname, old->name())});
        return {};
      }
      COT_TRY(AddColumn(definition, table, todo));
      return KeepDefault(table->columns_size() - 1, table, todo);
    }
    case PG_QUERY__ALTER_TABLE_TYPE__AT_DropColumn:
      return DropColumn(c, table, todo);
    case PG_QUERY__ALTER_TABLE_TYPE__AT_AddConstraint:
      return AddConstraint(*c.def->constraint, "", table, todo);
    case PG_QUERY__ALTER_TABLE_TYPE__AT_DropConstraint:
      return DropConstraint(c, table, todo);
    case PG_QUERY__ALTER_TABLE_TYPE__AT_ColumnDefault:
    case PG_QUERY__ALTER_TABLE_TYPE__AT_DropNotNull:
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetNotNull:
    case PG_QUERY__ALTER_TABLE_TYPE__AT_AlterColumnType:
    case PG_QUERY__ALTER_TABLE_TYPE__AT_AddIdentity:
    case PG_QUERY__ALTER_TABLE_TYPE__AT_DropIdentity:
      return AlterColumn(c, old, table, todo);
    // There is one role, and nothing to be tuned.
    case PG_QUERY__ALTER_TABLE_TYPE__AT_ChangeOwner:
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetStatistics:
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetRelOptions:
    case PG_QUERY__ALTER_TABLE_TYPE__AT_ResetRelOptions:
      return {};
    case PG_QUERY__ALTER_TABLE_TYPE__AT_ValidateConstraint:
      for (const catalog::Check& check : table->checks()) {
        if (check.name() != c.name) continue;
        todo->checks.push_back(ViolationOf(check, *table, NameOf(*table)));
        return {};
      }
      for (const catalog::ForeignKey& key : table->foreign_keys()) {
        if (key.name() != c.name) continue;
        const Relation& parent =
            key.table() == table->oid() ? *table : catalog_->Find(key.table())->stored;
        todo->checks.push_back(ViolationOf(key, *table, NameOf(*table), parent, NameOf(parent)));
        return {};
      }
      return Refuse("42704", fmt::format("constraint \"{}\" of relation \"{}\" does not exist",
                                         c.name, table->name()));
    default:
      return Refuse("0A000", "this form of ALTER TABLE is not supported");
  }
}

/// What rows that are older than the column have in it.
SqlStatus Definer::KeepDefault(int at, Relation* table, Todo* todo) {
  catalog::Column& column = *table->mutable_columns(at);
  const bool filled = column.sequence() != 0 || column.generated();
  if (column.not_null() && column.default_text().empty() && !filled) {
    todo->checks.push_back(
        {.query = fmt::format("SELECT 1 FROM {} LIMIT 1", NameOf(*table)),
         .error = {.state = "23502",
                   .message = fmt::format("column \"{}\" of relation \"{}\" contains null values",
                                          column.name(), table->name())}});
  }
  if (filled || column.default_text().empty()) return {};
  Binder binder = NewBinder();
  COT_ASSIGN(const Parsed parsed, ParseExpression(column.default_text()));
  COT_ASSIGN(const ExprPtr value, binder.BindDefault(parsed.statement, column));
  if (!IsFixed(*value)) {
    column.set_missing("?");  // AlterTable fills it in
    return {};
  }
  const Row none;
  Execution x({.world = session_.database.world(), .work = work_, .session = session_}, none,
              session_.MakeContext());
  Row out;
  if (!x.TryCompute({value}, Frame{.row = &none}, &out))
    return Refuse("22023", "the default has no value");
  std::string bytes;
  if (!out[0].is_null()) AppendValue(column.type(), out[0], bytes);
  column.set_missing(std::move(bytes));
  return {};
}

SqlStatus Definer::AlterColumn(const PgQuery__AlterTableCmd& c, const TablePtr& old,
                               Relation* table, Todo* todo) {
  const int at = old->ColumnOf(c.name);
  if (at < 0)
    return Refuse("42703", fmt::format("column \"{}\" of relation \"{}\" does not exist", c.name,
                                       old->name()));
  catalog::Column& column = *table->mutable_columns(at);
  switch (c.subtype) {
    case PG_QUERY__ALTER_TABLE_TYPE__AT_ColumnDefault:
      if (c.def != nullptr) return SetDefault(c.def, at, table);
      column.clear_default_text();
      return {};
    case PG_QUERY__ALTER_TABLE_TYPE__AT_DropNotNull:
      for (const catalog::Index& index : table->indexes()) {
        if (index.primary() && UsesColumn(index, static_cast<std::uint32_t>(at) + 1)) {
          return Refuse("42P16", fmt::format("column \"{}\" is in a primary key", c.name));
        }
      }
      column.set_not_null(false);
      return {};
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetNotNull:
      todo->checks.push_back(
          {.query = fmt::format("SELECT 1 FROM {} WHERE {} IS NULL LIMIT 1", NameOf(*table),
                                Quoted(column.name())),
           .error = {.state = "23502",
                     .message = fmt::format("column \"{}\" of relation \"{}\" contains null values",
                                            column.name(), table->name())}});
      column.set_not_null(true);
      return {};
    case PG_QUERY__ALTER_TABLE_TYPE__AT_AddIdentity:
      return ConstrainColumn(*c.def->constraint, at, table, todo);
    case PG_QUERY__ALTER_TABLE_TYPE__AT_DropIdentity:
      column.clear_identity();
      if (column.sequence() != 0) COT_TRY(Forget(column.sequence()));
      column.clear_sequence();
      return {};
    default:
      return ChangeType(c, at, old, table, todo);
  }
}

SqlStatus Definer::ChangeType(const PgQuery__AlterTableCmd& c, int at, const TablePtr& old,
                              Relation* table, Todo* todo) {
  const PgQuery__ColumnDef& definition = *c.def->column_def;
  Binder binder = NewBinder();
  COT_ASSIGN(const Binder::TypeRef type, binder.FindTypeOf(*definition.type_name));
  catalog::Column& column = *table->mutable_columns(at);
  std::string source = Quoted(column.name());
  if (definition.raw_default != nullptr) {
    COT_ASSIGN(source, TextOfExpression(definition.raw_default));
  }
  if (definition.raw_default == nullptr &&
      !CanCast(column.type(), type.type, CastContext::kAssignment)) {
    SqlError error{.state = "42804"};
    error.message = fmt::format("column \"{}\" cannot be cast automatically to type {}",
                                column.name(), NameOf(type.type, type.modifier));
    error.hint = fmt::format("You might need to specify \"USING {}::{}\".", Quoted(column.name()),
                             NameOf(type.type, type.modifier));
    return std::unexpected(std::move(error));
  }
  column.set_type(type.type);
  column.set_modifier(type.modifier);
  column.clear_missing();
  COT_ASSIGN(ExprPtr value, binder.BindOver(old, source, type.type, type.modifier));
  todo->values.emplace_back(at, std::move(value));
  todo->rebuild = true;
  return {};
}

SqlStatus Definer::DropColumn(const PgQuery__AlterTableCmd& c, Relation* table, Todo* todo) {
  int at = -1;
  for (int i = 0; i < table->columns_size(); ++i) {
    if (table->columns(i).name() == c.name && !table->columns(i).dropped()) at = i;
  }
  if (at < 0) {
    const std::string message =
        fmt::format("column \"{}\" of relation \"{}\" does not exist", c.name, table->name());
    if (!c.missing_ok) return Refuse("42703", message);
    session_.Notice("NOTICE", {.state = "42703", .message = message + ", skipping"});
    return {};
  }
  const auto number = static_cast<std::uint32_t>(at) + 1;
  for (int i = 0; i < table->columns_size(); ++i) {
    const catalog::Column& other = table->columns(i);
    if (other.generated() && i != at && IsNamedIn(c.name, other.default_text())) {
      return Refuse("2BP01", fmt::format("cannot drop column {} of table {} because column {} is "
                                         "generated from it",
                                         c.name, table->name(), other.name()));
    }
  }
  for (const catalog::Index& index : table->indexes()) {
    if (!IsOver(index, number, c.name)) continue;
    if (index.primary()) todo->rebuild = true;
    if (!index.primary() && index.storage() != 0) COT_TRY(work_.EndStorage(index.storage()));
  }
  Erase(table->mutable_indexes(),
        [&](const catalog::Index& index) { return IsOver(index, number, c.name); });
  Erase(table->mutable_foreign_keys(), [&](const catalog::ForeignKey& key) {
    return std::ranges::find(key.columns(), number) != key.columns().end();
  });
  Erase(table->mutable_checks(),
        [&](const catalog::Check& check) { return IsNamedIn(c.name, check.expression()); });
  catalog::Column& column = *table->mutable_columns(at);
  if (column.sequence() != 0) COT_TRY(Forget(column.sequence()));
  const Oid type = column.type();
  column.Clear();
  column.set_name(c.name);
  column.set_type(type);
  column.set_modifier(-1);
  column.set_dropped(true);
  return {};
}

SqlStatus Definer::DropConstraint(const PgQuery__AlterTableCmd& c, Relation* table, Todo* todo) {
  const auto named = [&](const auto& one) { return one.name() == c.name; };
  bool found = Erase(table->mutable_checks(), named);
  found = Erase(table->mutable_foreign_keys(), named) || found;
  for (const catalog::Index& index : table->indexes()) {
    if (!named(index) || !index.constraint()) continue;
    if (index.primary()) {
      todo->rebuild = true;
    } else {
      COT_TRY(work_.EndStorage(index.storage()));
    }
    found = true;
  }
  Erase(table->mutable_indexes(),
        [&](const catalog::Index& index) { return index.constraint() && named(index); });
  if (found) return {};
  const std::string message =
      fmt::format("constraint \"{}\" of relation \"{}\" does not exist", c.name, table->name());
  if (!c.missing_ok) return Refuse("42704", message);
  session_.Notice("NOTICE", {.state = "42704", .message = message + ", skipping"});
  return {};
}

SqlStatus Definer::RenameSchema(Oid oid, std::string name) {
  std::vector<std::pair<Oid, int>> serial;  // columns whose defaults name the schema
  for (const auto& [number, table] : catalog_->tables()) {
    if (table->stored.schema() != oid) continue;
    for (int i = 0; i < table->stored.columns_size(); ++i) {
      if (IsSerial(*catalog_, table->stored.columns(i))) serial.emplace_back(number, i);
    }
  }
  catalog::Schema schema = catalog_->schemas().at(oid);
  schema.set_name(std::move(name));
  COT_TRY(Store(std::move(schema)));
  for (const auto& [number, at] : serial) {
    Relation table = catalog_->Find(number)->stored;
    catalog::Column& column = *table.mutable_columns(at);
    column.set_default_text(NextOf(*catalog_, catalog_->Find(column.sequence())->stored));
    COT_TRY(Save(std::move(table)));
  }
  return {};
}

Task<SqlStatus> Definer::Rename(const PgQuery__RenameStmt* s) {
  const std::string name = s->newname;
  if (s->rename_type == PG_QUERY__OBJECT_TYPE__OBJECT_SCHEMA) {
    tag_ = "ALTER SCHEMA";
    const Oid oid = catalog_->SchemaOf(s->subname);
    if (oid < kFirstUserOid)
      co_return Refuse("3F000", fmt::format("schema \"{}\" cannot be renamed", s->subname));
    co_return RenameSchema(oid, name);
  }
  if (s->rename_type == PG_QUERY__OBJECT_TYPE__OBJECT_TYPE) co_return RenameType(*s);
  tag_ = "ALTER TABLE";
  if (s->relation == nullptr)
    co_return Refuse("0A000", "renaming this kind of object is not supported");
  if (s->rename_type == PG_QUERY__OBJECT_TYPE__OBJECT_INDEX) {
    tag_ = "ALTER INDEX";
    const CatalogNames names(session_.catalog, session_.SearchPath());
    std::vector<std::string> path = {s->relation->relname};
    if (*s->relation->schemaname != '\0') path.insert(path.begin(), s->relation->schemaname);
    const Catalog::Index found = catalog_->FindIndex(names.FindRelation(path));
    if (found.index == nullptr)
      co_return Refuse("42P01", fmt::format("relation \"{}\" does not exist", path.back()));
    Relation table = found.table->stored;
    for (catalog::Index& index : *table.mutable_indexes()) {
      if (index.oid() == found.index->oid()) index.set_name(name);
    }
    co_return Save(std::move(table));
  }
  COT_CO_ASSIGN(const TablePtr old, Find(*s->relation, "rvSm"));
  Relation table = old->stored;
  if (s->rename_type == PG_QUERY__OBJECT_TYPE__OBJECT_COLUMN) {
    const int at = old->ColumnOf(s->subname);
    if (at < 0) co_return Refuse("42703", fmt::format("column \"{}\" does not exist", s->subname));
    if (old->ColumnOf(name) >= 0) {
      co_return Refuse("42701", fmt::format("column \"{}\" of relation \"{}\" already exists", name,
                                            old->name()));
    }
    RenameColumn(&table, at, name);
  } else if (s->rename_type == PG_QUERY__OBJECT_TYPE__OBJECT_TABCONSTRAINT) {
    for (catalog::Index& index : *table.mutable_indexes()) {
      if (index.name() == s->subname) index.set_name(name);
    }
    for (catalog::Check& check : *table.mutable_checks()) {
      if (check.name() == s->subname) check.set_name(name);
    }
    for (catalog::ForeignKey& key : *table.mutable_foreign_keys()) {
      if (key.name() == s->subname) key.set_name(name);
    }
  } else {
    if (catalog_->IsTaken(table.schema(), name))
      co_return Refuse("42P07", fmt::format("relation \"{}\" already exists", name));
    table.set_name(name);
  }
  const TablePtr owner = catalog_->Find(table.sequence().owner_table());
  const int owned = static_cast<int>(table.sequence().owner_column()) - 1;
  const bool named = owner != nullptr && IsSerial(*catalog_, owner->stored.columns(owned));
  COT_CO_TRY(Save(table));
  if (named) {
    Relation changed = owner->stored;
    changed.mutable_columns(owned)->set_default_text(NextOf(*catalog_, table));
    COT_CO_TRY(Save(std::move(changed)));
  }
  Show();
  const std::optional<Broken> broken = FindBroken();
  if (!broken) co_return SqlStatus();
  // Their texts are not written anew.
  co_return Refuse("0A000", fmt::format("renaming what {} names is not supported", broken->name));
}

}  // namespace coterie::sql
