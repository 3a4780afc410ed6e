#pragma once

#include <cstddef>
#include <cstdint>

namespace coterie::node {

/// Each reactor has memtables and buffers of its own.
inline constexpr std::size_t kMemoryPerReactor = std::size_t{256} << 20;

/// What `reactors = "auto"` means: one for each processor, but no more than the memory budget
/// allows, and no more than leave clients half of the descriptors that they would have with one.
std::uint32_t AutomaticReactors(std::size_t processors, std::size_t memory,
                                std::size_t descriptors);

/// The threads that the storage engines of a node share.
struct EngineThreads {
  int compactions = 1;
  int flushes = 1;
};
/// A compaction thread for each reactor, or for every four processors if that is more, and half as
/// many for flushes.
EngineThreads EngineThreadsFor(std::size_t reactors, std::size_t processors);

/// The descriptors of `reactors` beyond those of the first, as a number of engines.
std::size_t EnginesOfReactors(std::size_t reactors);

}  // namespace coterie::node
