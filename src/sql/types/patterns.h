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
  bool expanded = false;      ///< 'x': white space and comments are ignored
  enum class Syntax : std::uint8_t { kAdvanced, kExtended, kBasic };
  Syntax syntax = Syntax::kAdvanced;  ///< the others override `literal`
};
/// `options` as the letters change them. Error: 22023.
SqlResult<RegexOptions> RegexOptionsOf(std::string_view letters, RegexOptions options = {});

enum class RegexDialect : std::uint8_t {
  kUnicode,       ///< PostgreSQL's, with the classes and letter case of C.UTF-8
  kAsciiClasses,  ///< PostgreSQL's in the collation "C"
  kIcuClasses,    ///< PostgreSQL's in an ICU collation
};

/// A match and its groups; a group that took no part is empty without a place.
using RegexMatch = std::vector<std::string_view>;

/// The work that one call of a pattern function may take: about a second's.
inline constexpr std::size_t kPatternStepsMax = 500'000'000;

/// The searches of one pattern in one text. Errors of both: 2201B; 54000, too many steps.
class Regex {
 public:
  virtual ~Regex() = default;
  /// From `begin` on; an empty match may be at the end. Nothing: there is none.
  virtual SqlResult<std::optional<RegexMatch>> Find(std::size_t begin, bool with_groups) = 0;
  /// Faster than Find, since it does not locate the match and its groups.
  virtual SqlResult<bool> Matches() = 0;
  /// The most steps that RE2 takes for each byte of text.
  virtual std::size_t size() const = 0;
  /// The steps that were taken outside RE2 so far.
  virtual std::size_t extra_steps() const = 0;
};
/// `text` outlives the result. Errors: 2201B; 0A000 for back references, which cannot be matched in
/// time that grows with the text's length; 54000, one search could take too many steps.
SqlResult<std::unique_ptr<Regex>> Compile(std::string_view pattern, RegexOptions options,
                                          std::string_view text, PatternCache* cache);
/// 54000.
std::unexpected<SqlError> TooComplexForText(std::string_view text);

/// The part of `cache` through which patterns are compiled in another dialect than kUnicode.
PatternCache& PatternsOf(RegexDialect dialect, PatternCache& cache);

}  // namespace coterie::sql
