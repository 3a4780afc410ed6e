#pragma once

#include <optional>
#include <vector>

#include "sql/plan/index_match.h"

namespace coterie::sql::indexing {

/// What an inverted index can do for the conditions of a scan.
struct InvertedMatch {
  InvertedTest root{};
  logical::Exprs values{};      ///< that the tests refer to
  logical::Exprs conditions{};  ///< the conjuncts that narrow the search
  /// By conjunct: it holds for the rows that an exact search finds.
  std::vector<bool> consumed{};
  bool has_operators = false;    ///< some test is no comparison of a scalar
  bool has_expressions = false;  ///< some test is about an expression
  bool has_spans = false;        ///< some test is a range of scalars
  bool has_lists = false;        ///< some test is a list of scalars
  bool needs_only_keys = false;  ///< as in InvertedSearch

  /// Whether it is one equality of a scalar.
  bool is_one_key() const {
    return !has_operators && !has_spans && !has_lists && root.children.size() == 1 &&
           root.children[0].kind == InvertedTest::Kind::kLeaf;
  }
};

/// Nullopt: no condition narrows the search. `own`: the columns of the table.
std::optional<InvertedMatch> MatchInvertedIndex(const IndexShape& index,
                                                const TableConditions& conditions,
                                                const ColumnSet& own);

}  // namespace coterie::sql::indexing
