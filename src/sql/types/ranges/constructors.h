#pragma once

#include <string_view>

#include "sql/types/function.h"

namespace coterie::sql {

/// What a constructor of a user's range or multirange type calls, by its name in pg_proc.prosrc.
/// Null: there is none.
const Function* FindRangeConstructor(std::string_view body);

}  // namespace coterie::sql
