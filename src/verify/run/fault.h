#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace coterie::verify {

/// A fault that was injected. Nodes are given by name.
struct Fault {
  std::string name{};        ///< "isolate n1"
  std::int64_t from_ns = 0;  ///< before it began
  std::int64_t to_ns = 0;    ///< after it was healed
  /// Killed, paused or without power.
  std::vector<std::string> stopped{};
  /// Running, but with a full disk or a wrong clock, or joining or leaving: they need not serve.
  std::vector<std::string> impaired{};
  /// The links that were cut, both ways.
  std::vector<std::pair<std::string, std::string>> cut{};
  std::string kind{};         ///< its name in --faults
  std::int64_t delay_ns = 0;  ///< of each message between nodes
};

}  // namespace coterie::verify
