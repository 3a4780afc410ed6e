#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace re2 {
class RE2;
}

namespace coterie::redis::ordered {

/// The predicates of ARGREP. Regular expressions run in time linear in the value.
class ValueMatcher {
 public:
  enum class Kind : std::uint8_t { kExact, kSubstring, kGlob, kRegex };
  /// nullopt: `word` is not EXACT, MATCH, GLOB or RE.
  static std::optional<Kind> KindOf(std::string_view word);

  /// `all`: every predicate must hold, not only one.
  ValueMatcher(bool all, bool ignore_case) : all_(all), ignore_case_(ignore_case) {}

  /// Returns the error reply for an invalid pattern, or "".
  std::string Add(Kind kind, std::string_view pattern);
  bool Matches(std::string_view value) const;

 private:
  struct Predicate {
    Kind kind;
    std::string pattern;
    std::shared_ptr<const re2::RE2> regex;
    bool framed = false;  // the expression is for values from FrameBytes
  };

  const bool all_, ignore_case_;
  std::vector<Predicate> predicates_;
};

}  // namespace coterie::redis::ordered
