#pragma once

#include "base/assert.h"

// SQL is recursive: the planner evaluates constants, and the executor calls PL/pgSQL. A layer that
// needs such a service from a higher one declares a table of functions in its own hooks.h.
// serve/hooks.cc installs all tables before main, and they never change. Their members are
// references, so an incomplete table does not compile.

namespace coterie::sql {

template <class Table>
inline constinit const Table* installed_hooks = nullptr;

/// Requires: the program links coterie_sql_serve, and main has begun.
template <class Table>
const Table& Hooks() {
  COT_ASSERT(installed_hooks<Table> != nullptr);
  return *installed_hooks<Table>;
}

}  // namespace coterie::sql
