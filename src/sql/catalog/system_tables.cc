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
  Since since;
  std::string_view columns;
};
constexpr SystemTable kTables[] = {
#define COT_SYSTEM_TABLE(name, oid, since, columns) {#name, oid, since, columns},
#include "sql/catalog/more_system_tables.inc"
#include "sql/catalog/statistics_views.inc"
#include "sql/catalog/system_tables.inc"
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
  Since since;
  std::string_view query;
};
constexpr InformationView kViews[] = {
#define COT_INFORMATION_VIEW(name, since, query) {#name, since, query},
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

const std::map<std::string, TablePtr, std::less<>>& SystemTables() {
  static const std::map<std::string, TablePtr, std::less<>> kAll = [] {
    std::map<std::string, TablePtr, std::less<>> all;
    for (const SystemTable& table : kTables) all.emplace(table.name, Make(table));
    return all;
  }();
  return kAll;
}

Since SinceOfRelation(const Table& table) {
  if (table.stored.schema() == kInformationSchema) {
    const auto* const view = std::ranges::find(kViews, table.name(), &InformationView::name);
    return view != std::end(kViews) ? view->since : kSinceDefault;
  }
  if (table.stored.schema() != kPgCatalog) return kSinceBase;
  const auto* const row = std::ranges::find(kTables, table.oid(), &SystemTable::oid);
  return row != std::end(kTables) ? row->since : kSinceBase;
}

}  // namespace coterie::sql
