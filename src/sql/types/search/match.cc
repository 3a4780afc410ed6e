#include "sql/types/search/match.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "sql/types/search/results.h"

namespace coterie::sql {
namespace fts {
namespace {

/// Where a part of a phrase matches: the positions at which its matches end.
struct PhraseMatches {
  std::vector<std::int64_t> ends{};
  bool is_complement = false;  ///< it matches everywhere but at `ends`
  bool is_unknown = false;     ///< it depends on a lexeme without positions
  std::int64_t width = 0;      ///< from the first to the last word of a match

  bool is_none() const { return ends.empty() && !is_complement && !is_unknown; }
  void Shift(std::int64_t by) {
    for (std::int64_t& end : ends) end += by;
  }
};

PhraseMatches IntersectionOf(const PhraseMatches& a, const PhraseMatches& b) {
  PhraseMatches out{.is_complement = a.is_complement && b.is_complement};
  const auto into = std::back_inserter(out.ends);
  if (out.is_complement) {
    std::ranges::set_union(a.ends, b.ends, into);
  } else if (a.is_complement) {
    std::ranges::set_difference(b.ends, a.ends, into);
  } else if (b.is_complement) {
    std::ranges::set_difference(a.ends, b.ends, into);
  } else {
    std::ranges::set_intersection(a.ends, b.ends, into);
  }
  return out;
}

/// The operands of AND and OR must begin at the same word, and count as wide as the wider one.
PhraseMatches CombinedMatches(const QueryNode& node, PhraseMatches left, PhraseMatches right) {
  const bool is_or = node.kind == NodeKind::kOr;
  if (is_or ? left.is_none() && right.is_none() : left.is_none() || right.is_none()) return {};
  if (left.is_unknown || right.is_unknown) return {.is_unknown = true};
  if (left.is_none()) return right;
  if (right.is_none()) return left;
  const bool is_phrase = node.kind == NodeKind::kPhrase;
  const std::int64_t width =
      is_phrase ? left.width + node.number + right.width : std::max(left.width, right.width);
  left.Shift(width - left.width);
  if (!is_phrase) right.Shift(width - right.width);
  // A union is the complement of the intersection of the complements.
  left.is_complement ^= is_or;
  right.is_complement ^= is_or;
  PhraseMatches out = IntersectionOf(left, right);
  out.is_complement ^= is_or;
  out.width = width;
  return out;
}

class VectorMatcher final : public QueryMatcher {
 public:
  VectorMatcher(const Tsvector& vector, const Tsquery& query, StepBudget& budget)
      : QueryMatcher(query, budget), vector_(vector) {}

 private:
  static constexpr std::size_t kSearchSteps = 8;

  // A lexeme without positions has no weights, and passes any filter.
  bool Occurs(std::size_t i) override {
    const QueryNode node = query()[i];
    const auto [first, end] = vector_.Find(query().TextOf(node), node.filter.is_prefix());
    if (node.filter.weights() == 0) return first < end;
    for (std::size_t at = first; at < end; ++at) {
      const Lexeme lexeme = vector_[at];
      if (!budget().Spend(1 + lexeme.count()) || lexeme.count() == 0) return true;
      for (std::size_t j = 0; j < lexeme.count(); ++j) {
        if (node.filter.Accepts(lexeme.position(j).weight())) return true;
      }
    }
    return false;
  }

  bool Locate(std::size_t i, std::vector<std::int64_t>& positions) override {
    const QueryNode node = query()[i];
    const auto [first, end] = vector_.Find(query().TextOf(node), node.filter.is_prefix());
    for (std::size_t at = first; at < end; ++at) {
      const Lexeme lexeme = vector_[at];
      if (!budget().Spend(kSearchSteps * (1 + lexeme.count())) || lexeme.count() == 0) return false;
      for (std::size_t j = 0; j < lexeme.count(); ++j) {
        const Position position = lexeme.position(j);
        if (node.filter.Accepts(position.weight())) positions.push_back(position.number());
      }
    }
    if (end - first > 1) {
      std::ranges::sort(positions);
      positions.erase(std::ranges::unique(positions).begin(), positions.end());
      positions.shrink_to_fit();
    }
    return true;
  }

  const Tsvector& vector_;
};

}  // namespace

bool QueryMatcher::MatchesPhrase(std::size_t root) {
  // A deep tree keeps many lists at a time, so those count once more for each level.
  std::vector<PhraseMatches> stack;
  for (std::size_t i = query_.FirstOf(root); i <= root; ++i) {
    const QueryNode node = query_[i];
    if (node.kind == NodeKind::kLexeme) {
      PhraseMatches& found = stack.emplace_back();
      found.is_unknown = !Locate(i, found.ends);
    } else if (node.kind == NodeKind::kNot) {
      stack.back().is_complement = !stack.back().is_complement;
    } else {
      PhraseMatches right = std::move(stack.back());
      stack.pop_back();
      stack.back() = CombinedMatches(node, std::move(stack.back()), std::move(right));
    }
    if (!budget_.Spend(8 + (stack.back().ends.size() * stack.size()))) return false;
  }
  return !stack.back().is_unknown && !stack.back().is_none();
}

// It walks from the root, right operands first, and skips a left one that cannot change the result.
bool QueryMatcher::Matches() {
  undecided_.clear();
  for (std::size_t next = query_.size(); next > 0 && budget_.Spend(4);) {
    const std::size_t i = --next;
    const NodeKind kind = query_[i].kind;
    if (kind != NodeKind::kLexeme && kind != NodeKind::kPhrase) {
      undecided_.push_back(i);
      continue;
    }
    bool holds = kind == NodeKind::kLexeme ? Occurs(i) : MatchesPhrase(i);
    next = query_.FirstOf(i);
    for (bool decided = true; decided; undecided_.pop_back()) {
      if (undecided_.empty()) return holds;
      const QueryNode above = query_[undecided_.back()];
      if (above.kind == NodeKind::kNot) holds = !holds;
      // Otherwise the operator has the value of its left operand, which comes next.
      decided = above.kind == NodeKind::kNot || holds == (above.kind == NodeKind::kOr);
      if (decided) next = above.link;
    }
  }
  return false;
}

SqlResult<bool> Matches(const Tsvector& vector, const Tsquery& query) {
  StepBudget budget;
  const bool matches = VectorMatcher(vector, query, budget).Matches();
  COT_TRY(budget.Check());
  return matches;
}

}  // namespace fts

namespace functions {

COT_SQL(TsvectorMatches, "ts_match_vq") {
  return Then(fts::Matches(fts::Tsvector(a[0].text()), fts::Tsquery(a[1].text())),
              [](bool matches) { return Datum(matches); });
}

COT_SQL(TsqueryMatches, "ts_match_qv") {
  return Then(fts::Matches(fts::Tsvector(a[1].text()), fts::Tsquery(a[0].text())),
              [](bool matches) { return Datum(matches); });
}

}  // namespace functions
}  // namespace coterie::sql
