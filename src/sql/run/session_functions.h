#pragma once

#include <span>
#include <string_view>

#include "sql/plan/expression.h"

namespace coterie::sql {

/// Functions that look at the session, the catalog or the keyspace, and so are not in types/.
std::span<const SessionFunction> SessionFunctions();
std::span<const SessionFunction> CatalogFunctions();
std::span<const SessionFunction> SequenceFunctions();
/// Of what sessions say to each other, whichever nodes they are at.
std::span<const SessionFunction> SharedFunctions();

}  // namespace coterie::sql
