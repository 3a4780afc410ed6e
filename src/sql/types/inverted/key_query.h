#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace coterie::sql {

/// A condition on the keys that an inverted index holds for a value. It must hold for every value
/// that satisfies the SQL condition that it stands for. It may also hold for others, because rows
/// are rechecked, unless it is `exact`.
///
/// Keys are arbitrary bytes of any length, ordered by their bytes. Build queries with the functions
/// below, which simplify them.
struct KeyQuery {
  enum class Kind : std::uint8_t {
    kAll,      ///< the index cannot narrow the search
    kNone,     ///< no value
    kKey,      ///< the value has `key`
    kSpan,     ///< it has a key from `key` to before `end`; an empty `end` has no limit
    kAtLeast,  ///< at least `count` of `children` hold: 1 is OR, and all of them AND
  };

  /// Deeper queries are replaced by kAll, so recursion over a query needs no stack check.
  static constexpr std::size_t kDepthMax = 32;

  static KeyQuery All() { return {}; }
  static KeyQuery None() { return {.kind = Kind::kNone, .exact = true}; }
  static KeyQuery Key(std::string key);
  /// Any key that begins with `prefix`.
  static KeyQuery Prefix(std::string prefix);
  static KeyQuery Span(std::string begin, std::string end);
  /// All() if there are no children.
  static KeyQuery And(std::vector<KeyQuery> children);
  /// None() if there are no children.
  static KeyQuery Or(std::vector<KeyQuery> children);
  static KeyQuery AtLeast(std::size_t count, std::vector<KeyQuery> children);
  static KeyQuery AllKeys(std::vector<std::string> keys);
  static KeyQuery AnyKey(std::vector<std::string> keys);

  /// The same query, declared to hold only for values that satisfy the condition. Such rows are not
  /// rechecked. A combination of exact queries is exact, and All() never is.
  KeyQuery Exact(bool is_exact = true) &&;

  /// Requires: `keys` is sorted.
  bool Matches(const std::vector<std::string>& keys) const;

  Kind kind = Kind::kAll;
  bool exact = false;
  std::string key{};
  std::string end{};
  std::size_t count = 0;
  std::size_t depth = 0;
  std::vector<KeyQuery> children{};
};

}  // namespace coterie::sql
