#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "sql/types/error.h"
#include "sql/types/text_cursor.h"

// What the text forms of tsvector and tsquery share [PG15 §8.11].

namespace coterie::sql::fts {

inline constexpr std::size_t kLexemeBytesMax = 2046;
/// Of all lexemes of a tsquery, and of those of a tsvector with their positions.
inline constexpr std::size_t kContentBytesMax = 1'048'575;

/// Weights are numbered from 0 for D to 3 for A.
inline constexpr std::string_view kWeightLetters = "DCBA";
/// Accepts either case.
std::optional<unsigned> WeightOfLetter(char letter);

/// Reads a lexeme, which may be in quotes, into `out`. One without quotes ends before white space,
/// a colon or one of `delimiters`. False: it is malformed or empty.
bool ReadLexeme(TextCursor& in, std::string_view delimiters, std::string& out);
void AppendQuotedLexeme(std::string_view lexeme, std::string& out);

/// 42601.
std::unexpected<SqlError> SearchSyntaxError(std::string_view type, std::string_view text);

}  // namespace coterie::sql::fts
