#include "sql/types/times.h"

#include <chrono>
#include <cstring>

namespace coterie::sql {
namespace {

// std::chrono knows years up to 32767 only. The calendar repeats every 400 years, so whole cycles
// are taken off before it is asked.
constexpr std::int64_t kYearsACycle = 400, kDaysACycle = 146'097;

}  // namespace

std::int64_t DayOf(const CivilDay& civil) {
  const std::chrono::sys_days first =
      std::chrono::year(static_cast<int>(civil.year % kYearsACycle)) / civil.month / 1;
  return civil.year / kYearsACycle * kDaysACycle + first.time_since_epoch().count() +
         kUnixEpochDay + civil.day - 1;
}

CivilDay CivilOf(std::int64_t day) {
  const std::chrono::year_month_day date{
      std::chrono::sys_days(std::chrono::days(day % kDaysACycle - kUnixEpochDay))};
  return {day / kDaysACycle * kYearsACycle + static_cast<int>(date.year()),
          static_cast<int>(static_cast<unsigned>(date.month())),
          static_cast<int>(static_cast<unsigned>(date.day()))};
}

int DaysOfMonth(std::int64_t year, int month) {
  constexpr int kDays[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
  const bool leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
  return month == 2 && leap ? 29 : kDays[month - 1];
}

int WeekdayOf(std::int64_t day) {
  const auto weekday = static_cast<int>((day + 6) % 7);
  return weekday < 0 ? weekday + 7 : weekday;
}

IsoWeek IsoWeekOf(std::int64_t day) {
  // A week belongs to the year of its Thursday.
  const std::int64_t thursday = day - (WeekdayOf(day) + 6) % 7 + 3;
  const std::int64_t year = CivilOf(thursday).year;
  return {year, static_cast<int>((thursday - DayOf({year, 1, 1})) / 7) + 1};
}

std::int64_t DayOfIsoWeek(std::int64_t year, int week) {
  const std::int64_t fourth = DayOf({year, 1, 4});
  return fourth - (WeekdayOf(fourth) + 6) % 7 + (week - 1) * 7;
}

bool IsDateInRange(std::int64_t date) { return date >= kJulianEpochDay && date < 2'145'031'949; }
bool IsTimestampInRange(std::int64_t time) {
  return time >= kJulianEpochDay * kMicrosecondsADay && time < 106'751'983 * kMicrosecondsADay;
}

std::unexpected<SqlError> TimestampOutOfRange() {
  return Refuse(state::kDateRange, "timestamp out of range");
}
SqlResult<Datum> CheckedTimestamp(__int128 timestamp) {
  if (timestamp < INT64_MIN || timestamp > INT64_MAX) return TimestampOutOfRange();
  const auto value = static_cast<std::int64_t>(timestamp);
  if (!IsTimestampInRange(value)) return TimestampOutOfRange();
  return Integer(value);
}
SqlResult<Datum> CheckedDate(std::int64_t date) {
  if (!IsDateInRange(date)) return Refuse(state::kDateRange, "date out of range");
  return Integer(date);
}

std::string Pack(const Timetz& value) {
  std::string out(12, '\0');
  std::memcpy(out.data(), &value.time, 8);
  std::memcpy(out.data() + 8, &value.west, 4);
  return out;
}

Timetz UnpackTimetz(std::string_view packed) {
  Timetz value;
  std::memcpy(&value.time, packed.data(), 8);
  std::memcpy(&value.west, packed.data() + 8, 4);
  return value;
}

int CompareTimetz(std::string_view a, std::string_view b) {
  const Timetz left = UnpackTimetz(a), right = UnpackTimetz(b);
  const auto utc = [](const Timetz& value) {
    return value.time + value.west * kMicrosecondsASecond;
  };
  if (utc(left) != utc(right)) return utc(left) < utc(right) ? -1 : 1;
  return left.west < right.west ? -1 : left.west > right.west;
}

std::int64_t RoundTime(std::int64_t microseconds, std::int32_t digits) {
  if (digits < 0 || digits >= 6) return microseconds;
  constexpr std::int64_t kUnits[] = {1'000'000, 100'000, 10'000, 1'000, 100, 10};
  const std::int64_t unit = kUnits[digits];
  if (microseconds >= 0) return (microseconds + unit / 2) / unit * unit;
  return -((-microseconds + unit / 2) / unit * unit);
}

}  // namespace coterie::sql
