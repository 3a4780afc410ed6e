#pragma once

#include <memory>
#include <string>

#include "storage/engine.h"

namespace coterie::kv {

struct StoreState;

/// Engine::Iterate over key records, which also shows the dirty records as versions. After those
/// have changed, it must seek before it is used again.
std::unique_ptr<storage::Iterator> IterateVersions(const StoreState& state, std::string lower,
                                                   std::string upper);

}  // namespace coterie::kv
