#include <algorithm>

#include "sql/types/forms.h"
#include "sql/types/times.h"

namespace coterie::sql {
namespace {

std::unexpected<SqlError> DateOutOfRange(std::string_view what) {
  return Refuse(state::kDateRange, fmt::format("{} out of range", what));
}

/// The interval of that length with one sign and less than a day of time. With `months`, it also
/// has less than 30 days.
SqlResult<Interval> Justified(__int128 microseconds, bool months) {
  const auto days = static_cast<std::int64_t>(microseconds / kMicrosecondsADay);
  const std::int64_t largest = months ? days / 30 : days;
  if (!std::in_range<std::int32_t>(largest)) return DateOutOfRange("interval");
  return Interval{.microseconds = static_cast<std::int64_t>(microseconds % kMicrosecondsADay),
                  .days = static_cast<std::int32_t>(months ? days % 30 : days),
                  .months = static_cast<std::int32_t>(months ? largest : 0)};
}

/// What lies between, in the calendar's years, months and days.
Interval AgeOf(std::int64_t from, std::int64_t to) {
  const bool negative = to < from;
  if (negative) std::swap(from, to);
  const Moment begin = MomentOf(from), end = MomentOf(to);
  const CivilDay first = CivilOf(begin.day), last = CivilOf(end.day);
  std::int64_t time = end.time - begin.time;
  std::int64_t days = last.day - first.day;
  std::int64_t months = (last.year - first.year) * 12 + last.month - first.month;
  if (time < 0) {
    time += kMicrosecondsADay;
    --days;
  }
  // The days of the earlier date's month are what is borrowed.
  if (days < 0) {
    days += DaysOfMonth(first.year, first.month);
    --months;
  }
  Interval age{time, static_cast<std::int32_t>(days), static_cast<std::int32_t>(months)};
  return negative ? Interval{-age.microseconds, -age.days, -age.months} : age;
}

std::int64_t InDay(__int128 time) {
  const auto rest = static_cast<std::int64_t>(time % kMicrosecondsADay);
  return rest < 0 ? rest + kMicrosecondsADay : rest;
}

Datum OfInterval(const Interval& interval) { return Datum(interval); }

}  // namespace

SqlResult<std::int64_t> Later(std::int64_t timestamp, const Interval& interval) {
  if (!IsFiniteTimestamp(timestamp)) return timestamp;
  Moment moment = MomentOf(timestamp);
  if (interval.months != 0) {
    CivilDay civil = CivilOf(moment.day);
    const std::int64_t months = civil.year * 12 + civil.month - 1 + interval.months;
    civil.year = months >= 0 ? months / 12 : -((11 - months) / 12);
    civil.month = static_cast<int>(months - civil.year * 12) + 1;
    civil.day = std::min(civil.day, DaysOfMonth(civil.year, civil.month));
    moment.day = DayOf(civil);
  }
  const __int128 later = static_cast<__int128>(moment.day + interval.days) * kMicrosecondsADay +
                         moment.time + interval.microseconds;
  return Then(CheckedTimestamp(later), [](const Datum& value) { return value.integer(); });
}

SqlResult<std::int64_t> LaterInZone(std::int64_t timestamptz, const Interval& interval,
                                    std::string_view zone) {
  if (interval.months == 0 && interval.days == 0) return Later(timestamptz, interval);
  // Days are those of the calendar there; hours are counted after.
  const Interval of_calendar{0, interval.days, interval.months};
  const auto local =
      Then(ToLocal(zone, timestamptz), [&](std::int64_t time) { return Later(time, of_calendar); });
  const auto utc = Then(local, [&](std::int64_t time) { return FromLocal(zone, time); });
  return Then(
      utc, [&](std::int64_t time) { return Later(time, Interval{interval.microseconds, 0, 0}); });
}

SqlResult<std::int64_t> StartOfDay(std::int64_t date) {
  if (date == kDateInfinity) return kTimestampInfinity;
  if (date == kDateMinusInfinity) return kTimestampMinusInfinity;
  constexpr std::int64_t kEnd = 106'751'983;
  if (date >= kEnd) return DateOutOfRange("date");
  return date * kMicrosecondsADay;
}

namespace functions {

COT_SQL(DaysBetween, "date_mi") {
  if (!IsFiniteDate(a[0].integer()) || !IsFiniteDate(a[1].integer())) {
    return Refuse(state::kDateRange, "cannot subtract infinite dates");
  }
  return Integer(a[0].integer() - a[1].integer());
}
COT_SQL(AddDays, "date_pli") {
  return IsFiniteDate(a[0].integer()) ? CheckedDate(a[0].integer() + a[1].integer()) : a[0];
}
COT_SQL(AddDaysTo, "2550") {
  return IsFiniteDate(a[1].integer()) ? CheckedDate(a[1].integer() + a[0].integer()) : a[1];
}
COT_SQL(SubtractDays, "date_mii") {
  return IsFiniteDate(a[0].integer()) ? CheckedDate(a[0].integer() - a[1].integer()) : a[0];
}

namespace {
SqlResult<Datum> DateLater(const Datum& date, SqlResult<Interval> interval) {
  if (!interval) return std::unexpected(std::move(interval.error()));
  return Then(
      Then(StartOfDay(date.integer()), [&](std::int64_t time) { return Later(time, *interval); }),
      Integer);
}
SqlResult<Datum> TimestampLater(const Datum& time, SqlResult<Interval> interval) {
  if (!interval) return std::unexpected(std::move(interval.error()));
  return Then(Later(time.integer(), *interval), Integer);
}
SqlResult<Datum> TimestamptzLater(const Datum& time, SqlResult<Interval> interval,
                                  const CallContext& context) {
  if (!interval) return std::unexpected(std::move(interval.error()));
  return Then(LaterInZone(time.integer(), *interval, context.style.time_zone), Integer);
}
SqlResult<Datum> TimetzLater(const Datum& time, std::int64_t microseconds) {
  Timetz value = UnpackTimetz(time.text());
  value.time = InDay(static_cast<__int128>(value.time) + microseconds);
  return Datum(Pack(value));
}
}  // namespace

COT_SQL(AddIntervalToDate, "date_pl_interval") { return DateLater(a[0], a[1].interval()); }
COT_SQL(AddDateToInterval, "2546") { return DateLater(a[1], a[0].interval()); }
COT_SQL(SubtractIntervalFromDate, "date_mi_interval") {
  return DateLater(a[0], Negated(a[1].interval()));
}
COT_SQL(AddIntervalToTimestamp, "timestamp_pl_interval") {
  return TimestampLater(a[0], a[1].interval());
}
COT_SQL(AddTimestampToInterval, "2548") { return TimestampLater(a[1], a[0].interval()); }
COT_SQL(SubtractFromTimestamp, "timestamp_mi_interval") {
  return TimestampLater(a[0], Negated(a[1].interval()));
}
COT_SQL(AddIntervalToTimestamptz, "timestamptz_pl_interval") {
  return TimestamptzLater(a[0], a[1].interval(), context);
}
COT_SQL(AddTimestamptzToInterval, "2549") {
  return TimestamptzLater(a[1], a[0].interval(), context);
}
COT_SQL(SubtractFromTimestamptz, "timestamptz_mi_interval") {
  return TimestamptzLater(a[0], Negated(a[1].interval()), context);
}
COT_SQL(AddIntervalToTime, "time_pl_interval") {
  return Integer(InDay(static_cast<__int128>(a[0].integer()) + a[1].interval().microseconds));
}
COT_SQL(AddTimeToInterval, "1848") {
  return Integer(InDay(static_cast<__int128>(a[1].integer()) + a[0].interval().microseconds));
}
COT_SQL(SubtractIntervalFromTime, "time_mi_interval") {
  return Integer(InDay(static_cast<__int128>(a[0].integer()) - a[1].interval().microseconds));
}
COT_SQL(AddIntervalToTimetz, "timetz_pl_interval") {
  return TimetzLater(a[0], a[1].interval().microseconds % kMicrosecondsADay);
}
COT_SQL(AddTimetzToInterval, "2547") {
  return TimetzLater(a[1], a[0].interval().microseconds % kMicrosecondsADay);
}
COT_SQL(SubtractIntervalFromTimetz, "timetz_mi_interval") {
  return TimetzLater(a[0], -(a[1].interval().microseconds % kMicrosecondsADay));
}

COT_SQL(SubtractTimes, "time_mi_time") {
  return Datum(Interval{.microseconds = a[0].integer() - a[1].integer()});
}
COT_SQL(SubtractTimestamps, "timestamp_mi") {
  if (!IsFiniteTimestamp(a[0].integer()) || !IsFiniteTimestamp(a[1].integer())) {
    return Refuse(state::kDateRange, "cannot subtract infinite timestamps");
  }
  Interval between;
  if (__builtin_sub_overflow(a[0].integer(), a[1].integer(), &between.microseconds)) {
    return DateOutOfRange("interval");
  }
  return Then(Justified(between.microseconds, false), OfInterval);
}

COT_SQL(AddIntervals, "interval_pl") {
  return Then(SumOf(a[0].interval(), a[1].interval()), OfInterval);
}
COT_SQL(SubtractIntervals, "interval_mi") {
  Interval result;
  const Interval &x = a[0].interval(), &y = a[1].interval();
  if (__builtin_sub_overflow(x.microseconds, y.microseconds, &result.microseconds) ||
      __builtin_sub_overflow(x.days, y.days, &result.days) ||
      __builtin_sub_overflow(x.months, y.months, &result.months)) {
    return DateOutOfRange("interval");
  }
  return Datum(result);
}
COT_SQL(NegateInterval, "interval_um") { return Then(Negated(a[0].interval()), OfInterval); }
COT_SQL(MultiplyInterval, "interval_mul") {
  return Then(Multiplied(a[0].interval(), a[1].real()), OfInterval);
}
COT_SQL(MultiplyByInterval, "mul_d_interval") {
  return Then(Multiplied(a[1].interval(), a[0].real()), OfInterval);
}
COT_SQL(DivideInterval, "interval_div") {
  return Then(Divided(a[0].interval(), a[1].real()), OfInterval);
}
COT_SQL(JustifyHours, "interval_justify_hours") {
  const auto [time, days, months] = a[0].interval();
  return Then(Justified(SpanOf({time, days, 0}), false), [&](const Interval& justified) {
    return Datum(Interval{justified.microseconds, justified.days, months});
  });
}
COT_SQL(JustifyDays, "interval_justify_days") {
  const auto [time, days, months] = a[0].interval();
  return Then(Justified(SpanOf({0, days, months}), true), [&](const Interval& justified) {
    return Datum(Interval{time, justified.days, justified.months});
  });
}
COT_SQL(JustifyInterval, "interval_justify_interval") {
  return Then(Justified(SpanOf(a[0].interval()), true), OfInterval);
}

COT_SQL(AgeOfTimestamps, "timestamp_age") {
  if (!IsFiniteTimestamp(a[0].integer()) || !IsFiniteTimestamp(a[1].integer())) {
    return DateOutOfRange("timestamp");
  }
  return Datum(AgeOf(a[1].integer(), a[0].integer()));
}
COT_SQL(AgeOfTimestamptzs, "timestamptz_age") {
  const std::string_view zone = context.style.time_zone;
  const auto to = ToLocal(zone, a[0].integer()), from = ToLocal(zone, a[1].integer());
  if (!to || !from) return std::unexpected((to ? from : to).error());
  const Datum local[] = {Integer(*to), Integer(*from)};
  return AgeOfTimestamps(local, types, context);
}
namespace {
/// From midnight today, in the session's zone.
SqlResult<Datum> AgeToday(std::int64_t local, Types types, const CallContext& context) {
  return Then(ToLocal(context.style.time_zone, context.style.now), [&](std::int64_t now) {
    const Datum times[] = {Integer(MomentOf(now).day * kMicrosecondsADay), Integer(local)};
    return AgeOfTimestamps(times, types, context);
  });
}
}  // namespace
COT_SQL(AgeOfTimestampToday, "2059") { return AgeToday(a[0].integer(), types, context); }
COT_SQL(AgeOfTimestamptzToday, "1386") {
  return Then(ToLocal(context.style.time_zone, a[0].integer()),
              [&](std::int64_t local) { return AgeToday(local, types, context); });
}

}  // namespace functions
}  // namespace coterie::sql
