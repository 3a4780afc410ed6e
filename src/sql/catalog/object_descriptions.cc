#include "sql/catalog/object_descriptions.h"

#include <fmt/format.h>

#include <string_view>

#include "sql/catalog/object_names.h"
#include "sql/catalog/routines.h"

namespace coterie::sql {

namespace {

std::string_view RelationKindName(const Table& table) {
  switch (table.kind()) {
    case 'v':
      return "view";
    case 'S':
      return "sequence";
    case 'm':
      return "materialized view";
    case 'c':
      return "type";
    default:
      return "table";
  }
}

}  // namespace

bool HasObject(const Catalog& catalog, Oid object) {
  return catalog.tables().contains(object) || catalog.functions().contains(object) ||
         catalog.enums().contains(object) || catalog.domains().contains(object) ||
         catalog.objects().contains(object) || catalog.FindRowType(object) != nullptr ||
         catalog.FindIndex(object).index != nullptr;
}

std::string DescribeObject(Oid object, const Catalog& catalog, const CatalogNames& names) {
  TablePtr table = catalog.Find(object);
  if (table == nullptr) table = catalog.FindRowType(object);
  if (table != nullptr) {
    return fmt::format("{} {}", RelationKindName(*table),
                       names.NameOf(type_oid::kRegclass, table->oid()));
  }
  if (catalog.FindIndex(object).index != nullptr)
    return "index " + names.NameOf(type_oid::kRegclass, object);
  if (const FunctionPtr function = catalog.FindFunction(object))
    return DescribeRoutine(*function, names);
  if (const ObjectPtr member = catalog.FindObject(object);
      member != nullptr && member->has_publication_member()) {
    const Oid published = member->publication_member().table();
    return fmt::format("publication of {} in {}",
                       published != 0
                           ? DescribeObject(published, catalog, names)
                           : fmt::format("schema {}", catalog.SchemaName(member->schema())),
                       DescribeObject(member->part_of(), catalog, names));
  }
  if (const ObjectPtr other = catalog.FindObject(object))
    return fmt::format("{} {}", WordOfObjectKind(KindOf(*other)), ShownObjectName(names, *other));
  if (const catalog::Extension* const extension = catalog.extensions().Get(object))
    return "extension " + extension->name();
  return HasObject(catalog, object) ? "type " + names.TypeName(object) : "";
}

std::string DescribePart(Oid entry, PartKind kind, int at, const Catalog& catalog,
                         const CatalogNames& names) {
  std::string whole = DescribeObject(entry, catalog, names);
  if (kind == PartKind::kWhole) return whole;
  if (const DomainPtr domain = catalog.FindDomain(entry))
    return "constraint " + domain->checks(at).name();
  const TablePtr table = catalog.Find(entry);
  const catalog::Relation& stored = table->stored;
  if (table->kind() == 'c') whole = "composite " + whole;
  switch (kind) {
    case PartKind::kColumn:
      return fmt::format("column {} of {}", stored.columns(at).name(), whole);
    case PartKind::kDefault:
      return fmt::format("default value for column {} of {}", stored.columns(at).name(), whole);
    case PartKind::kCheck:
      return fmt::format("constraint {} on {}", stored.checks(at).name(), whole);
    case PartKind::kIndex:
      return DescribeObject(stored.indexes(at).oid(), catalog, names);
    case PartKind::kForeignKey:
      return fmt::format("constraint {} on {}", stored.foreign_keys(at).name(), whole);
    case PartKind::kTrigger:
      return fmt::format("trigger {} on {}", stored.triggers(at).name(), whole);
    case PartKind::kPolicy:
      return fmt::format("policy {} on {}", stored.policies(at).name(), whole);
    case PartKind::kWhole:
      break;
  }
  return whole;
}

}  // namespace coterie::sql
