#include "sql/types/date_phrases.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sql/types/reals.h"
#include "sql/types/texts.h"
#include "sql/types/times.h"

// A literal is a sequence of phrases in any order. Each kind of phrase has one recognizer, and at
// each position the first recognizer that matches consumes its phrase.

namespace coterie::sql {
namespace {

/// From 1; 0 if `word` is neither one of `names` nor its first three letters.
int NumberOfName(std::string_view word, std::span<const std::string_view> names) {
  const auto same = [](char a, char b) { return (a | 0x20) == (b | 0x20); };
  for (std::size_t i = 0; i < names.size(); ++i) {
    const std::string_view name = word.size() == 3 ? names[i].substr(0, 3) : names[i];
    if (std::ranges::equal(word, name, same)) return static_cast<int>(i) + 1;
  }
  return 0;
}

int MonthNamed(std::string_view word) {
  return IsWord(word, "sept") ? 9 : NumberOfName(word, kMonths);
}

bool NamesWeekday(std::string_view lower) {
  constexpr std::string_view kOthers[] = {"tues", "weds", "wednes", "thur", "thurs"};
  return NumberOfName(lower, kWeekdays) != 0 || std::ranges::count(kOthers, lower) > 0;
}

class PhraseReader {
 public:
  PhraseReader(bool time_only, const TextStyle& style) : time_only_(time_only), style_(style) {}

  DatePhrases Read(std::string_view text) {
    // A recognizer that returns false has changed nothing but its copy of the cursor.
    constexpr std::array kRecognizers = {&PhraseReader::JoinedDate,  &PhraseReader::ColonTime,
                                         &PhraseReader::CompactTime, &PhraseReader::PlainNumber,
                                         &PhraseReader::Offset,      &PhraseReader::MarkedTime,
                                         &PhraseReader::JulianDay,   &PhraseReader::InfiniteTime,
                                         &PhraseReader::Keyword,     &PhraseReader::ZoneName};
    const auto is_filler = [](char c) {
      return ascii::IsSpace(c) || (ascii::IsPunctuation(c) && c != '+' && c != '-' && c != '.');
    };
    TextCursor in(text);
    for (in.TakeWhile(is_filler); !in.done() && out_.fault == DateFault::kNone;
         in.TakeWhile(is_filler)) {
      const TextCursor start = in;
      Require(std::ranges::any_of(kRecognizers, [&](auto recognizer) {
        in = start;
        return (this->*recognizer)(in);
      }));
    }
    return std::move(out_);
  }

 private:
  void Require(bool holds, DateFault fault = DateFault::kSyntax) {
    if (!holds && out_.fault == DateFault::kNone) out_.fault = fault;
  }
  /// Nothing may be said twice.
  template <class T>
  void Fill(std::optional<T>& slot, std::type_identity_t<T> value) {
    Require(!slot);
    slot = value;
  }
  void SetDay(std::int64_t day) {
    Require(out_.shape.empty());
    Fill(out_.day, day);
  }
  void SetEast(std::int64_t east) {
    Require(out_.zone.empty());
    Fill(out_.east, east);
  }

  void AddItem(char shape, __int128 value, std::size_t digits) {
    Require(!out_.HasWholeDate());
    Require(value <= INT32_MAX, DateFault::kFieldRange);
    if (out_.fault != DateFault::kNone) return;
    out_.items[out_.shape.size()] = {static_cast<std::int64_t>(value), digits};
    out_.shape += shape;
  }
  /// `item`: digits, or a month's name.
  void AddItem(std::string_view item) {
    if (!ascii::IsDigit(item[0])) return AddItem('M', MonthNamed(item), 0);
    const __int128 value = ValueOfDigits(item);
    const bool after_year =
        out_.shape == "L" || (out_.shape == "n" && style_.date_style.contains("YMD"));
    const bool of_year = after_year && item.size() == 3 && value >= 1 && value <= 366;
    AddItem(of_year ? 'D' : item.size() > 2 ? 'L' : 'n', value, item.size());
  }

  /// 2020-01-31, 1/31/20, 31.01.2020, 31-Jan-2020, 2020.031
  bool JoinedDate(TextCursor& in) {
    if (out_.HasWholeDate()) return false;
    std::array<std::string_view, 3> items;
    std::size_t count = 0;
    char separator = 0;
    do {
      const bool digits = ascii::IsDigit(in.Peek());
      items[count] = digits ? in.TakeDigits() : in.TakeLetters();
      if (!digits && (count == 2 || MonthNamed(items[count]) == 0)) return false;
      if (count++ == 0 && in.IsAtOneOf("-/.")) separator = in.Peek();
    } while (count < 3 && separator != 0 && in.Take(separator));
    if (count < (time_only_ ? 3 : 2)) return false;
    for (std::size_t i = 0; i < count; ++i) AddItem(items[i]);
    Require(out_.HasWholeDate() && in.Peek() != separator);
    return true;
  }

  /// 04:05, 04:05:06.789
  bool ColonTime(TextCursor& in) {
    const auto clock = TakeClock(in);
    if (!clock) return false;
    Require(!in.IsAtOneOf(":."));
    Require(clock->IsSexagesimal() && clock->Total() <= kMicrosecondsADay, DateFault::kFieldRange);
    Fill(out_.clock, *clock);
    return true;
  }

  /// 0405, 040506.789, where they cannot be a part of the date
  bool CompactTime(TextCursor& in) {
    if (!time_only_ && !out_.HasWholeDate()) return false;
    const std::string_view digits = in.TakeDigits();
    if (digits.size() != 4 && digits.size() != 6) return false;
    Fill(out_.clock,
         Clock{ValueOfDigits(digits.substr(0, 2)), ValueOfDigits(digits.substr(2, 2)),
               ValueOfDigits(digits.substr(4)), std::llrint(TakeFraction(in).value_or(0) * 1e6)});
    return true;
  }

