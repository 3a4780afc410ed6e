#pragma once

#include <cstdint>
#include <string_view>

// Revisions and stream names that have a special meaning in requests.
namespace coterie::events {

/// What an append may say of a stream instead of its last revision.
inline constexpr std::int64_t kNoStream = -1;
inline constexpr std::int64_t kAnything = -2;
inline constexpr std::int64_t kAStream = -4;

/// What is said of "name" is in the stream "$$name".
inline constexpr std::string_view kAbout = "$$";
/// Indexes are read like streams.
inline constexpr std::string_view kOfCategory = "$ce-";
inline constexpr std::string_view kOfType = "$et-";
inline constexpr std::string_view kOfCorrelation = "$bc-";

}  // namespace coterie::events
