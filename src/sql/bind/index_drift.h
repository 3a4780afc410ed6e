#pragma once

#include "sql/logical/write_command.h"

namespace coterie::sql {

/// Judges the bound expressions, in which inlined functions no longer show.
IndexDrift DriftOf(const TableRules::Entry& rule);

}  // namespace coterie::sql
