#include "node/host/memory.h"

#include <gtest/gtest.h>

namespace coterie::node {
namespace {

// Whatever a node is given, the parts are within it, and something is left for the program.
TEST(Memory, SharesAreWithinTheWhole) {
  for (std::size_t memory = kMemoryMin; memory < std::size_t{64} << 30; memory += memory / 7) {
    const MemoryShares shares = SharesOfMemory(memory);
    const std::size_t all =
        shares.cache_pool + shares.mutations + shares.written_spans + shares.dead_spans;
    EXPECT_LE(all, memory - (64u << 20)) << memory;
    // The control keyspace's, the cells', the registers' and the raft groups' engines have two each
    // while they are flushed.
    const std::size_t pinned = (shares.memtable * 4 * 2) + shares.raft_log + shares.records_dirty +
                               shares.cells_dirty + shares.registers_dirty;
    EXPECT_LT(pinned, shares.cache_pool) << memory;
  }
}

TEST(Memory, ANodeTakesAQuarterUnlessItIsTold) {
  EXPECT_EQ(DefaultMemory(std::size_t{8} << 30), std::size_t{2} << 30);
  EXPECT_EQ(DefaultMemory(512u << 20), 256u << 20);
  EXPECT_EQ(DefaultMemory(std::size_t{1} << 40), std::size_t{4} << 30);
  EXPECT_EQ(DefaultMemory((std::size_t{8} << 30) + 12345) % (1u << 20), 0u);
}

}  // namespace
}  // namespace coterie::node
