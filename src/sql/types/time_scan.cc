#include <algorithm>
#include <array>
#include <utility>

#include "base/status.h"
#include "sql/types/reals.h"
#include "sql/types/texts.h"
#include "sql/types/time_fields.h"
#include "sql/types/time_template.h"
#include "sql/types/times.h"

// to_date() and to_timestamp() [PG15 §9.8]. A table says which quantity each template pattern
// gives and how it is written. The input is scanned into those quantities, which then make a time.

namespace coterie::sql {
namespace {

using Kind = TimePattern::Kind;

enum class Quantity : std::uint8_t {
  kYear,
  kCentury,
  kEra,
  kMonth,
  kDay,
  kDayOfYear,
  kWeekday,  ///< from Monday, 1
  kWeekOfYear,
  kWeekOfMonth,
  kJulian,
  kHour,
  kHalfOfDay,
  kMinute,
  kSecond,
  kSecondOfDay,
  kMillisecond,
  kMicrosecond,
  kZoneHours,
  kZoneMinutes,
  kIgnored,
};
enum class Calendar : std::uint8_t { kEither, kGregorian, kIsoWeeks };

constexpr std::string_view kHalfNames[] = {"AM", "PM"}, kDottedHalfNames[] = {"A.M.", "P.M."};
constexpr std::string_view kEraNames[] = {"AD", "BC"}, kDottedEraNames[] = {"A.D.", "B.C."};
constexpr std::string_view kRomanMonths[] = {"I",   "II",   "III", "IV", "V",  "VI",
                                             "VII", "VIII", "IX",  "X",  "XI", "XII"};

struct ScanRule {
  Kind kind;
  Quantity quantity;
  std::size_t width = 0;  ///< digits if another number follows at once; 0: the pattern's `digits`
  Calendar calendar = Calendar::kEither;
  std::span<const std::string_view> names{};  ///< instead of digits; they count from 1
};
constexpr ScanRule kScanRules[] = {
    {Kind::kYear, Quantity::kYear, 0, Calendar::kGregorian},
    {Kind::kYearComma, Quantity::kYear, 0, Calendar::kGregorian},
    {Kind::kMonth, Quantity::kMonth, 2, Calendar::kGregorian},
    {Kind::kMonthName, Quantity::kMonth, 0, Calendar::kGregorian, kMonths},
    {Kind::kMonthShort, Quantity::kMonth, 3, Calendar::kGregorian, kMonths},
    {Kind::kMonthRoman, Quantity::kMonth, 0, Calendar::kGregorian, kRomanMonths},
    {Kind::kDay, Quantity::kDay, 2, Calendar::kGregorian},
    {Kind::kDayOfYear, Quantity::kDayOfYear, 3, Calendar::kGregorian},
    {Kind::kDayOfWeek, Quantity::kIgnored, 1, Calendar::kGregorian},
    {Kind::kWeekOfYear, Quantity::kWeekOfYear, 2, Calendar::kGregorian},
    {Kind::kWeekOfMonth, Quantity::kWeekOfMonth, 1, Calendar::kGregorian},
    {Kind::kIsoYear, Quantity::kYear, 0, Calendar::kIsoWeeks},
    {Kind::kIsoWeek, Quantity::kWeekOfYear, 2, Calendar::kIsoWeeks},
    {Kind::kIsoDayOfWeek, Quantity::kWeekday, 1, Calendar::kIsoWeeks},
    {Kind::kIsoDayOfYear, Quantity::kDayOfYear, 3, Calendar::kIsoWeeks},
    {Kind::kDayName, Quantity::kWeekday, 0, Calendar::kEither, kWeekdays},
    {Kind::kDayShort, Quantity::kWeekday, 3, Calendar::kEither, kWeekdays},
    {Kind::kEra, Quantity::kEra, 0, Calendar::kEither, kEraNames},
    {Kind::kHalfOfDay, Quantity::kHalfOfDay, 0, Calendar::kEither, kHalfNames},
    {Kind::kCentury, Quantity::kCentury, 2},
    {Kind::kJulian, Quantity::kJulian},
    {Kind::kQuarter, Quantity::kIgnored, 1},
    {Kind::kHour12, Quantity::kHour, 2},
    {Kind::kHour24, Quantity::kHour, 2},
    {Kind::kMinute, Quantity::kMinute, 2},
    {Kind::kSecond, Quantity::kSecond, 2},
    {Kind::kSecondsOfDay, Quantity::kSecondOfDay},
    {Kind::kMillisecond, Quantity::kMillisecond, 3},
    {Kind::kMicrosecond, Quantity::kMicrosecond, 6},
    {Kind::kFraction, Quantity::kMicrosecond},
    {Kind::kZoneHours, Quantity::kZoneHours, 2},
    {Kind::kZoneMinutes, Quantity::kZoneMinutes, 2},
};

const ScanRule* RuleOf(Kind kind) {
  const auto* const rule = std::ranges::find(kScanRules, kind, &ScanRule::kind);
  return rule == std::end(kScanRules) ? nullptr : rule;
}

/// What the input gave. A quantity of 0 counts as not given.
struct Scanned {
  std::array<std::int64_t, std::to_underlying(Quantity::kIgnored) + 1> values{};
  Calendar calendar = Calendar::kEither;
  bool twelve_hours = false;
  bool year_in_century = false;  ///< the year's pattern has at most two digits
  int zone_sign = 0;             ///< 0: no zone
  int precision = -1;

