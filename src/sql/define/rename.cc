// ALTER ... RENAME. Bound definitions go by oids, so their texts stay as they are.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/definitions.h"
#include "sql/define/clauses.h"
#include "sql/define/definer.h"
#include "sql/define/extended_statistics.h"
#include "sql/define/publications.h"
#include "sql/define/rename.h"
#include "sql/define/statements.h"
#include "sql/parse/columns.h"

namespace coterie::sql {

namespace {

/// In all that the table says of its rows.
void RewriteExpressions(catalog::Relation* table,
                        const std::function<std::string(const std::string&)>& rewrite) {
  const auto renamed = [&](const std::string& text) { return text.empty() ? text : rewrite(text); };
  for (catalog::Check& check : *table->mutable_checks())
    check.set_expression(renamed(check.expression()));
  for (catalog::Index& index : *table->mutable_indexes()) {
    index.set_predicate(renamed(index.predicate()));
    for (catalog::IndexPart& part : *index.mutable_parts())
      part.set_expression(renamed(part.expression()));
  }
  for (catalog::Trigger& trigger : *table->mutable_triggers())
    trigger.set_condition(renamed(trigger.condition()));
  if (table->has_partition_key()) {
    for (catalog::IndexPart& part : *table->mutable_partition_key()->mutable_parts())
      part.set_expression(renamed(part.expression()));
  }
  for (catalog::Column& column : *table->mutable_columns()) {
    if (column.generated()) column.set_default_text(renamed(column.default_text()));
  }
}

SqlStatus RenameColumn(const Table& old, const std::string& from, const std::string& to,
                       catalog::Relation* table) {
  const int at = old.ColumnOf(from);
  if (at < 0) return Refuse("42703", fmt::format("column \"{}\" does not exist", from));
  if (old.ColumnOf(to) >= 0) {
    return Refuse("42701",
                  fmt::format("column \"{}\" of relation \"{}\" already exists", to, old.name()));
  }
  if (old.is_table()) COT_TRY(CheckColumnName(to));
  KeepWholeRows(to, to, table);
  RewriteExpressions(table,
                     [&](const std::string& text) { return WithColumnRenamed(text, from, to); });
  table->mutable_columns(at)->set_name(to);
  return {};
}

struct Renamable {
  PgQuery__ObjectType type;
  std::string_view tag;
  std::string_view kinds;
};
constexpr Renamable kRenamable[] = {
    {PG_QUERY__OBJECT_TYPE__OBJECT_TABLE, "ALTER TABLE", "rvSm"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_INDEX, "ALTER INDEX", "rvSm"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_VIEW, "ALTER VIEW", "v"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_MATVIEW, "ALTER MATERIALIZED VIEW", "m"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_SEQUENCE, "ALTER SEQUENCE", "S"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_TABCONSTRAINT, "ALTER TABLE", "r"},
};

}  // namespace

void KeepWholeRows(const std::string& from, const std::string& to, catalog::Relation* table) {
  if (from != table->name() && from != "old" && from != "new") return;
  const bool is_column = std::ranges::any_of(table->columns(), [&](const catalog::Column& one) {
    return !one.dropped() && one.name() == from;
  });
  // In a trigger's condition, OLD and NEW are not the name of the table.
  const auto triggers = table->triggers();
  RewriteExpressions(table, [&](const std::string& text) {
    return WithWholeRowRenamed(text, from, to, is_column);
  });
  if (from != to) *table->mutable_triggers() = triggers;
}

SqlStatus Definer::RenameSchema(const std::string& from, std::string name) {
  tag_ = "ALTER SCHEMA";
  const Oid oid = catalog_->SchemaOf(from);
  if (oid == 0) return Refuse("3F000", fmt::format("schema \"{}\" does not exist", from));
  if (oid < kFirstUserOid)
    return Refuse("3F000", fmt::format("schema \"{}\" cannot be renamed", from));
  if (catalog_->SchemaOf(name) != 0)
    return Refuse("42P06", fmt::format("schema \"{}\" already exists", name));
  if (name.starts_with("pg_"))
    return Refuse("42939", fmt::format("unacceptable schema name \"{}\"", name));
  std::vector<std::pair<Oid, int>> serial;  // columns whose defaults name the schema
  for (const Oid number : catalog_->MembersOf(oid)) {
    const TablePtr table = catalog_->Find(number);
    if (table == nullptr) continue;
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

SqlStatus Definer::RenameIndex(Oid oid, const std::string& name, Relation* table) {
  const auto index = std::ranges::find(*table->mutable_indexes(), oid, &catalog::Index::oid);
  COT_TRY(RefuseTakenName(*table, name));
  if (index->constraint()) COT_TRY(RefuseTakenConstraint(*table, name));
  index->set_name(name);
  return {};
}

SqlStatus Definer::RenameConstraint(const std::string& from, const std::string& to,
                                    Relation* table) {
  for (const catalog::Index& index : table->indexes()) {
    if (index.constraint() && index.name() == from) return RenameIndex(index.oid(), to, table);
  }
  const auto check = std::ranges::find(*table->mutable_checks(), from, &catalog::Check::name);
  const auto key =
      std::ranges::find(*table->mutable_foreign_keys(), from, &catalog::ForeignKey::name);
  const bool is_check = check != table->mutable_checks()->end();
  if (!is_check && key == table->mutable_foreign_keys()->end()) {
    return Refuse("42704", fmt::format("constraint \"{}\" for table \"{}\" does not exist", from,
                                       table->name()));
  }
  COT_TRY(RefuseTakenConstraint(*table, to));
  *(is_check ? check->mutable_name() : key->mutable_name()) = to;
  return {};
}

SqlStatus Definer::RenameRelation(const std::string& name, Relation* table) {
  COT_TRY(RefuseTakenName(*table, name));
  COT_TRY(RefuseTakenType(table->schema(), name));
  KeepWholeRows(table->name(), name, table);
  table->set_name(name);
  const TablePtr owner = catalog_->Find(table->sequence().owner_table());
  if (owner == nullptr) return {};
  Relation changed = owner->stored;
  catalog::Column& column =
      *changed.mutable_columns(static_cast<int>(table->sequence().owner_column()) - 1);
  if (column.sequence() != table->oid() || !IsSerial(*catalog_, column)) return {};
  column.set_default_text(NextOf(*catalog_, *table));
  return Save(std::move(changed));
}

SqlStatus Definer::Rename(const PgQuery__RenameStmt& s) {
  if (s.rename_type == PG_QUERY__OBJECT_TYPE__OBJECT_SCHEMA)
    return RenameSchema(s.subname, s.newname);
  const bool column = s.rename_type == PG_QUERY__OBJECT_TYPE__OBJECT_COLUMN;
  const auto* const what =
      std::ranges::find(kRenamable, column ? s.relation_type : s.rename_type, &Renamable::type);
  if (what == std::end(kRenamable))
    return RefuseObjectType("RENAME of", column ? s.relation_type : s.rename_type);
  tag_ = what->tag;
  const Catalog::Index index = FindIndex(*s.relation);
  if (index.index != nullptr && !column && what->kinds == "rvSm") {
    Relation table = index.table->stored;
    COT_TRY(RenameIndex(index.index->oid(), s.newname, &table));
    return Save(std::move(table));
  }
  const SqlResult<TablePtr> found = Find(*s.relation, what->kinds);
  if (s.missing_ok && SkipsMissing(found)) return {};
  COT_TRY(found);
  Relation table = (*found)->stored;
  COT_TRY(column ? RenameColumn(**found, s.subname, s.newname, &table)
          : s.rename_type == PG_QUERY__OBJECT_TYPE__OBJECT_TABCONSTRAINT
              ? RenameConstraint(s.subname, s.newname, &table)
              : RenameRelation(s.newname, &table));
  COT_TRY(Save(std::move(table)));
  if (column) COT_TRY(RenameColumnInStatistics(*this, (*found)->oid(), s.subname, s.newname));
  if (column) COT_TRY(RenameColumnInRowFilters(*this, (*found)->oid(), s.subname, s.newname));
  Show();
  const std::optional<Dependent> broken = FindUnboundDependent();
  if (!broken) return {};
  SqlError error{.state = "0A000",
                 .message = fmt::format("renaming what {} names is not supported", broken->name)};
  error.hint = "It was defined before format version 10. Define it again, then rename.";
  return std::unexpected(std::move(error));
}

}  // namespace coterie::sql
