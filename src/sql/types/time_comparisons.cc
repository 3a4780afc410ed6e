#include "sql/types/times.h"

// Dates, timestamps and those with a zone, compared with each other.

namespace coterie::sql::functions {
namespace {

/// As a timestamptz, or, if `zone` is empty, a timestamp. Dates beyond those come just before
/// infinity.
SqlResult<std::int64_t> PointOf(Oid type, const Datum& value, std::string_view zone) {
  std::int64_t time = value.integer();
  if (type == type_oid::kTimestamptz) return time;
  if (type == type_oid::kDate) {
    const auto start = StartOfDay(time);
    if (!start) return kTimestampInfinity - 1;
    time = *start;
  }
  return zone.empty() ? SqlResult<std::int64_t>(time) : FromLocal(zone, time);
}

template <class Holds>
SqlResult<Datum> Compared(Arguments a, Types types, const CallContext& context, Holds holds) {
  const bool zoned = types[0] == type_oid::kTimestamptz || types[1] == type_oid::kTimestamptz;
  const std::string_view zone = zoned ? context.style.time_zone : std::string_view();
  const auto left = PointOf(types[0], a[0], zone), right = PointOf(types[1], a[1], zone);
  if (!left || !right) return std::unexpected((left ? right : left).error());
  return Datum(static_cast<bool>(holds(*left, *right)));
}

}  // namespace

COT_SQL(EqualTimes,
        "date_eq_timestamp date_eq_timestamptz timestamp_eq_date timestamptz_eq_date "
        "timestamp_eq_timestamptz timestamptz_eq_timestamp") {
  return Compared(a, types, context, std::equal_to<>());
}
COT_SQL(UnequalTimes,
        "date_ne_timestamp date_ne_timestamptz timestamp_ne_date timestamptz_ne_date "
        "timestamp_ne_timestamptz timestamptz_ne_timestamp") {
  return Compared(a, types, context, std::not_equal_to<>());
}
COT_SQL(LessTimes,
        "date_lt_timestamp date_lt_timestamptz timestamp_lt_date timestamptz_lt_date "
        "timestamp_lt_timestamptz timestamptz_lt_timestamp") {
  return Compared(a, types, context, std::less<>());
}
COT_SQL(LessOrEqualTimes,
        "date_le_timestamp date_le_timestamptz timestamp_le_date timestamptz_le_date "
        "timestamp_le_timestamptz timestamptz_le_timestamp") {
  return Compared(a, types, context, std::less_equal<>());
}
COT_SQL(GreaterTimes,
        "date_gt_timestamp date_gt_timestamptz timestamp_gt_date timestamptz_gt_date "
        "timestamp_gt_timestamptz timestamptz_gt_timestamp") {
  return Compared(a, types, context, std::greater<>());
}
COT_SQL(GreaterOrEqualTimes,
        "date_ge_timestamp date_ge_timestamptz timestamp_ge_date timestamptz_ge_date "
        "timestamp_ge_timestamptz timestamptz_ge_timestamp") {
  return Compared(a, types, context, std::greater_equal<>());
}

}  // namespace coterie::sql::functions