  std::int64_t operator[](Quantity quantity) const { return values[std::to_underlying(quantity)]; }
  std::int64_t Or(Quantity quantity, std::int64_t otherwise) const {
    return (*this)[quantity] != 0 ? (*this)[quantity] : otherwise;
  }
};

std::unexpected<SqlError> BadValue(std::string_view value, const TimePattern& pattern) {
  return Refuse(state::kBadDate,
                fmt::format("invalid value \"{}\" for \"{}\"", value, pattern.text));
}

/// The longest of the rule's names that comes next.
SqlResult<std::int64_t> TakeName(TextCursor& in, const TimePattern& pattern, const ScanRule& rule) {
  std::span<const std::string_view> names = rule.names;
  if (pattern.text.contains('.')) {
    names = rule.kind == Kind::kEra ? kDottedEraNames : kDottedHalfNames;
  }
  std::size_t number = 0, longest = 0;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const std::string name = ToLower(rule.width == 0 ? names[i] : names[i].substr(0, rule.width));
    if (name.size() <= longest || !IsWord(in.rest().substr(0, name.size()), name)) continue;
    number = i + 1;
    longest = name.size();
  }
  if (number == 0) return BadValue(in.rest().substr(0, in.rest().find(' ')), pattern);
  in.TakeBytes(longest);
  // kWeekdays begins with Sunday.
  return static_cast<std::int64_t>(rule.quantity == Quantity::kWeekday ? (number + 5) % 7 + 1
                                                                       : number);
}

/// What a number of so many characters stands for: ".5" is 500 ms, and a short year is the one
/// nearest to 2020.
std::int64_t Completed(std::int64_t value, std::size_t length, const TimePattern& pattern,
                       Quantity quantity) {
  if (quantity == Quantity::kMillisecond || quantity == Quantity::kMicrosecond) {
    for (; length < (quantity == Quantity::kMillisecond ? 3u : 6u); ++length) value *= 10;
  }
  const bool short_pattern = pattern.kind != Kind::kYearComma && pattern.digits < 4;
  if (quantity != Quantity::kYear || !short_pattern || length >= 4) return value;
  const std::int64_t span = value < 100 ? 100 : 1000, first = 2020 - span / 2;
  return value < 0 ? 2000 + value : first + (value + 3000 - first) % span;
}

/// `width`: exactly so many characters; 0: all the digits that there are.
SqlResult<std::int64_t> TakeNumber(TextCursor& in, std::size_t width, const TimePattern& pattern,
                                   Quantity quantity) {
  const std::size_t spaces = in.TakeSpaces().size();
  if (in.rest().size() < width) {
    return Refuse(state::kBadDate,
                  fmt::format("source string too short for \"{}\" formatting field", pattern.text));
  }
  const std::string_view source = width == 0 ? in.rest() : in.rest().substr(0, width);
  TextCursor number(source);
  const int sign = number.TakeSign() < 0 ? -1 : 1;
  const std::string_view digits = number.TakeDigits();
  __int128 value = ValueOfDigits(digits);
  bool sound = !digits.empty() && (width == 0 || number.done());
  if (pattern.kind == Kind::kYearComma) {
    sound = sound && number.Take(',') && ascii::IsDigit(number.Peek());
    value = value * 1000 +
            ValueOfDigits(number.TakeBytes(TextCursor(number).TakeDigits().substr(0, 3).size()));
  }
  if (!sound) {
    return BadValue(in.rest().substr(0, PlaceOf(in.rest(), std::max(width, pattern.text.size()))),
                    pattern);
  }
  if (value > INT32_MAX) {
    return Refuse(state::kDateRange,
                  fmt::format("value for \"{}\" in source string is out of range", pattern.text));
  }
  const std::size_t length = in.TakeBytes(source.size() - number.rest().size()).size();
  return Completed(sign * static_cast<std::int64_t>(value), spaces + length, pattern, quantity);
}

bool BeginsWithDigit(const TimePattern& pattern) {
  if (pattern.kind == Kind::kLiteral) return ascii::IsDigit(pattern.text.c_str()[0]);
  const ScanRule* const rule = RuleOf(pattern.kind);
  return rule != nullptr && rule->names.empty() && pattern.kind != Kind::kZoneHours;
}

/// `minus`: the gap before the field ended in a minus sign that the template did not ask for.
SqlStatus ScanField(TextCursor& in, const TimePattern& pattern, bool digit_follows, bool minus,
                    Scanned& out) {
  const ScanRule* const rule = RuleOf(pattern.kind);
  if (rule == nullptr) {
    return Refuse(
        state::kNotSupported,
        fmt::format("formatting field \"{}\" is only supported in to_char", pattern.text));
  }
  if (rule->calendar != Calendar::kEither) {
    const Calendar before = std::exchange(out.calendar, rule->calendar);
    if (before != Calendar::kEither && before != rule->calendar) {
      return Refuse(state::kBadDate, "invalid combination of date conventions");
    }
  }
  if (rule->quantity == Quantity::kZoneHours) {
    const int sign = in.TakeSign();
    out.zone_sign = sign != 0 ? sign : minus ? -1 : 1;
  }
  const bool fixed = digit_follows && !pattern.fill && pattern.ordinal.empty();
  const std::size_t width = !fixed ? 0 : std::max<std::size_t>(rule->width, pattern.digits);
  const auto value = rule->names.empty() ? TakeNumber(in, width, pattern, rule->quantity)
                                         : TakeName(in, pattern, *rule);
  if (!value) return std::unexpected(value.error());
  if (!pattern.ordinal.empty()) in.TakeBytes(PlaceOf(in.rest(), 2));
  const std::int64_t before = std::exchange(out.values[std::to_underlying(rule->quantity)], *value);
  if (before != 0 && before != *value && rule->quantity != Quantity::kIgnored) {
    return Refuse(state::kBadDate, fmt::format("conflicting values for \"{}\" field in formatting "
                                               "string",
                                               pattern.text));
  }
  out.twelve_hours |= pattern.kind == Kind::kHour12 || pattern.kind == Kind::kHalfOfDay;
  if (rule->quantity == Quantity::kYear)
    out.year_in_century = pattern.digits == 1 || pattern.digits == 2;
  if (rule->quantity == Quantity::kZoneMinutes && out.zone_sign == 0) out.zone_sign = 1;
  if (pattern.kind == Kind::kFraction) out.precision = pattern.digits;
  return {};
}

/// Consumes what stands in the input for the literals between two fields, and the spaces around it.
/// A separator matches any separator or nothing; other literals match any character. With `exact`
/// (FX) each literal character matches one character. Returns whether a surplus minus came last.
bool SkipGap(TextCursor& in, std::span<const TimePattern> literals, bool exact) {
  const auto is_separator = [](char c) { return ascii::IsSpace(c) || ascii::IsPunctuation(c); };
  const std::string_view start = in.rest();
  std::size_t taken = exact ? 0 : in.TakeSpaces().size(), wanted = 0;
  for (const TimePattern& literal : literals) {
    const bool separator = !exact && !literal.quoted && is_separator(literal.text[0]);
    for (std::size_t left = LengthOf(literal.text); left > 0; --left) {
      ++wanted;
      if (separator ? !is_separator(in.Peek()) : taken >= wanted) continue;
      in.TakeBytes(PlaceOf(in.rest(), 1));
      ++taken;
    }
  }
  if (!exact) taken += in.TakeSpaces().size();
  return taken > wanted && start.substr(0, start.size() - in.rest().size()).ends_with('-');
}

SqlResult<Scanned> ScanTemplate(std::string_view text, std::string_view format) {
  const auto parsed = ReadTimeTemplate(format);
  if (!parsed) return std::unexpected(parsed.error());
  const std::vector<TimePattern>& patterns = *parsed;
  const bool exact = format.starts_with("FX") || format.starts_with("fx");
  Scanned out;
  TextCursor in(text);
  for (auto gap = patterns.begin(); gap != patterns.end() && !in.done();) {
    const auto field = std::find_if(gap, patterns.end(),
                                    [](const TimePattern& p) { return p.kind != Kind::kLiteral; });
    const bool minus = SkipGap(in, {gap, field}, exact);
    if (field == patterns.end() || in.done()) break;
    gap = std::next(field);
    const bool digit_follows = gap != patterns.end() && BeginsWithDigit(*gap);
    if (auto read = ScanField(in, *field, digit_follows, minus, out); !read) {
      return std::unexpected(std::move(read.error()));
    }
  }
  return out;
}

/// Astronomical: 1 BC is 0. A century alone stands for its first year.
std::int64_t YearOf(const Scanned& given) {
  std::int64_t year = given[Quantity::kYear];
  const std::int64_t era = given[Quantity::kEra] == 2 ? -1 : 1;
  if (const std::int64_t century = given[Quantity::kCentury] * era;
      century != 0 && (year == 0 || given.year_in_century)) {
    const std::int64_t within = year != 0 ? (year + 99) % 100 + 1 : century > 0 ? 1 : 100;
    year = (std::abs(century) - 1) * 100 + within;
    return century > 0 ? year : 1 - year;
  }
  year *= era;
  return year < 0 ? year + 1 : year;
}

/// Empty: a field is out of range.
std::optional<std::int64_t> DayOfScanned(const Scanned& given) {
  if (given[Quantity::kJulian] != 0) return given[Quantity::kJulian] + kJulianEpochDay;
  const std::int64_t year = YearOf(given);
  const auto first_of = [&](Quantity week) { return given[week] == 0 ? 0 : given[week] * 7 - 6; };
  const std::int64_t in_year = given[Quantity::kWeekOfYear] != 0 ? first_of(Quantity::kWeekOfYear)
                                                                 : given[Quantity::kDayOfYear];
  if (given.calendar == Calendar::kIsoWeeks && in_year != 0) {
    const bool by_week = given[Quantity::kWeekOfYear] != 0;
    return DayOfIsoWeek(year, 1) + in_year - 1 +
           (by_week ? given.Or(Quantity::kWeekday, 1) - 1 : 0);
  }
  CivilDay civil{year, 1, 1};
  if (in_year != 0) {
    civil = CivilOf(DayOf(civil) + in_year - 1);
    if (civil.year != year) return std::nullopt;
  }
  const std::int64_t month = given.Or(Quantity::kMonth, civil.month);
  const std::int64_t day = given[Quantity::kWeekOfMonth] != 0 ? first_of(Quantity::kWeekOfMonth)
                                                              : given.Or(Quantity::kDay, civil.day);
  if (month < 1 || month > 12 || day < 1 || day > DaysOfMonth(year, static_cast<int>(month))) {
    return std::nullopt;
  }
  return DayOf({year, static_cast<int>(month), static_cast<int>(day)});
}

/// The local day and time. Errors: 22007, 22008, 22009.
SqlResult<Moment> MomentOfScanned(const Scanned& given, std::string_view text) {
  const std::int64_t of_day = given[Quantity::kSecondOfDay];
  std::int64_t hour = given.Or(Quantity::kHour, of_day / 3600);
  if (given.twelve_hours) {
    if (hour < 1 || hour > 12) {
      auto error = Refuse(state::kBadDate,
                          fmt::format("hour \"{}\" is invalid for the 12-hour clock", hour));
      error.error().hint = "Use the 24-hour clock, or give an hour between 1 and 12.";
      return error;
    }
    hour = hour % 12 + (given[Quantity::kHalfOfDay] == 2 ? 12 : 0);
  }
  const bool counts_days = given[Quantity::kDayOfYear] != 0 || given[Quantity::kWeekOfYear] != 0;
  if (counts_days && YearOf(given) == 0 && given[Quantity::kEra] != 2) {
    return Refuse(state::kBadDate, "cannot calculate day of year without year information");
  }
  const auto day = DayOfScanned(given);
  const std::pair<std::int64_t, std::int64_t> digits_and_bases[] = {
      {hour, 24},
      {given.Or(Quantity::kMinute, of_day / 60 % 60), 60},
      {given.Or(Quantity::kSecond, of_day % 60), 60},
      {given[Quantity::kMillisecond] * 1000 + given[Quantity::kMicrosecond], kMicrosecondsASecond}};
  std::int64_t time = 0;
  for (const auto& [digit, base] : digits_and_bases) {
    if (!day || digit < 0 || digit >= base) {
      return Refuse(state::kDateRange,
                    fmt::format("date/time field value out of range: \"{}\"", text));
    }
    time = time * base + digit;
  }
  const std::int64_t hours = given[Quantity::kZoneHours], minutes = given[Quantity::kZoneMinutes];
  if (hours < 0 || hours > 15 || minutes < 0 || minutes > 59) {
    return Refuse(state::kZoneRange,
                  fmt::format("time zone displacement out of range: \"{}\"", text));
  }
  return Moment{*day, time};
}

}  // namespace

