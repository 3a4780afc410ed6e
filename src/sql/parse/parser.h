#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "sql/error.h"
#include "sql/parse/tree.h"

namespace coterie::sql {

/// Enough for a bytea literal of 64 MiB.
inline constexpr std::size_t kStatementBytesMax = 130u << 20;

struct Parsed {
  std::shared_ptr<const PgQuery__ParseResult> tree;  ///< owns `statement`
  const Node* statement = nullptr;                   ///< null: the text has none
};

/// Errors: 42601 with its position in characters, 42601 for more than one statement, 54001 for one
/// that is nested too deep, 54000 for one that is too long.
SqlResult<Parsed> Parse(const std::string& text);
/// The statements of a text, each for itself. Errors: as Parse.
SqlResult<std::vector<std::string>> SplitStatements(std::string_view text);

/// What an expression or a statement of the tree says, as text that gives the same tree. Errors:
/// 0A000, there is no such text; 54001.
SqlResult<std::string> TextOfExpression(const Node* expression);
SqlResult<std::string> TextOfStatement(const Node* statement);
/// An expression that TextOfExpression wrote. `statement` is then the expression itself.
SqlResult<Parsed> ParseExpression(const std::string& text);

/// Bytes before an offset as a position in characters, from 1; -1: 0, no position.
int PositionOf(std::string_view text, int offset);

}  // namespace coterie::sql
