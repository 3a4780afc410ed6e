// Comments, as pg_description and obj_description show them.
#include <string_view>

#include "sql/system/system_rows.h"

namespace coterie::sql {

namespace {

/// Calls `visit(system table, oid, column or 0, comment)` for each object. "": it has no comment.
template <class Visit>
void ForEachComment(const Catalog& catalog, Visit visit) {
  for (const auto& [oid, schema] : catalog.schemas()) {
    // pg_dump removes the initial comment of public from the target unless it finds it here.
    const bool initial = oid == kPublic && schema.comment().empty();
    visit(kPgNamespace, oid, 0,
          initial ? "standard public schema" : std::string_view(schema.comment()));
  }
  for (const auto& [oid, extension] : catalog.extensions())
    visit(kPgExtension, oid, 0, extension.comment());
  for (const auto& [oid, type] : catalog.enums()) visit(kPgType, oid, 0, type->comment());
  for (const auto& [oid, function] : catalog.functions())
    visit(kPgProc, oid, 0, function->comment());
  for (const auto& [oid, table] : catalog.tables()) {
    const catalog::Relation& stored = table->stored;
    visit(kPgClass, oid, 0, stored.comment());
    for (int i = 0; i < stored.columns_size(); ++i)
      visit(kPgClass, oid, i + 1, stored.columns(i).comment());
    for (const catalog::Index& index : stored.indexes()) {
      visit(kPgClass, index.oid(), 0, index.comment());
      if (index.constraint())
        visit(kPgConstraint, index.constraint_oid(), 0, index.constraint_comment());
    }
    for (const catalog::Check& check : stored.checks())
      visit(kPgConstraint, check.oid(), 0, check.comment());
    for (const catalog::ForeignKey& key : stored.foreign_keys())
      visit(kPgConstraint, key.oid(), 0, key.comment());
  }
}

}  // namespace

void FillDescription(const Catalog& catalog, Execution&, Rows& rows) {
  ForEachComment(catalog, [&rows](Oid table, Oid oid, int column, std::string_view comment) {
    if (comment.empty()) return;
    rows.Add({{"objoid", Number(oid)},
              {"classoid", Number(table)},
              {"objsubid", Number(column)},
              {"description", Text(comment)}});
  });
}

// No two objects of a database have the same number, whatever their kinds.
Datum DescriptionOf(const Catalog& catalog, Oid object) {
  std::string_view found;
  if (const TablePtr relation = catalog.Find(object)) {
    found = relation->stored.comment();
  } else {
    ForEachComment(catalog, [&](Oid, Oid oid, int, std::string_view comment) {
      if (oid == object) found = comment;
    });
  }
  return found.empty() ? Datum() : Text(found);
}

}  // namespace coterie::sql
