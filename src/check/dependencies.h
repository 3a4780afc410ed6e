#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "check/trace.h"

namespace coterie::check {

/// Why one transaction precedes another [Adya §4].
enum class Dependency : std::uint8_t {
  kWrite,  ///< "ww": the second overwrote the first one's write
  kRead,   ///< "wr": the second read the first one's write
  kMiss,   ///< "rw": the first read a version that the second overwrote
  kTime,   ///< "rt": the first ended before the second began
};
std::string_view NameOf(Dependency dependency);

/// Isolation levels, from the weakest, with the cycles that each one forbids.
enum class Level : std::uint8_t {
  kReadCommitted,  ///< G0 and G1c
  kSnapshot,       ///< also those without two adjacent rw edges [Cerone and Gotsman, Theorem 4.1]
  kSerializable,   ///< all
};

/// An action of a call, by their indexes.
struct ActionRef {
  std::uint32_t call = 0;
  std::uint32_t action = 0;
};

/// The dependency graph of a trace's transactions. Finding its cycles takes linear time.
class Dependencies {
 public:
  struct Step {
    ActionRef from{};
    ActionRef to{};
    Dependency why{};
  };
  struct Cycle {
    /// "G0", "G1c", "G-single", "G-nonadjacent" or "G2", with "-realtime" if it has an rt edge.
    std::string kind{};
    Level forbidden_from{};
    std::vector<Step> steps{};
  };

  explicit Dependencies(std::size_t transactions);

  void Add(ActionRef before, ActionRef after, Dependency why);
  /// A node through which each of its predecessors precedes each of its successors, with m + n
  /// edges instead of m * n. No transaction may be both. Cycles do not show it.
  ActionRef AddJunction();

  /// A few short cycles, the most serious kinds first. If a level forbids a cycle of the graph, it
  /// forbids one of these. nullopt: the time is up.
  std::optional<std::vector<Cycle>> FindCycles(const Expired& expired) const;

 private:
  class Search;
  struct Edge {
    ActionRef to{};
    std::uint32_t from_action = 0;
    std::uint32_t next = 0;  // of the same node
    Dependency why{};
  };

  const std::size_t transactions_;
  std::vector<std::uint32_t> first_edge_;
  std::deque<Edge> edges_;
  bool has_time_ = false;
};

}  // namespace coterie::check
