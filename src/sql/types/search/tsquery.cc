#include "sql/types/search/tsquery.h"

#include <algorithm>
#include <limits>

#include "base/assert.h"
#include "sql/types/states.h"

namespace coterie::sql::fts {

bool Tsquery::IsValid(std::string_view value) {
  std::uint32_t size = 0;
  if (value.size() < sizeof(size)) return false;
  std::memcpy(&size, value.data(), sizeof(size));
  if (size > kQueryNodesMax || size > (value.size() - sizeof(size)) / sizeof(QueryNode))
    return false;
  const Tsquery query(value);
  std::size_t offset = 0;
  for (std::size_t i = 0; i < size; ++i) {
    const QueryNode node = query[i];
    if (node.kind == NodeKind::kLexeme) {
      if (node.link != offset || node.number == 0 || node.number > kLexemeBytesMax) return false;
      offset += node.number;
      continue;
    }
    if (node.kind > NodeKind::kPhrase || i == 0) return false;
    const bool is_binary = node.kind != NodeKind::kNot;
    if (is_binary && query.FirstOf(i - 1) == 0) return false;
    if (node.link != query.FirstOf(is_binary ? query.LeftOf(i) : i - 1)) return false;
  }
  return offset == query.texts_.size() && (size == 0 || query.FirstOf(size - 1) == 0);
}

void TsqueryBuilder::Append(QueryNode node) {
  if (nodes_.size() == kQueryNodesMax) problem_ = "tsquery is too large";
  if (!failed()) nodes_.push_back(node);
}

void TsqueryBuilder::PushLexeme(std::string_view text, LexemeFilter filter) {
  if (text.empty()) return PushGap();
  // PostgreSQL's limit includes a terminator for each lexeme.
  if (texts_.size() + lexemes_++ >= kContentBytesMax) problem_ = "value is too big in tsquery";
  if (text.size() > kLexemeBytesMax) problem_ = "word is too long in tsquery";
  operands_.push_back({.first = static_cast<std::uint32_t>(nodes_.size())});
  Append({.filter = filter,
          .number = static_cast<std::uint16_t>(text.size()),
          .link = static_cast<std::uint32_t>(texts_.size())});
  if (!failed()) texts_ += text;
}

void TsqueryBuilder::PushGap() { operands_.emplace_back(); }

void TsqueryBuilder::PushQuery(const Tsquery& query) {
  if (query.empty()) PushGap();
  for (std::size_t i = 0; i < query.size(); ++i) {
    const QueryNode node = query[i];
    if (node.kind == NodeKind::kLexeme) {
      PushLexeme(query.TextOf(node), node.filter);
    } else {
      Apply(node.kind, node.number);
    }
  }
}

void TsqueryBuilder::Apply(NodeKind kind, int distance) {
  COT_ASSERT(depth() >= (kind == NodeKind::kNot ? 1U : 2U));
  if (kind == NodeKind::kNot) {
    if (const auto first = operands_.back().first) Append({.kind = kind, .link = *first});
    return;
  }
  const Operand right = operands_.back();
  operands_.pop_back();
  Operand& left = operands_.back();
  const bool is_phrase = kind == NodeKind::kPhrase;
  const int between = std::min<int>(left.words_after + distance + right.words_before,
                                    std::numeric_limits<std::int16_t>::max());
  if (left.first && right.first) {
    Append({.kind = kind,
            .number = static_cast<std::uint16_t>(is_phrase ? between : 0),
            .link = *left.first});
    left =
        is_phrase ? Operand{left.first, left.words_before, right.words_after} : Operand{left.first};
  } else if (right.first) {
    left = {right.first, is_phrase ? between : right.words_before, right.words_after};
  } else if (left.first) {
    if (is_phrase) left.words_after = between;
  } else {
    const int words = is_phrase ? between : std::max(left.words_after, right.words_before);
    left = {std::nullopt, words, words};
  }
}

SqlResult<std::string> TsqueryBuilder::Finish() const {
  if (failed()) return Refuse(state::kTooLarge, problem_);
  COT_ASSERT(depth() <= 1);
  const auto size = static_cast<std::uint32_t>(nodes_.size());
  std::string out(reinterpret_cast<const char*>(&size), sizeof(size));
  if (size > 0) out.append(reinterpret_cast<const char*>(nodes_.data()), size * sizeof(QueryNode));
  out += texts_;
  return out;
}

}  // namespace coterie::sql::fts
