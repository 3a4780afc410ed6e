#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "sql/catalog/definitions.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/shown_text.h"
#include "sql/define/clauses.h"
#include "sql/define/definer.h"
#include "sql/define/view_options.h"
#include "sql/define/violations.h"
#include "sql/parse/columns.h"
#include "sql/parse/fields.h"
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

struct AlterForm {
  PgQuery__AlterTableType type;
  std::string_view words;
};
constexpr AlterForm kRefusedForms[] = {
    {PG_QUERY__ALTER_TABLE_TYPE__AT_AlterConstraint, "ALTER CONSTRAINT"},
    {PG_QUERY__ALTER_TABLE_TYPE__AT_DropExpression, "ALTER COLUMN ... DROP EXPRESSION"},
    {PG_QUERY__ALTER_TABLE_TYPE__AT_SetIdentity, "ALTER COLUMN ... SET GENERATED or RESTART"},
    {PG_QUERY__ALTER_TABLE_TYPE__AT_SetStorage, "ALTER COLUMN ... SET STORAGE"},
    {PG_QUERY__ALTER_TABLE_TYPE__AT_EnableRowSecurity, "ENABLE ROW LEVEL SECURITY"},
    {PG_QUERY__ALTER_TABLE_TYPE__AT_DisableTrigAll, "DISABLE TRIGGER"},
    {PG_QUERY__ALTER_TABLE_TYPE__AT_EnableTrigAll, "ENABLE TRIGGER"},
    {PG_QUERY__ALTER_TABLE_TYPE__AT_ReplicaIdentity, "REPLICA IDENTITY"},
    {PG_QUERY__ALTER_TABLE_TYPE__AT_AttachPartition, "ATTACH PARTITION"},
    {PG_QUERY__ALTER_TABLE_TYPE__AT_AddInherit, "INHERIT"},
    {PG_QUERY__ALTER_TABLE_TYPE__AT_SetTableSpace, "SET TABLESPACE"},
};

std::unexpected<SqlError> RefuseForm(PgQuery__AlterTableType type) {
  const auto* const form = std::ranges::find(kRefusedForms, type, &AlterForm::type);
  if (form == std::end(kRefusedForms))
    return Refuse("0A000", "this form of ALTER TABLE is not supported");
  return Refuse("0A000", fmt::format("ALTER TABLE ... {} is not supported", form->words));
}

std::unexpected<SqlError> RefuseComputed(const catalog::Column& column,
                                         const catalog::Relation& table) {
  return Refuse("42601",
                fmt::format("column \"{}\" of relation \"{}\" is {} column", column.name(),
                            table.name(), column.generated() ? "a generated" : "an identity"));
}

/// Whether it may be done to a relation that is no table.
bool SuitsKind(PgQuery__AlterTableType type, char kind) {
  return type == PG_QUERY__ALTER_TABLE_TYPE__AT_ChangeOwner ||
         (kind == 'v' && (type == PG_QUERY__ALTER_TABLE_TYPE__AT_ColumnDefault ||
                          type == PG_QUERY__ALTER_TABLE_TYPE__AT_SetRelOptions ||
                          type == PG_QUERY__ALTER_TABLE_TYPE__AT_ResetRelOptions));
}

/// PostgreSQL does the commands of one ALTER TABLE in passes, however they are ordered.
int PassOf(const Node* node) {
  const PgQuery__AlterTableCmd& c = *node->alter_table_cmd;
  switch (c.subtype) {
    case PG_QUERY__ALTER_TABLE_TYPE__AT_DropColumn:
    case PG_QUERY__ALTER_TABLE_TYPE__AT_DropConstraint:
    case PG_QUERY__ALTER_TABLE_TYPE__AT_DropNotNull:
    case PG_QUERY__ALTER_TABLE_TYPE__AT_DropIdentity:
      return 0;
    case PG_QUERY__ALTER_TABLE_TYPE__AT_AlterColumnType:
      return 1;
    case PG_QUERY__ALTER_TABLE_TYPE__AT_AddColumn:
      return 2;
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetNotNull:
      return 3;
    case PG_QUERY__ALTER_TABLE_TYPE__AT_AddConstraint: {
      const PgQuery__ConstrType type = c.def->constraint->contype;
      const bool key = type == PG_QUERY__CONSTR_TYPE__CONSTR_PRIMARY ||
                       type == PG_QUERY__CONSTR_TYPE__CONSTR_UNIQUE;
      return key ? 4 : 5;
    }
    case PG_QUERY__ALTER_TABLE_TYPE__AT_ColumnDefault:
      return c.def == nullptr ? 0 : 5;
    case PG_QUERY__ALTER_TABLE_TYPE__AT_AddIdentity:
      return 5;
    default:
      return 6;
  }
}

