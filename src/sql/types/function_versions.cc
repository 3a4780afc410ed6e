#include "sql/types/function_versions.h"

#include <algorithm>

#include "sql/types/user_types.h"

namespace coterie::sql {
namespace {

#include "sql/types/version10.inc"

}  // namespace

bool IsFunctionOfVersion11(Oid function) {
  return !std::ranges::binary_search(kFunctionsOfVersion10, function);
}

bool IsTypeOfVersion11(Oid type) {
  return type != 0 && !IsOfCatalog(type) && !std::ranges::binary_search(kTypesOfVersion10, type);
}

}  // namespace coterie::sql
