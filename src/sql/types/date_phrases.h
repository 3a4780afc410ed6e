#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "sql/types/time_fields.h"
#include "sql/types/type.h"

namespace coterie::sql {

enum class DateFault : std::uint8_t { kNone, kSyntax, kFieldRange, kOffsetRange, kUnknownZone };

/// What a date or time literal says, before its numbers are given their roles [PG15 §8.5.1].
struct DatePhrases {
  /// One letter for each calendar item in the order written: 'M' a month's name, 'L' a number that
  /// is too long for a month or a day, 'D' a day of the year, 'n' any other number.
  std::string shape{};
  struct Item {
    std::int64_t value = 0;
    std::size_t digits = 0;
  };
  std::array<Item, 3> items{};

  std::optional<std::int64_t> day{};  ///< given whole: "today", "J2451187"
  int infinity = 0;                   ///< its sign
  std::optional<Clock> clock{};
  std::optional<std::int64_t> east{};  ///< seconds
  std::string_view zone{};             ///< a name in the tz database, instead of `east`
  std::optional<bool> afternoon{};
  std::optional<bool> before_christ{};
  std::optional<bool> weekday{};  ///< one is named; it is not checked against the date
  std::optional<bool> summer{};   ///< "DST"
  DateFault fault = DateFault::kNone;

  bool HasWholeDate() const { return day || shape.size() == 3 || shape.ends_with('D'); }
};

/// Stops at the first fault. `time_only`: plain numbers are times, as in "0405". The result refers
/// to `text`.
DatePhrases ReadDatePhrases(std::string_view text, bool time_only, const TextStyle& style);

}  // namespace coterie::sql
