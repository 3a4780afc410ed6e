#pragma once

#include <string>

#include "sql/error.h"
#include "sql/types/datum.h"

namespace coterie::sql {

class Definer;

SqlStatus RenameColumnInRowFilters(Definer& definer, Oid table, const std::string& from,
                                   const std::string& to);

}  // namespace coterie::sql
