#pragma once

// A cache of packed blocks in front of an Engine (packed/README.md).

#include <cstddef>
#include <memory>
#include <string>

#include "base/metrics.h"
#include "storage/engine.h"

namespace coterie::storage {

class PackedMemory;

/// The memory that the caches of one reactor share. It never exceeds `bytes_max`, whatever the
/// cache pool offers. Null if that is 0. `metrics` outlives all reads and writes.
std::shared_ptr<PackedMemory> NewPackedMemory(Metrics& metrics, std::size_t bytes_max);

/// `stored`, with a cache of its records in [lower, upper). Only IteratePacked, FirstVersion and
/// PeekFirstVersion read the cache. `stored` outlives all calls. Requires: `upper` is not empty,
/// and from now on those records change only through the result.
std::unique_ptr<Engine> WithPackedCache(Engine& stored, std::shared_ptr<PackedMemory> memory,
                                        std::string lower, std::string upper);

}  // namespace coterie::storage
