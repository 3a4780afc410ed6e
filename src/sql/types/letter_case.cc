#include "sql/types/letter_case.h"

#include <unicode/uchar.h>

#include <algorithm>
#include <map>

#include "base/utf8.h"
#include "sql/types/arrays.h"
#include "sql/types/patterns.h"
#include "sql/types/regex/variants.h"
#include "sql/types/text_cursor.h"
#include "sql/types/text_search.h"
#include "sql/types/texts.h"

namespace coterie::sql {
namespace {

bool IsInUnicode15(UChar32 character) {
  UVersionInfo age;
  u_charAge(character, age);
  return age[0] < 15 || (age[0] == 15 && age[1] == 0);
}

bool IsAscii(char c) { return (c & 0x80) == 0; }

/// Appends `character` in upper or lower case.
void AppendInCase(std::string_view character, bool upper, std::string& out) {
  const auto code = static_cast<UChar32>(CodePointOf(character));
  const UChar32 mapped = upper ? u_toupper(code) : u_tolower(code);
  if (mapped != code && IsInUnicode15(code) && IsInUnicode15(mapped)) {
    utf8::Append(static_cast<std::uint32_t>(mapped), out);
  } else {
    out += character;
  }
}

std::string InCase(std::string_view text, bool upper) {
  std::string out;
  for (TextCursor in(text); !in.done();) {
    const std::string_view plain = in.TakeWhile(IsAscii);
    out += upper ? ToUpper(plain) : ToLower(plain);
    if (!in.done()) AppendInCase(in.TakeBytes(PlaceOf(in.rest(), 1)), upper, out);
  }
  return out;
}

/// Words are runs of letters and digits.
std::string Capitalized(std::string_view text, bool ascii_only) {
  std::string out;
  bool in_word = false;
  for (TextCursor in(text); !in.done();) {
    const std::string_view character = in.TakeBytes(PlaceOf(in.rest(), 1));
    const auto code = static_cast<UChar32>(CodePointOf(character));
    const bool known = character.size() == 1 || (!ascii_only && IsInUnicode15(code));
    if (known) {
      AppendInCase(character, !in_word, out);
    } else {
      out += character;
    }
    in_word = known && (u_isUAlphabetic(code) != 0 || u_isdigit(code) != 0);
  }
  return out;
}

SqlResult<Datum> LikeInLowerCase(Arguments a, std::string (*lower)(std::string_view), bool wanted) {
  return Then(Like(lower(a[0].text()), lower(a[1].text()), {}),
              [&](bool matches) { return Datum(matches == wanted); });
}

SqlResult<Datum> AsciiLower(Arguments a, Types, const CallContext&) {
  return Datum(ToLower(a[0].text()));
}
SqlResult<Datum> AsciiUpper(Arguments a, Types, const CallContext&) {
  return Datum(ToUpper(a[0].text()));
}
SqlResult<Datum> AsciiCapitals(Arguments a, Types, const CallContext&) {
  return Datum(Capitalized(a[0].text(), true));
}
SqlResult<Datum> AsciiLike(Arguments a, Types, const CallContext&) {
  return LikeInLowerCase(a, ToLower, true);
}
SqlResult<Datum> AsciiNotLike(Arguments a, Types, const CallContext&) {
  return LikeInLowerCase(a, ToLower, false);
}

/// A key differs from `value` only where the row has a character outside ASCII, and a few of those
/// map to the ASCII `letters`. So a key is `value` itself, or follows it up to such a place and
/// goes on with a byte outside ASCII.
void AddKeyRanges(std::string_view value, std::string_view letters, std::vector<Datum>& bounds) {
  constexpr std::size_t kPrefixMax = 256;
  const std::string_view plain = TextCursor(value.substr(0, kPrefixMax)).TakeWhile(IsAscii);
  const auto add = [&](std::string_view prefix, std::string_view low, std::string_view high) {
    bounds.emplace_back(std::string(prefix).append(low));
    bounds.emplace_back(std::string(prefix).append(high));
  };
  if (plain.size() == value.size()) {
    add(plain, "", "\x01");
  } else {
    add(plain, IsAscii(value[plain.size()]) ? "" : "\x80", "\xff");
  }
  for (std::size_t i = plain.size(); i-- > 0;) {
    if (letters.contains(plain[i])) add(plain.substr(0, i), "\x80", "\xff");
  }
}
Datum KeyRangesOf(const Datum& values, std::string_view letters) {
  std::vector<Datum> bounds;
  for (const Datum& value : values.is_array() ? values.array().elements : Row{values}) {
    if (!value.is_null()) AddKeyRanges(value.text(), letters, bounds);
  }
  return ArrayOf(type_oid::kText, std::move(bounds));
}
// U+0130 and the Kelvin sign; U+0131 and the long s.
SqlResult<Datum> LowerKeyRanges(Arguments a, Types, const CallContext&) {
  return KeyRangesOf(a[0], "ik");
}
SqlResult<Datum> UpperKeyRanges(Arguments a, Types, const CallContext&) {
  return KeyRangesOf(a[0], "IS");
}

constexpr Oid kOneText[] = {type_oid::kText};
constexpr Function KeyRangesFunction(std::string_view name, decltype(Function::call) call) {
  return {0, name, kOneText, type_oid::kTextArray, 0, false, true, false, 'i', call};
}
constexpr Function kLowerKeyRanges = KeyRangesFunction("ascii_lower_ranges", LowerKeyRanges);
constexpr Function kUpperKeyRanges = KeyRangesFunction("ascii_upper_ranges", UpperKeyRanges);

}  // namespace

std::string UnicodeLower(std::string_view text) { return InCase(text, false); }
std::string UnicodeUpper(std::string_view text) { return InCase(text, true); }

namespace functions {

COT_SQL(Lower, "lower") { return Datum(UnicodeLower(a[0].text())); }
COT_SQL(Upper, "upper") { return Datum(UnicodeUpper(a[0].text())); }
COT_SQL(Capitals, "initcap") { return Datum(Capitalized(a[0].text(), false)); }
COT_SQL(LikeIgnoringCase, "texticlike nameiclike") {
  return LikeInLowerCase(a, UnicodeLower, true);
}
COT_SQL(NotLikeIgnoringCase, "texticnlike nameicnlike") {
  return LikeInLowerCase(a, UnicodeLower, false);
}

}  // namespace functions

const Function* AsciiVariant(const Function* function) {
  static const auto variants = [] {
    using Call = decltype(Function::call);
    constexpr std::pair<Call, Call> kPairs[] = {{functions::Lower, AsciiLower},
                                                {functions::Upper, AsciiUpper},
                                                {functions::Capitals, AsciiCapitals},
                                                {functions::LikeIgnoringCase, AsciiLike},
                                                {functions::NotLikeIgnoringCase, AsciiNotLike}};
    std::map<Oid, Function> by_oid;
    for (const Function& original : AllFunctions()) {
      const auto* const pair =
          std::ranges::find(kPairs, original.call, &std::pair<Call, Call>::first);
      if (pair == std::end(kPairs)) continue;
      Function& variant = by_oid.emplace(original.oid, original).first->second;
      variant.oid += kVariantOidStep;
      variant.call = pair->second;
    }
    return by_oid;
  }();
  const auto found = variants.find(function->oid);
  return found == variants.end() ? function : &found->second;
}

const Function* AsciiKeyRanges(const Function& function) {
  if (function.call == functions::Lower) return &kLowerKeyRanges;
  return function.call == functions::Upper ? &kUpperKeyRanges : nullptr;
}

}  // namespace coterie::sql
