#pragma once

#include <cstdint>
#include <string_view>

namespace coterie::redis {

/// "1", "(1", "-inf".
struct ScoreLimit {
  double score = 0;
  bool exclusive = false;
};

/// "[a", "(a", "-", "+".
struct BytesLimit {
  enum class Kind : std::uint8_t { kLowest, kHighest, kValue };
  Kind kind = Kind::kValue;
  bool exclusive = false;
  std::string_view bytes;
};

/// A part of a sorted set: of the members within its limits, in their order or the reverse, those
/// from `offset` on. Refers to the words of its command.
struct SortedRange {
  /// By rank there are no limits. Bytes tell members apart that have the same score.
  enum class By : std::uint8_t { kRank, kScore, kBytes };
  By by = By::kRank;
  ScoreLimit min_score, max_score;
  BytesLimit min_bytes, max_bytes;
  bool reversed = false;
  std::int64_t offset = 0;
  std::int64_t limit = -1;  ///< negative: all

  bool IsAboveMin(std::string_view member, double score) const;
  bool IsBelowMax(std::string_view member, double score) const;
};

}  // namespace coterie::redis
