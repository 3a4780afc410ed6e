#pragma once

#include <memory>
#include <optional>
#include <string>

#include "model/kv/layout.h"
#include "storage/engine.h"

namespace coterie::kv {

struct StoreState;

/// Engine::Iterate over key records, which also shows resident and unversioned records as versions.
/// With a `revision`, it may omit what a reader of that revision does not need. After the table has
/// changed, it must seek before it is used again. `upper` and the target of SeekForPrev lie between
/// two keys.
std::unique_ptr<storage::Iterator> IterateVersions(StoreState& state, std::string lower,
                                                   std::string upper,
                                                   std::optional<Revision> revision = std::nullopt);

}  // namespace coterie::kv
