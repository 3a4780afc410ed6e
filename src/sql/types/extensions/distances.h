#pragma once

#include "sql/types/extensions/extension.h"

namespace coterie::sql {

/// btree_gist's definition with its operator <-> for numbers, money, dates and times.
ExtensionDefinition WithDistanceOperators(ExtensionDefinition btree_gist);

}  // namespace coterie::sql
