#include "sql/catalog/object_names.h"

namespace coterie::sql {

namespace {

ObjectPtr ObjectInPath(const CatalogNames& names, ObjectKind kind, std::string_view name) {
  for (const Oid schema : names.path()) {
    if (ObjectPtr found = names.objects().FindObject(kind, schema, name)) return found;
  }
  return nullptr;
}

}  // namespace

ObjectPtr LookUpObject(const CatalogNames& names, ObjectKind kind,
                       const std::vector<std::string>& name) {
  const Catalog& catalog = names.objects();
  if (catalog.objects().empty()) return nullptr;
  if (names.bound() != nullptr) return catalog.FindObject(names.BoundTo(BindingKindOf(kind), name));
  ObjectPtr found =
      name.size() > 1
          ? catalog.FindObject(kind, catalog.SchemaOf(name[name.size() - 2]), name.back())
          : ObjectInPath(names, kind, name.back());
  if (found != nullptr) names.Record(BindingKindOf(kind), name, found->oid());
  return found;
}

bool IsObjectVisible(const CatalogNames& names, const catalog::Object& object) {
  const ObjectPtr first = ObjectInPath(names, KindOf(object), object.name());
  // Operator classes of one schema may share a name.
  return first != nullptr && first->schema() == object.schema();
}

std::string ShownObjectName(const CatalogNames& names, const catalog::Object& object) {
  if (IsObjectVisible(names, object)) return Quoted(object.name());
  return Quoted(names.objects().SchemaName(object.schema())) + "." + Quoted(object.name());
}

std::string BindingKindOf(ObjectKind kind) {
  return {'o', static_cast<char>('0' + static_cast<int>(kind))};
}

}  // namespace coterie::sql
