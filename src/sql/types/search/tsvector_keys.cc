// The inverted index of a tsvector. Its keys are the lexemes, without positions and weights.
#include <algorithm>

#include "sql/types/inverted/key_scheme.h"
#include "sql/types/search/tsquery.h"
#include "sql/types/search/tsvector.h"

namespace coterie::sql {
namespace fts {
namespace {

SqlStatus AddLexemeKeys(const Datum& value, Oid, std::vector<std::string>& keys) {
  const Tsvector vector(value.text());
  keys.reserve(keys.size() + vector.size());
  for (std::size_t i = 0; i < vector.size(); ++i) keys.emplace_back(vector.text(i));
  return {};
}

/// What a vector must have for node `root` to be true or, if `negated`, false.
KeyQuery KeysOfSubquery(const Tsquery& query, std::size_t root, bool negated, bool in_phrase,
                        std::size_t depth) {
  for (; query[root].kind == NodeKind::kNot; --root) {
    // Within a phrase, NOT is about one position, and so says nothing about the vector.
    if (in_phrase) return KeyQuery::All();
    negated = !negated;
  }
  const QueryNode node = query[root];
  if (depth == KeyQuery::kDepthMax) return KeyQuery::All();
  if (negated && node.kind != NodeKind::kAnd && node.kind != NodeKind::kOr) return KeyQuery::All();
  if (node.kind == NodeKind::kLexeme) {
    std::string key(query.TextOf(node));
    return (node.filter.is_prefix() ? KeyQuery::Prefix(std::move(key))
                                    : KeyQuery::Key(std::move(key)))
        .Exact(!in_phrase && node.filter.weights() == 0);
  }
  // A chain of one operator is walked in a loop, so its length does not count as depth.
  std::vector<KeyQuery> operands;
  for (std::vector<std::size_t> todo = {root}; !todo.empty();) {
    const std::size_t i = todo.back();
    todo.pop_back();
    if (query[i].kind == node.kind) {
      todo.insert(todo.end(), {i - 1, query.LeftOf(i)});
    } else {
      operands.push_back(KeysOfSubquery(query, i, negated,
                                        in_phrase || node.kind == NodeKind::kPhrase, depth + 1));
    }
  }
  return (node.kind == NodeKind::kOr) != negated ? KeyQuery::Or(std::move(operands))
                                                 : KeyQuery::And(std::move(operands));
}

KeyQuery KeysOfTsquery(const KeyOperand& operand) {
  const Tsquery query(operand.value.text());
  if (query.empty()) return KeyQuery::None();
  return KeysOfSubquery(query, query.size() - 1, false, false, 0);
}

constexpr IndexedOperator kTsvectorOperators[] = {{"ts_match_vq", 0, KeysOfTsquery},
                                                  {"ts_match_qv", 1, KeysOfTsquery}};

}  // namespace
}  // namespace fts

const KeyScheme kTsvectorKeys = {fts::AddLexemeKeys, fts::kTsvectorOperators};

}  // namespace coterie::sql
