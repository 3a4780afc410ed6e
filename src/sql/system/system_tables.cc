#include "sql/system/system_tables.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <iterator>
#include <set>
#include <utility>

#include "sql/catalog/collations.h"
#include "sql/catalog/definitions.h"
#include "sql/print/definitions.h"
#include "sql/run/execution.h"
#include "sql/state/actor.h"
#include "sql/state/session_state.h"
#include "sql/system/hooks.h"
#include "sql/system/system_rows.h"
#include "sql/system/system_security.h"
#include "sql/types/type.h"

namespace coterie::sql {

Rows::Rows(const Table& table, std::optional<std::vector<TablePtr>> wanted)
    : table_(table), wanted_(std::move(wanted)) {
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
  all.push_back(empty_);
  Set(settings);
}

void Rows::Set(std::initializer_list<Setting> settings) {
  for (const Setting& one : settings) {
    const int column = table_.ColumnOf(one.first);
    if (column >= 0) all.back()[static_cast<std::size_t>(column)] = one.second;
  }
}

std::vector<TablePtr> Rows::Relations(const Catalog& catalog) const {
  std::vector<TablePtr> out;
  if (wanted_) {
    std::ranges::copy_if(*wanted_, std::back_inserter(out),
                         [](const TablePtr& table) { return table->oid() >= kFirstUserOid; });
    return out;
  }
  for (const auto& [oid, table] : catalog.tables()) out.push_back(table);
  return out;
}

std::vector<TablePtr> Rows::AllRelations(const Catalog& catalog) const {
  if (wanted_) return *wanted_;
  std::vector<TablePtr> out;
  for (const auto& [name, table] : SystemTables()) out.push_back(table);
  for (const auto& [oid, table] : catalog.tables()) out.push_back(table);
  return out;
}

namespace {

// Databases have no numbers. The session's own is 5, like PostgreSQL's first one.
void FillDatabase(const Catalog& catalog, Execution& x, Rows& rows) {
  const std::string& own = x.session.start.database;
  std::vector<std::string> names = x.session.database.host.databases();
  if (std::ranges::count(names, own) == 0) names.push_back(own);
  for (const std::string& name : names) {
    const catalog::DatabaseSecurity record = DatabaseSecurityIn(VisibleUsers(x.session), name);
    // A database that was restored under another name has no record, and before format version 12
    // the record's LC_CTYPE had no effect.
    const bool c_ctype = name == own ? LocaleOf(catalog).c_ctype() : record.c_ctype();
    const std::string& icu = name == own ? LocaleOf(catalog).icu() : record.icu_locale();
    rows.Add({{"oid", Number(OidOfDatabase(name, own))},
              {"datname", Text(name)},
              {"datdba", DatabaseOwnerOid(name, x)},
              {"datacl", DatabaseAcl(name, x)},
              {"encoding", Number(6)},
              {"datlocprovider", Letter(icu.empty() ? 'c' : 'i')},
              {"daticulocale", icu.empty() ? Datum() : Text(icu)},
              {"datistemplate", Datum(record.is_template())},
              {"datallowconn", Datum(!record.refuses_connections())},
              {"datconnlimit", Number(-1)},
              {"dattablespace", Number(1663)},
              {"datcollate", Text("C")},
              {"datctype", Text(c_ctype ? "C" : "C.UTF-8")}});
  }
}

void FillSequence(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const TablePtr& table : rows.Relations(catalog)) {
    if (table->stored.kind() != "S") continue;
    const catalog::Sequence& s = table->stored.sequence();
    rows.Add({{"seqrelid", Number(table->oid())},
              {"seqtypid", Number(s.type())},
              {"seqstart", Number(s.start())},
              {"seqincrement", Number(s.increment())},
              {"seqmax", Number(s.max())},
              {"seqmin", Number(s.min())},
              {"seqcache", Number(s.cache())},
              {"seqcycle", Datum(s.cycle())},
              {"schemaname", Text(catalog.SchemaName(table->stored.schema()))},
              {"sequencename", Text(table->name())},
              {"sequenceowner", OwnerName(table->stored.security(), x)},
              {"data_type", Number(s.type())},
              {"start_value", Number(s.start())},
              {"min_value", Number(s.min())},
              {"max_value", Number(s.max())},
              {"increment_by", Number(s.increment())},
              {"cycle", Datum(s.cycle())},
              {"cache_size", Number(s.cache())}});
  }
}

void FillTables(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const TablePtr& table : rows.AllRelations(catalog)) {
    const Datum schema = Text(catalog.SchemaName(table->stored.schema()));
    if (table->kind() != 'r') continue;
    rows.Add({{"schemaname", schema},
              {"tablename", Text(table->name())},
              {"tableowner", OwnerName(table->stored.security(), x)},
              {"hasindexes", Datum(!table->stored.indexes().empty())},
              {"hasrules", Datum(false)},
              {"hastriggers", Datum(ShowsTriggers(catalog, *table))},
              {"rowsecurity", Datum(table->stored.row_security())}});
  }
}

void FillViews(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const TablePtr& table : rows.Relations(catalog)) {
    if (table->stored.kind() != "v") continue;
    rows.Add({{"schemaname", Text(catalog.SchemaName(table->stored.schema()))},
              {"viewname", Text(table->name())},
              {"viewowner", OwnerName(table->stored.security(), x)},
              {"definition", Text(ShownQuery(*table, x.session) + ";")}});
  }
}

