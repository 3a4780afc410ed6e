#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sql/types/error.h"
#include "sql/types/search/lexeme_text.h"

// A tsquery is held and stored as the number of its nodes, the nodes in postfix order, and the
// texts of the lexemes. Numbers are little-endian. Trees can be as deep as they are large, so code
// walks them in loops: forward for postfix order, and backward for operator, right, left.

namespace coterie::sql::fts {

inline constexpr int kDistanceMax = 16'384;
inline constexpr std::size_t kQueryNodesMax = 1U << 20U;

/// Operators have their numbers in the binary format.
enum class NodeKind : std::uint8_t { kLexeme, kNot, kAnd, kOr, kPhrase };

/// Which occurrences of a lexeme a query accepts.
struct LexemeFilter {
  static constexpr std::uint8_t kWeights = 0x0f, kPrefix = 0x10;
  std::uint8_t bits = 0;

  bool is_prefix() const { return (bits & kPrefix) != 0; }
  /// One bit for each weight; 0: any.
  unsigned weights() const { return bits & kWeights; }
  bool Accepts(unsigned weight) const {
    return weights() == 0 || ((weights() >> weight) & 1U) != 0;
  }
};

struct QueryNode {
  NodeKind kind = NodeKind::kLexeme;
  LexemeFilter filter{};
  std::uint16_t number = 0;  ///< a lexeme's length, or a phrase's distance
  std::uint32_t link = 0;    ///< a lexeme's offset, or the first node of an operator's subtree
};
static_assert(sizeof(QueryNode) == 8);

/// A view of a value. Its root is its last node.
class Tsquery {
 public:
  /// Requires: IsValid(value).
  explicit Tsquery(std::string_view value) : nodes_(value.data() + sizeof(size_)) {
    std::memcpy(&size_, value.data(), sizeof(size_));
    texts_ = value.substr(sizeof(size_) + (size_ * sizeof(QueryNode)));
  }
  /// Whether it is one tree whose texts are within the bytes.
  static bool IsValid(std::string_view value);

  std::size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }
  QueryNode operator[](std::size_t i) const {
    QueryNode node;
    std::memcpy(&node, nodes_ + (i * sizeof(node)), sizeof(node));
    return node;
  }
  std::string_view TextOf(const QueryNode& lexeme) const {
    return texts_.substr(lexeme.link, lexeme.number);
  }
  std::size_t text_bytes() const { return texts_.size(); }
  /// The first node of the subtree whose root is node `i`.
  std::size_t FirstOf(std::size_t i) const {
    const QueryNode node = (*this)[i];
    return node.kind == NodeKind::kLexeme ? i : node.link;
  }
  /// The left operand of a binary operator. The right or only operand is node `i - 1`.
  std::size_t LeftOf(std::size_t i) const { return FirstOf(i - 1) - 1; }

 private:
  std::uint32_t size_ = 0;
  const char* nodes_;
  std::string_view texts_;
};

/// Builds a value in postfix order: operands are pushed, and an operator replaces the top ones.
class TsqueryBuilder {
 public:
  void PushLexeme(std::string_view text, LexemeFilter filter = {});
  /// An operand that is left out, as a stop word is. An operator with such an operand is left out
  /// too, and the distances of the phrases around it grow by the words that it stood for.
  void PushGap();
  /// An empty query is a gap.
  void PushQuery(const Tsquery& query);
  /// Requires: depth() is at least the number of its operands.
  void Apply(NodeKind kind, int distance = 0);

  std::size_t depth() const { return operands_.size(); }
  /// Whether it has exceeded a limit, so that Finish will fail.
  bool failed() const { return problem_ != nullptr; }
  /// Requires: depth() is at most 1, unless it has failed. Error: 54000.
  SqlResult<std::string> Finish() const;

 private:
  struct Operand {
    std::optional<std::uint32_t> first;  // node; none: it is a gap
    int words_before = 0;                // that were left out at its ends
    int words_after = 0;
  };

  void Append(QueryNode node);

  std::vector<QueryNode> nodes_;
  std::string texts_;
  std::size_t lexemes_ = 0;
  std::vector<Operand> operands_;
  const char* problem_ = nullptr;
};

/// The text form. It is empty for an empty query.
std::string TextOfQuery(const Tsquery& query);

}  // namespace coterie::sql::fts
