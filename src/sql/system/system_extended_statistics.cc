// pg_statistic_ext, and the functions about its rows.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <utility>

#include "sql/catalog/definitions.h"
#include "sql/catalog/object_names.h"
#include "sql/print/definitions.h"
#include "sql/run/execution.h"
#include "sql/system/system_rows.h"
#include "sql/system/system_security.h"
#include "sql/types/calls.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

void FillStatisticsObjects(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const auto& [oid, object] : catalog.objects()) {
    if (!object->has_statistics()) continue;
    const catalog::ExtendedStatistics& one = object->statistics();
    const bool plain = one.expressions().empty();
    rows.Add({{"oid", Number(oid)},
              {"stxrelid", Number(one.table())},
              {"stxname", Text(object->name())},
              {"stxnamespace", Number(object->schema())},
              {"stxowner", OwnerOid(object->security(), x)},
              {"stxstattarget", Number(one.target())},
              {"stxkeys", NumberVector(type_oid::kInt2, one.columns())},
              {"stxkind", NumberArray(type_oid::kChar, one.kinds() + (plain ? "" : "e"))}});
    if (!plain) rows.Set({{"stxexprs", Datum(fmt::to_string(fmt::join(one.expressions(), ", ")))}});
  }
}

const CatalogNames& NamesOfStatistics(const Execution& x) {
  return *static_cast<const CatalogNames*>(x.call.style.names);
}

/// Null: it is no statistics object.
ObjectPtr StatisticsObjectOf(const Datum& oid, const Execution& x) {
  ObjectPtr object = NamesOfStatistics(x).objects().FindObject(static_cast<Oid>(oid.integer()));
  return object != nullptr && object->has_statistics() ? object : nullptr;
}

/// They are written like those of an index.
SqlResult<Datum> StatisticsObjectColumns(Arguments a, Execution& x) {
  const ObjectPtr object = StatisticsObjectOf(a[0], x);
  if (object == nullptr) return Datum();
  const CatalogNames& names = NamesOfStatistics(x);
  const catalog::ExtendedStatistics& statistics = object->statistics();
  const TablePtr table = names.objects().Find(statistics.table());
  if (table == nullptr) return Datum();
  catalog::Index index;
  index.set_unicode_case(true);
  index.set_common_types(true);
  *index.mutable_bindings() = statistics.bindings();
  for (const std::uint32_t column : statistics.columns()) index.add_parts()->set_column(column);
  for (const std::string& text : statistics.expressions()) index.add_parts()->set_expression(text);
  index = ShownIndex(table, index, x.session, {.pretty = true});
  std::string out;
  for (const catalog::IndexPart& part : index.parts())
    out += (out.empty() ? "" : ", ") + PartOf(*table, part);
  return Datum(std::move(out));
}

SqlResult<Datum> StatisticsObjectDefinition(Arguments a, Execution& x) {
  COT_ASSIGN(const Datum columns, StatisticsObjectColumns(a, x));
  if (columns.is_null()) return Datum();
  const ObjectPtr object = StatisticsObjectOf(a[0], x);
  std::vector<std::string_view> kinds;
  for (const char kind : object->statistics().kinds())
    kinds.emplace_back(kind == 'd' ? "ndistinct" : kind == 'f' ? "dependencies" : "mcv");
  const bool is_default = kinds.empty() || kinds.size() == 3;
  return Datum(fmt::format(
      "CREATE STATISTICS {}.{}{} ON {} FROM {}",
      Quoted(NamesOfStatistics(x).objects().SchemaName(object->schema())), Quoted(object->name()),
      is_default ? "" : fmt::format(" ({})", fmt::join(kinds, ", ")), columns.text(),
      ToText(type_oid::kRegclass, Number(object->statistics().table()), x.call.style)));
}

SqlResult<Datum> IsStatisticsObjectVisible(Arguments a, Execution& x) {
  const ObjectPtr object = StatisticsObjectOf(a[0], x);
  return object == nullptr ? Datum() : Datum(IsObjectVisible(NamesOfStatistics(x), *object));
}

}  // namespace

std::span<const SystemRowSource> StatisticsObjectRowSources() {
  static constexpr SystemRowSource kAll[] = {
      {.table = "pg_statistic_ext", .fill = FillStatisticsObjects}};
  return kAll;
}

std::span<const SessionFunction> StatisticsObjectFunctions() {
  using namespace type_oid;
  static const std::vector<SessionFunction> functions = {{.name = "pg_get_statisticsobjdef",
                                                          .arguments = {kOid},
                                                          .result = kText,
                                                          .call = StatisticsObjectDefinition},
                                                         {.name = "pg_get_statisticsobjdef_columns",
                                                          .since = 10,
                                                          .arguments = {kOid},
                                                          .result = kText,
                                                          .call = StatisticsObjectColumns},
                                                         {.name = "pg_statistics_obj_is_visible",
                                                          .since = 10,
                                                          .arguments = {kOid},
                                                          .result = kBool,
                                                          .call = IsStatisticsObjectVisible}};
  return functions;
}

}  // namespace coterie::sql
