// Composite types: relations of kind "c", which have columns and a row type but no rows.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/type_nesting.h"
#include "sql/define/clauses.h"
#include "sql/define/type_definer.h"

namespace coterie::sql {

namespace {

SqlError MissingAttribute(std::string_view name, const catalog::Relation& type) {
  return {
      .state = "42703",
      .message = fmt::format("column \"{}\" of relation \"{}\" does not exist", name, type.name())};
}

std::unexpected<SqlError> RefuseTakenAttribute(std::string_view name,
                                               const catalog::Relation& type) {
  return Refuse("42701",
                fmt::format("column \"{}\" of relation \"{}\" already exists", name, type.name()));
}

/// PostgreSQL drops attributes first, and adds them last.
int PassOfAttributeCommand(const Node* node) {
  const PgQuery__AlterTableType type = node->alter_table_cmd->subtype;
  if (type == PG_QUERY__ALTER_TABLE_TYPE__AT_DropColumn) return 0;
  return type == PG_QUERY__ALTER_TABLE_TYPE__AT_AddColumn ? 2 : 1;
}

}  // namespace

SqlStatus TypeDefiner::CheckMember(const catalog::Relation& relation, Oid type) const {
  const Catalog& catalog = definer_.current();
  const Oid row_type = relation.row_type();
  if (!IsOfCatalog(type) || IsEnum(DefiningType(type)))
    return row_type == 0 ? SqlStatus() : CheckRangesOver(row_type, type);
  if (TypesWithin(catalog, type).contains(row_type)) {
    return Refuse("42P16", fmt::format("composite type {} cannot be made a member of itself",
                                       Quoted(relation.name())));
  }
  if (row_type != 0) COT_TRY(CheckRangesOver(row_type, type));
  if (DepthOfType(catalog, type) < kTypeDepthMax) return {};
  return Refuse("54000", fmt::format("arrays and rows can be nested at most {} deep in a type",
                                     kTypeDepthMax));
}

SqlStatus TypeDefiner::SetAttributeType(const PgQuery__ColumnDef& definition, int at,
                                        catalog::Relation* type) {
  COT_ASSIGN(const TypeRef member, definer_.NewBinder().FindTypeOf(*definition.type_name));
  catalog::Column& column = *type->mutable_columns(at);
  COT_TRY(CheckColumnType(column.name(), member.type));
  COT_TRY(CheckMember(*type, member.type));
  COT_ASSIGN(const Oid collation,
             definer_.NewBinder().FindCollation(definition.coll_clause, member.type));
  column.set_collation(collation);
  column.set_type(member.type);
  column.set_modifier(member.modifier);
  return {};
}

SqlStatus TypeDefiner::AddAttribute(const PgQuery__ColumnDef& definition, catalog::Relation* type) {
  if (std::cmp_greater_equal(type->columns_size(), kColumnsMax))
    return Refuse("54011", "tables can have at most 1600 columns");
  type->add_columns()->set_name(definition.colname);
  return SetAttributeType(definition, type->columns_size() - 1, type);
}

SqlStatus TypeDefiner::CreateComposite(const PgQuery__CompositeTypeStmt& s) {
  definer_.SetTag("CREATE TYPE");
  COT_ASSIGN(const Oid schema, definer_.SchemaFor(*s.typevar));
  COT_TRY(definer_.RefuseTakenType(schema, s.typevar->relname));
  COT_ASSIGN(catalog::Relation type, definer_.NewRelation(*s.typevar, "c"));
  for (const Node* const node : COT_NODES(&s, coldeflist)) {
    const std::string_view name = node->column_def->colname;
    if (Definer::NumberOf(name, type) != 0)
      return Refuse("42701", fmt::format("column \"{}\" specified more than once", name));
    COT_TRY(AddAttribute(*node->column_def, &type));
  }
  return definer_.Save(std::move(type));
}

SqlResult<TablePtr> TypeDefiner::FindComposite(const PgQuery__RangeVar& name, bool cascade) const {
  COT_ASSIGN(TablePtr type, ResolveTable(session_.names(), DottedNameOf(name)));
  if (type == nullptr)
    return Refuse("42P01", fmt::format("relation \"{}\" does not exist", name.relname));
  if (type->kind() != 'c')
    return Refuse("42809", fmt::format("\"{}\" is not a composite type", name.relname));
  const Catalog& catalog = definer_.current();
  for (const Oid entry : catalog.DependentsOf(type->stored.row_type())) {
    const TablePtr table = catalog.Find(entry);
    if (table == nullptr || table->stored.of_type() != type->stored.row_type()) continue;
    if (cascade) return Refuse("0A000", "altering the type of a typed table is not supported");
    return Refuse("2BP01", fmt::format("cannot alter type \"{}\" because it is the type of a typed "
                                       "table",
                                       name.relname));
  }
  return type;
}

SqlStatus TypeDefiner::AlterAttribute(const PgQuery__AlterTableCmd& c, catalog::Relation* type) {
  if (c.subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_AddColumn) {
    const PgQuery__ColumnDef& definition = *c.def->column_def;
    if (Definer::NumberOf(definition.colname, *type) != 0)
      return RefuseTakenAttribute(definition.colname, *type);
    return AddAttribute(definition, type);
  }
  const std::uint32_t number = Definer::NumberOf(c.name, *type);
  if (number == 0) {
    SqlError missing = MissingAttribute(c.name, *type);
    if (!c.missing_ok) return std::unexpected(std::move(missing));
    session_.Notice("NOTICE", {.state = "00000", .message = missing.message + ", skipping"});
    return {};
  }
  const int at = static_cast<int>(number) - 1;
  if (c.subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_DropColumn) {
    type->mutable_columns(at)->set_dropped(true);
    type->mutable_columns(at)->clear_comment();
    return {};
  }
  // Domain checks are bound again. Other definitions depend on the attribute's type.
  const Catalog& catalog = definer_.current();
  const auto selects_it = [&](const Dependency& one) {
    return one.object == type->oid() && one.column == number;
  };
  for (const Oid entry : catalog.DependentsOf(type->oid())) {
    if (!IsDomain(entry) && std::ranges::any_of(DependenciesOfEntry(catalog, entry), selects_it))
      COT_TRY(definer_.RefuseUsedColumn(*type, at));
  }
  return SetAttributeType(*c.def->column_def, at, type);
}

// Definer::Run calls FollowRowType afterwards.
TypeDefiner::Done TypeDefiner::AlterComposite(const PgQuery__AlterTableStmt* s) {
  definer_.SetTag("ALTER TYPE");
  const Nodes commands = COT_NODES(s, cmds);
  const bool cascade = std::ranges::any_of(commands, [](const Node* node) {
    return node->alter_table_cmd->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
  });
  COT_CO_ASSIGN(const TablePtr old, FindComposite(*s->relation, cascade));
  catalog::Relation type = old->stored;
  for (const int pass : {0, 1, 2}) {
    for (const Node* const node : commands) {
      if (PassOfAttributeCommand(node) == pass)
        COT_CO_TRY(AlterAttribute(*node->alter_table_cmd, &type));
    }
  }
  COT_CO_TRY(definer_.Save(std::move(type)));
  co_return co_await definer_.DropDependents(cascade);
}

SqlStatus TypeDefiner::RenameAttribute(const PgQuery__RenameStmt& s) {
  definer_.SetTag("ALTER TYPE");
  const bool cascade = s.behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
  COT_ASSIGN(const TablePtr old, FindComposite(*s.relation, cascade));
  const int at = old->ColumnOf(s.subname);
  if (at < 0) return Refuse("42703", fmt::format("column \"{}\" does not exist", s.subname));
  if (old->ColumnOf(s.newname) >= 0) return RefuseTakenAttribute(s.newname, old->stored);
  catalog::Relation type = old->stored;
  type.mutable_columns(at)->set_name(s.newname);
  return definer_.Save(std::move(type));
}

}  // namespace coterie::sql
