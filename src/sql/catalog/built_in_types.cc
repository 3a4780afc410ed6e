#include "sql/catalog/built_in_types.h"

#include <string>

#include "sql/types/function_versions.h"

namespace coterie::sql {

const Type* FindUnqualifiedBuiltInType(std::string_view name, const CatalogNames& names) {
  const Type* const type = FindType(name);
  if (type == nullptr || !IsTypeOfVersion11(type->oid)) return type;
  const Oid own = names.PeekType({std::string(name)});
  return IsEnum(DefiningType(own)) ? nullptr : type;
}

}  // namespace coterie::sql
