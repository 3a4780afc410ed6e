#include "node/host/memory.h"

#include <algorithm>

#include "base/assert.h"

namespace coterie::node {

namespace {
constexpr std::size_t kMiB = 1u << 20;
constexpr std::size_t kProgram = 64 * kMiB;
// More in a memtable spares little, and each engine has one or two of them.
constexpr std::size_t kMemtableMax = 32 * kMiB;
}  // namespace

MemoryShares SharesOfMemory(std::size_t memory, std::size_t reactors) {
  COT_ASSERT(memory >= kMemoryMin);
  const std::size_t part = (memory - kProgram) / 32;
  return {.cache_pool = 23 * part,
          .mutations = 2 * part,
          .written_spans = 2 * part,
          .dead_spans = part / 2,
          .memtable = std::min({part, kMemtableMax, std::max(2 * part / reactors, kMiB)}),
          .raft_log = 4 * part,
          .records_dirty = 8 * part,
          .cells_dirty = 2 * part,
          .registers_dirty = part / 2,
          .first_capacity = 4 * part};
}

std::size_t DefaultMemory(std::size_t total) {
  return std::clamp(total / 4 / kMiB * kMiB, 256 * kMiB, 4096 * kMiB);
}

}  // namespace coterie::node
