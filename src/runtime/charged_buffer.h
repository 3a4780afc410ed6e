#pragma once

#include "base/buffer.h"
#include "runtime/memory_pool.h"

namespace coterie::runtime {

class World;

/// Returns the same bytes, whose pinned memory counts once in the node's budget for as long as the
/// result, or any copy or slice of it, lives on any thread. Like every MemoryCharge it cannot fail,
/// so the holders need a bound of their own. Earlier copies of `bytes` do not keep the charge.
Buffer ChargeBuffer(World& world, MemoryConsumer consumer, Buffer bytes);

}  // namespace coterie::runtime
