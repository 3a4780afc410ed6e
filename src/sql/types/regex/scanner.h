#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "sql/types/regex/syntax.h"

// Runs parts of a regular expression on PCRE2's DFA matcher. It follows all alternatives in one
// pass without backtracking, and so finds every place at which a match can end.

namespace coterie::sql {

/// Consecutive nodes of a tree, repeated from `min` to `max` times.
struct RegexPart {
  std::span<const RegexNode> nodes;
  int min = 1;
  int max = 1;
  bool backward = false;    ///< it is matched from its end
  bool unanchored = false;  ///< any text may be skipped first
};

class RegexProgram;

/// A tree, and those of its parts that have been compiled.
struct RegexPrograms {
  RegexTree tree;
  using Key = std::tuple<const RegexNode*, std::size_t, int, int, bool, bool>;
  std::map<Key, std::shared_ptr<const RegexProgram>> compiled{};
  std::size_t bytes = 0;
};

/// Scans one text. Positions are byte offsets. Errors of all: 2201B, a part is too large for PCRE2;
/// 54000, the scans have taken more than kPatternStepsMax together.
class RegexScanner {
 public:
  /// Both outlive it. Requires: `text` is valid UTF-8.
  RegexScanner(RegexPrograms& programs, std::string_view text) : programs_(programs), text_(text) {}

  /// Visits the positions up to `to` that a match of `part` reaches from `from`, nearest first,
  /// until `visit` returns false.
  SqlStatus Scan(const RegexPart& part, std::size_t from, std::size_t to,
                 const std::function<bool(std::size_t)>& visit);
  /// The same positions as flags, counted from the lower end.
  SqlResult<std::vector<bool>> Reached(const RegexPart& part, std::size_t from, std::size_t to);
  /// Finds where each lookaround within `node` holds. It must precede scans of that node.
  SqlStatus ResolveLookaround(const RegexNode& node);

  std::size_t steps() const { return steps_; }

 private:
  struct Pass;

  SqlResult<std::shared_ptr<const RegexProgram>> ProgramOf(const RegexPart& part);
  bool Holds(const RegexNode& constraint, std::size_t at) const;
  /// The text with its characters in reverse order.
  std::string_view Reversed();

  RegexPrograms& programs_;
  const std::string_view text_;
  std::string reversed_;
  std::map<const RegexNode*, std::vector<bool>> lookaround_;
  std::vector<int> workspace_;
  std::size_t steps_ = 0;
};

}  // namespace coterie::sql
