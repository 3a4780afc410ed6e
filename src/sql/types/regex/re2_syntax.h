#pragma once

#include <string>

#include "sql/types/regex/syntax.h"

namespace coterie::sql {

/// A regular expression in RE2's syntax, for texts with certain parts of Unicode.
struct Re2Expression {
  std::string text{};
  bool shortest = false;         ///< the shortest of the leftmost matches is wanted
  bool depends_on_text = false;  ///< other parts of Unicode would give another expression
  /// False: constraints that RE2 lacks were left out, so it may match where the original does not.
  bool exact = true;
};

/// Error: 2201B, it would be too long.
SqlResult<Re2Expression> ToRe2(const RegexTree& tree, UnicodeParts parts);

/// Whether RE2 divides every match among the groups as PostgreSQL does.
bool HasRe2Groups(const RegexTree& tree);

}  // namespace coterie::sql
