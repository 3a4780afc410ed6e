#include "sql/system/system_tables.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <functional>
#include <initializer_list>
#include <set>
#include <utility>

#include "sql/catalog/building.h"
#include "sql/catalog/definitions.h"
#include "sql/catalog/shown_text.h"
#include "sql/parse/columns.h"
#include "sql/run/execution.h"
#include "sql/state/session_state.h"
#include "sql/system/system_rows.h"
#include "sql/system/view_definitions.h"
#include "sql/types/arrays.h"
#include "sql/types/enums.h"
#include "sql/types/type.h"
#include "sql/types/type_io.h"

namespace coterie::sql {

Rows::Rows(const Table& table) : table_(table) {
  for (std::size_t i = 0; i < table.types.size(); ++i) {
    const Oid type = table.types[i];
    const bool filled = table.stored.columns(static_cast<int>(i)).not_null();
    empty_.push_back(!filled                     ? Datum()
                     : type == type_oid::kBool   ? Datum(false)
                     : type == type_oid::kFloat4 ? Datum(0.0)
                     : FindType(type)->element != 0
                         ? Datum(Array{.element = FindType(type)->element})
                     : FindType(type)->category == 'S' && type != type_oid::kChar ? Text("")
                                                                                  : Number(0));
  }
}

void Rows::Add(std::initializer_list<Setting> settings) {
  Row& row = all.emplace_back(empty_);
  for (const Setting& one : settings) {
    const int column = table_.ColumnOf(one.first);
    if (column >= 0) row[static_cast<std::size_t>(column)] = one.second;
  }
}

namespace {

std::vector<TablePtr> AllTables(const Catalog& catalog) {
  std::vector<TablePtr> out;
  for (const auto& [name, table] : SystemTables()) out.push_back(table);
  for (const auto& [oid, table] : catalog.tables()) out.push_back(table);
  return out;
}

Datum OptionsOf(const Table& table) {
  Array options{.element = type_oid::kText};
  if (table.is_inline_view()) options.elements.push_back(Text("inline=true"));
  for (const std::string& option : table.stored.options()) options.elements.push_back(Text(option));
  if (options.elements.empty()) return {};
  options.dimensions.push_back({.length = static_cast<std::int32_t>(options.elements.size())});
  return Datum(std::move(options));
}

void FillClass(const Catalog& catalog, Execution& x, Rows& rows) {
  // PostgreSQL enforces foreign keys by triggers. psql and pg_dump look for a table's foreign keys
  // only if it says that it has triggers.
  std::set<Oid> in_foreign_keys;
  for (const auto& [oid, table] : catalog.tables()) {
    for (const catalog::ForeignKey& key : table->stored.foreign_keys())
      in_foreign_keys.insert({oid, key.table()});
  }
  for (const TablePtr& table : AllTables(catalog)) {
    const catalog::Relation& r = table->stored;
    const bool stored = r.kind() == "r";
    rows.Add({{"oid", Number(r.oid())},
              {"relname", Text(r.name())},
              {"relnamespace", Number(r.schema())},
              {"reltype", Number(r.row_type())},
              {"relowner", Number(kPostgresRole)},
              {"relam", Number(stored ? 2 : 0)},
              {"relfilenode", Number(r.oid())},
              {"reltuples", Datum(ShownRowCount(*table, x))},
              {"relhasindex", Datum(!r.indexes().empty())},
              {"relpersistence", Letter(table->is_temporary() ? 't' : 'p')},
              {"relkind", Letter(table->kind())},
              {"reloptions", OptionsOf(*table)},
              {"relnatts", Number(r.columns_size())},
              {"relchecks", Number(r.checks_size())},
              {"relhasrules", Datum(!r.query().empty())},
              {"relhastriggers", Datum(in_foreign_keys.contains(r.oid()))},
              {"relispopulated", Datum(!r.unpopulated())},
              {"relreplident", Letter(table->is_system() || !stored ? 'n' : 'd')},
              {"relacl", AclOf(*table, x)}});
    for (const catalog::Index& index : r.indexes()) {
      rows.Add({{"oid", Number(index.oid())},
                {"relname", Text(index.name())},
                {"relnamespace", Number(r.schema())},
                {"relowner", Number(kPostgresRole)},
                {"relam", Number(403)},
                {"relfilenode", Number(index.oid())},
                {"relpersistence", Letter(table->is_temporary() ? 't' : 'p')},
                {"relkind", Letter('i')},
                {"relnatts", Number(index.parts_size() + index.include_size())},
                {"relispopulated", Datum(true)},
                {"relreplident", Letter('n')}});
    }
  }
}

void FillAttribute(const Catalog& catalog, Execution&, Rows& rows) {
  const auto add = [&rows](Oid relation, std::string_view name, Oid type, std::int32_t modifier,
                           int number) {
    const Type* const info = FindType(type);
    rows.Add({{"attrelid", Number(relation)},
              {"attname", Text(name)},
              {"atttypid", Number(type)},
              {"attstattarget", Number(-1)},
              {"attlen", Number(info != nullptr ? info->length
                                : IsEnum(type)  ? 4
                                                : -1)},
              {"attnum", Number(number)},
              {"attndims", Number(IsEnumArray(type) || (info != nullptr && info->element != 0))},
              {"attcacheoff", Number(-1)},
              {"atttypmod", Number(modifier)},
              {"attalign", Letter('i')},
              {"attstorage",
               Letter(IsEnum(type) || (info != nullptr && info->length != -1) ? 'p' : 'x')},
              {"attislocal", Datum(true)},
              {"attcollation", Number(info != nullptr && info->category == 'S' ? 100 : 0)}});
  };
  const auto set = [&rows](int at, Datum value) {
    rows.all.back()[static_cast<std::size_t>(at)] = std::move(value);
  };
  const Table& own = *SystemTables().find("pg_attribute")->second;
  const int not_null = own.ColumnOf("attnotnull"), has_default = own.ColumnOf("atthasdef");
  const int identity = own.ColumnOf("attidentity"), generated = own.ColumnOf("attgenerated");
  const int dropped = own.ColumnOf("attisdropped");
  for (const TablePtr& table : AllTables(catalog)) {
    for (int i = 0; i < table->stored.columns_size(); ++i) {
      const catalog::Column& column = table->stored.columns(i);
      const std::string name =
          column.dropped() ? fmt::format("........pg.dropped.{}........", i + 1) : column.name();
      add(table->oid(), name, column.type(), column.modifier(), i + 1);
      set(not_null, Datum(column.not_null()));
      set(has_default, Datum(!column.default_text().empty()));
      set(dropped, Datum(column.dropped()));
      if (!column.identity().empty()) set(identity, Letter(column.identity()[0]));
      if (column.generated()) set(generated, Letter('s'));
    }
    for (const catalog::Index& index : table->stored.indexes()) {
      int number = 0;
      for (const catalog::IndexPart& part : index.parts()) {
        const int at = static_cast<int>(part.column()) - 1;
        if (at >= 0) {
          add(index.oid(), table->stored.columns(at).name(),
              table->types[static_cast<std::size_t>(at)], -1, ++number);
        } else {
          add(index.oid(), "expr", type_oid::kText, -1, ++number);
        }
      }
      for (const std::uint32_t included : index.include()) {
        const catalog::Column& column = table->stored.columns(static_cast<int>(included) - 1);
        add(index.oid(), column.name(), column.type(), column.modifier(), ++number);
      }
    }
  }
}

void FillIndex(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const auto& [oid, table] : catalog.tables()) {
    for (const catalog::Index& index : table->stored.indexes()) {
      const catalog::Index shown = ShownIndex(*table, index, catalog, *x.context()->names);
      std::vector<std::uint32_t> keys, options;
      std::string expressions;
      for (const catalog::IndexPart& part : shown.parts()) {
        if (part.column() == 0)
          expressions += (expressions.empty() ? "" : ", ") + part.expression();
        keys.push_back(part.column());
        options.push_back(part.descending() ? 3 : 0);
      }
      const std::vector<std::uint32_t> zeros(keys.size());
      const std::string& predicate = shown.predicate();
      keys.insert(keys.end(), index.include().begin(), index.include().end());
      rows.Add({{"indexrelid", Number(index.oid())},
                {"indrelid", Number(oid)},
                {"indnatts", Number(static_cast<std::int64_t>(keys.size()))},
                {"indnkeyatts", Number(index.parts_size())},
                {"indisunique", Datum(index.unique())},
                {"indisprimary", Datum(index.primary())},
                {"indimmediate", Datum(true)},
                {"indisvalid", Datum(!IsBuilding(index))},
                {"indisready", Datum(true)},
                {"indislive", Datum(true)},
                {"indkey", NumberVector(type_oid::kInt2, keys)},
                {"indcollation", NumberVector(type_oid::kOid, zeros)},
                {"indclass", NumberVector(type_oid::kOid, zeros)},
                {"indoption", NumberVector(type_oid::kInt2, options)},
                {"indexprs", expressions.empty() ? Datum() : Text(expressions)},
                {"indpred", predicate.empty() ? Datum() : Text(AsOperand(predicate))}});
    }
  }
}

void FillConstraint(const Catalog& catalog, Execution&, Rows& rows) {
  for (const auto& [oid, table] : catalog.tables()) {
    const Datum schema = Number(table->stored.schema());
    for (const catalog::Index& index : table->stored.indexes()) {
      if (!index.constraint()) continue;
      std::vector<std::uint32_t> keys;
      for (const catalog::IndexPart& part : index.parts()) keys.push_back(part.column());
      rows.Add({{"oid", Number(index.constraint_oid())},
                {"conname", Text(index.name())},
                {"connamespace", schema},
                {"contype", Letter(index.primary() ? 'p' : 'u')},
                {"convalidated", Datum(true)},
                {"conrelid", Number(oid)},
                {"conindid", Number(index.oid())},
                {"conislocal", Datum(true)},
                {"connoinherit", Datum(true)},
                {"conkey", NumberArray(type_oid::kInt2, keys)}});
    }
    for (const catalog::Check& check : table->stored.checks()) {
      std::vector<int> over;
      for (const std::string& name : ColumnsIn(check.expression()))
        over.push_back(table->ColumnOf(name) + 1);
      std::ranges::sort(over);
      rows.Add({{"oid", Number(check.oid())},
                {"conname", Text(check.name())},
                {"connamespace", schema},
                {"contype", Letter('c')},
                {"convalidated", Datum(!check.not_valid())},
                {"conrelid", Number(oid)},
                {"conislocal", Datum(true)},
                {"conkey", over.empty() ? Datum() : NumberArray(type_oid::kInt2, over)},
                {"conbin", Text(check.expression())}});
    }
    for (const catalog::ForeignKey& key : table->stored.foreign_keys()) {
      rows.Add({{"oid", Number(key.oid())},
                {"conname", Text(key.name())},
                {"connamespace", schema},
                {"contype", Letter('f')},
                {"condeferrable", Datum(key.deferrable() || key.deferred())},
                {"condeferred", Datum(key.deferred())},
                {"convalidated", Datum(!key.not_valid())},
                {"conrelid", Number(oid)},
                {"conindid", Number(ReferencedIndexOf(catalog, key))},
                {"confrelid", Number(key.table())},
                {"confupdtype", Letter(key.on_update()[0])},
                {"confdeltype", Letter(key.on_delete()[0])},
                {"confmatchtype", Letter('s')},
                {"conislocal", Datum(true)},
                {"connoinherit", Datum(true)},
                {"conkey", NumberArray(type_oid::kInt2, key.columns())},
                {"confkey", NumberArray(type_oid::kInt2, key.references())}});
    }
  }
}

/// Completes the row of pg_type that was added last.
void SetTypeIo(Oid type, Rows& rows) {
  static const Table& kTable = *SystemTables().find("pg_type")->second;
  const TypeIo io = TypeIoOf(type);
  auto column = static_cast<std::size_t>(kTable.ColumnOf("typinput"));
  for (const Oid function : {io.input, io.output, io.receive, io.send})
    rows.all.back()[column++] = Number(function);
}

/// A type and the type of its arrays.
void AddEnum(const catalog::Enum& type, Rows& rows) {
  for (const bool array : {false, true}) {
    rows.Add({{"oid", Number(array ? PartnerOf(type.oid()) : type.oid())},
              {"typname", Text((array ? "_" : "") + type.name())},
              {"typnamespace", Number(type.schema())},
              {"typowner", Number(kPostgresRole)},
              {"typlen", Number(array ? -1 : 4)},
              {"typbyval", Datum(!array)},
              {"typtype", Letter(array ? 'b' : 'e')},
              {"typcategory", Letter(array ? 'A' : 'E')},
              {"typisdefined", Datum(true)},
              {"typdelim", Letter(',')},
              {"typelem", Number(array ? type.oid() : 0)},
              {"typarray", Number(array ? 0 : PartnerOf(type.oid()))},
              {"typtypmod", Number(-1)},
              {"typalign", Letter('i')},
              {"typstorage", Letter(array ? 'x' : 'p')}});
    SetTypeIo(array ? PartnerOf(type.oid()) : type.oid(), rows);
  }
}

void FillType(const Catalog& catalog, Execution&, Rows& rows) {
  for (const Type& type : AllTypes()) {
    rows.Add({{"oid", Number(type.oid)},
              {"typname", Text(type.name)},
              {"typnamespace", Number(kPgCatalog)},
              {"typowner", Number(kPostgresRole)},
              {"typlen", Number(type.length)},
              {"typbyval", Datum(type.length > 0 && type.length <= 8)},
              {"typtype", Letter(type.category == 'P' ? 'p' : 'b')},
              {"typcategory", Letter(type.category)},
              {"typispreferred", Datum(type.preferred)},
              {"typisdefined", Datum(true)},
              {"typdelim", Letter(',')},
              {"typelem", Number(type.element)},
              {"typarray", Number(type.array)},
              {"typtypmod", Number(-1)},
              {"typalign", Letter('i')},
              {"typstorage", Letter(type.length == -1 ? 'x' : 'p')},
              {"typcollation", Number(type.category == 'S' ? 100 : 0)}});
    SetTypeIo(type.oid, rows);
  }
  for (const auto& [oid, type] : catalog.enums()) AddEnum(*type, rows);
  for (const auto& [oid, table] : catalog.tables()) {
    if (table->stored.row_type() == 0) continue;
    rows.Add({{"oid", Number(table->stored.row_type())},
              {"typname", Text(table->name())},
              {"typnamespace", Number(table->stored.schema())},
              {"typowner", Number(kPostgresRole)},
              {"typlen", Number(-1)},
              {"typtype", Letter('c')},
              {"typcategory", Letter('C')},
              {"typisdefined", Datum(true)},
              {"typdelim", Letter(',')},
              {"typrelid", Number(oid)},
              {"typtypmod", Number(-1)},
              {"typalign", Letter('d')},
              {"typstorage", Letter('x')}});
    SetTypeIo(type_oid::kRecord, rows);
  }
}

void FillEnum(const Catalog& catalog, Execution&, Rows& rows) {
  for (const auto& [oid, type] : catalog.enums()) {
    for (int i = 0; i < type->values_size(); ++i) {
      rows.Add({{"oid", Number(type->values(i).oid())},
                {"enumtypid", Number(oid)},
                {"enumsortorder", Datum(i + 1.0)},
                {"enumlabel", Text(type->values(i).label())}});
    }
  }
}

void FillNamespace(const Catalog& catalog, Execution&, Rows& rows) {
  // The initial privileges of public. A dump revokes those of them that are not listed.
  const Datum initial =
      ArrayOf(type_oid::kText, {Text("postgres=UC/postgres"), Text("=U/postgres")});
  for (const auto& [oid, schema] : catalog.schemas()) {
    rows.Add({{"oid", Number(oid)},
              {"nspname", Text(schema.name())},
              {"nspowner", Number(kPostgresRole)},
              {"nspacl", schema.name() == "public" ? initial : Datum()}});
  }
}

void FillAttrdef(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const auto& [oid, table] : catalog.tables()) {
    for (int i = 0; i < table->stored.columns_size(); ++i) {
      const catalog::Column& column = table->stored.columns(i);
      if (column.default_text().empty()) continue;
      rows.Add({{"oid", Number(DefaultOid(oid, i))},
                {"adrelid", Number(oid)},
                {"adnum", Number(i + 1)},
                {"adbin", Text(ShownDefault(*table, column, catalog, *x.context()->names))}});
    }
  }
}

