#include "sql/types/regex_classes.h"

#include <fmt/format.h>
#include <unicode/uchar.h>
#include <unicode/uniset.h>

#include <algorithm>
#include <array>
#include <map>

#include "sql/types/text_search.h"

namespace coterie::sql {
namespace {

/// Where each part begins, and where the last one ends.
constexpr std::array<UChar32, 10> kPartBounds = {0x80,   0x800,  0x2000,  0x3000,  0xa000,
                                                 0xac00, 0xd800, 0x10000, 0x1f000, 0x110000};

/// Characters newer than Unicode 15 are in no class, so that every node gives the same result
/// whatever its ICU.
icu::UnicodeSet SetOf(std::string_view members) {
  UErrorCode status = U_ZERO_ERROR;
  return {icu::UnicodeString::fromUTF8(fmt::format("[[{}]&[:Age=15.0:]]", members)), status};
}

const std::map<std::string_view, icu::UnicodeSet>& Classes() {
  static const auto classes = [] {
    const std::string alnum = "[:Alphabetic:][:Nd:]";
    const std::string space = R"([[\u0009-\u000d[:Z:]]-[\u00a0\u2007\u202f]])";
    const std::string print = "[^[:Cc:][:Cs:][:Cn:][:Zl:][:Zp:]]";
    return std::map<std::string_view, icu::UnicodeSet>{
        {"alnum", SetOf(alnum)},
        {"alpha", SetOf("[" + alnum + "]-[0-9]")},
        {"ascii", SetOf(R"(\u0000-\u007f)")},
        {"blank", SetOf(R"(\u0009\u0020)")},
        {"cntrl", SetOf("[:Cc:]")},
        {"digit", SetOf("0-9")},
        {"graph", SetOf(print + "-" + space)},
        {"lower", SetOf(R"([:Lowercase:]\u01c5\u01c8\u01cb\u01f2)")},
        {"print", SetOf(print)},
        {"punct", SetOf(print + "-[" + space + alnum + "]")},
        {"space", SetOf(space)},
        {"upper", SetOf("[:Uppercase:][:Lt:]")},
        {"word", SetOf(alnum + "_")},
        {"xdigit", SetOf("0-9A-Fa-f")}};
  }();
  return classes;
}

/// Those of glibc 2.36, which has Unicode 14. Unicode 15 also reclassified ten older characters.
const std::map<std::string_view, icu::UnicodeSet>& LibcClasses() {
  static const auto classes = [] {
    auto all = Classes();
    const icu::UnicodeSet assigned = SetOf("[:Age=14.0:]");
    for (auto& [name, members] : all) members.retainAll(assigned);
    const icu::UnicodeSet signs = SetOf(R"(\u0c04\u0f82\u0f83\U00011080\U00011081)");
    for (const std::string_view name : {"alnum", "alpha", "word"}) all.at(name).removeAll(signs);
    all.at("punct").addAll(signs);
    all.at("lower").removeAll(SetOf(R"(\u10fc\ua7f2-\ua7f4\uab69)"));
    return all;
  }();
  return classes;
}

const std::map<std::string_view, icu::UnicodeSet>& AsciiClasses() {
  static const auto classes = [] {
    auto all = Classes();
    for (auto& [name, members] : all) {
      if (name != "cntrl") members.retain(0, 0x7f);
    }
    return all;
  }();
  return classes;
}

const std::map<std::string_view, icu::UnicodeSet>& IcuClasses() {
  static const auto classes = [] {
    constexpr std::pair<std::string_view, std::string_view> kDiffering[] = {
        {"alnum", "[:L:][:Nd:]"}, {"alpha", "[:L:]"},
        {"digit", "[:Nd:]"},      {"graph", "^[:Cc:][:Cf:][:Cs:][:Cn:][:Z:]"},
        {"lower", "[:Ll:]"},      {"print", "^[:C:]"},
        {"punct", "[:P:]"},       {"space", R"(\u0009-\u000d\u001c-\u001f\u0085[:Z:])"},
        {"upper", "[:Lu:]"},      {"word", "[:L:][:Nd:]_"}};
    auto all = Classes();
    for (const auto& [name, members] : kDiffering) all[name] = SetOf(members);
    return all;
  }();
  return classes;
}

}  // namespace

UnicodeParts UnicodePartsOf(std::string_view text) {
  UnicodeParts parts = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if ((text[at] & 0xc0) != 0xc0) continue;
    const auto code = static_cast<UChar32>(CodePointOf(FirstCharacterOf(text.substr(at))));
    const auto after = std::ranges::upper_bound(kPartBounds, code) - kPartBounds.begin();
    if (after > 0) parts |= 1U << (after - 1);
  }
  return parts;
}

std::string Re2Ranges(const icu::UnicodeSet& members, UnicodeParts parts) {
  icu::UnicodeSet set(0, kPartBounds[0] - 1);
  for (std::size_t i = 0; i + 1 < kPartBounds.size(); ++i) {
    if ((parts >> i & 1U) != 0) set.add(kPartBounds[i], kPartBounds[i + 1] - 1);
  }
  set.retainAll(members);
  std::string ranges;
  for (std::int32_t i = 0; i < set.getRangeCount(); ++i) {
    ranges += fmt::format("\\x{{{:x}}}-\\x{{{:x}}}", set.getRangeStart(i), set.getRangeEnd(i));
  }
  return ranges;
}

const icu::UnicodeSet* FindClass(std::string_view name, RegexDialect dialect) {
  const auto& all = dialect == RegexDialect::kAsciiClasses ? AsciiClasses()
                    : dialect == RegexDialect::kIcuClasses ? IcuClasses()
                                                           : LibcClasses();
  const auto found = all.find(name);
  return found == all.end() ? nullptr : &found->second;
}

std::size_t AddOtherCases(UChar32 low, UChar32 high, RegexDialect dialect, icu::UnicodeSet* out) {
  static const icu::UnicodeSet cased = SetOf("[:Cased:]");
  if (dialect == RegexDialect::kAsciiClasses) high = std::min(high, 0x7f);
  icu::UnicodeSet letters(low, high);
  letters.retainAll(cased);
  for (std::int32_t i = 0; i < letters.getRangeCount(); ++i) {
    for (UChar32 letter = letters.getRangeStart(i); letter <= letters.getRangeEnd(i); ++letter) {
      for (const UChar32 other : {u_tolower(letter), u_toupper(letter)}) {
        if (cased.contains(other) != 0) out->add(other);
      }
    }
  }
  return static_cast<std::size_t>(letters.size());
}

}  // namespace coterie::sql
