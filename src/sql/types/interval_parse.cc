#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

#include "sql/types/reals.h"
#include "sql/types/texts.h"
#include "sql/types/time_fields.h"
#include "sql/types/times.h"

namespace coterie::sql {
namespace {

using Wide = __int128;

enum class Wrong : std::uint8_t { kNothing, kFormat, kRange };

/// Bits of a modifier's mask of fields.
enum : std::int32_t {
  kMonthBit = 1 << 1,
  kYearBit = 1 << 2,
  kDayBit = 1 << 3,
  kHourBit = 1 << 10,
  kMinuteBit = 1 << 11,
  kSecondBit = 1 << 12,
  kAllFields = 0x7fff,
};

constexpr std::int64_t LengthOf(TimeUnit unit) {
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
constexpr std::int64_t MonthsOf(TimeUnit unit) {
  switch (unit) {
    case TimeUnit::kYear:
      return 12;
    case TimeUnit::kDecade:
      return 120;
    case TimeUnit::kCentury:
      return 1'200;
    case TimeUnit::kMillennium:
      return 12'000;
    default:
      return 0;
  }
}

/// Adds up what a text says.
class Total {
 public:
  /// So many of a unit; `part` is below one, and has the sign of the whole.
  Wrong Add(TimeUnit unit, Wide whole, double part) {
    if (const std::int64_t length = LengthOf(unit)) {
      time_ +=
          whole * length + static_cast<std::int64_t>(std::rint(part * static_cast<double>(length)));
    } else if (const std::int64_t months = MonthsOf(unit)) {
      months_ +=
          whole * months + static_cast<std::int64_t>(std::rint(part * static_cast<double>(months)));
    } else if (unit == TimeUnit::kMonth) {
      months_ += whole;
      AddDays(part * 30);
    } else if (unit == TimeUnit::kWeek) {
      days_ += whole * 7;
      AddDays(part * 7);
    } else if (unit == TimeUnit::kDay) {
      days_ += whole;
      AddDays(part);
    } else {
      return Wrong::kFormat;
    }
    return Take() ? Wrong::kNothing : Wrong::kRange;
  }
  void Negate() {
    time_ = -time_;
    days_ = -days_;
    months_ = -months_;
  }
  std::optional<Interval> Take() const {
    const auto fits = [](Wide value, std::int64_t low, std::int64_t high) {
      return value >= low && value <= high;
    };
    if (!fits(time_, INT64_MIN, INT64_MAX) || !fits(days_, INT32_MIN, INT32_MAX) ||
        !fits(months_, INT32_MIN, INT32_MAX)) {
      return std::nullopt;
    }
    return Interval{static_cast<std::int64_t>(time_), static_cast<std::int32_t>(days_),
                    static_cast<std::int32_t>(months_)};
  }

 private:
  void AddDays(double days) {
    const double whole = std::trunc(days);
    days_ += static_cast<std::int64_t>(whole);
    time_ += static_cast<std::int64_t>(
        std::rint((days - whole) * static_cast<double>(kMicrosecondsADay)));
  }

  Wide time_ = 0, days_ = 0, months_ = 0;
};

/// "-12.5" is -12 and -0.5.
struct Amount {
  Wide whole = 0;
  double part = 0;

  Amount operator-() const { return {-whole, -part}; }
};

constexpr unsigned BitOf(TimeUnit unit) { return 1u << static_cast<unsigned>(unit); }
constexpr unsigned kSubsecond = BitOf(TimeUnit::kMillisecond) | BitOf(TimeUnit::kMicrosecond);
constexpr unsigned kClockUnits =
    BitOf(TimeUnit::kHour) | BitOf(TimeUnit::kMinute) | BitOf(TimeUnit::kSecond) | kSubsecond;

/// One summand of an interval: "3 days", "-04:05", "1-6" or a bare number.
struct Term {
  Amount size{};
  int sign = 0;                    ///< as written; 0: none
  std::optional<TimeUnit> unit{};  ///< empty for a bare number
  unsigned units = 0;              ///< those that it speaks for besides `unit`
};
using Terms = std::vector<Term>;

/// The part of a term after its sign.
Wrong TakeMagnitude(TextCursor& in, std::int32_t fields, Term& term) {
  TextCursor attempt = in;
  if (const auto clock = TakeClock(attempt, fields == (kMinuteBit | kSecondBit))) {
    in = attempt;
    term.size.whole = clock->Total();
    term.unit = TimeUnit::kMicrosecond;
    term.units = kClockUnits;
    return clock->IsSexagesimal() ? Wrong::kNothing : Wrong::kRange;
  }
  const std::string_view digits = in.TakeDigits();
  term.size.whole = ValueOfDigits(digits);
  if (!digits.empty() && in.Take('-')) {
    const std::string_view months = in.TakeDigits();
    if (months.empty()) return Wrong::kFormat;
    term.size.whole = term.size.whole * 12 + ValueOfDigits(months);
    term.unit = TimeUnit::kMonth;
    return ValueOfDigits(months) < 12 ? Wrong::kNothing : Wrong::kRange;
  }
  const auto fraction = TakeFraction(in);
  term.size.part = fraction.value_or(0);
  return digits.empty() && !fraction ? Wrong::kFormat : Wrong::kNothing;
}

/// The traditional and the SQL standard forms, "@ 1 year 2 days 03:04 ago" and "1-2 3 4:05:06".
Wrong ReadTerms(std::string_view text, std::int32_t fields, Terms& terms, bool& ago) {
  constexpr std::size_t kTermsMax = 16;  // more than there are units
  const auto is_filler = [](char c) {
    return ascii::IsSpace(c) || (ascii::IsPunctuation(c) && c != '+' && c != '-' && c != '.');
  };
  TextCursor in(text);
  for (in.TakeWhile(is_filler); !in.done(); in.TakeWhile(is_filler)) {
    if (ascii::IsLetter(in.Peek())) {
      const std::string word = ToLower(in.TakeLetters());
      const auto unit = TimeUnitByName(word);
      if ((!unit && word != "ago") || in.IsAtOneOf("-/.")) return Wrong::kFormat;
      ago |= !unit;
      if (terms.empty() || terms.back().unit) continue;
      if (!unit) return Wrong::kFormat;
      terms.back().unit = unit;
      continue;
    }
    if (terms.size() == kTermsMax) return Wrong::kFormat;
    Term& term = terms.emplace_back();
    term.sign = in.TakeSign();
    in.TakeSpaces();
    if (const Wrong wrong = TakeMagnitude(in, fields, term); wrong != Wrong::kNothing) return wrong;
    if (in.IsAtOneOf(term.units == 0 ? ":./-" : ":.")) return Wrong::kFormat;
  }
  return terms.empty() ? Wrong::kFormat : Wrong::kNothing;
}

/// The smallest of an interval's declared fields.
TimeUnit SmallestUnit(std::int32_t fields) {
  if ((fields & kSecondBit) != 0) return TimeUnit::kSecond;
  if ((fields & kMinuteBit) != 0) return TimeUnit::kMinute;
  if ((fields & kHourBit) != 0) return TimeUnit::kHour;
  if ((fields & kDayBit) != 0) return TimeUnit::kDay;
  return (fields & kMonthBit) != 0 ? TimeUnit::kMonth : TimeUnit::kYear;
}

/// A bare number counts the smallest declared field if it comes last, and days if hours follow.
/// No unit may be given twice.
Wrong SumTerms(Terms& terms, std::int32_t fields, bool negate_all, Total& total) {
  if (!terms.back().unit) terms.back().unit = SmallestUnit(fields);
  unsigned given = 0;
  for (auto term = terms.begin(); term != terms.end(); ++term) {
    if (!term->unit) {
      const Term& next = *std::next(term);
      if (next.units != kClockUnits && next.unit != TimeUnit::kHour) return Wrong::kFormat;
      term->unit = TimeUnit::kDay;
    }
    unsigned units = term->units | BitOf(*term->unit);
    if (term->unit == TimeUnit::kSecond && term->size.part != 0) units |= kSubsecond;
    const Amount size = term->sign < 0 || negate_all ? -term->size : term->size;
    if (const Wrong wrong = total.Add(*term->unit, size.whole, size.part);
        wrong != Wrong::kNothing) {
      return wrong;
    }
    if ((given & units) != 0) return Wrong::kFormat;
    given |= units;
  }
  return Wrong::kNothing;
}

Wrong ReadTraditional(std::string_view text, std::int32_t fields, bool standard, Total& total) {
  Terms terms;
  bool ago = false;
  if (const Wrong wrong = ReadTerms(text, fields, terms, ago); wrong != Wrong::kNothing) {
    return wrong;
  }
  // In the SQL standard a leading minus is the sign of the whole literal [PG15 §8.5.4].
  const bool negate_all = standard && terms[0].sign < 0 &&
                          std::ranges::count(terms, 0, &Term::sign) + 1 == std::ssize(terms);
  const Wrong wrong = SumTerms(terms, fields, negate_all, total);
  if (ago) total.Negate();
  return wrong;
}

/// How ISO 8601 writes the part of a duration before its "T", or after it.
struct IsoHalf {
  std::string_view designators;
  std::array<TimeUnit, 4> units;  ///< for each designator; the first three also by position
  char separator;
  std::size_t compact_digits;
};
constexpr IsoHalf kIsoDate{
    "YMDW", {TimeUnit::kYear, TimeUnit::kMonth, TimeUnit::kDay, TimeUnit::kWeek}, '-', 8};
constexpr IsoHalf kIsoTime{"HMS", {TimeUnit::kHour, TimeUnit::kMinute, TimeUnit::kSecond}, ':', 6};

std::optional<Amount> TakeIsoNumber(TextCursor& in) {
  const std::string_view text = in.rest();
  double value = 0;
  const auto read = std::from_chars(text.data(), text.data() + text.size(), value);
  if (read.ec != std::errc{} || !std::isfinite(value)) return std::nullopt;
  in.TakeBytes(static_cast<std::size_t>(read.ptr - text.data()));
  const double whole = std::trunc(value);
  return Amount{static_cast<Wide>(std::clamp(whole, -0x1p64, 0x1p64)), value - whole};
}

/// One of "1Y2M3D", "0001-02-03" and "00010203", or the like for a time.
Wrong ReadIsoHalf(std::string_view text, const IsoHalf& half, Total& total) {
  const bool designated = !text.empty() && ascii::IsLetter(text.back());
  TextCursor digits(text.substr(text.starts_with('-') ? 1 : 0));
  const bool compact =
      digits.TakeDigits().size() == half.compact_digits && (TakeFraction(digits), digits.done());
  TextCursor in(text);
  for (std::size_t position = 0; !in.done(); ++position) {
    if (!designated && position > 0 && (position == 3 || !in.Take(half.separator))) {
      return Wrong::kFormat;
    }
    const auto amount = TakeIsoNumber(in);
    if (!amount || (designated && !in.IsAtOneOf(half.designators))) return Wrong::kFormat;
    if (compact) {
      total.Add(half.units[0], amount->whole / 10'000, 0);
      total.Add(half.units[1], amount->whole / 100 % 100, 0);
      return total.Add(half.units[2], amount->whole % 100, amount->part);
    }
    const TimeUnit unit =
        half.units[designated ? half.designators.find(in.TakeBytes(1)) : position];
    if (total.Add(unit, amount->whole, amount->part) != Wrong::kNothing) return Wrong::kRange;
  }
  return Wrong::kNothing;
}

/// `text`: what follows the "P".
Wrong ReadIso(std::string_view text, Total& total) {
  if (text.empty()) return Wrong::kFormat;
  const std::size_t mark = text.find('T');
  const Wrong wrong = ReadIsoHalf(text.substr(0, mark), kIsoDate, total);
  if (wrong != Wrong::kNothing || mark == std::string_view::npos) return wrong;
  return ReadIsoHalf(text.substr(mark + 1), kIsoTime, total);
}

}  // namespace

SqlResult<Interval> IntervalFromText(std::string_view text, std::int32_t modifier,
                                     const TextStyle& style) {
  const std::int32_t fields = modifier < 0 ? kAllFields : modifier >> 16 & kAllFields;
  const std::string_view trimmed = Trimmed(text);
  Total total;
  const Wrong wrong =
      trimmed.starts_with('P')
          ? ReadIso(trimmed.substr(1), total)
          : ReadTraditional(trimmed, fields, style.interval_style == "sql_standard", total);
  if (wrong == Wrong::kFormat) {
    return Refuse(state::kBadDate,
                  fmt::format("invalid input syntax for type interval: \"{}\"", text));
  }
  const auto interval = total.Take();
  if (wrong == Wrong::kRange || !interval) {
    return Refuse("22015", fmt::format("interval field value out of range: \"{}\"", text));
  }
  return ApplyIntervalModifier(*interval, modifier);
}

SqlResult<Interval> ApplyIntervalModifier(Interval interval, std::int32_t modifier) {
  if (modifier < 0) return interval;
  const std::int32_t fields = modifier >> 16 & kAllFields, digits = modifier & 0xffff;
  const auto cut = [&](std::int64_t unit) {
    interval.microseconds -= interval.microseconds % unit;
  };
  if (fields != kAllFields && (fields & kSecondBit) == 0) {
    if ((fields & kMinuteBit) != 0) {
      cut(60 * kMicrosecondsASecond);
    } else if ((fields & kHourBit) != 0) {
      cut(kMicrosecondsAnHour);
    } else {
      interval.microseconds = 0;
      if ((fields & kDayBit) == 0) interval.days = 0;
      if (fields == kYearBit) interval.months -= interval.months % 12;
    }
  }
  if (digits >= 6) return interval;
  // Whole seconds stay as they are, so only the sum can overflow.
  const std::int64_t part = interval.microseconds % kMicrosecondsASecond;
  if (__builtin_add_overflow(interval.microseconds - part, RoundTime(part, digits),
                             &interval.microseconds)) {
    return Refuse(state::kDateRange, "interval out of range");
  }
  return interval;
}

}  // namespace coterie::sql
