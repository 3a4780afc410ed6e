#include "sql/catalog/built_in_types.h"

#include <string>

namespace coterie::sql {

const Type* FindUnqualifiedBuiltInType(std::string_view name, const CatalogNames& names) {
  const Type* const type = FindType(name);
  if (type == nullptr || type->since <= kSinceBase) return type;
  const Oid own = names.PeekType({std::string(name)});
  return IsEnum(DefiningType(own)) ? nullptr : type;
}

}  // namespace coterie::sql
