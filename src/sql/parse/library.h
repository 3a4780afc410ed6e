#pragma once

#include <pg_query.h>

#include <memory>
#include <string>

#include "sql/error.h"
#include "sql/parse/tree.h"

// Calls into libpg_query, which recurses over parse trees and never checks its stack.

namespace coterie::sql {

/// The tree of all statements in `text`. It is shallow enough for any walk that takes no more stack
/// per level than protobuf-c's unpacking (about 1 KiB). Errors: 42601, 54001, 53200.
SqlResult<std::shared_ptr<const PgQuery__ParseResult>> ParseTree(const std::string& text);

/// pg_query_split_with_parser. The caller frees the result. Error: 53200.
SqlResult<PgQuerySplitResult> SplitWithGrammar(const std::string& text);

/// The statement with parameters in place of its constants. Errors: 42601, 53200.
SqlResult<std::string> NormalizeStatement(const std::string& text);

/// 42601 with its position, or 54001 if the grammar's own stack overflowed.
SqlError GrammarError(const PgQueryError& error);

}  // namespace coterie::sql
