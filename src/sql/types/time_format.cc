#include <algorithm>

#include "sql/types/texts.h"
#include "sql/types/time_template.h"
#include "sql/types/times.h"

// to_char() of times.

namespace coterie::sql {
namespace {

using Kind = TimePattern::Kind;

/// What there is to write.
struct Given {
  CivilDay civil{};
  std::int64_t day = 0;
  std::int64_t hour = 0, minute = 0, second = 0, microsecond = 0;
  std::int64_t day_of_year = 0;
  std::optional<ZoneAt> zone{};
  bool interval = false;

  explicit Given(const Moment& moment)
      : civil(CivilOf(moment.day)),
        day(moment.day),
        hour(moment.time / kMicrosecondsAnHour),
        minute(moment.time / kMicrosecondsASecond / 60 % 60),
        second(moment.time / kMicrosecondsASecond % 60),
        microsecond(moment.time % kMicrosecondsASecond),
        day_of_year(moment.day - DayOf({civil.year, 1, 1}) + 1) {}
  explicit Given(const Interval& span) : Given(Moment{}) {
    civil = {span.months / 12, span.months % 12, span.days};
    hour = span.microseconds / kMicrosecondsAnHour;
    minute = span.microseconds / kMicrosecondsASecond / 60 % 60;
    second = span.microseconds / kMicrosecondsASecond % 60;
    microsecond = span.microseconds % kMicrosecondsASecond;
    day_of_year = std::int64_t{span.months} * 30 + span.days;
    interval = true;
  }

