#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"
#include "base/time.h"

namespace coterie::node {

// Values as people write them. Errors of all: kInvalidConfig, whose message says what is wrong with
// the value alone.

/// "64MiB", "2Gi", "1.5 GiB", "2GB" (a power of ten), "65536"; in any letter case.
Result<std::uint64_t> ParseBytes(std::string_view text);
/// "100ms", "1.5s", "250us", "1m30s", "12h", "365d"; in any letter case.
Result<Duration> ParseDuration(std::string_view text);
/// A whole number without a unit.
Result<std::uint64_t> ParseCount(std::string_view text);
/// true, yes, on or 1, and their opposites; in any letter case.
Result<bool> ParseBool(std::string_view text);
std::string BytesText(std::uint64_t bytes);
std::string DurationText(Duration duration);

inline constexpr std::uint64_t kKiB = 1024;
inline constexpr std::uint64_t kMiB = 1024 * kKiB;
inline constexpr std::uint64_t kGiB = 1024 * kMiB;

inline std::unexpected<Error> NotWithin(std::string_view range) {
  return Fail(ErrorCode::kInvalidConfig, fmt::format("it must be from {}", range));
}

template <std::uint64_t kLow, std::uint64_t kHigh>
std::string BytesRange() {
  return fmt::format("{} to {}", BytesText(kLow), BytesText(kHigh));
}
template <std::uint64_t kLow, std::uint64_t kHigh, class T>
Status SetBytes(std::string_view text, T& field) {
  COT_ASSIGN(const std::uint64_t bytes, ParseBytes(text));
  if (bytes < kLow || bytes > kHigh) return NotWithin(BytesRange<kLow, kHigh>());
  field = static_cast<T>(bytes);
  return Ok();
}

template <std::int64_t kLowMs, std::int64_t kHighMs>
std::string DurationRange() {
  return fmt::format("{} to {}", DurationText(std::chrono::milliseconds(kLowMs)),
                     DurationText(std::chrono::milliseconds(kHighMs)));
}
template <std::int64_t kLowMs, std::int64_t kHighMs>
Status SetDuration(std::string_view text, Duration& field) {
  COT_ASSIGN(const Duration duration, ParseDuration(text));
  if (duration < std::chrono::milliseconds(kLowMs) ||
      duration > std::chrono::milliseconds(kHighMs)) {
    return NotWithin(DurationRange<kLowMs, kHighMs>());
  }
  field = duration;
  return Ok();
}

template <std::uint64_t kLow, std::uint64_t kHigh>
std::string CountRange() {
  return fmt::format("{} to {}", kLow, kHigh);
}
template <std::uint64_t kLow, std::uint64_t kHigh>
Status SetCount(std::string_view text, std::uint64_t& field) {
  COT_ASSIGN(const std::uint64_t count, ParseCount(text));
  if (count < kLow || count > kHigh) return NotWithin(CountRange<kLow, kHigh>());
  field = count;
  return Ok();
}

}  // namespace coterie::node
