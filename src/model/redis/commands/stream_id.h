#pragma once

#include <compare>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

namespace coterie::redis::ordered {

/// What an entry of a stream is called: "milliseconds-sequence".
struct StreamId {
  std::uint64_t ms = 0, sequence = 0;
  friend auto operator<=>(const StreamId&, const StreamId&) = default;
};
inline constexpr StreamId kLastStreamId{std::numeric_limits<std::uint64_t>::max(),
                                        std::numeric_limits<std::uint64_t>::max()};

std::string ToText(StreamId id);
/// "ms", with `sequence` for the rest, or "ms-sequence". nullopt: it is neither.
std::optional<StreamId> ParseStreamId(std::string_view text, std::uint64_t sequence);
/// nullopt: there is none.
std::optional<StreamId> Next(StreamId id);
std::optional<StreamId> Previous(StreamId id);

/// 16 bytes in whose order the ids are.
std::string EncodeStreamId(StreamId id);
/// nullopt: it is not 16 bytes.
std::optional<StreamId> DecodeStreamId(std::string_view bytes);

/// What a stream is besides its entries.
struct StreamState {
  StreamId last;            ///< the greatest id that was given
  StreamId first;           ///< of the first entry; 0-0: there is none
  StreamId deleted;         ///< the greatest id that XDEL has removed
  std::uint64_t added = 0;  ///< entries, ever
};

}  // namespace coterie::redis::ordered
