#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "sql/types/search/tsquery.h"

namespace coterie::sql::fts {

/// Parentheses and operators that may be open at a time.
inline constexpr std::size_t kQueryNestingMax = 10'000;

/// Pushes exactly one operand for a word or a quoted text of a query.
using OperandReader =
    std::function<void(std::string_view text, LexemeFilter filter, TsqueryBuilder& out)>;

/// The syntax of tsquery and to_tsquery [PG15 §8.11.2]. Errors: 42601, 22023, 54000, 54001.
SqlResult<std::string> ParseQuery(std::string_view text, const OperandReader& read);
/// The syntax of websearch_to_tsquery, in which every text is valid. Errors: 54000, 54001.
SqlResult<std::string> ParseWebQuery(std::string_view text, const OperandReader& read);

/// How tightly an operator binds; a lexeme binds tightest.
int PrecedenceOf(NodeKind kind);
/// 22023.
std::unexpected<SqlError> BadPhraseDistance();

}  // namespace coterie::sql::fts
