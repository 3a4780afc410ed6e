#pragma once

#include <vector>
#include "sql/hooks.h"
#include "sql/system/system_rows.h"

namespace coterie::sql {

struct SystemHooks {
  /// Returns the sources of a system table's rows, which may be in any layer.
  std::vector<const SystemRowSource*> (&row_sources_of)(const Table& table);
};

}  // namespace coterie::sql
