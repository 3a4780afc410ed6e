#include <cmath>

#include "sql/types/time_fields.h"
#include "sql/types/times.h"
#include "sql/types/zone_names.h"

namespace coterie::sql::functions {
namespace {

/// From numbers; years before 1 are negative, and there is no year 0. Error: 22008.
SqlResult<std::int64_t> Day(std::int64_t year, std::int64_t month, std::int64_t day) {
  const bool known = year != 0 && year >= -4714 && year <= 5'874'898 && month >= 1 && month <= 12;
  const std::int64_t civil = year < 0 ? year + 1 : year;
  if (!known || day < 1 || day > DaysOfMonth(civil, static_cast<int>(month))) {
    return Refuse(state::kDateRange,
                  fmt::format("date field value out of range: {}-{:02}-{:02}", year, month, day));
  }
  const std::int64_t number = DayOf({civil, static_cast<int>(month), static_cast<int>(day)});
  if (IsDateInRange(number)) return number;
  return Refuse(state::kDateRange,
                fmt::format("date out of range: {}-{:02}-{:02}", year, month, day));
}

SqlResult<std::int64_t> Time(std::int64_t hour, std::int64_t minute, double second) {
  const double microseconds = std::rint(second * 1e6);
  const bool whole = minute == 0 && microseconds == 0;
  const bool good = hour >= 0 && hour <= 24 && minute >= 0 && minute < 60 && microseconds >= 0 &&
                    microseconds <= 60e6 && (hour < 24 || whole);
  if (!good) {
    return Refuse(state::kDateRange, fmt::format("time field value out of range: {}:{:02}:{:g}",
                                                 hour, minute, second));
  }
  return (hour * 60 + minute) * 60 * kMicrosecondsASecond + static_cast<std::int64_t>(microseconds);
}

SqlResult<std::int64_t> Timestamp(Arguments a) {
  const auto day = Day(a[0].integer(), a[1].integer(), a[2].integer());
  if (!day) return day;
  const auto time = Time(a[3].integer(), a[4].integer(), a[5].real());
  if (!time) return time;
  return Then(CheckedTimestamp(static_cast<__int128>(*day) * kMicrosecondsADay + *time),
              [](const Datum& value) { return value.integer(); });
}

/// Here, unlike in AT TIME ZONE, an offset has the sign of ISO 8601. Error: 22023.
SqlResult<std::string> ZoneArgument(std::string_view text) {
  TextCursor in(text);
  if (ascii::IsDigit(in.Peek())) {
    return Refuse(state::kBadParameter,
                  fmt::format("invalid input syntax for type numeric time zone: \"{}\"", text));
  }
  const auto offset = TakeUtcOffset(in);
  if (!offset || !in.done()) return SessionZone(text);
  if (offset->in_range) return FixedZoneName(offset->east);
  return Refuse(state::kBadParameter, fmt::format("numeric time zone \"{}\" out of range", text));
}

}  // namespace

COT_SQL(MakeDate, "make_date") {
  return Then(Day(a[0].integer(), a[1].integer(), a[2].integer()), Integer);
}
COT_SQL(MakeTime, "make_time") {
  return Then(Time(a[0].integer(), a[1].integer(), a[2].real()), Integer);
}
COT_SQL(MakeTimestamp, "make_timestamp") { return Then(Timestamp(a), Integer); }
COT_SQL(MakeTimestamptz, "make_timestamptz make_timestamptz_at_timezone") {
  const auto local = Timestamp(a);
  if (!local) return std::unexpected(local.error());
  const auto zone = a.size() > 6 ? ZoneArgument(a[6].text()) : std::string(context.style.time_zone);
  return Then(Then(zone, [&](const std::string& name) { return FromLocal(name, *local); }),
              CheckedTimestamp);
}

COT_SQL(MakeInterval, "make_interval") {
  const auto at = [&](std::size_t i) { return i < a.size() ? a[i].integer() : 0; };
  const double seconds = a.size() > 6 ? a[6].real() : 0;
  const double time = std::rint(seconds * 1e6);
  Interval interval;
  std::int64_t clock = (at(4) * 60 + at(5)) * 60 * kMicrosecondsASecond;
  if (!(std::fabs(time) < 0x1p63) || __builtin_add_overflow(at(0) * 12, at(1), &interval.months) ||
      __builtin_add_overflow(at(2) * 7, at(3), &interval.days) ||
      __builtin_add_overflow(clock, static_cast<std::int64_t>(time), &interval.microseconds)) {
    return Refuse(state::kDateRange, "interval out of range");
  }
  return Datum(interval);
}

namespace {
/// Where a period ends that is given as its beginning and its end, or its length.
SqlResult<Datum> EndOf(Arguments a, Types types, std::size_t i, const CallContext& context) {
  if (types[i + 1] != type_oid::kInterval) return a[i + 1];
  if (a[i].is_null() || a[i + 1].is_null()) return Datum();
  const std::int64_t begin = a[i].integer();
  const Interval& length = a[i + 1].interval();
  if (types[i] == type_oid::kTimestamp) return Then(Later(begin, length), Integer);
  if (types[i] == type_oid::kTimestamptz) {
    return Then(LaterInZone(begin, length, context.style.time_zone), Integer);
  }
  return Integer(MomentOf(begin + length.microseconds % kMicrosecondsADay).time);
}
}  // namespace

COT_SQL(OverlapTimes,
        "overlaps_timestamp overlaps_time 1305 1306 1307 1309 1310 1311 2042 2043 2044") {
  const auto first_end = EndOf(a, types, 0, context), second_end = EndOf(a, types, 2, context);
  if (!first_end) return first_end;
  if (!second_end) return second_end;
  // Either end may come first, and a period of one point overlaps where that lies.
  const auto ordered = [](const Datum& x, const Datum& y) {
    if (x.is_null() || (!y.is_null() && y.integer() < x.integer())) return std::pair(y, x);
    return std::pair(x, y);
  };
  auto first = ordered(a[0], *first_end), second = ordered(a[2], *second_end);
  if (first.first.is_null() || second.first.is_null()) return Datum();
  if (first.first.integer() > second.first.integer()) std::swap(first, second);
  const bool unknown = first.second.is_null();
  if (first.first.integer() == second.first.integer()) {
    return unknown || second.second.is_null() ? Datum() : Datum(true);
  }
  if (!unknown && second.first.integer() < first.second.integer()) return Datum(true);
  return unknown || second.second.is_null() ? Datum() : Datum(false);
}

}  // namespace coterie::sql::functions
