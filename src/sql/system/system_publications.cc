// pg_publication, the tables of its members, and the functions about them.
#include <fmt/format.h>

#include "sql/catalog/publications.h"
#include "sql/print/definitions.h"
#include "sql/run/execution.h"
#include "sql/state/session_state.h"
#include "sql/system/system_rows.h"
#include "sql/system/system_security.h"
#include "sql/types/arrays.h"
#include "sql/types/calls.h"

namespace coterie::sql {
namespace {

constexpr SessionFunction::Output kPublishedTableOutputs[] = {
    {.name = "relid", .type = type_oid::kOid},
    {.name = "attrs", .type = type_oid::kInt2vector},
    {.name = "qual", .type = type_oid::kNodeTree}};

/// The row filter of a member, which may be null, or NULL.
Datum ShownRowFilter(const TablePtr& table, const ObjectPtr& member, Execution& x) {
  if (member == nullptr || member->publication_member().filter().empty()) return {};
  catalog::Check check;
  check.set_expression(member->publication_member().filter());
  check.set_common_types(true);
  *check.mutable_bindings() = member->publication_member().bindings();
  return Datum(ShownCheck(table, check, x.session));
}

Datum ShownColumnList(const ObjectPtr& member) {
  if (member == nullptr || member->publication_member().columns().empty()) return {};
  return NumberVector(type_oid::kInt2, member->publication_member().columns());
}

void FillPublications(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const auto& [oid, object] : catalog.objects()) {
    if (!object->has_publication()) continue;
    const catalog::Publication& one = object->publication();
    rows.Add({{"oid", Number(oid)},
              {"pubname", Text(object->name())},
              {"pubowner", OwnerOid(object->security(), x)},
              {"puballtables", Datum(one.all_tables())},
              {"pubinsert", Datum(one.inserts())},
              {"pubupdate", Datum(one.updates())},
              {"pubdelete", Datum(one.deletes())},
              {"pubtruncate", Datum(one.truncates())},
              {"pubviaroot", Datum(one.via_root())}});
  }
}

void FillPublishedRelations(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const auto& [oid, object] : catalog.objects()) {
    const Oid table = object->publication_member().table();
    if (table == 0) continue;
    rows.Add({{"oid", Number(oid)},
              {"prpubid", Number(object->part_of())},
              {"prrelid", Number(table)},
              {"prqual", ShownRowFilter(catalog.Find(table), object, x)},
              {"prattrs", ShownColumnList(object)}});
  }
}

void FillPublishedSchemas(const Catalog& catalog, Execution& /*x*/, Rows& rows) {
  for (const auto& [oid, object] : catalog.objects()) {
    const Oid schema = object->publication_member().schema();
    if (schema == 0) continue;
    rows.Add({{"oid", Number(oid)},
              {"pnpubid", Number(object->part_of())},
              {"pnnspid", Number(schema)}});
  }
}

Datum PublishedColumnNames(const Published& published) {
  const catalog::PublicationMember& member = published.member != nullptr
                                                 ? published.member->publication_member()
                                                 : catalog::PublicationMember::default_instance();
  std::vector<Datum> names;
  for (std::uint32_t number = 0; const catalog::Column& column : published.as->stored.columns()) {
    ++number;
    if (column.dropped()) continue;
    if (member.columns().empty() || std::ranges::count(member.columns(), number) > 0)
      names.push_back(Text(column.name()));
  }
  return ArrayOf(type_oid::kName, std::move(names));
}

void FillPublicationTables(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const auto& [oid, object] : catalog.objects()) {
    if (!object->has_publication()) continue;
    for (const Published& one : TablesOfPublication(catalog, *object)) {
      rows.Add({{"pubname", Text(object->name())},
                {"schemaname", Text(catalog.SchemaName(one.as->stored.schema()))},
                {"tablename", Text(one.as->name())},
                {"attnames", PublishedColumnNames(one)},
                {"rowfilter", ShownRowFilter(one.as, one.member, x)}});
    }
  }
}

SqlResult<Datum> GetPublicationTables(Arguments a, Execution& x) {
  const CatalogPtr catalog = x.session.catalog;
  const ObjectPtr publication = FindPublication(*catalog, a[0].text());
  if (publication == nullptr)
    return Refuse("42704", fmt::format("publication \"{}\" does not exist", a[0].text()));
  std::vector<Row> rows;
  for (const Published& one : TablesOfPublication(*catalog, *publication)) {
    rows.push_back({Number(one.as->oid()), ShownColumnList(one.member),
                    ShownRowFilter(one.as, one.member, x)});
  }
  return SessionRecords(kPublishedTableOutputs, std::move(rows));
}

SqlResult<Datum> IsRelationPublishable(Arguments a, Execution& x) {
  const auto oid = static_cast<Oid>(a[0].integer());
  if (const TablePtr table = x.session.catalog->Find(oid)) return Datum(IsPublishable(*table));
  const bool exists = oid < kFirstUserOid || x.session.catalog->FindIndex(oid).index != nullptr;
  return exists ? Datum(false) : Datum();
}

}  // namespace

std::span<const SystemRowSource> PublicationRowSources() {
  static constexpr SystemRowSource kAll[] = {
      {.table = "pg_publication", .fill = FillPublications},
      {.table = "pg_publication_namespace", .fill = FillPublishedSchemas},
      {.table = "pg_publication_rel", .fill = FillPublishedRelations},
      {.table = "pg_publication_tables", .fill = FillPublicationTables}};
  return kAll;
}

std::span<const SessionFunction> PublicationFunctions() {
  using namespace type_oid;
  static const std::vector<SessionFunction> functions = {
      {.name = "pg_get_publication_tables",
       .since = 12,
       .arguments = {kText},
       .result = kRecord,
       .set = true,
       .outputs = {std::begin(kPublishedTableOutputs), std::end(kPublishedTableOutputs)},
       .call = GetPublicationTables},
      {.name = "pg_relation_is_publishable",
       .since = 10,
       .arguments = {kRegclass},
       .result = kBool,
       .call = IsRelationPublishable}};
  return functions;
}

}  // namespace coterie::sql
