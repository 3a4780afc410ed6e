#pragma once

#include <string_view>

#include "storage/engine.h"

namespace coterie::storage {

/// Frees the cached blocks that overlap [lower, upper), for records that stay stored but will
/// seldom be read again. Requires: `cached` is a result of WithPackedCache.
void EvictPacked(Engine& cached, std::string_view lower, std::string_view upper);

}  // namespace coterie::storage
