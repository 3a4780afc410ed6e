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
  bool all = false;      ///< 'g'
  bool fold = false;     ///< 'i'
  bool lines = false;    ///< 'n': ^ and $ are also at line ends, and . is no line end
  bool literal = false;  ///< 'q'
};
/// Error: 22023.
SqlResult<RegexOptions> RegexOptionsOf(std::string_view letters);

/// A match and its groups; a group that took no part is empty without a place.
using RegexMatch = std::vector<std::string_view>;

class Regex {
 public:
  virtual ~Regex() = default;
  /// From `begin` on; an empty match may be at the end. Nothing: there is none.
  virtual std::optional<RegexMatch> Find(std::string_view text, std::size_t begin) const = 0;
  virtual std::size_t groups() const = 0;
};
/// Errors: 2201B; 0A000 for what cannot be matched in time that grows with the text's length: back
/// references and lookaround.
SqlResult<std::shared_ptr<const Regex>> Compile(std::string_view pattern, RegexOptions options,
                                                PatternCache* cache);

}  // namespace coterie::sql
