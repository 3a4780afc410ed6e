#include <algorithm>

#include "sql/types/numeric.h"
#include "sql/types/texts.h"
#include "sql/types/time_fields.h"
#include "sql/types/times.h"

// extract() and date_part(): one number of a date, a time or an interval.

namespace coterie::sql {
namespace {

/// A number with digits after its point, of which there are `scale`.
struct Part {
  __int128 units;
  int scale = 0;
};
using MaybePart = std::optional<Part>;

/// What is asked for. Error: 22023.
SqlResult<TimeUnit> UnitOf(const Datum& name, Oid type) {
  const std::string lower = ToLower(name.text());
  if (const auto unit = TimeUnitByName(lower)) return *unit;
  constexpr std::pair<std::string_view, TimeUnit> kSpecial[] = {
      {"dow", TimeUnit::kDayOfWeek},   {"doy", TimeUnit::kDayOfYear},
      {"epoch", TimeUnit::kEpoch},     {"isodow", TimeUnit::kIsoDayOfWeek},
      {"isoyear", TimeUnit::kIsoYear}, {"j", TimeUnit::kJulian},
      {"jd", TimeUnit::kJulian},       {"julian", TimeUnit::kJulian}};
  for (const auto& [word, unit] : kSpecial) {
    if (lower == word) return unit;
  }
  return Refuse(state::kBadParameter,
                fmt::format("unit \"{}\" not recognized for type {}", lower, FormatType(type, -1)));
}
std::unexpected<SqlError> NotSupported(const Datum& name, Oid type) {
  return Refuse(state::kNotSupported, fmt::format("unit \"{}\" not supported for type {}",
                                                  ToLower(name.text()), FormatType(type, -1)));
}

/// Years are counted without a year 0.
std::int64_t Historic(std::int64_t year) { return year > 0 ? year : year - 1; }
/// Groups of `size` years: the first century is 1 to 100, the last before it -100 to -1.
std::int64_t GroupOf(std::int64_t year, std::int64_t size) {
  return year > 0 ? (year + size - 1) / size : -((size - year) / size);
}

MaybePart PartOfTime(TimeUnit unit, std::int64_t time) {
  switch (unit) {
    case TimeUnit::kMicrosecond:
      return Part{time % (60 * kMicrosecondsASecond)};
    case TimeUnit::kMillisecond:
      return Part{time % (60 * kMicrosecondsASecond), 3};
    case TimeUnit::kSecond:
      return Part{time % (60 * kMicrosecondsASecond), 6};
    case TimeUnit::kMinute:
      return Part{time / (60 * kMicrosecondsASecond) % 60};
    case TimeUnit::kHour:
      return Part{time / kMicrosecondsAnHour};
    default:
      return std::nullopt;
  }
}

MaybePart PartOfDay(TimeUnit unit, std::int64_t day) {
  const CivilDay civil = CivilOf(day);
  switch (unit) {
    case TimeUnit::kDay:
      return Part{civil.day};
    case TimeUnit::kWeek:
      return Part{IsoWeekOf(day).week};
    case TimeUnit::kMonth:
      return Part{civil.month};
    case TimeUnit::kQuarter:
      return Part{(civil.month - 1) / 3 + 1};
    case TimeUnit::kYear:
      return Part{Historic(civil.year)};
    case TimeUnit::kDecade:
      return Part{civil.year >= 0 ? civil.year / 10 : -((9 - civil.year) / 10)};
    case TimeUnit::kCentury:
      return Part{GroupOf(civil.year, 100)};
    case TimeUnit::kMillennium:
      return Part{GroupOf(civil.year, 1000)};
    case TimeUnit::kDayOfWeek:
      return Part{WeekdayOf(day)};
    case TimeUnit::kIsoDayOfWeek:
      return Part{(WeekdayOf(day) + 6) % 7 + 1};
    case TimeUnit::kDayOfYear:
      return Part{day - DayOf({civil.year, 1, 1}) + 1};
    case TimeUnit::kIsoYear:
      return Part{Historic(IsoWeekOf(day).year)};
    case TimeUnit::kJulian:
      return Part{day - kJulianEpochDay};
    default:
      return std::nullopt;
  }
}

MaybePart PartOfOffset(TimeUnit unit, std::int64_t east) {
  switch (unit) {
    case TimeUnit::kTimezone:
      return Part{east};
    case TimeUnit::kTimezoneHour:
      return Part{east / 3600};
    case TimeUnit::kTimezoneMinute:
      return Part{east / 60 % 60};
    default:
      return std::nullopt;
  }
}

MaybePart PartOfInterval(TimeUnit unit, const Interval& interval) {
  const std::int64_t years = interval.months / 12, months = interval.months % 12;
  switch (unit) {
    case TimeUnit::kDay:
      return Part{interval.days};
    case TimeUnit::kMonth:
      return Part{months};
    case TimeUnit::kQuarter:
      return Part{months / 3 + 1};
    case TimeUnit::kYear:
      return Part{years};
    case TimeUnit::kDecade:
      return Part{years / 10};
    case TimeUnit::kCentury:
      return Part{years / 100};
    case TimeUnit::kMillennium:
      return Part{years / 1000};
    case TimeUnit::kEpoch: {
      // A year has 365.25 days here.
      const std::int64_t quarters_of_days =
          1461 * years + 120 * months + 4 * std::int64_t{interval.days};
      return Part{__int128{quarters_of_days} * (kMicrosecondsADay / 4) + interval.microseconds, 6};
    }
    default:
      return PartOfTime(unit, interval.microseconds);
  }
}

SqlResult<Datum> Answer(const Part& part, bool real) {
  if (real) {
    const double scale[] = {1, 0, 0, 1e3, 0, 0, 1e6};
    return Datum(static_cast<double>(part.units) / scale[part.scale]);
  }
  constexpr long kLimb = 1L << 62;
  const mpz_class high = static_cast<long>(part.units / kLimb);
  return ToDatum(Numeric(high * kLimb + static_cast<long>(part.units % kLimb), part.scale));
}

/// Of infinity: what grows without end is infinite, the rest has no value.
SqlResult<Datum> OfInfinity(TimeUnit unit, bool positive, bool real) {
  constexpr TimeUnit kGrowing[] = {TimeUnit::kYear,       TimeUnit::kDecade, TimeUnit::kCentury,
                                   TimeUnit::kMillennium, TimeUnit::kJulian, TimeUnit::kIsoYear,
                                   TimeUnit::kEpoch};
  if (std::ranges::find(kGrowing, unit) == std::end(kGrowing)) return Datum();
  if (real) return Datum(positive ? HUGE_VAL : -HUGE_VAL);
  return Datum(Pack(Numeric(positive ? Numeric::Kind::kInfinity : Numeric::Kind::kMinusInfinity)));
}

/// The day's number with the part of the day that is over.
SqlResult<Datum> Julian(const Moment& moment, bool real) {
  const std::int64_t day = moment.day - kJulianEpochDay;
  if (real) {
    return Datum(static_cast<double>(day) +
                 static_cast<double>(moment.time) / static_cast<double>(kMicrosecondsADay));
  }
  return Then(Quotient(Numeric(moment.time), Numeric(kMicrosecondsADay)),
              [&](const Numeric& part) { return ToDatum(Sum(Numeric(day), part)); });
}

SqlResult<Datum> FromTimestamp(Arguments a, Oid type, std::string_view zone, bool real) {
  const auto unit = UnitOf(a[0], type);
  if (!unit) return std::unexpected(unit.error());
  const std::int64_t time = a[1].integer();
  const bool zoned = type == type_oid::kTimestamptz;
  if (!IsFiniteTimestamp(time)) {
    if (!zoned && PartOfOffset(*unit, 0)) return NotSupported(a[0], type);
    return OfInfinity(*unit, time > 0, real);
  }
  if (*unit == TimeUnit::kEpoch)
    return Answer({time - __int128{kUnixEpoch} * kMicrosecondsASecond, 6}, real);
  std::int64_t east = 0;
  if (zoned) {
    const auto there = ZoneOf(zone, time);
    if (!there) return std::unexpected(there.error());
    east = there->east;
    if (const auto part = PartOfOffset(*unit, east)) return Answer(*part, real);
  }
  const Moment moment = MomentOf(time + east * kMicrosecondsASecond);
  if (*unit == TimeUnit::kJulian) return Julian(moment, real);
  if (const auto part = PartOfTime(*unit, moment.time)) return Answer(*part, real);
  if (const auto part = PartOfDay(*unit, moment.day)) return Answer(*part, real);
  return NotSupported(a[0], type);
}

SqlResult<Datum> FromDate(Arguments a) {
  const auto unit = UnitOf(a[0], type_oid::kDate);
  if (!unit) return std::unexpected(unit.error());
  const std::int64_t day = a[1].integer();
  const bool epoch = *unit == TimeUnit::kEpoch;
  if (!epoch && !PartOfDay(*unit, 0)) return NotSupported(a[0], type_oid::kDate);
  if (!IsFiniteDate(day)) return OfInfinity(*unit, day > 0, false);
  return Answer(epoch ? Part{(day - kUnixEpochDay) * kSecondsADay} : *PartOfDay(*unit, day), false);
}

SqlResult<Datum> FromTimeOfDay(Arguments a, Oid type, bool real) {
  const auto unit = UnitOf(a[0], type);
  if (!unit) return std::unexpected(unit.error());
  const bool zoned = type == type_oid::kTimetz;
  const Timetz time = zoned ? UnpackTimetz(a[1].text()) : Timetz{a[1].integer(), 0};
  if (*unit == TimeUnit::kEpoch) {
    return Answer({time.time + time.west * kMicrosecondsASecond, 6}, real);
  }
  auto part = PartOfTime(*unit, time.time);
  if (!part && zoned) part = PartOfOffset(*unit, -time.west);
  return part ? Answer(*part, real) : NotSupported(a[0], type);
}

SqlResult<Datum> FromInterval(Arguments a, bool real) {
  const auto unit = UnitOf(a[0], type_oid::kInterval);
  if (!unit) return std::unexpected(unit.error());
  const auto part = PartOfInterval(*unit, a[1].interval());
  return part ? Answer(*part, real) : NotSupported(a[0], type_oid::kInterval);
}

}  // namespace

namespace functions {

COT_SQL(ExtractFromDate, "extract_date") { return FromDate(a); }
COT_SQL(ExtractFromTime, "extract_time") { return FromTimeOfDay(a, type_oid::kTime, false); }
COT_SQL(ExtractFromTimetz, "extract_timetz") { return FromTimeOfDay(a, type_oid::kTimetz, false); }
COT_SQL(ExtractFromTimestamp, "extract_timestamp") {
  return FromTimestamp(a, type_oid::kTimestamp, {}, false);
}
COT_SQL(ExtractFromTimestamptz, "extract_timestamptz") {
  return FromTimestamp(a, type_oid::kTimestamptz, context.style.time_zone, false);
}
COT_SQL(ExtractFromInterval, "extract_interval") { return FromInterval(a, false); }

COT_SQL(PartFromDate, "1384") {
  return Then(StartOfDay(a[1].integer()), [&](std::int64_t time) {
    const Datum of_timestamp[] = {a[0], Integer(time)};
    return FromTimestamp(of_timestamp, type_oid::kTimestamp, {}, true);
  });
}
COT_SQL(PartFromTime, "time_part") { return FromTimeOfDay(a, type_oid::kTime, true); }
COT_SQL(PartFromTimetz, "timetz_part") { return FromTimeOfDay(a, type_oid::kTimetz, true); }
COT_SQL(PartFromTimestamp, "timestamp_part") {
  return FromTimestamp(a, type_oid::kTimestamp, {}, true);
}
COT_SQL(PartFromTimestamptz, "timestamptz_part") {
  return FromTimestamp(a, type_oid::kTimestamptz, context.style.time_zone, true);
}
COT_SQL(PartFromInterval, "interval_part") { return FromInterval(a, true); }

}  // namespace functions
}  // namespace coterie::sql
