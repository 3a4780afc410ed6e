#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "sql/types/error.h"
#include "sql/types/patterns.h"

// SQL/JSON paths [PG15 §9.16.2]. A value is held as its syntax tree, which is evaluated in place:
// a byte for the mode, and then the root node. A node is its kind, the sizes of its text and of its
// operands in four bytes each, and then those.

namespace coterie::sql {

/// Stored values contain these numbers, so each group may only grow at its end.
enum class JsonpathKind : std::uint8_t {
  // Expressions.
  kLiteral = 1,  ///< text: a scalar as jsonb writes it
  kRoot,         ///< $
  kCurrent,      ///< @
  kVariable,     ///< text: its name as a JSON string, with the quotes
  kLast,
  kPath,  ///< an expression or a predicate, and then one or more accessors
  kPlus,
  kMinus,
  kAdd,
  kSubtract,
  kMultiply,
  kDivide,
  kModulo,

  // Predicates.
  kEqual = 64,
  kUnequal,
  kLess,
  kLessOrEqual,
  kGreater,
  kGreaterOrEqual,
  kStartsWith,
  kLikeRegex,  ///< text: a byte of flags, and the pattern
  kAnd,        ///< of two or more predicates
  kOr,
  kNot,
  kIsUnknown,
  kExists,

  // Accessors.
  kKey = 128,    ///< text: the key as a JSON string, with the quotes
  kMembers,      ///< .*
  kElements,     ///< [*]
  kSubscripts,   ///< [1, 2 to 3]: a kRange for each
  kDescendants,  ///< .**; text: the first and the last level in four bytes each
  kFilter,
  kType,
  kSize,
  kDouble,
  kAbs,
  kFloor,
  kCeiling,
  kKeyValue,
  kDateTime,  ///< its operand, if it has one, is the template: a literal string

  kRange = 192,  ///< of one or two expressions
};

constexpr bool IsPredicate(JsonpathKind kind) {
  return kind >= JsonpathKind::kEqual && kind < JsonpathKind::kKey;
}

/// How deep nodes, and parentheses, may be in each other.
inline constexpr int kJsonpathDepthMax = 256;
inline constexpr std::size_t kJsonpathBytesMax = 16U << 20;
/// `last` as a level of kDescendants.
inline constexpr std::uint32_t kJsonpathLastLevel = UINT32_MAX;

/// A view of a node in a value, and of the operands of its parent that follow it.
class JsonpathNode {
 public:
  static constexpr std::size_t kHeaderBytes = 9;

  explicit JsonpathNode(std::string_view nodes) : nodes_(nodes) {}
  /// Requires: `path` is a value of jsonpath.
  static JsonpathNode RootOf(std::string_view path) { return JsonpathNode(path.substr(1)); }

  /// False after the last operand; nothing else may be called then.
  explicit operator bool() const { return !nodes_.empty(); }
  JsonpathKind kind() const { return static_cast<JsonpathKind>(nodes_[0]); }
  std::string_view text() const { return nodes_.substr(kHeaderBytes, SizeAt(1)); }
  /// Its first operand.
  JsonpathNode first() const {
    return JsonpathNode(nodes_.substr(kHeaderBytes + SizeAt(1), SizeAt(5)));
  }
  JsonpathNode next() const { return JsonpathNode(nodes_.substr(size())); }
  /// Whether its header, text and operands lie within the bytes that it views.
  bool is_whole() const { return nodes_.size() >= kHeaderBytes && size() <= nodes_.size(); }

 private:
  std::size_t SizeAt(std::size_t at) const {
    std::size_t size = 0;
    for (const char byte : nodes_.substr(at, 4))
      size = (size << 8U) | static_cast<std::uint8_t>(byte);
    return size;
  }
  std::size_t size() const { return kHeaderBytes + SizeAt(1) + SizeAt(5); }

  std::string_view nodes_;
};

inline bool IsStrictJsonpath(std::string_view path) { return path[0] == 's'; }

/// Errors: 42601, 22P02, 22P05, 22003, 2201B, 0A000; 54001, too deep; 54000, too large.
SqlResult<std::string> ParseJsonpath(std::string_view text);
std::string PrintJsonpath(std::string_view path);
/// Whether bytes of unknown origin are a value.
bool IsJsonpath(std::string_view bytes);
/// Whether evaluating it on a document and variables of that many bytes may take much longer than
/// reading those.
bool IsCostlyJsonpath(std::string_view path, std::size_t document_bytes);

/// How an operator or a method is written; empty for other kinds.
std::string_view JsonpathNameOf(JsonpathKind kind);

/// The flags of like_regex, from the lowest bit on.
inline constexpr std::string_view kJsonpathRegexFlags = "ismxq";
RegexOptions JsonpathRegexOptions(char flags);

}  // namespace coterie::sql
