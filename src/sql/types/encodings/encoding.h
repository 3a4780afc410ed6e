#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/types/error.h"

namespace coterie::sql {

/// PostgreSQL's number of an encoding, by any of its names; -1: there is none.
int EncodingNumber(std::string_view name);
/// "": there is none.
std::string_view EncodingName(std::int64_t number);
inline constexpr int kSqlAsciiEncoding = 0, kUtf8Encoding = 6;

/// A character set other than UTF-8, in which clients may send and receive text. Its tables are
/// built from iconv's at its first use, and never change, so all threads share it. Only those exist
/// whose characters are the same as PostgreSQL's (test/protocols/postgres/e2e_sql_encodings.py).
class Encoding {
 public:
  /// Null: UTF8 or SQL_ASCII, which need no conversion. Errors: 22023, there is no such encoding;
  /// 0A000, it is not supported.
  static SqlResult<const Encoding*> Find(std::string_view name);

  std::string_view name() const;
  /// Appends `text` as UTF-8. After an error, `out` has the characters before it. Errors: 22021,
  /// bytes that are no character, or zero; 22P05, a character that Unicode lacks.
  SqlStatus Decode(std::string_view text, std::string& out) const;
  /// Appends UTF-8 text in this encoding. Errors: 22021; 22P05, it lacks a character.
  SqlStatus Encode(std::string_view text, std::string& out) const;
  /// The same with "?" in place of an error.
  std::string EncodeLossy(std::string_view text) const;
  /// Whether it writes some other character as one of ASCII.
  bool folds_to_ascii() const { return folds_to_ascii_; }
  /// The number of characters. Error: 22021.
  SqlResult<std::size_t> Count(std::string_view text) const;
  /// The length of `text` without a last character that is cut off.
  std::size_t WholeBytes(std::string_view text) const;

  struct Definition;
  /// Use Find.
  explicit Encoding(const Definition& definition);

 private:
  /// Of the character that begins with this byte.
  std::size_t LengthOf(char first) const;
  /// Whether the bytes, which are not ASCII, have the form of one character.
  bool IsWellFormed(std::string_view character) const;
  /// Takes the first character off `text`, which is not empty. Error: 22021.
  SqlResult<std::string_view> TakeCharacter(std::string_view& text) const;
  void AppendCode(std::uint16_t code, std::string& out) const;
  std::vector<std::string> AllCharacters() const;

  const Definition& definition_;
  // A character's code is its bytes as a number. Of EUC_JP's three bytes it has the last two,
  // without the high bit of the last. All characters are in Unicode's first plane. 0: none.
  std::vector<char16_t> code_points_;  // by code; empty: iconv lacks the character set
  std::vector<std::uint16_t> codes_;   // by code point
  bool folds_to_ascii_ = false;
};

}  // namespace coterie::sql
