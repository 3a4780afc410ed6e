#include "sql/types/search/characters.h"

#include <unicode/uchar.h>
#include <unicode/uniset.h>

#include <array>

#include "sql/types/letter_case.h"
#include "sql/types/regex_classes.h"
#include "sql/types/text_search.h"

namespace coterie::sql::fts {

namespace {

/// The letters, and the marks that continue a word, of LetterSet::kPostgres.
struct PostgresWordCharacters {
  icu::UnicodeSet letters = *FindClass("alpha", RegexDialect::kUnicode);
  icu::UnicodeSet marks;

  PostgresWordCharacters() {
    UErrorCode status = U_ZERO_ERROR;
    const icu::UnicodeSet assigned(icu::UnicodeString::fromUTF8("[:Age=14.0:]"), status);
    // Unicode 16 made U+1171E a spacing mark.
    icu::UnicodeSet combining(icu::UnicodeString::fromUTF8(R"([[:Mn:][:Me:]\U0001171e])"), status);
    marks = combining.retainAll(assigned);
    // PostgreSQL's ranges of characters without width run across unassigned code points.
    for (std::int32_t i = 1; i < combining.getRangeCount(); ++i) {
      const UChar32 first = combining.getRangeEnd(i - 1) + 1, last = combining.getRangeStart(i) - 1;
      if (assigned.containsNone(first, last) != 0) marks.add(first, last);
    }
    for (const UChar32 spacing : {0xf3e, 0xf3f, 0x1b44, 0x1baa, 0xa953}) marks.add(spacing);
    letters.freeze();
    marks.freeze();
  }
};

}  // namespace

Character ClassifyNonAscii(std::string_view text, LetterSet letters) {
  using enum CharacterClass;
  const std::string_view bytes = FirstCharacterOf(text);
  const auto code = static_cast<UChar32>(CodePointOf(bytes));
  // The common alphabets have had no new characters since.
  constexpr UChar32 kFirstRecent = 0x560;
  if (code >= kFirstRecent && letters == LetterSet::kPostgres) {
    static const PostgresWordCharacters words;
    if (words.letters.contains(code) != 0) return {kLetter, bytes.size()};
    if (words.marks.contains(code) != 0) return {kMark, bytes.size()};
    if ((U_GET_GC_MASK(code) & U_GC_Z_MASK) == 0) return {kOther, bytes.size()};
  }
  if (code >= kFirstRecent) {
    UVersionInfo age;
    u_charAge(code, age);
    if (age[0] > 15 || (age[0] == 15 && age[1] > 0)) return {kOther, bytes.size()};
  }
  const std::uint32_t category = U_GET_GC_MASK(code);
  const bool is_no_break = code == 0xa0 || code == 0x2007 || code == 0x202f;
  CharacterClass kind = kOther;
  if ((category & (U_GC_L_MASK | U_GC_ND_MASK)) != 0 || u_isUAlphabetic(code) != 0) {
    kind = kLetter;
  } else if ((category & U_GC_M_MASK) != 0) {
    kind = kMark;
  } else if ((category & U_GC_Z_MASK) != 0 && !is_no_break) {
    kind = kSpace;
  }
  return {kind, bytes.size()};
}

void SkipSpaces(TextCursor& in) {
  for (Character c = CharacterAt(in.rest(), 0); c.is_space(); c = CharacterAt(in.rest(), 0))
    in.TakeBytes(c.size);
}

void AssignLowerCase(std::string_view text, std::string& out) {
  out = text;
  for (char& c : out) {
    if ((c & 0x80) != 0) {
      out = UnicodeLower(text);
      return;
    }
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
}

// It has the table of the reflected CRC-32, but shifts in the other direction.
std::uint32_t LegacyCrc32(std::string_view bytes) {
  static constexpr auto kTable = [] {
    std::array<std::uint32_t, 256> table{};
    for (std::uint32_t byte = 0; byte < table.size(); ++byte) {
      std::uint32_t value = byte;
      for (int bit = 0; bit < 8; ++bit) value = (value >> 1U) ^ ((value & 1U) * 0xedb8'8320U);
      table[byte] = value;
    }
    return table;
  }();
  std::uint32_t crc = ~0U;
  for (const char c : bytes)
    crc = kTable[(crc >> 24U) ^ static_cast<std::uint8_t>(c)] ^ (crc << 8U);
  return ~crc;
}

}  // namespace coterie::sql::fts
