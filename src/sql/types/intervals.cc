#include <cmath>

#include "sql/types/times.h"

namespace coterie::sql {
namespace {

std::unexpected<SqlError> OutOfRange() {
  return Refuse(state::kDateRange, "interval out of range");
}

/// Scales each field. The fraction of a month becomes days at 30 to the month, in whole millionths
/// of a day, and the fraction of a day becomes time at 24 hours to the day [PG15 §8.5.4].
template <class Scale>
SqlResult<Interval> Scaled(const Interval& interval, Scale scale) {
  double months = 0, days = 0;
  const double month_part = std::modf(scale(interval.months), &months);
  const double day_part = std::modf(scale(interval.days), &days);
  if (!(std::fabs(months) <= 0x1p31 && std::fabs(days) <= 0x1p31)) return OutOfRange();
  constexpr std::int64_t kMillionthOfDay = kMicrosecondsADay / 1'000'000;
  const std::int64_t from_months = std::llrint(month_part * 30 * 1e6) * kMillionthOfDay;
  const std::int64_t spilled =
      from_months % kMicrosecondsADay + std::llrint(day_part * kSecondsADay * 1e6);
  const std::int64_t more_days = from_months / kMicrosecondsADay + spilled / kMicrosecondsADay;
  const double time = std::rint(scale(static_cast<double>(interval.microseconds)) +
                                static_cast<double>(spilled % kMicrosecondsADay));
  Interval result;
  if (!(time >= -0x1p63 && time < 0x1p63) ||
      __builtin_add_overflow(std::llrint(months), 0, &result.months) ||
      __builtin_add_overflow(std::llrint(days), more_days, &result.days)) {
    return OutOfRange();
  }
  result.microseconds = static_cast<std::int64_t>(time);
  return result;
}

}  // namespace

SqlResult<Interval> SumOf(const Interval& a, const Interval& b) {
  Interval sum;
  if (__builtin_add_overflow(a.microseconds, b.microseconds, &sum.microseconds) ||
      __builtin_add_overflow(a.days, b.days, &sum.days) ||
      __builtin_add_overflow(a.months, b.months, &sum.months)) {
    return OutOfRange();
  }
  return sum;
}

SqlResult<Interval> Negated(const Interval& interval) {
  if (interval.microseconds == INT64_MIN || interval.days == INT32_MIN ||
      interval.months == INT32_MIN) {
    return OutOfRange();
  }
  return Interval{-interval.microseconds, -interval.days, -interval.months};
}

SqlResult<Interval> Multiplied(const Interval& interval, double factor) {
  return Scaled(interval, [=](double value) { return value * factor; });
}

SqlResult<Interval> Divided(const Interval& interval, double divisor) {
  if (divisor == 0) return DivisionByZero();
  return Scaled(interval, [=](double value) { return value / divisor; });
}

}  // namespace coterie::sql
