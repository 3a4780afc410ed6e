#include "sql/types/time_fields.h"

#include <charconv>
#include <cmath>
#include <unordered_map>

#include "sql/types/times.h"

namespace coterie::sql {
namespace {

constexpr std::size_t kUnitLettersMax = 10;

struct UnitSpellings {
  TimeUnit unit;
  std::string_view names;
};
constexpr UnitSpellings kUnitSpellings[] = {
    {TimeUnit::kMicrosecond, "microseconds us usec usecs usecond useconds"},
    {TimeUnit::kMillisecond, "milliseconds ms msec msecs msecond mseconds"},
    {TimeUnit::kSecond, "second seconds s sec secs"},
    {TimeUnit::kMinute, "minute minutes m min mins"},
    {TimeUnit::kHour, "hour hours h hr hrs"},
    {TimeUnit::kDay, "day days d"},
    {TimeUnit::kWeek, "week weeks w"},
    {TimeUnit::kMonth, "month months mon mons"},
    {TimeUnit::kQuarter, "quarter qtr"},
    {TimeUnit::kYear, "year years y yr yrs"},
    {TimeUnit::kDecade, "decade decades dec decs"},
    {TimeUnit::kCentury, "century centuries c cent"},
    {TimeUnit::kMillennium, "millennium millennia mil mils"},
    {TimeUnit::kTimezone, "timezone"},
    {TimeUnit::kTimezoneHour, "timezone_hour"},
    {TimeUnit::kTimezoneMinute, "timezone_minute"},
};

/// Consumes up to three numbers with colons between them, and returns how many there were.
std::size_t TakeSexagesimal(TextCursor& in, __int128 (&fields)[3]) {
  std::size_t count = 0;
  while (count < 3 && (count == 0 || in.Peek() == ':') && ascii::IsDigit(in.Peek(count > 0))) {
    in.Take(':');
    fields[count++] = ValueOfDigits(in.TakeDigits());
  }
  return count;
}

}  // namespace

std::optional<TimeUnit> TimeUnitByName(std::string_view name) {
  static const auto by_name = [] {
    std::unordered_map<std::string_view, TimeUnit> units;
    for (const auto& [unit, names] : kUnitSpellings) {
      for (TextCursor in(names); !in.done(); in.TakeSpaces()) {
        units[in.TakeWhile([](char c) { return c != ' '; }).substr(0, kUnitLettersMax)] = unit;
      }
    }
    return units;
  }();
  const auto found = by_name.find(name.substr(0, kUnitLettersMax));
  return found == by_name.end() ? std::nullopt : std::optional(found->second);
}

__int128 ValueOfDigits(std::string_view digits) {
  constexpr __int128 kSaturated = __int128{1} << 65;
  __int128 value = 0;
  for (const char digit : digits) value = std::min(value * 10 + (digit - '0'), kSaturated);
  return value;
}

std::optional<double> TakeFraction(TextCursor& in) {
  const char* const point = in.rest().data();
  if (!in.Take('.')) return std::nullopt;
  double fraction = 0;
  std::from_chars(point, point + 1 + in.TakeDigits().size(), fraction);
  return fraction;
}

__int128 Clock::Total() const {
  return ((hours * 60 + minutes) * 60 + seconds) * kMicrosecondsASecond + microseconds;
}

std::optional<Clock> TakeClock(TextCursor& in, bool prefer_seconds) {
  __int128 fields[3] = {};
  const std::size_t count = TakeSexagesimal(in, fields);
  if (count < 2) return std::nullopt;
  const auto fraction = TakeFraction(in);
  const std::int64_t microseconds = std::llrint(fraction.value_or(0) * 1e6);
  if (count == 2 && (fraction || prefer_seconds)) {
    return Clock{0, fields[0], fields[1], microseconds};
  }
  return Clock{fields[0], fields[1], fields[2], microseconds};
}

std::optional<UtcOffset> TakeUtcOffset(TextCursor& in) {
  const int sign = in.TakeSign();
  in.TakeSpaces();
  const std::size_t width = TextCursor(in).TakeDigits().size();
  __int128 fields[3] = {};
  const std::size_t count = TakeSexagesimal(in, fields);
  if (sign == 0 || count == 0) return std::nullopt;
  auto [hours, minutes, seconds] = fields;
  if (count == 1 && width > 2) {
    minutes = hours % 100;
    hours /= 100;
  }
  if (hours >= 16 || minutes >= 60 || seconds >= 60) return UtcOffset{0, false};
  return UtcOffset{sign * static_cast<std::int64_t>((hours * 60 + minutes) * 60 + seconds), true};
}

}  // namespace coterie::sql
