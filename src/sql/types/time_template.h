#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "sql/types/calls.h"

namespace coterie::sql {

/// A part of to_char()'s template for times, and of to_timestamp()'s [PG15 §9.8].
struct TimePattern {
  enum class Kind : std::uint8_t {
    kLiteral,
    kHour12,
    kHour24,
    kMinute,
    kSecond,
    kFraction,  ///< `digits` of it
    kMillisecond,
    kMicrosecond,
    kSecondsOfDay,
    kHalfOfDay,
    kEra,
    kYear,       ///< `digits` of it
    kYearComma,  ///< 2,020
    kIsoYear,    ///< `digits` of it
    kMonthName,
    kMonthShort,
    kMonth,
    kMonthRoman,
    kDayName,
    kDayShort,
    kDayOfYear,
    kIsoDayOfYear,
    kDay,
    kDayOfWeek,
    kIsoDayOfWeek,
    kWeekOfMonth,
    kWeekOfYear,
    kIsoWeek,
    kCentury,
    kJulian,
    kQuarter,
    kZoneName,
    kZoneHours,
    kZoneMinutes,
    kOffset,
  };
  Kind kind = Kind::kLiteral;
  int digits = 0;
  std::string text{};     ///< as written: its case is that of what is put there
  bool fill = false;      ///< FM, or TM
  bool quoted = false;    ///< a literal that stood in quotes
  std::string ordinal{};  ///< "TH", "th", or nothing
};
/// Error: 54000.
SqlResult<std::vector<TimePattern>> ReadTimeTemplate(std::string_view text);
/// A local time as a template read it. Fields that it lacks are those of 0001-01-01 00:00+00 BC.
struct ScannedTime {
  std::int64_t day = 0;   ///< since 2000-01-01
  std::int64_t time = 0;  ///< microseconds since midnight
  std::int64_t east = 0;  ///< seconds
};
/// By the rules of standard SQL: all of the template and all of the text must match. Errors: 22007,
/// 22008, 22009, 0A000.
SqlResult<ScannedTime> ScanTimeExactly(std::string_view text,
                                       std::span<const TimePattern> patterns);

/// Of a template for times or numbers. Error: 54000, it has more than 64 KiB.
SqlStatus CheckTemplateSize(std::string_view text);

/// "st", "nd", "rd" or "th" after a number's digits.
std::string OrdinalSuffix(std::string_view digits, bool upper);
/// Requires: 1 to 3999.
std::string RomanNumeral(int number);

}  // namespace coterie::sql