// Databases have no numbers. The session's own is 5, like PostgreSQL's first one.
void FillDatabase(const Catalog&, Execution& x, Rows& rows) {
  const std::string& own = x.session.start.database;
  std::vector<std::string> names = x.session.database.host.databases();
  if (std::ranges::count(names, own) == 0) names.push_back(own);
  for (const std::string& name : names) {
    rows.Add({{"oid", Number(OidOfDatabase(name, own))},
              {"datname", Text(name)},
              {"datdba", Number(kPostgresRole)},
              {"encoding", Number(6)},
              {"datlocprovider", Letter('c')},
              {"datallowconn", Datum(true)},
              {"datconnlimit", Number(-1)},
              {"dattablespace", Number(1663)},
              {"datcollate", Text("C")},
              {"datctype", Text("C.UTF-8")}});
  }
}

void FillExtension(const Catalog& catalog, Execution&, Rows& rows) {
  for (const auto& [oid, extension] : catalog.extensions()) {
    rows.Add({{"oid", Number(oid)},
              {"extname", Text(extension.name())},
              {"extowner", Number(kPostgresRole)},
              {"extnamespace", Number(extension.schema())},
              {"extversion", Text(extension.version())}});
  }
}

void FillSettings(const Catalog&, Execution& x, Rows& rows) {
  for (const SettingInfo& info : AllSettings()) {
    const Datum value = Text(x.session.settings.Get(info.name));
    rows.Add({{"name", Text(info.name)},
              {"setting", value},
              {"category", Text("Client Connection Defaults")},
              {"short_desc", Text("")},
              {"context", Text(info.kind == SettingInfo::Kind::kFixed ? "internal" : "user")},
              {"vartype", Text(info.kind == SettingInfo::Kind::kBool   ? "bool"
                               : info.kind == SettingInfo::Kind::kEnum ? "enum"
                                                                       : "string")},
              {"source", Text("default")},
              {"boot_val", Text(info.initial)},
              {"reset_val", Text(info.initial)},
              {"pending_restart", Datum(false)}});
  }
}