void FillMaterializedViews(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const TablePtr& table : rows.Relations(catalog)) {
    if (table->kind() != 'm') continue;
    rows.Add({{"schemaname", Text(catalog.SchemaName(table->stored.schema()))},
              {"matviewname", Text(table->name())},
              {"matviewowner", OwnerName(table->stored.security(), x)},
              {"hasindexes", Datum(!table->stored.indexes().empty())},
              {"ispopulated", Datum(!table->stored.unpopulated())},
              {"definition", Text(ShownQuery(*table, x.session) + ";")}});
  }
}

void FillIndexes(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const TablePtr& table : rows.Relations(catalog)) {
    for (const catalog::Index& index : table->stored.indexes()) {
      const catalog::Index shown = ShownIndex(table, index, x.session);
      rows.Add({{"schemaname", Text(catalog.SchemaName(table->stored.schema()))},
                {"tablename", Text(table->name())},
                {"indexname", Text(index.name())},
                {"indexdef", Text(DefinitionOf(x.names(), *table, shown))}});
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

void FillTablespaces(const Catalog&, Execution&, Rows& rows) {
  rows.Add({{"oid", Number(1663)},
            {"spcname", Text("pg_default")},
            {"spcowner", Number(kPostgresRole)}});
}

std::string SystemKeyText(const Datum& value) {
  return value.is_text() ? value.text() : std::to_string(value.integer());
}

}  // namespace

std::span<const SystemRowSource> CommonRowSources() {
  static constexpr SystemRowSource kSources[] = {
      {"pg_attrdef", FillAttrdef},
      {"pg_attribute", FillAttribute},
      {"pg_class", FillClass},
      {"pg_constraint", FillConstraint},
      {"pg_cursors", FillCursors},
      {"pg_database", FillDatabase},
      {"pg_depend", FillDepend},
      {"pg_description", FillDescription},
      {"pg_index", FillIndex},
      {"pg_indexes", FillIndexes},
      {"pg_matviews", FillMaterializedViews},
      {"pg_rewrite", FillRewrite},
      {"pg_sequence", FillSequence},
      {"pg_sequences", FillSequence},
      {"pg_stats", FillStats},
      {"pg_tables", FillTables},
      {"pg_tablespace", FillTablespaces},
      {"pg_views", FillViews},
  };
  return kSources;
}

Batch SystemRows(const Table& table, Execution& x, std::optional<std::vector<TablePtr>> wanted) {
  Rows rows(table, std::move(wanted));
  const CatalogPtr catalog = x.session.catalog;
  for (const SystemRowSource* source : Hooks<SystemHooks>().row_sources_of(table)) {
    if (source->fill != nullptr) source->fill(*catalog, x, rows);
  }
  return std::move(rows.all);
}

runtime::Task<SqlStatus> SystemRowCache::Load(const Table* table, Execution* x) {
  if (tables_[table->oid()].loaded) co_return SqlStatus();
  std::optional<Rows> rows;
  for (const SystemRowSource* source : Hooks<SystemHooks>().row_sources_of(*table)) {
    if (source->load == nullptr) continue;
    if (!rows) rows.emplace(*table).all = SystemRows(*table, *x);
    COT_CO_TRY(co_await source->load(x, &*rows));
  }
  Computed& computed = tables_[table->oid()];
  computed.loaded = true;
  if (rows && !computed.all) computed.all = IndexedRows{.rows = std::move(rows->all)};
  co_return SqlStatus();
}

const Batch& SystemRowCache::All(const Table& table, Execution& x) {
  std::optional<IndexedRows>& all = tables_[table.oid()].all;
  if (!all) all = IndexedRows{.rows = SystemRows(table, x)};
  return all->rows;
}

Batch SystemRowCache::WithKey(const Table& table, SystemKey key, std::span<const Datum> values,
                              Execution& x) {
  Computed& computed = tables_[table.oid()];
  const Catalog& catalog = *x.session.catalog;
  // Once single keys have cost about as much as the whole table, it is computed and indexed.
  if (computed.all || computed.keyed_rows > catalog.tables().size()) {
    All(table, x);
    return computed.all->Find(key.column, values);
  }
  std::vector<TablePtr> wanted = RelationsWithKey(catalog, key.kind, values);
  if (!wanted.empty()) {
    Batch rows = SystemRows(table, x, std::move(wanted));
    computed.keyed_rows += rows.size() + 1;
    return rows;
  }
  if (!computed.of_no_relation)
    computed.of_no_relation = IndexedRows{.rows = SystemRows(table, x, std::move(wanted))};
  return computed.of_no_relation->Find(key.column, values);
}

Batch SystemRowCache::IndexedRows::Find(int column, std::span<const Datum> values) {
  const auto [index, is_new] = indexes.try_emplace(column);
  for (std::size_t at = 0; is_new && at < rows.size(); ++at) {
    const Datum& value = rows[at][static_cast<std::size_t>(column)];
    if (!value.is_null()) index->second.emplace(SystemKeyText(value), at);
  }
  std::set<std::size_t> positions;
  for (const Datum& value : values) {
    if (value.is_null()) continue;
    const auto [begin, end] = index->second.equal_range(SystemKeyText(value));
    for (auto at = begin; at != end; ++at) positions.insert(at->second);
  }
  Batch out;
  out.reserve(positions.size());
  for (const std::size_t at : positions) out.push_back(rows[at]);
  return out;
}

}  // namespace coterie::sql
