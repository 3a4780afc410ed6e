#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sql/types/calls.h"

namespace coterie::sql {

struct LikeOptions {
  bool bytes = false;  ///< _ is a byte, not a character
};
/// % is anything, _ a character, and a backslash takes that from what follows it. Errors: 22025;
/// 54000, a pattern with _ takes too many steps on this text.
SqlResult<bool> Like(std::string_view text, std::string_view pattern, LikeOptions options);
/// The same pattern with a backslash for `escape`, which is one character or none. Error: 22025.
SqlResult<std::string> WithBackslash(std::string_view pattern, std::string_view escape);

/// SIMILAR TO's pattern as a regular expression. Errors: 22025, 2200C.
SqlResult<std::string> RegexOfSimilar(std::string_view pattern,
                                      std::optional<std::string_view> escape);

/// What letters after a pattern ask for: "gi".
struct RegexOptions {
  bool all = false;           ///< 'g'
  bool fold = false;          ///< 'i'
  bool lines = false;         ///< 'n': ^ and $ are also at line ends, and . is no line end
  bool literal = false;       ///< 'q'
  bool line_anchors = false;  ///< the first half of `lines` alone
  bool line_classes = false;  ///< the second half alone
};
/// Error: 22023.
SqlResult<RegexOptions> RegexOptionsOf(std::string_view letters);

/// A match and its groups; a group that took no part is empty without a place.
using RegexMatch = std::vector<std::string_view>;

/// The work that one call of a pattern function may take: about a second's.
inline constexpr std::size_t kPatternStepsMax = 500'000'000;

class Regex {
 public:
  virtual ~Regex() = default;
  /// From `begin` on; an empty match may be at the end. Nothing: there is none.
  virtual std::optional<RegexMatch> Find(std::string_view text, std::size_t begin) const = 0;
  /// Faster than Find, since it does not locate the match and its groups.
  virtual bool Matches(std::string_view text) const = 0;
  /// The most steps that a search takes for each byte of text.
  virtual std::size_t size() const = 0;
};
/// Compiles `pattern` for searches in `text` only. Errors: 2201B;
/// 0A000 for what cannot be matched in time that grows with the text's length: back references and
/// lookaround; 54000, one search could take too many steps.
SqlResult<std::shared_ptr<const Regex>> Compile(std::string_view pattern, RegexOptions options,
                                                std::string_view text, PatternCache* cache);

/// The part of `cache` for definitions from before format version 10. Patterns that are compiled
/// through it keep that version's meaning: classes hold only ASCII, and RE2's escapes are allowed.
PatternCache& AsciiPatterns(PatternCache& cache);

using FunctionBody = decltype(Function::call);
/// A regular expression function as it is with AsciiPatterns(); null for other functions.
FunctionBody WithAsciiPatterns(FunctionBody function);

}  // namespace coterie::sql
