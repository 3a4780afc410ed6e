#pragma once

#include <functional>

#include "storage/engine.h"

namespace coterie::storage {

/// Like MemoryEngineFactory, but once `allowed` has returned true, most flushes write only the
/// changes since the whole state was last written. Programs before format version 11 refuse such a
/// directory. `allowed` is called during flushes. Both factories open the directories of either.
EngineFactory IncrementalEngineFactory(std::function<bool()> allowed);

}  // namespace coterie::storage
