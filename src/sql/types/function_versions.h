#pragma once

#include "sql/types/datum.h"

// Nodes of format version 10 lack everything that version10.inc does not list. Before the upgrade,
// no stored definition may call such a function, and no statement may have a value of such a type.
// An operator or a cast is as new as its function and its types.

namespace coterie::sql {

/// Of a function or an aggregate of the tables, or of an extension.
bool IsFunctionOfVersion11(Oid function);
/// False for the types of the catalog, which have features of their own.
bool IsTypeOfVersion11(Oid type);

}  // namespace coterie::sql
