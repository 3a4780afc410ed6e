#include "sql/types/texts.h"
#include "sql/types/time_fields.h"
#include "sql/types/times.h"
#include "sql/types/zone_names.h"

namespace coterie::sql {
namespace {

/// Microseconds of a unit below a day; 0: it is none.
std::int64_t LengthOf(TimeUnit unit) {
  switch (unit) {
    case TimeUnit::kMicrosecond:
      return 1;
    case TimeUnit::kMillisecond:
      return 1'000;
    case TimeUnit::kSecond:
      return kMicrosecondsASecond;
    case TimeUnit::kMinute:
      return 60 * kMicrosecondsASecond;
    case TimeUnit::kHour:
      return kMicrosecondsAnHour;
    default:
      return 0;
  }
}

/// The first year of a century or a millennium.
std::int64_t FirstYear(std::int64_t year, std::int64_t size) {
  return year > 0 ? (year + size - 1) / size * size - size + 1 : -((size - year) / size) * size + 1;
}

/// The first day of the unit that a day is in; nothing: it is no such unit.
std::optional<std::int64_t> FirstDay(TimeUnit unit, std::int64_t day) {
  const CivilDay civil = CivilOf(day);
  switch (unit) {
    case TimeUnit::kDay:
      return day;
    case TimeUnit::kWeek:
      return day - (WeekdayOf(day) + 6) % 7;
    case TimeUnit::kMonth:
      return DayOf({civil.year, civil.month, 1});
    case TimeUnit::kQuarter:
      return DayOf({civil.year, (civil.month - 1) / 3 * 3 + 1, 1});
    case TimeUnit::kYear:
      return DayOf({civil.year, 1, 1});
    case TimeUnit::kDecade:
      return DayOf({civil.year > 0 ? civil.year / 10 * 10 : -((9 - civil.year) / 10) * 10, 1, 1});
    case TimeUnit::kCentury:
      return DayOf({FirstYear(civil.year, 100), 1, 1});
    case TimeUnit::kMillennium:
      return DayOf({FirstYear(civil.year, 1000), 1, 1});
    default:
      return std::nullopt;
  }
}

SqlResult<TimeUnit> UnitOf(const Datum& name, Oid type) {
  const std::string lower = ToLower(name.text());
  const auto unit = TimeUnitByName(lower);
  const bool known = unit && (LengthOf(*unit) != 0 || FirstDay(*unit, 0));
  if (known && !(type == type_oid::kInterval && *unit == TimeUnit::kWeek)) return *unit;
  return Refuse(unit ? state::kNotSupported : state::kBadParameter,
                fmt::format("unit \"{}\" not {} for type {}", lower,
                            unit ? "supported" : "recognized", FormatType(type, -1)));
}

std::int64_t Truncate(TimeUnit unit, std::int64_t timestamp) {
  Moment moment = MomentOf(timestamp);
  if (const std::int64_t length = LengthOf(unit)) {
    moment.time -= moment.time % length;
    return TimestampOf(moment);
  }
  return TimestampOf({*FirstDay(unit, moment.day), 0});
}

SqlResult<Datum> TruncateInZone(Arguments a, std::string_view zone) {
  const std::int64_t time = a[1].integer();
  if (!IsFiniteTimestamp(time)) return a[1];
  const auto unit = UnitOf(a[0], type_oid::kTimestamptz);
  if (!unit) return std::unexpected(unit.error());
  const auto local = ToLocal(zone, time);
  if (!local) return std::unexpected(local.error());
  const std::int64_t truncated = Truncate(*unit, *local);
  // Within a day the clock is where it was; a day begins where the zone says.
  if (LengthOf(*unit) != 0) return CheckedTimestamp(truncated - (*local - time));
  return Then(FromLocal(zone, truncated), CheckedTimestamp);
}

SqlResult<Datum> Binned(Arguments a) {
  const Interval& stride = a[0].interval();
  const std::int64_t time = a[1].integer(), origin = a[2].integer();
  if (!IsFiniteTimestamp(time)) return a[1];
  if (!IsFiniteTimestamp(origin)) return Refuse(state::kDateRange, "origin out of range");
  if (stride.months != 0) {
    return Refuse(state::kNotSupported,
                  "timestamps cannot be binned into intervals containing months or years");
  }
  const __int128 size =
      static_cast<__int128>(stride.days) * kMicrosecondsADay + stride.microseconds;
  if (size > INT64_MAX || size < INT64_MIN) {
    return Refuse(state::kDateRange, "interval out of range");
  }
  if (size <= 0) return Refuse(state::kDateRange, "stride must be greater than zero");
  const __int128 away = static_cast<__int128>(time) - origin;
  if (away > INT64_MAX || away < INT64_MIN) {
    return Refuse(state::kDateRange, "interval out of range");
  }
  __int128 rest = away % size;
  if (rest < 0) rest += size;
  return CheckedTimestamp(time - rest);
}

}  // namespace

namespace functions {

COT_SQL(TruncateTimestamp, "timestamp_trunc") {
  if (!IsFiniteTimestamp(a[1].integer())) return a[1];
  return Then(UnitOf(a[0], type_oid::kTimestamp),
              [&](TimeUnit unit) { return CheckedTimestamp(Truncate(unit, a[1].integer())); });
}
COT_SQL(TruncateTimestamptz, "timestamptz_trunc") {
  return TruncateInZone(a, context.style.time_zone);
}
COT_SQL(TruncateTimestamptzInZone, "timestamptz_trunc_zone") {
  const std::string_view behind = ZoneBehind(a[2].text());
  return TruncateInZone(a, behind.empty() ? SessionZone(a[2].text()) : behind);
}
COT_SQL(TruncateInterval, "interval_trunc") {
  const auto unit = UnitOf(a[0], type_oid::kInterval);
  if (!unit) return std::unexpected(unit.error());
  Interval interval = a[1].interval();
  if (const std::int64_t length = LengthOf(*unit)) {
    interval.microseconds -= interval.microseconds % length;
    return Datum(interval);
  }
  interval.microseconds = 0;
  if (*unit == TimeUnit::kDay) return Datum(interval);
  interval.days = 0;
  const std::int32_t months = *unit == TimeUnit::kMonth     ? 1
                              : *unit == TimeUnit::kQuarter ? 3
                              : *unit == TimeUnit::kYear    ? 12
                              : *unit == TimeUnit::kDecade  ? 120
                              : *unit == TimeUnit::kCentury ? 1'200
                                                            : 12'000;
  interval.months -= interval.months % months;
  return Datum(interval);
}
COT_SQL(BinTimestamp, "timestamp_bin timestamptz_bin") { return Binned(a); }

}  // namespace functions
}  // namespace coterie::sql
