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
/// Of a template for times or numbers. Error: 54000, it has more than 64 KiB.
SqlStatus CheckTemplateSize(std::string_view text);

/// "st", "nd", "rd" or "th" after a number's digits.
std::string OrdinalSuffix(std::string_view digits, bool upper);
/// Requires: 1 to 3999.
std::string RomanNumeral(int number);

}  // namespace coterie::sql
