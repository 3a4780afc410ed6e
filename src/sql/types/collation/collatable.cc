#include "sql/types/collation/collatable.h"
#include "sql/types/collation/builtin.h"
#include "sql/types/names.h"

namespace coterie::sql {

bool IsCollatable(Oid type) {
  if (type == type_oid::kText || type == type_oid::kVarchar || type == type_oid::kUnknown)
    return true;
  if (type == type_oid::kBool || type == type_oid::kInt4 || type == type_oid::kInt8) return false;
  type = RepresentationOf(type);
  return CategoryOf(CategoryOf(type) == 'A' ? ElementOf(type) : type) == 'S';
}

bool AreInConflict(Oid a, Oid b) {
  return a != b && !(IsLegacyCollation(a) && IsLegacyCollation(b));
}

}  // namespace coterie::sql
