#include "node/host/reactor_count.h"

#include <algorithm>

#include "node/host/config.h"
#include "node/host/descriptors.h"

namespace coterie::node {

// Engines for cells, registers, streams and other groups, and a log, which takes no more than an
// engine.
std::size_t EnginesOfReactors(std::size_t reactors) {
  return 5 * (std::max<std::size_t>(reactors, 1) - 1);
}

EngineThreads EngineThreadsFor(std::size_t reactors, std::size_t processors) {
  // An engine runs one compaction at a time, and a reactor has four engines.
  const auto compactions = static_cast<int>(std::clamp(processors / 4, reactors, 4 * reactors));
  return {.compactions = compactions, .flushes = (compactions + 1) / 2};
}

std::uint32_t AutomaticReactors(std::size_t processors, std::size_t memory,
                                std::size_t descriptors) {
  const auto clients_with = [descriptors](std::size_t reactors) {
    const std::size_t engines = kNodeEngines + EnginesOfReactors(reactors);
    return RoomForClients(SharesOf(descriptors), engines, /*peers=*/0).value_or(0);
  };
  std::size_t reactors =
      std::clamp<std::size_t>(std::min(processors, memory / kMemoryPerReactor), 1, kReactorsMax);
  while (reactors > 1 && clients_with(reactors) <= clients_with(1) / 2) --reactors;
  return static_cast<std::uint32_t>(reactors);
}

}  // namespace coterie::node
