#pragma once

#include <cstdint>

#include "storage/engine.h"

namespace coterie::storage {

/// For simulation: the engines of `factory`, with cache misses (nonblocking_read.h) and write
/// stalls (write_stall.h). They are drawn from `seed`, and take nothing from the World's random
/// stream.
EngineFactory WithMissesAndStalls(EngineFactory factory, std::uint64_t seed);

}  // namespace coterie::storage
