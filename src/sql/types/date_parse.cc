#include <algorithm>
#include <expected>

#include "sql/types/date_phrases.h"
#include "sql/types/times.h"
#include "sql/types/zone_names.h"

// Gives the phrases of a date or time literal their meaning.

namespace coterie::sql {
namespace {

/// The roles of calendar items of one shape (DatePhrases::shape; '#' is any number) under each
/// field order of DateStyle: 'y' year, 'm' month, 'd' day, 'j' day of the year. Empty: not allowed.
struct DateLayout {
  std::string_view shape, mdy, dmy, ymd;
};
constexpr DateLayout kDateLayouts[] = {
    {"L##", "ymd", "ymd", "ymd"},  // 1999-01-08
    {"n##", "mdy", "dmy", "ymd"},  // 01/02/03
    {"#D", "yj", "yj", "yj"},      // 1999.008
    {"LM#", "ymd", "ymd", "ymd"},  // 1999-Jan-08
    {"L#M", "ydm", "ydm", "ydm"},  // 1999 08 Jan
    {"ML#", "myd", "myd", "myd"},  // Jan 1999 08
    {"Mnn", "mdy", "mdy", "myd"},  // Jan-08-99
    {"MnL", "mdy", "mdy", "mdy"},  // January 8, 1999
    {"nMn", "dmy", "dmy", "ymd"},  // 08-Jan-99
    {"nML", "dmy", "dmy", "dmy"},  // 08-Jan-1999
    {"n#M", "", "", "ydm"},        // 99 08 Jan
};

/// The roles of the first layout that begins with `shape`.
std::string_view RolesOf(std::string_view shape, std::string_view date_style) {
  const auto fits = [](char given, char wanted) {
    return given == wanted || (wanted == '#' && (given == 'n' || given == 'L'));
  };
  for (const DateLayout& layout : kDateLayouts) {
    if (!std::ranges::equal(shape, layout.shape.substr(0, shape.size()), fits)) continue;
    return date_style.contains("DMY")   ? layout.dmy
           : date_style.contains("YMD") ? layout.ymd
                                        : layout.mdy;
  }
  return {};
}

template <class T>
using OrFault = std::expected<T, DateFault>;

OrFault<std::int64_t> DayOfItems(const DatePhrases& phrases, const TextStyle& style) {
  const std::string_view roles = RolesOf(phrases.shape, style.date_style);
  const auto item = [&](char role) {
    const std::size_t at = roles.find(role);
    return at < phrases.shape.size() ? phrases.items[at] : DatePhrases::Item{1, 4};
  };
  const std::int64_t month = item('m').value, day = item('d').value;
  const std::unexpected out_of_range(DateFault::kFieldRange);
  if (month < 1 || month > 12 || day < 1 || day > 31) return out_of_range;
  if (roles.empty() || !phrases.HasWholeDate()) return std::unexpected(DateFault::kSyntax);
  const bool before_christ = phrases.before_christ.value_or(false);
  std::int64_t year = item('y').value;
  if (item('y').digits <= 2 && !before_christ) year = 1970 + (year + 30) % 100;
  if (year == 0) return out_of_range;
  const CivilDay civil{before_christ ? 1 - year : year, static_cast<int>(month),
                       static_cast<int>(day)};
  if (civil.day > DaysOfMonth(civil.year, civil.month)) return out_of_range;
  return DayOf(civil) + item('j').value - 1;
}

OrFault<std::int64_t> TimeOfClock(Clock clock, std::optional<bool> afternoon) {
  if (afternoon) {
    if (clock.hours > 12) return std::unexpected(DateFault::kFieldRange);
    clock.hours = clock.hours % 12 + (*afternoon ? 12 : 0);
  }
  if (!clock.IsSexagesimal() || clock.Total() > kMicrosecondsADay) {
    return std::unexpected(DateFault::kFieldRange);
  }
  return static_cast<std::int64_t>(clock.Total());
}

/// Whether a zone's offset is known without a date. Places began with their local mean time.
bool HasOneOffset(std::string_view zone) {
  if (!ZoneBehind(zone).empty()) return true;  // it means what it does today
  constexpr std::int64_t kYear = 365 * kMicrosecondsADay;
  const auto east = [&](std::int64_t at) { return ZoneOf(zone, at).value_or(ZoneAt{}).east; };
  return east(0) == east(kYear / 2) && east(0) == east(-300 * kYear);
}

/// The local day and time. A literal without a date is of today.
OrFault<Moment> MomentOfPhrases(const DatePhrases& phrases, bool time_only,
                                const TextStyle& style) {
  if (phrases.fault != DateFault::kNone) return std::unexpected(phrases.fault);
  const bool dated = phrases.day || !phrases.shape.empty();
  const bool complete =
      time_only ? phrases.clock && (dated || phrases.zone.empty() || HasOneOffset(phrases.zone))
                : dated;
  if (!complete || (phrases.summer && !phrases.east)) return std::unexpected(DateFault::kSyntax);
  const OrFault<std::int64_t> day =
      phrases.day ? *phrases.day
      : dated     ? DayOfItems(phrases, style)
                  : MomentOf(ToLocal(style.time_zone, style.now).value_or(style.now)).day;
  if (!day) return std::unexpected(day.error());
  const auto time = TimeOfClock(phrases.clock.value_or(Clock{}), phrases.afternoon);
  if (!time) return std::unexpected(time.error());
  return Moment{*day, *time};
}

struct DateLiteral {
  DatePhrases phrases;
  Moment local;
};

SqlResult<DateLiteral> ReadDateLiteral(std::string_view text, std::string_view type, bool time_only,
                                       const TextStyle& style) {
  DatePhrases phrases = ReadDatePhrases(text, time_only, style);
  const auto local = MomentOfPhrases(phrases, time_only, style);
  if (local) return DateLiteral{std::move(phrases), *local};
  switch (local.error()) {
    case DateFault::kFieldRange:
      return Refuse(state::kDateRange,
                    fmt::format("date/time field value out of range: \"{}\"", text));
    case DateFault::kOffsetRange:
      return Refuse(state::kZoneRange,
                    fmt::format("time zone displacement out of range: \"{}\"", text));
    case DateFault::kUnknownZone:
      return Refuse(state::kBadParameter,
                    fmt::format("time zone \"{}\" not recognized", phrases.zone));
    default:
      return Refuse(state::kBadDate,
                    fmt::format("invalid input syntax for type {}: \"{}\"", type, text));
  }
}

/// The days on which a timestamp in some zone may be in range.
constexpr std::int64_t kLocalDayMin = kJulianEpochDay - 1, kLocalDayMax = 106'751'983;

/// The literal's offset in seconds east of Greenwich, or the session's at that time.
SqlResult<std::int64_t> EastOf(const DateLiteral& literal, const TextStyle& style) {
  const DatePhrases& phrases = literal.phrases;
  if (phrases.east) return *phrases.east + (phrases.summer ? 3600 : 0);
  const std::int64_t local =
      TimestampOf({std::clamp(literal.local.day, kLocalDayMin, kLocalDayMax), literal.local.time});
  return Then(FromLocal(phrases.zone.empty() ? style.time_zone : phrases.zone, local),
              [&](std::int64_t utc) { return (local - utc) / kMicrosecondsASecond; });
}

}  // namespace

SqlResult<std::int64_t> DateFromText(std::string_view text, const TextStyle& style) {
  const auto literal = ReadDateLiteral(text, "date", false, style);
  if (!literal) return std::unexpected(literal.error());
  if (const int sign = literal->phrases.infinity) {
    return sign < 0 ? kDateMinusInfinity : kDateInfinity;
  }
  if (IsDateInRange(literal->local.day)) return literal->local.day;
  return Refuse(state::kDateRange, fmt::format("date out of range: \"{}\"", text));
}

SqlResult<std::int64_t> TimestampFromText(std::string_view text, bool with_zone,
                                          const TextStyle& style) {
  const auto literal =
      ReadDateLiteral(text, with_zone ? "timestamp with time zone" : "timestamp", false, style);
  if (!literal) return std::unexpected(literal.error());
  if (const int sign = literal->phrases.infinity) {
    return sign < 0 ? kTimestampMinusInfinity : kTimestampInfinity;
  }
  const SqlResult<std::int64_t> east = with_zone ? EastOf(*literal, style) : 0;
  if (!east) return east;
  const auto time = CheckedTimestamp(__int128{literal->local.day} * kMicrosecondsADay +
                                     literal->local.time - __int128{*east} * kMicrosecondsASecond);
  if (time) return time->integer();
  return Refuse(state::kDateRange, fmt::format("timestamp out of range: \"{}\"", text));
}

SqlResult<std::int64_t> TimeFromText(std::string_view text, const TextStyle& style) {
  return Then(ReadDateLiteral(text, "time", true, style),
              [](const DateLiteral& literal) { return literal.local.time; });
}

SqlResult<Timetz> TimetzFromText(std::string_view text, const TextStyle& style) {
  const auto literal = ReadDateLiteral(text, "time with time zone", true, style);
  if (!literal) return std::unexpected(literal.error());
  return Then(EastOf(*literal, style), [&](std::int64_t east) {
    return Timetz{literal->local.time, static_cast<std::int32_t>(-east)};
  });
}

}  // namespace coterie::sql