void FillSequence(const Catalog& catalog, Execution&, Rows& rows) {
  for (const auto& [oid, table] : catalog.tables()) {
    if (table->stored.kind() != "S") continue;
    const catalog::Sequence& s = table->stored.sequence();
    rows.Add({{"seqrelid", Number(oid)},
              {"seqtypid", Number(s.type())},
              {"seqstart", Number(s.start())},
              {"seqincrement", Number(s.increment())},
              {"seqmax", Number(s.max())},
              {"seqmin", Number(s.min())},
              {"seqcache", Number(s.cache())},
              {"seqcycle", Datum(s.cycle())},
              {"schemaname", Text(catalog.SchemaName(table->stored.schema()))},
              {"sequencename", Text(table->name())},
              {"sequenceowner", Text("postgres")},
              {"data_type", Number(s.type())},
              {"start_value", Number(s.start())},
              {"min_value", Number(s.min())},
              {"max_value", Number(s.max())},
              {"increment_by", Number(s.increment())},
              {"cycle", Datum(s.cycle())},
              {"cache_size", Number(s.cache())}});
  }
}

void FillTables(const Catalog& catalog, Execution&, Rows& rows) {
  for (const TablePtr& table : AllTables(catalog)) {
    const Datum schema = Text(catalog.SchemaName(table->stored.schema()));
    if (table->kind() != 'r') continue;
    rows.Add({{"schemaname", schema},
              {"tablename", Text(table->name())},
              {"tableowner", Text("postgres")},
              {"hasindexes", Datum(!table->stored.indexes().empty())},
              {"hasrules", Datum(false)},
              {"hastriggers", Datum(false)},
              {"rowsecurity", Datum(false)}});
  }
}

