#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "check/trace.h"

// What the checkers of registers, sets and counters share. Each of their calls has one action.
namespace coterie::check {

/// Which updates a read must reflect. At every level, all endpoints must agree in the end.
struct Visibility {
  enum class Level : std::uint8_t {
    kLinearizable,  ///< those that were acknowledged or read before it began
    kRegular,       ///< those that were acknowledged before it began
    kSession,       ///< those that its session has made or read
    kBounded,       ///< those acknowledged `age_ns` earlier, or all but `versions` of them
    kEventual,      ///< none, except that the final reads reflect all acknowledged ones
    kLossy,         ///< none: a fault may lose acknowledged updates
  };
  Level level = Level::kLinearizable;
  std::int64_t age_ns = 0;
  std::size_t versions = 0;
};

/// Whether the call has one action, which is a "read" or has a positive value, and possible times.
bool IsSingleAction(const Call& call);

/// The last final read of each key at each endpoint.
class FinalReads {
 public:
  /// Requires: IsSingleAction of every call. `trace` outlives it.
  explicit FinalReads(const Trace& trace);

  /// Returns one successful read for each endpoint of the trace. If an endpoint has none, it
  /// returns nothing and makes the findings undecided.
  std::vector<std::size_t> Of(std::string_view key, Findings& findings) const;

 private:
  const Trace& trace_;
  std::set<std::string_view> endpoints_;
  std::map<std::string_view, std::map<std::string_view, std::size_t>> reads_;
};

/// Makes the findings undecided unless reads returned at least half of the acknowledged updates.
/// Where updates may be lost, nothing else tells a working server from one that stores nothing.
void RequireObservedUpdates(std::size_t observed, std::size_t acknowledged, Findings& findings);

}  // namespace coterie::check
