#pragma once

#include <memory>
#include <string>

#include "storage/engine.h"
#include "storage/segments/pending.h"
#include "storage/segments/reader.h"

namespace coterie::storage::segments {

/// Lays `overlay` over `stored`, which iterates [lower, upper) of the inner engine. It yields
/// heads, as Engine::IterateHeads does. `reader` outlives it.
std::unique_ptr<Iterator> OverlaidHeads(std::unique_ptr<Iterator> stored, Overlay overlay,
                                        std::string lower, std::string upper, Reader& reader);

/// Loads the whole value at each position of `heads`.
std::unique_ptr<Iterator> WholeValues(std::unique_ptr<Iterator> heads);

}  // namespace coterie::storage::segments