SqlResult<ScannedTime> ScanTimeExactly(std::string_view text,
                                       std::span<const TimePattern> patterns) {
  Scanned given;
  TextCursor in(text);
  for (std::size_t i = 0; i < patterns.size(); ++i) {
    const TimePattern& pattern = patterns[i];
    if (in.done()) return Refuse(state::kBadDate, "input string is too short for datetime format");
    if (pattern.kind != Kind::kLiteral) {
      const bool digit_follows = i + 1 < patterns.size() && BeginsWithDigit(patterns[i + 1]);
      COT_TRY(ScanField(in, pattern, digit_follows, false, given));
    } else if (in.TakeBytes(pattern.text.size()) != pattern.text) {
      return Refuse(state::kBadDate,
                    fmt::format("unmatched format {} \"{}\"",
                                pattern.quoted ? "character" : "separator", pattern.text));
    }
  }
  in.TakeSpaces();
  if (!in.done())
    return Refuse(state::kBadDate,
                  "trailing characters remain in input string after datetime format");
  COT_ASSIGN(const Moment moment, MomentOfScanned(given, text));
  const std::int64_t minutes = (given[Quantity::kZoneHours] * 60) + given[Quantity::kZoneMinutes];
  return ScannedTime{.day = moment.day,
                     .time = RoundTime(moment.time, given.precision),
                     .east = minutes * 60 * given.zone_sign};
}

