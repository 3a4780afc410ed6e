// The text, binary and key forms of tsvector.
#include <fmt/format.h>

#include <iterator>

#include "base/status.h"
#include "sql/types/search/characters.h"
#include "sql/types/search/tsvector.h"
#include "sql/types/texts.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace fts {
namespace {

/// Reads "1,2A,5" behind a lexeme's colon.
SqlStatus ReadVectorPositions(TextCursor& in, std::string_view text, TsvectorBuilder& out) {
  do {
    const std::string_view digits = in.TakeDigits();
    if (digits.empty()) return SearchSyntaxError("tsvector", text);
    int number = 0;
    for (const char digit : digits) number = std::min((number * 10) + (digit - '0'), kPositionMax);
    if (number == 0)
      return Refuse(state::kSyntax, fmt::format("wrong position info in tsvector: \"{}\"", text));
    unsigned weight = 0;
    // An asterisk is an old spelling of A. PostgreSQL also ignores digits behind a weight.
    while (const auto letter = WeightOfLetter(in.Peek() == '*' ? 'A' : in.Peek())) {
      if (weight != 0) return SearchSyntaxError("tsvector", text);
      weight = *letter;
      in.TakeBytes(1);
      in.TakeDigits();
    }
    COT_TRY(out.AddPosition(Position::Of(number, weight)));
  } while (in.Take(','));
  if (in.done() || CharacterAt(in.rest(), 0).is_space()) return {};
  return SearchSyntaxError("tsvector", text);
}

SqlResult<std::string> VectorOfText(Oid, std::string_view text, const TextStyle&) {
  TsvectorBuilder out;
  std::string lexeme;
  TextCursor in(text);
  for (SkipSpaces(in); !in.done(); SkipSpaces(in)) {
    if (!ReadLexeme(in, "", lexeme)) return SearchSyntaxError("tsvector", text);
    COT_TRY(out.Add(lexeme));
    if (in.Take(':')) COT_TRY(ReadVectorPositions(in, text, out));
  }
  return out.Finish();
}

std::string TextOfVector(Oid, std::string_view value, const TextStyle&) {
  const Tsvector vector(value);
  std::string out;
  for (std::size_t i = 0; i < vector.size(); ++i) {
    const Lexeme lexeme = vector[i];
    if (i > 0) out += ' ';
    AppendQuotedLexeme(lexeme.text, out);
    for (std::size_t j = 0; j < lexeme.count(); ++j) {
      const Position position = lexeme.position(j);
      fmt::format_to(std::back_inserter(out), "{}{}", j == 0 ? ':' : ',', position.number());
      if (position.weight() != 0) out += kWeightLetters[position.weight()];
    }
  }
  return out;
}

SqlResult<std::string> VectorOfBinary(Oid, std::string_view bytes, const TextStyle&) {
  const auto invalid = [](std::string_view why) {
    return Refuse(state::kBadBinary, fmt::format("invalid tsvector: {}", why));
  };
  WireReader in(bytes);
  TsvectorBuilder out;
  const std::int32_t size = in.Int4();
  if (size < 0) return invalid("negative size");
  for (std::int32_t i = 0; i < size && in.ok(); ++i) {
    const std::string_view lexeme = in.TakeUntilZero();
    const std::uint64_t count = in.BigEndian(2);
    if (!in.ok()) break;
    COT_TRY(CheckText(lexeme));
    if (lexeme.empty()) return invalid("empty lexeme");
    if (count > kPositionsPerLexemeMax) return invalid("too many positions");
    COT_TRY(out.Add(lexeme));
    Position before;
    for (std::uint64_t j = 0; j < count; ++j) {
      const Position position{static_cast<std::uint16_t>(in.BigEndian(2))};
      if (!in.ok()) break;
      if (position.number() <= before.number()) return invalid("positions are out of order");
      COT_TRY(out.AddPosition(before = position));
    }
  }
  COT_TRY(in.Finish());
  return out.Finish();
}

std::string BinaryOfVector(Oid, std::string_view value) {
  const Tsvector vector(value);
  std::string out;
  AppendBigEndian(vector.size(), 4, out);
  for (std::size_t i = 0; i < vector.size(); ++i) {
    const Lexeme lexeme = vector[i];
    out.append(lexeme.text).push_back('\0');
    AppendBigEndian(lexeme.count(), 2, out);
    for (std::size_t j = 0; j < lexeme.count(); ++j)
      AppendBigEndian(lexeme.position(j).bits, 2, out);
  }
  return out;
}

/// PostgreSQL orders by the size of its own representation, then by the number of lexemes, and then
/// by each lexeme. Those with positions come first, and positions and weights descend.
std::string SortKeyOfVector(Oid, std::string_view value) {
  const Tsvector vector(value);
  std::string out;
  AppendBigEndian((4 * vector.size()) + vector.ContentBytes(), 4, out);
  AppendBigEndian(vector.size(), 4, out);
  for (std::size_t i = 0; i < vector.size(); ++i) {
    const Lexeme lexeme = vector[i];
    out += lexeme.count() == 0 ? '\1' : '\0';
    out.append(lexeme.text).push_back('\0');
    AppendBigEndian(~lexeme.count(), 2, out);
    for (std::size_t j = 0; j < lexeme.count(); ++j)
      AppendBigEndian(~std::uint64_t{std::rotl(lexeme.position(j).bits, 2)}, 2, out);
  }
  return out;
}

std::optional<std::string> VectorOfSortKey(Oid, std::string_view key) {
  WireReader in(key);
  TsvectorBuilder out;
  const auto inverted = [&] { return static_cast<std::uint16_t>(~in.BigEndian(2)); };
  in.Int4();
  for (std::uint64_t left = in.BigEndian(4); left > 0 && in.ok(); --left) {
    in.Take(1);
    const std::string_view lexeme = in.TakeUntilZero();
    if (lexeme.empty() || !IsText(lexeme) || !out.Add(lexeme)) return std::nullopt;
    for (unsigned count = inverted(); count > 0 && in.ok(); --count) {
      if (!out.AddPosition({std::rotr(inverted(), 2)})) return std::nullopt;
    }
  }
  SqlResult<std::string> value = out.Finish();
  if (!value || !in.Finish()) return std::nullopt;
  return std::move(*value);
}

bool IsValidVector(Oid, std::string_view value) { return Tsvector::IsValid(value); }

}  // namespace
}  // namespace fts

namespace functions {

COT_SQL_TYPE(kTsvectorMethods, "tsvector"){.from_text = fts::VectorOfText,
                                           .to_text = fts::TextOfVector,
                                           .from_binary = fts::VectorOfBinary,
                                           .to_binary = fts::BinaryOfVector,
                                           .is_valid = fts::IsValidVector,
                                           .sort_key = fts::SortKeyOfVector,
                                           .from_sort_key = fts::VectorOfSortKey};

COT_SQL(TsvectorInput, "tsvectorin") { return FromText(type_oid::kTsvector, -1, a[0].text(), {}); }
COT_SQL(TsvectorOutput, "tsvectorout") { return Datum(ToText(type_oid::kTsvector, a[0], {})); }
COT_SQL(TsvectorSend, "tsvectorsend") { return Datum(fts::BinaryOfVector(0, a[0].text())); }

}  // namespace functions
}  // namespace coterie::sql