  /// A year, a month or a day, or all three as in 20200131 and 200131
  bool PlainNumber(TextCursor& in) {
    const std::string_view digits = in.TakeDigits();
    if (digits.empty() || time_only_ || in.IsAtOneOf("-/.")) return false;
    if (digits.size() < 6 || (!out_.shape.empty() && out_.clock)) {
      AddItem(digits);
      return true;
    }
    const std::size_t year = digits.size() - 4;
    AddItem('L', ValueOfDigits(digits.substr(0, year)), year);
    AddItem('n', ValueOfDigits(digits.substr(year, 2)), 2);
    AddItem('n', ValueOfDigits(digits.substr(year + 2)), 2);
    return true;
  }

  /// +02, -0530
  bool Offset(TextCursor& in) {
    const auto offset = TakeUtcOffset(in);
    if (!offset) return false;
    Require(offset->in_range, DateFault::kOffsetRange);
    Require(!in.IsAtOneOf(":.-"));
    SetEast(offset->east);
    return true;
  }

  /// T04:05:06, T040506
  bool MarkedTime(TextCursor& in) {
    if (!IsWord(in.TakeLetters(), "t")) return false;
    in.TakeSpaces();
    const TextCursor start = in;
    if (ColonTime(in)) return true;
    in = start;
    return CompactTime(in);
  }

  /// J2451187, J2451187.5
  bool JulianDay(TextCursor& in) {
    const std::string_view word = in.TakeLetters();
    if (!IsWord(word, "j") && !IsWord(word, "jd") && !IsWord(word, "julian")) return false;
    in.TakeSpaces();
    const std::string_view digits = in.TakeDigits();
    if (digits.empty()) return false;
    const __int128 number = ValueOfDigits(digits);
    Require(number <= INT32_MAX, DateFault::kFieldRange);
    SetDay(static_cast<std::int32_t>(number) + kJulianEpochDay);
    if (const auto part = TakeFraction(in)) {
      Fill(out_.clock, Clock{.microseconds = static_cast<std::int64_t>(*part * kMicrosecondsADay)});
    }
    return true;
  }

  bool InfiniteTime(TextCursor& in) {
    const bool negative = in.Take('-');
    in.TakeSpaces();
    if (time_only_ || !IsWord(in.TakeLetters(), "infinity")) return false;
    out_.infinity = negative ? -1 : 1;
    SetInstant({}, 0);
    return true;
  }

  /// An instant leaves no room for another date, time or zone.
  void SetInstant(const Moment& local, std::int64_t east) {
    SetDay(local.day);
    Fill(out_.clock, Clock{.microseconds = local.time});
    SetEast(east);
  }

  /// Words for a day or an instant [PG15 §8.5.1.4].
  bool SpecialValue(std::string_view word) {
    constexpr std::array<std::string_view, 4> kRelative = {"yesterday", "today", "tomorrow", "now"};
    if (time_only_ && word != "now") return false;
    if (word == "epoch") {
      SetInstant({.day = kUnixEpochDay}, 0);
      return true;
    }
    const auto* const found = std::ranges::find(kRelative, word);
    if (found == kRelative.end()) return false;
    const std::int64_t local = ToLocal(style_.time_zone, style_.now).value_or(style_.now);
    if (word == "now") {
      SetInstant(MomentOf(local), (local - style_.now) / kMicrosecondsASecond);
    } else {
      SetDay(MomentOf(local).day + (found - kRelative.begin()) - 1);
    }
    return true;
  }

  bool Keyword(TextCursor& in) {
    const std::string word = ToLower(in.TakeLetters());
    if (in.IsAtOneOf("/.")) return false;
    if (word == "am" || word == "pm") {
      Fill(out_.afternoon, word == "pm");
    } else if (word == "ad" || word == "bc") {
      Fill(out_.before_christ, word == "bc");
    } else if (word == "dst") {
      Fill(out_.summer, true);
    } else if (word == "allballs") {
      Fill(out_.clock, Clock{});
      SetEast(0);
    } else if (MonthNamed(word) != 0 && !time_only_) {
      AddItem(word);
    } else if (NamesWeekday(word) && !time_only_) {
      Fill(out_.weekday, true);
    } else {
      return word == "at" || word == "on" || SpecialValue(word);
    }
    return true;
  }

  /// PST, America/New_York, UTC+3
  bool ZoneName(TextCursor& in) {
    TextCursor letters = in;
    if (letters.TakeLetters().empty()) return false;
    const bool compound = letters.IsAtOneOf("/+-.0123456789");
    const std::string_view name = in.TakeWhile([&](char c) {
      return ascii::IsLetter(c) ||
             (compound && (ascii::IsDigit(c) || std::string_view("/+-._:").contains(c)));
    });
    if (const ZoneAbbreviation* const known = FindZoneAbbreviation(name)) {
      SetEast(known->east);
      return true;
    }
    Require(out_.zone.empty() && !out_.east);
    out_.zone = name;
    // Anywhere else, an unknown word is more likely a misspelled date than a zone.
    const bool meant = compound && (time_only_ || out_.day || out_.shape.size() >= 2);
    Require(ZoneOf(name, 0).has_value(), meant ? DateFault::kUnknownZone : DateFault::kSyntax);
    return true;
  }

  const bool time_only_;
  const TextStyle& style_;
  DatePhrases out_;
};

}  // namespace

DatePhrases ReadDatePhrases(std::string_view text, bool time_only, const TextStyle& style) {
  return PhraseReader(time_only, style).Read(text);
}

}  // namespace coterie::sql