void FillTableNames(const Catalog& catalog, Execution&, Rows& rows) {
  for (const TablePtr& table : AllTables(catalog)) {
    if (!table->is_table()) continue;
    rows.Add({{"relid", Number(table->oid())},
              {"schemaname", Text(catalog.SchemaName(table->stored.schema()))},
              {"relname", Text(table->name())}});
  }
}

void FillViews(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const auto& [oid, table] : catalog.tables()) {
    if (table->stored.kind() != "v") continue;
    rows.Add({{"schemaname", Text(catalog.SchemaName(table->stored.schema()))},
              {"viewname", Text(table->name())},
              {"viewowner", Text("postgres")},
              {"definition", Text(ViewDefinition(*table, x.session))}});
  }
}

void FillMaterializedViews(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const auto& [oid, table] : catalog.tables()) {
    if (table->kind() != 'm') continue;
    rows.Add({{"schemaname", Text(catalog.SchemaName(table->stored.schema()))},
              {"matviewname", Text(table->name())},
              {"matviewowner", Text("postgres")},
              {"hasindexes", Datum(!table->stored.indexes().empty())},
              {"ispopulated", Datum(!table->stored.unpopulated())},
              {"definition", Text(ViewDefinition(*table, x.session))}});
  }
}

void FillIndexes(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const auto& [oid, table] : catalog.tables()) {
    for (const catalog::Index& index : table->stored.indexes()) {
      const catalog::Index shown = ShownIndex(*table, index, catalog, *x.context()->names);
      rows.Add({{"schemaname", Text(catalog.SchemaName(table->stored.schema()))},
                {"tablename", Text(table->name())},
                {"indexname", Text(index.name())},
                {"indexdef", Text(DefinitionOf(catalog, *table, shown))}});
    }
  }
}

