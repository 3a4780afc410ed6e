#pragma once

#include <memory>
#include <string>

#include "sql/catalog/names.h"
#include "sql/types/function.h"

namespace coterie::sql {

/// What functions look at beside their arguments, and the texts that it points to.
struct Context {
  CallContext call{};
  std::string time_zone{};
  std::string date_style{};
  std::string interval_style{};
  std::shared_ptr<const CatalogNames> names{};
  std::uint64_t settings_revision = 0;  ///< of the session's settings, when they were read
};

}  // namespace coterie::sql
