#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "sql/types/text_cursor.h"

namespace coterie::sql {

/// What people count time in, and what extract() and date_trunc() are asked for.
enum class TimeUnit : std::uint8_t {
  kMicrosecond,
  kMillisecond,
  kSecond,
  kMinute,
  kHour,
  kDay,
  kWeek,
  kMonth,
  kQuarter,
  kYear,
  kDecade,
  kCentury,
  kMillennium,
  kEpoch,
  kJulian,
  kDayOfWeek,
  kIsoDayOfWeek,
  kDayOfYear,
  kIsoYear,
  kTimezone,
  kTimezoneHour,
  kTimezoneMinute,
};
/// `name` in lower case; only its first 10 letters count. "mons", "sec", "c" ...
std::optional<TimeUnit> TimeUnitByName(std::string_view name);

/// The value of decimal digits. It saturates above 2^64, so range checks need no overflow checks.
__int128 ValueOfDigits(std::string_view digits);
/// Consumes a decimal point and its digits, if they come next, and returns their value in [0, 1].
std::optional<double> TakeFraction(TextCursor& in);

/// A time written with colons. Its fields are not checked against their ranges.
struct Clock {
  __int128 hours = 0, minutes = 0, seconds = 0;
  std::int64_t microseconds = 0;

  /// In microseconds.
  __int128 Total() const;
  /// Whether the minutes and seconds are those of a real clock, which may show a leap second.
  bool IsSexagesimal() const { return minutes < 60 && seconds <= 60; }
};
/// Consumes "10:20", "10:20:30" or "10:20:30.5". Two fields are minutes and seconds if they have a
/// fraction or `prefer_seconds` is set. On failure the cursor is left anywhere.
std::optional<Clock> TakeClock(TextCursor& in, bool prefer_seconds = false);

/// Consumes an ISO 8601 offset, "+2", "-0530" or "+05:30:10", and returns seconds east of
/// Greenwich. On failure the cursor is left anywhere.
struct UtcOffset {
  std::int64_t east;
  bool in_range;  ///< less than 16 hours, with valid minutes and seconds
};
std::optional<UtcOffset> TakeUtcOffset(TextCursor& in);

}  // namespace coterie::sql
