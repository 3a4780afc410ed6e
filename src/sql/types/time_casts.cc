#include <cmath>

#include "sql/types/times.h"
#include "sql/types/zone_names.h"

// Between dates, times and timestamps, and between zones.

namespace coterie::sql::functions {
namespace {

std::int64_t DateOf(std::int64_t timestamp) {
  if (timestamp == kTimestampInfinity) return kDateInfinity;
  if (timestamp == kTimestampMinusInfinity) return kDateMinusInfinity;
  return MomentOf(timestamp).day;
}
SqlResult<Datum> Local(const CallContext& context, std::int64_t timestamptz,
                       std::int64_t (*part)(std::int64_t)) {
  return Then(ToLocal(context.style.time_zone, timestamptz),
              [&](std::int64_t local) { return Integer(part(local)); });
}
std::int64_t TimeOf(std::int64_t local) { return MomentOf(local).time; }

SqlResult<Datum> InRange(std::int64_t time) {
  return IsFiniteTimestamp(time) ? CheckedTimestamp(time) : SqlResult<Datum>(Integer(time));
}
SqlResult<Datum> Utc(std::string_view zone, SqlResult<std::int64_t> local) {
  const auto utc = Then(std::move(local), [&](std::int64_t time) { return FromLocal(zone, time); });
  return Then(utc, InRange);
}
std::int64_t ShiftedInDay(std::int64_t time, std::int64_t seconds) {
  return MomentOf(time + seconds * kMicrosecondsASecond).time;
}

/// A zone that an interval stands for. Error: 22023.
SqlResult<std::string> ZoneOfInterval(const Interval& interval) {
  if (interval.months != 0 || interval.days != 0) {
    return Refuse(state::kBadParameter,
                  fmt::format("interval time zone \"{}\" must not include months or days",
                              IntervalToText(interval, {})));
  }
  return FixedZoneName(interval.microseconds / kMicrosecondsASecond);
}
SqlResult<Datum> MovedTimetz(const Timetz& value, std::string_view zone,
                             const CallContext& context) {
  return Then(ZoneOf(zone, context.style.now), [&](const ZoneAt& there) {
    return Datum(Pack(Timetz{ShiftedInDay(value.time, there.east + value.west),
                             static_cast<std::int32_t>(-there.east)}));
  });
}

}  // namespace

COT_SQL(DateToTimestamp, "date_timestamp") { return Then(StartOfDay(a[0].integer()), Integer); }
COT_SQL(DateToTimestamptz, "date_timestamptz") {
  return Utc(context.style.time_zone, StartOfDay(a[0].integer()));
}
COT_SQL(TimestampToDate, "timestamp_date") { return Integer(DateOf(a[0].integer())); }
COT_SQL(TimestamptzToDate, "timestamptz_date") { return Local(context, a[0].integer(), DateOf); }
COT_SQL(TimestampToTime, "timestamp_time") {
  if (!IsFiniteTimestamp(a[0].integer())) return Datum();
  return Integer(TimeOf(a[0].integer()));
}
COT_SQL(TimestamptzToTime, "timestamptz_time") {
  if (!IsFiniteTimestamp(a[0].integer())) return Datum();
  return Local(context, a[0].integer(), TimeOf);
}
COT_SQL(TimestamptzToTimestamp, "timestamptz_timestamp") {
  return Then(ToLocal(context.style.time_zone, a[0].integer()), InRange);
}
COT_SQL(TimestampToTimestamptz, "timestamp_timestamptz") {
  return Utc(context.style.time_zone, a[0].integer());
}
COT_SQL(TimestamptzToTimetz, "timestamptz_timetz") {
  if (!IsFiniteTimestamp(a[0].integer())) return Datum();
  return Then(ZoneOf(context.style.time_zone, a[0].integer()), [&](const ZoneAt& there) {
    return Datum(Pack(
        Timetz{ShiftedInDay(a[0].integer(), there.east), static_cast<std::int32_t>(-there.east)}));
  });
}
COT_SQL(TimeToTimetz, "time_timetz") {
  return Then(ZoneOf(context.style.time_zone, context.style.now), [&](const ZoneAt& there) {
    return Datum(Pack(Timetz{a[0].integer(), static_cast<std::int32_t>(-there.east)}));
  });
}
COT_SQL(TimetzToTime, "timetz_time") { return Integer(UnpackTimetz(a[0].text()).time); }
COT_SQL(TimeToInterval, "time_interval") { return Datum(Interval{.microseconds = a[0].integer()}); }
COT_SQL(IntervalToTime, "interval_time") { return Integer(TimeOf(a[0].interval().microseconds)); }

COT_SQL(DateAndTime, "datetime_timestamp") {
  return Then(StartOfDay(a[0].integer()), [&](std::int64_t day) {
    return IsFiniteTimestamp(day) ? CheckedTimestamp(day + a[1].integer())
                                  : SqlResult<Datum>(Integer(day));
  });
}
COT_SQL(TimeAndDate, "1296") {
  const Datum turned[] = {a[1], a[0]};
  return DateAndTime(turned, types, context);
}
COT_SQL(DateAndTimeInZone, "1176") {
  return Utc(context.style.time_zone, Then(DateAndTime(a, types, context),
                                           [](const Datum& time) { return time.integer(); }));
}
COT_SQL(DateAndTimetz, "datetimetz_timestamptz") {
  const Timetz time = UnpackTimetz(a[1].text());
  return Then(StartOfDay(a[0].integer()), [&](std::int64_t day) {
    return IsFiniteTimestamp(day)
               ? CheckedTimestamp(day + time.time + time.west * kMicrosecondsASecond)
               : SqlResult<Datum>(Integer(day));
  });
}
COT_SQL(TimetzAndDate, "1298") {
  const Datum turned[] = {a[1], a[0]};
  return DateAndTimetz(turned, types, context);
}

COT_SQL(RoundTimestamp, "timestamp_scale timestamptz_scale") {
  if (!IsFiniteTimestamp(a[0].integer()) || a[1].integer() == -1) return a[0];
  if (a[1].integer() < 0 || a[1].integer() > 6) {
    return Refuse(state::kBadParameter,
                  fmt::format("timestamp({}) precision must be between 0 and 6", a[1].integer()));
  }
  return CheckedTimestamp(RoundTime(a[0].integer(), static_cast<std::int32_t>(a[1].integer())));
}

COT_SQL(TimestamptzAtZone, "timestamptz_zone") {
  return Then(ToLocal(SessionZone(a[0].text()), a[1].integer()), InRange);
}
COT_SQL(TimestampAtZone, "timestamp_zone") { return Utc(SessionZone(a[0].text()), a[1].integer()); }
COT_SQL(TimetzAtZone, "timetz_zone") {
  return MovedTimetz(UnpackTimetz(a[1].text()), SessionZone(a[0].text()), context);
}
COT_SQL(TimestamptzAtInterval, "timestamptz_izone") {
  if (!IsFiniteTimestamp(a[1].integer())) return a[1];
  return Then(ZoneOfInterval(a[0].interval()), [&](const std::string& zone) {
    return Then(ToLocal(zone, a[1].integer()), InRange);
  });
}
COT_SQL(TimestampAtInterval, "timestamp_izone") {
  if (!IsFiniteTimestamp(a[1].integer())) return a[1];
  return Then(ZoneOfInterval(a[0].interval()),
              [&](const std::string& zone) { return Utc(zone, a[1].integer()); });
}
COT_SQL(TimetzAtInterval, "timetz_izone") {
  return Then(ZoneOfInterval(a[0].interval()), [&](const std::string& zone) {
    return MovedTimetz(UnpackTimetz(a[1].text()), zone, context);
  });
}

COT_SQL(IsFiniteDateValue, "date_finite") { return Datum(IsFiniteDate(a[0].integer())); }
COT_SQL(IsFiniteTimestampValue, "timestamp_finite") {
  return Datum(IsFiniteTimestamp(a[0].integer()));
}
COT_SQL(IsFiniteInterval, "interval_finite") { return Datum(true); }

COT_SQL(Now, "now") { return Integer(context.style.now); }
COT_SQL(StatementTime, "statement_timestamp") { return Integer(context.statement_time); }
COT_SQL(ClockTime, "clock_timestamp") { return Integer(context.clock()); }

COT_SQL(TimestampOfEpoch, "float8_timestamptz") {
  const double seconds = a[0].real();
  if (std::isnan(seconds)) return Refuse(state::kDateRange, "timestamp cannot be NaN");
  if (std::isinf(seconds)) {
    return Integer(seconds > 0 ? kTimestampInfinity : kTimestampMinusInfinity);
  }
  const double time = std::rint((seconds + static_cast<double>(kUnixEpoch)) * 1e6);
  if (!(std::fabs(time) < 0x1p63) || !IsTimestampInRange(static_cast<std::int64_t>(time))) {
    return Refuse(state::kDateRange, fmt::format("timestamp out of range: \"{:g}\"", seconds));
  }
  return Integer(static_cast<std::int64_t>(time));
}

}  // namespace coterie::sql::functions
