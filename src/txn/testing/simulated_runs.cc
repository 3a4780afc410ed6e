// Replicas of SimulatedRanges convert committed runs at different times, and must still agree.
#include <fmt/format.h>

#include "base/assert.h"
#include "txn/testing/simulated_ranges.h"

namespace coterie::txn::testing {

SimulatedRanges& SimulatedRanges::WithBlocks() {
  uses_blocks_ = true;
  options_.sizes.block_keys = 1;
  options_.sizes.block_prefix_bytes = 0;
  return *this;
}

void SimulatedRanges::ConvertAtRandom(ranges::Store& store, storage::Engine& engine) {
  if (!streams_ && !deletes_) return;
  if (random_.Chance(0.05)) COT_ASSERT(store.ConvertSome(1 + random_.Below(2)).has_value());
  if (uses_blocks_ && random_.Chance(0.2))
    COT_ASSERT(store.ConvertByFile(1, random_.Below(100)).has_value());
  // A restart also forgets the locks that were handed over, which a calm run relies on.
  if (!calm_ && random_.Chance(0.01)) COT_ASSERT(store.Load(engine).has_value());
}

std::string SimulatedRanges::CheckReplay() {
  for (const auto& shard : shards_) {
    kv::testing::MapEngine engine;
    engine.mutable_content() = shard->first;
    ranges::Store replica(8, shard->first_begin, shard->first_end);
    replica.SetNeighbours(
        {.new_engine = [](const txn::Split&) { return nullptr; }, .complete = {}, .moved = {}});
    COT_ASSERT(replica.Load(engine).has_value());
    for (std::size_t n = 0; n < shard->replies.size(); ++n) {
      ConvertAtRandom(replica, engine);
      if (ApplyTo(replica, shard->applied[n]).SerializeAsString() != shard->replies[n])
        return fmt::format("replicas differ in their replies to command {} of a shard", n);
    }
  }
  return "";
}

}  // namespace coterie::txn::testing
