#pragma once

#include <span>

#include "sql/catalog/session_function.h"

namespace coterie::sql {

/// bt_index_check and bt_index_parent_check, which compare an index with its table in one snapshot.
/// Errors: XX001, a row lacks an entry; XX002, an entry is wrong or has no row; 42809, 42P01,
/// 0A000.
std::span<const SessionFunction> AmcheckFunctions();

}  // namespace coterie::sql
