// Comments, as pg_description and obj_description show them.
#include <string_view>

#include "sql/catalog/routines.h"
#include "sql/system/system_rows.h"

namespace coterie::sql {

namespace {

/// Calls `visit(system table, oid, column or 0, comment)` for a relation and each of its parts.
template <class Visit>
void ForEachRelationComment(const Table& table, const Visit& visit) {
  const catalog::Relation& stored = table.stored;
  if (table.kind() == 'c') {
    visit(kPgType, stored.row_type(), 0, stored.comment());
  } else {
    visit(kPgClass, table.oid(), 0, stored.comment());
  }
  for (int i = 0; i < stored.columns_size(); ++i)
    visit(kPgClass, table.oid(), i + 1, stored.columns(i).comment());
  for (const catalog::Index& index : stored.indexes()) {
    visit(kPgClass, index.oid(), 0, index.comment());
    if (index.constraint())
      visit(kPgConstraint, index.constraint_oid(), 0, index.constraint_comment());
  }
  for (const catalog::Check& check : stored.checks())
    visit(kPgConstraint, check.oid(), 0, check.comment());
  for (const catalog::ForeignKey& key : stored.foreign_keys())
    visit(kPgConstraint, key.oid(), 0, key.comment());
  for (const catalog::Trigger& trigger : stored.triggers()) {
    visit(kPgTrigger, trigger.oid(), 0, trigger.comment());
    if (trigger.constraint_oid() != 0)
      visit(kPgConstraint, trigger.constraint_oid(), 0, trigger.constraint_comment());
  }
  for (const catalog::Policy& policy : stored.policies())
    visit(kPgPolicy, policy.oid(), 0, policy.comment());
}

/// The same for an entry of any kind. "": the object has no comment.
template <class Visit>
void ForEachComment(const Catalog& catalog, Oid oid, const Visit& visit) {
  if (const TablePtr table = catalog.Find(oid)) {
    ForEachRelationComment(*table, visit);
  } else if (const catalog::Schema* const schema = catalog.schemas().Get(oid)) {
    // pg_dump removes the initial comment of public from the target unless it finds it here.
    const bool initial = oid == kPublic && schema->comment().empty();
    visit(kPgNamespace, oid, 0,
          initial ? "standard public schema" : std::string_view(schema->comment()));
  } else if (const catalog::Extension* const extension = catalog.extensions().Get(oid)) {
    visit(kPgExtension, oid, 0, extension->comment());
  } else if (const EnumPtr type = catalog.FindEnum(oid)) {
    visit(kPgType, oid, 0, type->comment());
  } else if (const FunctionPtr function = catalog.FindFunction(oid)) {
    visit(SystemTableOf(*function), oid, 0, function->comment());
  } else if (const ObjectPtr object = catalog.FindObject(oid)) {
    visit(SystemTableOf(KindOf(*object)), oid, 0, object->comment());
  } else if (const DomainPtr domain = catalog.FindDomain(oid)) {
    visit(kPgType, oid, 0, domain->comment());
    for (const catalog::Check& check : domain->checks())
      visit(kPgConstraint, check.oid(), 0, check.comment());
  }
}

}  // namespace

void FillDescription(const Catalog& catalog, Execution&, Rows& rows) {
  const auto add = [&rows](Oid table, Oid oid, int column, std::string_view comment) {
    if (comment.empty()) return;
    rows.Add({{"objoid", Number(oid)},
              {"classoid", Number(table)},
              {"objsubid", Number(column)},
              {"description", Text(comment)}});
  };
  const auto add_all = [&](const auto& entries) {
    for (const auto& entry : entries) ForEachComment(catalog, entry.first, add);
  };
  add_all(catalog.schemas());
  add_all(catalog.extensions());
  add_all(catalog.enums());
  add_all(catalog.domains());
  add_all(catalog.objects());
  add_all(catalog.functions());
  for (const TablePtr& table : rows.Relations(catalog)) ForEachRelationComment(*table, add);
}

// No two objects of a database have the same number, whatever their kinds.
Datum DescriptionOf(const Catalog& catalog, Oid object) {
  std::string_view found;
  const Oid entry = catalog.EntryOfPart(object);
  ForEachComment(catalog, entry != 0 ? entry : object,
                 [&](Oid, Oid oid, int column, std::string_view comment) {
                   if (oid == object && column == 0) found = comment;
                 });
  return found.empty() ? Datum() : Text(found);
}

}  // namespace coterie::sql
