#pragma once

#include "sql/types/datum.h"

namespace coterie::sql {

/// Whether values of the type, or its elements, have a collation.
bool IsCollatable(Oid type);

/// Whether the collations differ, and may not be mixed. Those that earlier releases accepted and
/// ignored may: "default", "C", "POSIX" and "ucs_basic".
bool AreInConflict(Oid a, Oid b);

}  // namespace coterie::sql