namespace functions {

COT_SQL(CharactersToDate, "to_date") {
  const auto moment = Then(ScanTemplate(a[0].text(), a[1].text()), [&](const Scanned& given) {
    return MomentOfScanned(given, a[0].text());
  });
  return Then(moment, [](const Moment& local) { return CheckedDate(local.day); });
}
COT_SQL(CharactersToTimestamp, "to_timestamp") {
  const auto given = ScanTemplate(a[0].text(), a[1].text());
  if (!given) return std::unexpected(given.error());
  const auto moment = MomentOfScanned(*given, a[0].text());
  if (!moment) return std::unexpected(moment.error());
  const __int128 local =
      __int128{moment->day} * kMicrosecondsADay + RoundTime(moment->time, given->precision);
  if (given->zone_sign != 0) {
    const std::int64_t minutes =
        (*given)[Quantity::kZoneHours] * 60 + (*given)[Quantity::kZoneMinutes];
    return CheckedTimestamp(local -
                            __int128{minutes} * given->zone_sign * 60 * kMicrosecondsASecond);
  }
  const auto utc = Then(CheckedTimestamp(local), [&](const Datum& time) {
    return FromLocal(context.style.time_zone, time.integer());
  });
  return Then(utc, CheckedTimestamp);
}

}  // namespace functions
}  // namespace coterie::sql
