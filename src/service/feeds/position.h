#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/kind/feeds.h"

namespace coterie::node {

/// Where somebody who follows a keyspace's changes has come to. As one number it grows from change
/// to change, and is the offset that Kafka's clients know; as text it is behind every change that
/// is told.
struct Position {
  std::uint64_t shard = 0;  ///< the keyspace's first, which no other keyspace ever has
  /// The revision, or the millisecond since 1970, of the last change that was taken, and how many
  /// of then were taken with it.
  std::uint64_t at = 0;
  std::uint32_t given = 0;
  /// A checksum of the last of them: what went with a primary is noticed by it. 0: none.
  std::uint32_t mark = 0;
  /// Before that come the keys from this one on, as they were then.
  std::optional<std::string> scan{};
  /// In a range keyspace: only keys with these prefixes are read and counted.
  /// They are sorted and disjoint. The first holds the data from which the others were derived, so
  /// from a change under it on, the feed has all keys again. Empty: all keys.
  std::vector<std::string> prefixes{};

  static constexpr std::size_t kPrefixesMax = 16;
  static constexpr int kGivenBits = kChangesAtBits;
  /// Of a revision: all.
  static constexpr std::uint32_t kAll = (1u << kGivenBits) - 1;
  std::uint64_t number() const { return at << kGivenBits | given; }
  void SetNumber(std::uint64_t number) {
    at = number >> kGivenBits;
    given = static_cast<std::uint32_t>(number) & kAll;
  }

  friend bool operator==(const Position&, const Position&) = default;
};

/// "17-14882938473988096", then "-" and the mark, "@" before each prefix, and "~" and the key, all
/// in hexadecimal.
std::string ToText(const Position& position);
std::optional<Position> ParsePosition(std::string_view text);

}  // namespace coterie::node