void FillCursors(const Catalog&, Execution& x, Rows& rows) {
  for (const auto& [name, cursor] : x.session.cursors) {
    rows.Add({{"name", Text(name)},
              {"statement", Text(cursor.statement)},
              {"is_holdable", Datum(cursor.held)},
              {"is_binary", Datum(false)},
              {"is_scrollable", Datum(cursor.scrolls)},
              {"creation_time", Datum(cursor.since)}});
  }
}

void FillFixed(const Table& table, Rows& rows) {
  if (table.name() == "pg_am") {
    rows.Add({{"oid", Number(2)}, {"amname", Text("heap")}, {"amtype", Letter('t')}});
    rows.Add({{"oid", Number(403)}, {"amname", Text("btree")}, {"amtype", Letter('i')}});
  } else if (table.name() == "pg_tablespace") {
    rows.Add({{"oid", Number(1663)},
              {"spcname", Text("pg_default")},
              {"spcowner", Number(kPostgresRole)}});
  } else if (table.name() == "pg_collation") {
    for (const auto& [oid, name] :
         {std::pair(100, "default"), std::pair(950, "C"), std::pair(951, "POSIX")}) {
      rows.Add({{"oid", Number(oid)},
                {"collname", Text(name)},
                {"collnamespace", Number(kPgCatalog)},
                {"collowner", Number(kPostgresRole)},
                {"collprovider", Letter(oid == 100 ? 'd' : 'c')},
                {"collisdeterministic", Datum(true)},
                {"collencoding", Number(-1)}});
    }
  } else if (table.name() == "pg_language") {
    for (const auto& [oid, name] : {std::pair(12, "internal"), std::pair(14, "sql")}) {
      rows.Add(
          {{"oid", Number(oid)}, {"lanname", Text(name)}, {"lanowner", Number(kPostgresRole)}});
    }
  }
}

}  // namespace

