#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "keyspace/promise.h"
#include "keyspace/read_consistency.h"

namespace coterie::sim {

// What every kind of keyspace keeps of every read level, whatever befalls its machines: the table
// that guarantees_test.cc holds whole clusters to, and that docs/reference/guarantees.md shows.

/// What befalls four machines, each with a replica of every keyspace.
enum class Trouble : std::uint8_t {
  kHealthy,
  kMinorityCut,   ///< one machine is cut off, then another
  kMajorityCut,   ///< every machine is cut off from every other
  kOneWayCut,     ///< nobody hears one machine, which hears all; then another
  kLeaderKilled,  ///< each machine loses its power and starts again, so whoever leads does
  kSiteCut,       ///< one machine is elsewhere, 20 ms away, and the line there is cut
  kClockSkew,     ///< one machine's clock is an hour ahead and a twentieth too fast
  kSlowDisk,      ///< one machine's disk takes up to 300 ms for one operation in five
};
inline constexpr Trouble kTroubles[] = {
    Trouble::kHealthy,      Trouble::kMinorityCut, Trouble::kMajorityCut, Trouble::kOneWayCut,
    Trouble::kLeaderKilled, Trouble::kSiteCut,     Trouble::kClockSkew,   Trouble::kSlowDisk};
/// "minority cut".
std::string_view ToText(Trouble trouble);
/// The test that holds clusters to its column: "Guarantees.MinorityCut".
std::string_view TestOf(Trouble trouble);

/// One way to keep a keyspace.
struct Way {
  std::string_view title;
  keyspace::Promise promise;
};
std::span<const Way> Ways();

/// Where reads are answered while the trouble lasts. What is answered anywhere is as the level
/// says.
enum class Answered : std::uint8_t {
  kEverywhere,    ///< on every machine that runs
  kWithMajority,  ///< on those that reach a majority
  kNowhere,       ///< until it is over
};
std::string_view ToText(Answered answered);
/// Requires: the promise keeps the level.
Answered AnsweredIn(const keyspace::Promise& promise, keyspace::ReadLevel level, Trouble trouble);

}  // namespace coterie::sim
