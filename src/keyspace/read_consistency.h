#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "keyspace/promise.h"

namespace coterie::keyspace {

/// What reads may ask for, the strongest first. Whoever keeps one keeps those below it as well, but
/// that kBounded is about how old a state is, and says nothing of what a client has seen.
enum class ReadLevel : std::uint8_t {
  kLinearizable = 1,  ///< the newest acknowledged write, wherever it was made
  kSequential = 2,    ///< one order of all changes for everybody, seen up to somewhere
  kCausal = 3,        ///< nothing without what whoever wrote it had seen
  kSession = 4,       ///< what the client wrote, and never less than it was shown before
  kBounded = 5,       ///< everything that was acknowledged until so long ago, or but the last ones
  kEventual = 6,      ///< whatever the replica has that answers
};
std::string_view ToText(ReadLevel level);

/// What one reader asks for.
struct ReadConsistency {
  ReadLevel level = ReadLevel::kLinearizable;
  std::uint32_t age_ms = 0;    ///< of kBounded
  std::uint32_t versions = 0;  ///< of kBounded, instead of age_ms: so many may be newer
  friend bool operator==(const ReadConsistency&, const ReadConsistency&) = default;
};
inline constexpr std::uint32_t kReadAgeMaxMs = 86'400'000;

/// "session", "bounded(500)", "bounded(100versions)".
std::string ToText(const ReadConsistency& read);
/// The inverse, in any case. Error kInvalidArgument, naming the words there are.
Result<ReadConsistency> ParseReadConsistency(std::string_view text);

/// How a promise keeps a level.
struct ReadOffer {
  ReadLevel level{};
  bool kept = false;
  std::string how;  ///< what it costs between nodes, or why it is not kept
};
/// Of every level. Requires: `promise` is what Complete answers.
std::vector<ReadOffer> ReadOffersOf(const Promise& promise);
/// Whether the promise keeps the level. Error ErrorCode::kReadLevel (not applied), with the reason
/// and the nearest level that it keeps.
Status CheckRead(const Promise& promise, ReadLevel level);

}  // namespace coterie::keyspace