  /// Without a year 0.
  std::int64_t Year(std::int64_t year) const { return interval || year > 0 ? year : 1 - year; }
};

/// In the case that the pattern is written in, padded if it has a `width`.
std::string Name(std::string_view name, const TimePattern& pattern, std::size_t width) {
  const bool lower = pattern.text[0] >= 'a',
             upper = pattern.text.size() > 1 && pattern.text[1] < 'a';
  std::string out = lower ? ToLower(name) : upper ? ToUpper(name) : std::string(name);
  if (!pattern.fill && out.size() < width) out.resize(width, ' ');
  return out;
}

std::string Number(std::int64_t value, int width, const TimePattern& pattern) {
  if (pattern.fill) width = 0;
  std::string digits = fmt::format("{:0{}}", std::abs(value), width);
  if (value < 0) digits.insert(0, 1, '-');
  if (!pattern.ordinal.empty()) digits += OrdinalSuffix(digits, pattern.ordinal == "TH");
  return digits;
}

std::string YearText(std::int64_t year, const TimePattern& pattern) {
  constexpr std::int64_t kPowers[] = {1, 10, 100, 1000};
  if (pattern.digits == 4) return Number(year, 4, pattern);
  return Number(year % kPowers[pattern.digits], pattern.digits, pattern);
}

std::string OffsetText(std::int64_t east) {
  const std::int64_t size = std::abs(east);
  std::string out = fmt::format("{}{:02}", east < 0 ? '-' : '+', size / 3600);
  if (size % 3600 != 0) out += fmt::format(":{:02}", size / 60 % 60);
  return out;
}

std::string ClockText(const Given& given, const TimePattern& pattern) {
  switch (pattern.kind) {
    case Kind::kHour12:
      return Number(given.hour % 12 == 0 ? 12 : given.hour % 12, 2, pattern);
    case Kind::kHour24:
      return Number(given.hour, 2, pattern);
    case Kind::kMinute:
      return Number(given.minute, 2, pattern);
    case Kind::kSecond:
      return Number(given.second, 2, pattern);
    case Kind::kFraction: {
      std::int64_t part = given.microsecond;
      for (int i = pattern.digits; i < 6; ++i) part /= 10;
      return fmt::format("{:0{}}", part, pattern.digits);
    }
    case Kind::kMillisecond:
      return fmt::format("{:03}", given.microsecond / 1000);
    case Kind::kMicrosecond:
      return fmt::format("{:06}", given.microsecond);
    case Kind::kSecondsOfDay:
      return Number((given.hour * 60 + given.minute) * 60 + given.second, 0, pattern);
    case Kind::kHalfOfDay: {
      const bool dots = pattern.text.size() > 2, afternoon = given.hour % 24 >= 12;
      return Name(dots ? afternoon ? "P.M." : "A.M." : afternoon ? "PM" : "AM", pattern, 0);
    }
    default:
      return {};
  }
}

std::string ZoneText(const Given& given, const TimePattern& pattern) {
  const std::int64_t east = given.zone ? given.zone->east : 0;
  switch (pattern.kind) {
    case Kind::kZoneName:
      return given.zone ? Name(given.zone->abbreviation, pattern, 0) : std::string();
    case Kind::kZoneHours:
      return fmt::format("{}{:02}", east < 0 ? '-' : '+', std::abs(east) / 3600);
    case Kind::kZoneMinutes:
      return fmt::format("{:02}", std::abs(east) / 60 % 60);
    default:
      return OffsetText(east);
  }
}

std::string CenturyText(const Given& given, const TimePattern& pattern) {
  const std::int64_t year = given.civil.year;
  if (given.interval) return Number(year / 100, 2, pattern);
  return Number(year > 0 ? (year - 1) / 100 + 1 : year / 100 - 1, 2, pattern);
}

std::string DayText(const Given& given, const TimePattern& pattern) {
  const CivilDay& civil = given.civil;
  const int weekday = WeekdayOf(given.day);
  switch (pattern.kind) {
    case Kind::kDayName:
      return Name(kWeekdays[weekday], pattern, 9);
    case Kind::kDayShort:
      return Name(kWeekdays[weekday].substr(0, 3), pattern, 0);
    case Kind::kDayOfYear:
      return Number(given.day_of_year, 3, pattern);
    case Kind::kIsoDayOfYear: {
      const IsoWeek week = IsoWeekOf(given.day);
      return Number(given.day - DayOfIsoWeek(week.year, 1) + 1, 3, pattern);
    }
    case Kind::kDay:
      return Number(civil.day, 2, pattern);
    case Kind::kDayOfWeek:
      return Number(weekday + 1, 0, pattern);
    case Kind::kIsoDayOfWeek:
      return Number((weekday + 6) % 7 + 1, 0, pattern);
    case Kind::kWeekOfMonth:
      return Number((civil.day - 1) / 7 + 1, 0, pattern);
    case Kind::kWeekOfYear:
      return Number((given.day_of_year - 1) / 7 + 1, 2, pattern);
    case Kind::kIsoWeek:
      return Number(IsoWeekOf(given.day).week, 2, pattern);
    case Kind::kJulian:
      return Number(given.day - kJulianEpochDay, 0, pattern);
    default:
      return {};
  }
}

std::string MonthText(const Given& given, const TimePattern& pattern) {
  const int month = given.civil.month;
  if (pattern.kind == Kind::kMonth) return Number(month, 2, pattern);
  // An interval's months count back from the end of a year if they are negative.
  if (pattern.kind == Kind::kMonthRoman && (month != 0 || given.civil.year != 0)) {
    const int of_years = given.civil.year > 0 ? 12 : 1;
    return Name(RomanNumeral(month == 0 ? of_years : month < 0 ? 13 + month : month), pattern, 4);
  }
  if (month < 1) return {};
  const auto index = static_cast<std::size_t>(month - 1);
  switch (pattern.kind) {
    case Kind::kMonthName:
      return Name(kMonths[index], pattern, 9);
    case Kind::kMonthShort:
      return Name(kMonths[index].substr(0, 3), pattern, 0);
    default:
      return Number((month - 1) / 3 + 1, 0, pattern);
  }
}

/// An interval is no day of the calendar.
bool IsOfDay(Kind kind) {
  constexpr Kind kKinds[] = {Kind::kEra,       Kind::kMonthName,    Kind::kMonthShort,
                             Kind::kDayName,   Kind::kDayShort,     Kind::kDayOfWeek,
                             Kind::kZoneName,  Kind::kIsoDayOfWeek, Kind::kOffset,
                             Kind::kZoneHours, Kind::kZoneMinutes};
  return std::ranges::find(kKinds, kind) != std::end(kKinds);
}

/// Error: 22007, an interval has none.
SqlResult<std::string> PartText(const Given& given, const TimePattern& pattern) {
  if (given.interval && IsOfDay(pattern.kind)) {
    return Refuse(state::kBadDate, "invalid format specification for an interval value");
  }
  switch (pattern.kind) {
    case Kind::kLiteral:
      return pattern.text;
    case Kind::kEra: {
      const bool dots = pattern.text.size() > 2, before = given.civil.year <= 0;
      return Name(dots ? before ? "B.C." : "A.D." : before ? "BC" : "AD", pattern, 0);
    }
    case Kind::kYear:
      return YearText(given.Year(given.civil.year), pattern);
    case Kind::kIsoYear:
      return YearText(given.Year(IsoWeekOf(given.day).year), pattern);
    case Kind::kYearComma: {
      const std::int64_t year = given.Year(given.civil.year);
      return fmt::format("{},{:03}", year / 1000, year % 1000);
    }
    case Kind::kCentury:
      return CenturyText(given, pattern);
    case Kind::kMonthName:
    case Kind::kMonthShort:
    case Kind::kMonthRoman:
    case Kind::kQuarter:
    case Kind::kMonth:
      return MonthText(given, pattern);
    case Kind::kZoneName:
    case Kind::kZoneHours:
    case Kind::kZoneMinutes:
    case Kind::kOffset:
      return ZoneText(given, pattern);
    default:
      break;
  }
  std::string text = ClockText(given, pattern);
  return text.empty() ? DayText(given, pattern) : text;
}

SqlResult<Datum> Written(const Given& given, const Datum& format) {
  if (format.text().empty()) return Datum();
  const auto patterns = ReadTimeTemplate(format.text());
  if (!patterns) return std::unexpected(patterns.error());
  std::string out;
  for (const TimePattern& pattern : *patterns) {
    auto text = PartText(given, pattern);
    if (!text) return std::unexpected(std::move(text.error()));
    out += *text;
  }
  return Datum(std::move(out));
}

}  // namespace

namespace functions {

COT_SQL(TimestampToCharacters, "timestamp_to_char") {
  if (!IsFiniteTimestamp(a[0].integer())) return Datum();
  return Written(Given(MomentOf(a[0].integer())), a[1]);
}
COT_SQL(TimestamptzToCharacters, "timestamptz_to_char") {
  if (!IsFiniteTimestamp(a[0].integer())) return Datum();
  return Then(ZoneOf(context.style.time_zone, a[0].integer()), [&](const ZoneAt& zone) {
    Given given(MomentOf(a[0].integer() + zone.east * kMicrosecondsASecond));
    given.zone = zone;
    return Written(given, a[1]);
  });
}
COT_SQL(TimeOfDayText, "timeofday") {
  const Row arguments = {Integer(context.clock()), Datum::Text("Dy Mon DD HH24:MI:SS.US YYYY TZ")};
  return TimestamptzToCharacters(arguments, types, context);
}
COT_SQL(IntervalToCharacters, "interval_to_char") { return Written(Given(a[0].interval()), a[1]); }

}  // namespace functions
}  // namespace coterie::sql
