#pragma once

#include "sql/types/collation/builtin.h"
#include "sql/types/collation/collated.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/names.h"

namespace coterie::sql {

/// Whether values of the type can be ordered by an ICU collation. citext takes only the database's
/// default, by the sort keys of its lower case. No index or partition key holds those.
inline bool HasSortKeysIn(Oid collation, Oid type) {
  if (HasSortKeys(type)) return true;
  return collation == kDefaultCollation &&
         RepresentationOf(CategoryOf(type) == 'A' ? ElementOf(type) : type) == type_oid::kCitext;
}

}  // namespace coterie::sql
