#include "sql/catalog/system_tables.h"

#include <algorithm>
#include <charconv>

#include "sql/catalog/catalog.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

struct SystemTable {
  std::string_view name;
  Oid oid;
  std::string_view columns;
};
constexpr SystemTable kTables[] = {
#define COT_SYSTEM_TABLE(name, oid, columns) {#name, oid, columns},
#include "sql/catalog/system_tables.inc"
#undef COT_SYSTEM_TABLE
};
constexpr SystemTable kTablesOfVersion11[] = {
#define COT_SYSTEM_TABLE(name, oid, columns) {#name, oid, columns},
#include "sql/catalog/more_system_tables.inc"
#include "sql/catalog/statistics_views.inc"
#undef COT_SYSTEM_TABLE
};

/// "relname:19!".
void AddColumn(std::string_view text, catalog::Relation* relation) {
  catalog::Column& column = *relation->add_columns();
  const std::size_t colon = text.find(':');
  column.set_name(std::string(text.substr(0, colon)));
  column.set_not_null(text.ends_with('!'));
  column.set_modifier(-1);
  Oid type = 0;
  std::from_chars(text.data() + colon + 1, text.data() + text.size(), type);
  // Rights are told as text, and lists of them as arrays.
  constexpr Oid kAclitems = 1034;
  if (type == kAclitems || type == type_oid::kAnyarray) type = type_oid::kTextArray;
  column.set_type(FindType(type) == nullptr ? Oid{type_oid::kText} : type);
}

TablePtr Make(const SystemTable& table) {
  catalog::Relation relation;
  relation.set_oid(table.oid);
  relation.set_name(std::string(table.name));
  relation.set_schema(kPgCatalog);
  relation.set_kind("r");
  relation.set_owner(kPostgresRole);
  for (std::string_view rest = table.columns; !rest.empty();) {
    const std::size_t space = std::min(rest.find(' '), rest.size());
    AddColumn(rest.substr(0, space), &relation);
    rest.remove_prefix(std::min(space + 1, rest.size()));
  }
  return std::make_shared<Table>(std::move(relation));
}

struct InformationView {
  std::string_view name;
  std::string_view query;
};
constexpr InformationView kViews[] = {
#define COT_INFORMATION_VIEW(name, query) {#name, query},
#include "sql/catalog/information_schema.inc"
#undef COT_INFORMATION_VIEW
};

}  // namespace

const std::map<std::string, TablePtr, std::less<>>& InformationViews() {
  static const std::map<std::string, TablePtr, std::less<>> kAll = [] {
    std::map<std::string, TablePtr, std::less<>> all;
    Oid oid = kInformationSchema;
    for (const InformationView& view : kViews) {
      catalog::Relation relation;
      relation.set_oid(++oid);
      relation.set_name(std::string(view.name));
      relation.set_schema(kInformationSchema);
      relation.set_kind("v");
      relation.set_owner(kPostgresRole);
      relation.set_query(std::string(view.query));
      all.emplace(view.name, std::make_shared<Table>(std::move(relation)));
    }
    return all;
  }();
  return kAll;
}

bool IsSystemTableOfVersion11(const Table& table) {
  if (table.stored.schema() == kInformationSchema) {
    constexpr std::string_view kOlder[] = {"check_constraints",
                                           "columns",
                                           "constraint_column_usage",
                                           "key_column_usage",
                                           "referential_constraints",
                                           "schemata",
                                           "sequences",
                                           "table_constraints",
                                           "tables",
                                           "views"};
    return std::ranges::count(kOlder, table.name()) == 0;
  }
  return table.stored.schema() == kPgCatalog &&
         std::ranges::count(kTablesOfVersion11, table.oid(), &SystemTable::oid) > 0;
}

bool IsSystemColumnOfVersion11(const Table& view, std::string_view column) {
  if (view.name() == "pg_statio_all_tables") return column.contains("_blks_");
  if (view.name() == "views") return column.starts_with("is_trigger_");
  if (view.name() == "table_constraints") return column == "nulls_distinct";
  constexpr std::string_view kAdded[] = {
      "character_octet_length", "character_set_", "collation_catalog", "collation_schema",
      "domain_catalog",         "domain_schema",  "dtd_identifier",    "identity_cycle",
      "identity_increment",     "identity_m",     "identity_start",    "interval_",
      "maximum_cardinality",    "scope_"};
  const auto is_it = [column](std::string_view prefix) { return column.starts_with(prefix); };
  return view.name() == "columns" && std::ranges::any_of(kAdded, is_it);
}

const std::map<std::string, TablePtr, std::less<>>& SystemTables() {
  static const std::map<std::string, TablePtr, std::less<>> kAll = [] {
    std::map<std::string, TablePtr, std::less<>> all;
    for (const SystemTable& table : kTables) all.emplace(table.name, Make(table));
    for (const SystemTable& table : kTablesOfVersion11) all.emplace(table.name, Make(table));
    return all;
  }();
  return kAll;
}

}  // namespace coterie::sql
