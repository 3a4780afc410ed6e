#include <tuple>
#include <vector>

#include "sql/types/times.h"

namespace coterie::sql {
namespace {

struct Parts {
  std::int64_t years, months, days, hours, minutes, seconds, microseconds;

  explicit Parts(const Interval& interval)
      : years(interval.months / 12),
        months(interval.months % 12),
        days(interval.days),
        hours(interval.microseconds / kMicrosecondsAnHour),
        minutes(interval.microseconds / kMicrosecondsASecond / 60 % 60),
        seconds(interval.microseconds / kMicrosecondsASecond % 60),
        microseconds(interval.microseconds % kMicrosecondsASecond) {}
};

/// "06.7", or, without `two_digits`, "6.7". The sign is the caller's.
std::string Seconds(const Parts& parts, bool two_digits) {
  const std::int64_t seconds = std::abs(parts.seconds), part = std::abs(parts.microseconds);
  std::string text = two_digits ? fmt::format("{:02}", seconds) : fmt::format("{}", seconds);
  if (part == 0) return text;
  text += fmt::format(".{:06}", part);
  text.resize(text.find_last_not_of('0') + 1);
  return text;
}

/// A field that is not zero, as "2 days" or "04:05:06" without its sign.
struct Shown {
  bool negative;
  std::string text;
};

/// "1 day" but "-1 days": the plural goes by the number as it is written, `sign` times `value`.
void AddCount(std::int64_t value, std::string_view unit, int sign, std::vector<Shown>& fields) {
  if (value == 0) return;
  fields.push_back(
      {value * sign < 0, fmt::format("{} {}{}", std::abs(value), unit, value == sign ? "" : "s")});
}

std::vector<Shown> CalendarFields(const Parts& parts, int sign) {
  std::vector<Shown> fields;
  AddCount(parts.years, "year", sign, fields);
  AddCount(parts.months, "mon", sign, fields);
  AddCount(parts.days, "day", sign, fields);
  return fields;
}

/// `plus`: a positive field after a negative one shows its sign.
std::string Listed(const std::vector<Shown>& fields, bool plus) {
  std::string text;
  for (std::size_t i = 0; i < fields.size(); ++i) {
    if (i > 0) text += ' ';
    if (fields[i].negative) {
      text += '-';
    } else if (plus && i > 0 && fields[i - 1].negative) {
      text += '+';
    }
    text += fields[i].text;
  }
  return text;
}

std::string Postgres(const Interval& interval) {
  const Parts parts(interval);
  std::vector<Shown> fields = CalendarFields(parts, 1);
  if (fields.empty() || interval.microseconds != 0) {
    fields.push_back(
        {interval.microseconds < 0, fmt::format("{:02}:{:02}:{}", std::abs(parts.hours),
                                                std::abs(parts.minutes), Seconds(parts, true))});
  }
  return Listed(fields, true);
}

/// An interval whose largest field is negative is written as its negation and "ago".
std::string Verbose(const Interval& interval) {
  if (interval == Interval{}) return "@ 0";
  const bool ago = std::tuple(interval.months, interval.days, interval.microseconds) <
                   std::tuple(0, 0, std::int64_t{0});
  const int sign = ago ? -1 : 1;
  const Parts parts(interval);
  std::vector<Shown> fields = CalendarFields(parts, sign);
  AddCount(parts.hours, "hour", sign, fields);
  AddCount(parts.minutes, "min", sign, fields);
  if (const std::string seconds = Seconds(parts, false); seconds != "0") {
    fields.push_back(
        {(interval.microseconds < 0) != ago, seconds + (seconds == "1" ? " sec" : " secs")});
  }
  return fmt::format("@ {}{}", Listed(fields, false), ago ? " ago" : "");
}

std::string Iso(const Interval& interval) {
  const Parts parts(interval);
  std::string text = "P";
  const auto add = [&](std::int64_t value, char unit) {
    if (value != 0) text += fmt::format("{}{}", value, unit);
  };
  add(parts.years, 'Y');
  add(parts.months, 'M');
  add(parts.days, 'D');
  if (interval.microseconds == 0) return text == "P" ? "PT0S" : text;
  text += 'T';
  add(parts.hours, 'H');
  add(parts.minutes, 'M');
  if (parts.seconds != 0 || parts.microseconds != 0) {
    if (parts.seconds < 0 || parts.microseconds < 0) text += '-';
    text += Seconds(parts, false) + 'S';
  }
  return text;
}

/// SQL's own form has one sign for all, and either years and months or the rest.
std::string Standard(Interval interval) {
  const bool negative = interval.months < 0 || interval.days < 0 || interval.microseconds < 0;
  const bool positive = interval.months > 0 || interval.days > 0 || interval.microseconds > 0;
  if (!negative && !positive) return "0";
  const bool of_months = interval.months != 0;
  const bool of_time = interval.days != 0 || interval.microseconds != 0;
  const Parts parts(interval);
  const auto clock = [&] {
    return fmt::format("{}:{:02}:{}", std::abs(parts.hours), std::abs(parts.minutes),
                       Seconds(parts, true));
  };
  if ((negative && positive) || (of_months && of_time)) {
    const auto sign = [](std::int64_t value) { return value < 0 ? '-' : '+'; };
    return fmt::format("{}{}-{} {}{} {}{}", sign(interval.months), std::abs(parts.years),
                       std::abs(parts.months), sign(interval.days), std::abs(parts.days),
                       sign(interval.microseconds), clock());
  }
  const std::string_view sign = negative ? "-" : "";
  if (of_months) return fmt::format("{}{}-{}", sign, std::abs(parts.years), std::abs(parts.months));
  if (interval.days != 0) return fmt::format("{}{} {}", sign, std::abs(parts.days), clock());
  return fmt::format("{}{}", sign, clock());
}

}  // namespace

std::string IntervalToText(const Interval& interval, const TextStyle& style) {
  if (style.interval_style == "iso_8601") return Iso(interval);
  if (style.interval_style == "sql_standard") return Standard(interval);
  if (style.interval_style == "postgres_verbose") return Verbose(interval);
  return Postgres(interval);
}

}  // namespace coterie::sql