struct Alterable {
  PgQuery__ObjectType type;
  std::string_view tag;
  std::string_view kinds;
};
constexpr Alterable kAlterable[] = {
    {PG_QUERY__OBJECT_TYPE__OBJECT_TABLE, "ALTER TABLE", "rvSm"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_VIEW, "ALTER VIEW", "v"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_MATVIEW, "ALTER MATERIALIZED VIEW", "m"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_SEQUENCE, "ALTER SEQUENCE", "S"},
};

template <class All, class Which>
bool Erase(All* all, Which which) {
  const int before = all->size();
  all->erase(std::remove_if(all->begin(), all->end(), which), all->end());
  return all->size() < before;
}

}  // namespace

Task<SqlStatus> Definer::AlterTable(const PgQuery__AlterTableStmt* s) {
  const auto* const what = std::ranges::find(kAlterable, s->objtype, &Alterable::type);
  if (what == std::end(kAlterable))
    co_return Refuse("0A000", "altering this kind of object is not supported");
  tag_ = what->tag;
  const auto found = Find(*s->relation, what->kinds);
  if (s->missing_ok && SkipsMissing(found)) co_return SqlStatus();
  COT_CO_TRY(found);
  const TablePtr old = *found;
  Relation table = old->stored;
  Todo todo;
  std::multimap<int, const PgQuery__AlterTableCmd*> by_pass;
  for (const Node* node : COT_NODES(s, cmds)) by_pass.emplace(PassOf(node), node->alter_table_cmd);
  for (const auto& [pass, command] : by_pass) COT_CO_TRY(Alter(*command, old, &table, &todo));
  if (old->kind() != 'r') co_return Save(std::move(table));
  if (todo.rebuild) COT_CO_TRY(CheckNewTypes(table, todo));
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
  COT_CO_TRY(co_await DropDependents(cascade));
  if (fill.empty()) co_return SqlStatus();
  const Row none;
  Execution x({.world = session_.database.world(), .work = work_, .session = session_}, none,
              session_.MakeContext());
  COT_CO_TRY(co_await RunInner(&x, fmt::format("UPDATE {} SET {}", name, fill), {}, {}));
  co_return co_await Verify(&checks);
}