Batch SystemRows(const Table& table, Execution& x) {
  using Fill = void (*)(const Catalog&, Execution&, Rows&);
  static const std::map<std::string_view, Fill> kFills = {{"pg_class", FillClass},
                                                          {"pg_attribute", FillAttribute},
                                                          {"pg_index", FillIndex},
                                                          {"pg_constraint", FillConstraint},
                                                          {"pg_type", FillType},
                                                          {"pg_namespace", FillNamespace},
                                                          {"pg_attrdef", FillAttrdef},
                                                          {"pg_roles", FillRoles},
                                                          {"pg_authid", FillRoles},
                                                          {"pg_user", FillRoles},
                                                          {"pg_shadow", FillRoles},
                                                          {"pg_database", FillDatabase},
                                                          {"pg_proc", FillProc},
                                                          {"pg_settings", FillSettings},
                                                          {"pg_sequence", FillSequence},
                                                          {"pg_sequences", FillSequence},
                                                          {"pg_statio_all_tables", FillTableNames},
                                                          {"pg_stats", FillStats},
                                                          {"pg_tables", FillTables},
                                                          {"pg_views", FillViews},
                                                          {"pg_matviews", FillMaterializedViews},
                                                          {"pg_indexes", FillIndexes},
                                                          {"pg_description", FillDescription},
                                                          {"pg_depend", FillDepend},
                                                          {"pg_extension", FillExtension},
                                                          {"pg_rewrite", FillRewrite},
                                                          {"pg_cursors", FillCursors},
                                                          {"pg_enum", FillEnum},
                                                          {"pg_auth_members", FillMembers}};
  Rows rows(table);
  const auto fill = kFills.find(table.name());
  if (fill != kFills.end()) {
    const CatalogPtr catalog = x.session.catalog;
    fill->second(*catalog, x, rows);
  } else {
    FillFixed(table, rows);
  }
  return std::move(rows.all);
}

}  // namespace coterie::sql
