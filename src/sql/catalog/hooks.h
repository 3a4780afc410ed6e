#pragma once

#include <vector>
#include "sql/catalog/session_function.h"
#include "sql/hooks.h"

namespace coterie::sql {

struct CatalogHooks {
  /// Returns the built-in session functions of all layers.
  std::vector<const SessionFunction*> (&list_session_functions)();
};

}  // namespace coterie::sql