SqlStatus Definer::Alter(const PgQuery__AlterTableCmd& c, const TablePtr& old, Relation* table,
                         Todo* todo) {
  if (old->kind() != 'r' && !SuitsKind(c.subtype, old->kind()))
    return Refuse("42809", fmt::format("\"{}\" is not a table", old->name()));
  switch (c.subtype) {
    case PG_QUERY__ALTER_TABLE_TYPE__AT_AddColumn: {
      const PgQuery__ColumnDef& definition = *c.def->column_def;
      if (c.missing_ok && NumberOf(definition.colname, *table) != 0) {
        session_.Notice("NOTICE", {.state = "42701",
                                   .message = fmt::format(
                                       "column \"{}\" of relation \"{}\" already exists, skipping",
                                       definition.colname, old->name())});
        return {};
      }
      COT_TRY(AddColumn(definition, table, todo));
      COT_TRY(AddConstraints(table, todo));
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
    // There is nothing to be tuned, and serve/owners.h checks the owner.
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetStatistics:
      if (NumberOf(c.name, *table) != 0) return {};
      return Refuse("42703", fmt::format("column \"{}\" of relation \"{}\" does not exist", c.name,
                                         old->name()));
    case PG_QUERY__ALTER_TABLE_TYPE__AT_ChangeOwner:
      return {};
    case PG_QUERY__ALTER_TABLE_TYPE__AT_ResetRelOptions:
      if (old->kind() == 'v')
        ResetViewOptions(COT_NODES(c.def->list, items), session_.database, table);
      return {};
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetRelOptions:
      COT_TRY(CheckStorageOptions(COT_NODES(c.def->list, items), old->kind()));
      if (old->kind() != 'v') return {};
      return SetViewOptions(COT_NODES(c.def->list, items), session_.database, table);
    case PG_QUERY__ALTER_TABLE_TYPE__AT_ValidateConstraint:
      return Validate(c.name, table, todo);
    default:
      return RefuseForm(c.subtype);
  }
}

SqlStatus Definer::Validate(std::string_view name, Relation* table, Todo* todo) {
  for (catalog::Check& check : *table->mutable_checks()) {
    if (check.name() != name) continue;
    check.set_not_valid(false);
    catalog::Check shown = check;
    shown.set_expression(ShownText(check.expression(), check.bindings(), *catalog_,
                                   CatalogNames(catalog_, session_.SearchPath())));
    todo->checks.push_back(ViolationOf(shown, *table, NameOf(*table)));
    return {};
  }
  for (catalog::ForeignKey& key : *table->mutable_foreign_keys()) {
    if (key.name() != name) continue;
    key.set_not_valid(false);
    const Relation& parent =
        key.table() == table->oid() ? *table : catalog_->Find(key.table())->stored;
    todo->checks.push_back(ViolationOf(key, *table, NameOf(*table), parent, NameOf(parent)));
    return {};
  }
  return Refuse("42704", fmt::format("constraint \"{}\" of relation \"{}\" does not exist", name,
                                     table->name()));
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
  if (filled) return {};
  // A rewrite must not take a default that the same statement sets later.
  if (column.default_text().empty()) {
    todo->values.emplace_back(at, Expr::Constant(column.type(), Datum()));
    return {};
  }
  Binder binder = NewBinder();
  COT_ASSIGN(const Parsed parsed, ParseExpression(column.default_text()));
  COT_ASSIGN(const ExprPtr value, binder.BindDefault(parsed.statement, column));
  todo->values.emplace_back(at, value);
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
  if (out[0].is_null() && column.not_null())
    todo->checks.push_back(ViolationOf(column, *table, NameOf(*table)));
  column.set_missing(std::move(bytes));
  return {};
}

SqlStatus Definer::AlterColumn(const PgQuery__AlterTableCmd& c, const TablePtr& old,
                               Relation* table, Todo* todo) {
  const int at = static_cast<int>(NumberOf(c.name, *table)) - 1;
  if (at < 0)
    return Refuse("42703", fmt::format("column \"{}\" of relation \"{}\" does not exist", c.name,
                                       old->name()));
  catalog::Column& column = *table->mutable_columns(at);
  switch (c.subtype) {
    case PG_QUERY__ALTER_TABLE_TYPE__AT_ColumnDefault:
      if (!column.identity().empty() || column.generated()) return RefuseComputed(column, *table);
      if (at >= old->stored.columns_size() && column.missing() == "?") todo->rebuild = true;
      if (c.def != nullptr) return SetDefault(c.def, at, table);
      column.clear_default_text();
      column.clear_bindings();
      return {};
    case PG_QUERY__ALTER_TABLE_TYPE__AT_DropNotNull:
      if (!column.identity().empty()) return RefuseComputed(column, *table);
      for (const catalog::Index& index : table->indexes()) {
        if (index.primary() && UsesColumn(index, static_cast<std::uint32_t>(at) + 1)) {
          return Refuse("42P16", fmt::format("column \"{}\" is in a primary key", c.name));
        }
      }
      column.set_not_null(false);
      return {};
    case PG_QUERY__ALTER_TABLE_TYPE__AT_SetNotNull:
      todo->checks.push_back(ViolationOf(column, *table, NameOf(*table)));
      column.set_not_null(true);
      return {};
    case PG_QUERY__ALTER_TABLE_TYPE__AT_AddIdentity:
    case PG_QUERY__ALTER_TABLE_TYPE__AT_DropIdentity:
      return ChangeIdentity(c, at, table, todo);
    default:
      return ChangeType(c, at, old, table, todo);
  }
}

SqlStatus Definer::ChangeIdentity(const PgQuery__AlterTableCmd& c, int at, Relation* table,
                                  Todo* todo) {
  catalog::Column& column = *table->mutable_columns(at);
  const std::string which =
      fmt::format("column \"{}\" of relation \"{}\"", column.name(), table->name());
  if (c.subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_AddIdentity) {
    if (!column.not_null())
      return Refuse("55000", which + " must be declared NOT NULL before identity can be added");
    if (!column.identity().empty())
      return Refuse("55000", which + " is already an identity column");
    if (!column.default_text().empty())
      return Refuse("55000", which + " already has a default value");
    return ConstrainColumn(*c.def->constraint, at, table, todo);
  }
  if (column.identity().empty()) {
    if (!c.missing_ok) return Refuse("55000", which + " is not an identity column");
    session_.Notice("NOTICE",
                    {.state = "00000", .message = which + " is not an identity column, skipping"});
    return {};
  }
  if (const TablePtr sequence = catalog_->Find(column.sequence()))
    COT_TRY(ForgetSequence(*sequence));
  column.clear_identity();
  column.clear_sequence();
  return {};
}

SqlStatus Definer::ChangeType(const PgQuery__AlterTableCmd& c, int at, const TablePtr& old,
                              Relation* table, Todo* todo) {
  const PgQuery__ColumnDef& definition = *c.def->column_def;
  if (at >= old->stored.columns_size()) {
    return Refuse("42703", fmt::format("column \"{}\" of relation \"{}\" does not exist", c.name,
                                       old->name()));
  }
  Binder binder = NewBinder();
  COT_ASSIGN(const Binder::TypeRef type, binder.FindTypeOf(*definition.type_name));
  catalog::Column& column = *table->mutable_columns(at);
  COT_TRY(CheckFields(definition.base, "type_name coll_clause raw_default"));
  COT_TRY(CheckColumnType(column.name(), type.type));
  if (definition.coll_clause != nullptr)
    COT_TRY(CheckCollation(COT_NODES(definition.coll_clause, collname), type.type));
  COT_TRY(RefuseUsedColumn(*table, at));
  if (column.type() != old->types[static_cast<std::size_t>(at)])
    return Refuse("0A000", fmt::format("cannot alter type of column \"{}\" twice", column.name()));
  std::string source = Quoted(column.name());
  if (definition.raw_default != nullptr) {
    COT_TRY(CheckQueryFields(*definition.raw_default));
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
  return FollowType(at, table, todo);
}

SqlStatus Definer::FollowType(int at, Relation* table, Todo* todo) {
  const catalog::Column& column = table->columns(at);
  const auto number = static_cast<std::uint32_t>(at) + 1;
  for (const catalog::Column& other : table->columns()) {
    if (other.generated() && IsNamedIn(column.name(), other.default_text()))
      return Refuse("0A000", "cannot alter type of a column used by a generated column");
  }
  const auto sorts_by_it = [&](const catalog::Index& index) {
    return std::ranges::count(index.parts(), number, &catalog::IndexPart::column) > 0;
  };
  if (!IsOrdered(column.type()) && std::ranges::any_of(table->indexes(), sorts_by_it)) {
    return Refuse(
        "42704",
        fmt::format("data type {} has no default operator class for access method \"btree\"",
                    NameOf(column.type())));
  }
  if (!column.identity().empty()) {
    Relation sequence = catalog_->Find(column.sequence())->stored;
    COT_TRY(SetSequenceType(column.type(), sequence.mutable_sequence()));
    COT_TRY(Save(std::move(sequence)));
  }
  // USING may change the values on either side of a foreign key.
  for (const auto& [oid, other] : catalog_->tables()) {
    const bool own = oid == table->oid();
    const Relation& child = own ? *table : other->stored;
    for (const catalog::ForeignKey& key : child.foreign_keys()) {
      const bool to_it = key.table() == table->oid();
      const bool over_it = (own && std::ranges::count(key.columns(), number) > 0) ||
                           (to_it && std::ranges::count(key.references(), number) > 0);
      if (!over_it || key.not_valid()) continue;
      const Relation& parent = to_it ? *table : catalog_->Find(key.table())->stored;
      todo->checks.push_back(ViolationOf(key, child, NameOf(child), parent, NameOf(parent)));
    }
  }
  return {};
}

SqlStatus Definer::CheckNewTypes(const Relation& table, const Todo& todo) {
  const Table now(table);
  for (const auto& [at, value] : todo.values) {
    const catalog::Column& column = table.columns(at);
    if (column.generated() || NewBinder().DefaultOf(now, at)) continue;
    return Refuse("42804",
                  fmt::format("default for column \"{}\" cannot be cast automatically to type {}",
                              column.name(), NameOf(column.type())));
  }
  for (const auto& [oid, other] : catalog_->tables()) {
    const Relation& child = oid == table.oid() ? table : other->stored;
    for (const catalog::ForeignKey& key : child.foreign_keys()) {
      if (oid != table.oid() && key.table() != table.oid()) continue;
      COT_TRY(CheckComparable(
          key, child, key.table() == table.oid() ? table : catalog_->Find(key.table())->stored));
    }
  }
  return {};
}

SqlStatus Definer::DropColumn(const PgQuery__AlterTableCmd& c, Relation* table, Todo* todo) {
  const int at = static_cast<int>(NumberOf(c.name, *table)) - 1;
  if (at < 0) {
    const std::string message =
        fmt::format("column \"{}\" of relation \"{}\" does not exist", c.name, table->name());
    if (!c.missing_ok) return Refuse("42703", message);
    session_.Notice("NOTICE", {.state = "42703", .message = message + ", skipping"});
    return {};
  }
  return RemoveColumn(at, c.behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE, table, todo);
}

SqlStatus Definer::RemoveColumn(int at, bool cascade, Relation* table, Todo* todo) {
  const auto number = static_cast<std::uint32_t>(at) + 1;
  const std::string name = table->columns(at).name();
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
  Erase(table->mutable_indexes(),
        [&](const catalog::Index& index) { return IsOver(index, number, name); });
  Erase(table->mutable_foreign_keys(), [&](const catalog::ForeignKey& key) {
    return std::ranges::find(key.columns(), number) != key.columns().end();
  });
  Erase(table->mutable_checks(),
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

}  // namespace coterie::sql
