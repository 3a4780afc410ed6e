#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "sql/types/text_cursor.h"

namespace coterie::sql::fts {

/// Characters newer than Unicode 15 are kOther, so every node finds the same words.
enum class CharacterClass : std::uint8_t {
  kOther,
  kSpace,
  kMark,  ///< a combining mark that is no letter
  kDigit,
  kAsciiLetter,
  kLetter,  ///< outside ASCII; digits of other scripts count as letters, as in C.UTF-8
};

enum class LetterSet : std::uint8_t {
  kPostgres,   ///< as PostgreSQL 15 with glibc 2.36, which has Unicode 14
  kUnicode15,  ///< a superset, on which the keys of trigram indexes and stored ltree values rest
};

struct Character {
  CharacterClass kind;
  std::size_t size;

  bool is_letter() const { return kind >= CharacterClass::kAsciiLetter; }
  bool is_alphanumeric() const { return kind >= CharacterClass::kDigit; }
  bool is_space() const { return kind == CharacterClass::kSpace; }
};

/// Requires: `text` begins with a byte outside ASCII.
Character ClassifyNonAscii(std::string_view text, LetterSet letters);

/// The character that begins at `at`. Beyond the end it is kOther, of size 0. Sizes and white
/// space do not depend on `letters`.
inline Character CharacterAt(std::string_view text, std::size_t at,
                             LetterSet letters = LetterSet::kPostgres) {
  using enum CharacterClass;
  if (at >= text.size()) return {kOther, 0};
  const char c = text[at];
  if (ascii::IsLetter(c)) return {kAsciiLetter, 1};
  if ((c & 0x80) != 0) return ClassifyNonAscii(text.substr(at), letters);
  return {ascii::IsDigit(c) ? kDigit : ascii::IsSpace(c) ? kSpace : kOther, 1};
}

/// Consumes white space, that of Unicode too.
void SkipSpaces(TextCursor& in);

/// UnicodeLower into a buffer that is reused.
void AssignLowerCase(std::string_view text, std::string& out);

/// The checksum by which PostgreSQL orders the lexemes of a tsquery and abbreviates trigrams.
std::uint32_t LegacyCrc32(std::string_view bytes);

}  // namespace coterie::sql::fts
