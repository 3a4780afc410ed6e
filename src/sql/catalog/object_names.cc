#include "sql/catalog/object_names.h"

#include "sql/catalog/resolver.h"

namespace coterie::sql {

bool IsObjectVisible(const CatalogNames& names, const catalog::Object& object) {
  const ObjectPtr first =
      names.objects().FindObject(LookUpObjectOid(names, KindOf(object), {object.name()}, 0));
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
