#include "sql/types/search/query_rewrite.h"

#include <algorithm>
#include <compare>
#include <iterator>
#include <utility>

#include "base/status.h"
#include "sql/types/search/characters.h"
#include "sql/types/search/step_budget.h"
#include "sql/types/search/tsquery.h"
#include "sql/types/states.h"

namespace coterie::sql::fts {

namespace {

/// A subtree in which AND and OR may have any number of operands.
struct Term {
  QueryNode node{};
  std::string_view text{};
  std::int32_t checksum = 0;
  std::vector<Term> operands{};  ///< from right to left
  std::size_t depth = 0;
  bool is_substitute = false;  ///< it is not searched again

  bool is_commutative() const { return node.kind == NodeKind::kAnd || node.kind == NodeKind::kOr; }
};

/// The order of the type tsquery, which decides the order of the operands in a result.
std::weak_ordering CompareTerms(const Term& a, const Term& b) {
  if (a.node.kind != b.node.kind) return b.node.kind <=> a.node.kind;
  if (a.node.kind == NodeKind::kLexeme)
    return a.checksum != b.checksum ? b.checksum <=> a.checksum : a.text <=> b.text;
  if (a.operands.size() != b.operands.size()) return b.operands.size() <=> a.operands.size();
  for (std::size_t i = 0; i < a.operands.size(); ++i) {
    if (const auto order = CompareTerms(a.operands[i], b.operands[i]); order != 0) return order;
  }
  return b.node.number <=> a.node.number;
}

void SortOperands(Term& term) {
  if (!term.is_commutative()) return;
  std::ranges::sort(term.operands,
                    [](const Term& a, const Term& b) { return CompareTerms(a, b) < 0; });
}

void SortDeeply(Term& term) {
  for (Term& operand : term.operands) SortDeeply(operand);
  SortOperands(term);
}

/// `flattens`: an operand with the same commutative operator gives up its own operands.
void AddOperand(Term operand, bool flattens, Term& term) {
  if (!flattens || !term.is_commutative() || operand.node.kind != term.node.kind) {
    term.depth = std::max(term.depth, operand.depth + 1);
    term.operands.push_back(std::move(operand));
    return;
  }
  term.depth = std::max(term.depth, operand.depth);
  // Moving the shorter list keeps a long chain linear.
  if (operand.operands.size() > term.operands.size()) std::swap(operand.operands, term.operands);
  std::ranges::move(operand.operands, std::back_inserter(term.operands));
}

/// Requires: the query is not empty.
SqlResult<Term> TermOf(const Tsquery& query, bool flattens) {
  std::vector<Term> stack;
  for (std::size_t i = 0; i < query.size(); ++i) {
    Term term{.node = query[i]};
    if (term.node.kind == NodeKind::kLexeme) {
      term.text = query.TextOf(term.node);
      term.checksum = static_cast<std::int32_t>(LegacyCrc32(term.text));
    } else {
      for (int left = term.node.kind == NodeKind::kNot ? 1 : 2; left > 0; --left) {
        AddOperand(std::move(stack.back()), flattens, term);
        stack.pop_back();
      }
    }
    if (term.depth > kRewriteDepthMax) return Refuse(state::kTooDeep, "stack depth limit exceeded");
    stack.push_back(std::move(term));
  }
  if (flattens) SortDeeply(stack.back());
  return std::move(stack.back());
}

void PushTerm(const Term& term, TsqueryBuilder& out) {
  if (term.node.kind == NodeKind::kLexeme) return out.PushLexeme(term.text, term.node.filter);
  // This is the order in which PostgreSQL makes a binary tree of many operands.
  const std::size_t count = term.operands.size();
  for (std::size_t i = 2; i < count; ++i) PushTerm(term.operands[i], out);
  if (count > 1) PushTerm(term.operands[1], out);
  PushTerm(term.operands[0], out);
  for (std::size_t i = 0; i < std::max<std::size_t>(count - 1, 1); ++i)
    out.Apply(term.node.kind, term.node.number);
}

SqlResult<std::string> QueryOfTerm(const Term* term) {
  TsqueryBuilder out;
  if (term != nullptr) PushTerm(*term, out);
  return out.Finish();
}

class TermRewriter {
 public:
  /// `substitute` null: occurrences are removed.
  TermRewriter(const Term& target, const Term* substitute, std::size_t substitute_nodes)
      : target_(target), substitute_(substitute), substitute_nodes_(substitute_nodes) {}

  /// False: nothing is left of it.
  bool Rewrite(Term& term) {
    if (term.is_substitute || too_large()) return true;
    if (CompareTerms(term, target_) == 0) {
      if (substitute_ != nullptr) term = NewSubstitute();
      return substitute_ != nullptr;
    }
    if (term.node.kind == NodeKind::kLexeme) return true;
    if (term.is_commutative() && term.node.kind == target_.node.kind) ReplaceOperands(term);
    std::vector<Term> kept;
    for (Term& operand : term.operands) {
      if (Rewrite(operand)) kept.push_back(std::move(operand));
    }
    if (kept.empty()) return false;
    if (kept.size() == 1 && term.node.kind != NodeKind::kNot) {
      term = std::move(kept[0]);
    } else {
      term.operands = std::move(kept);
    }
    return true;
  }

  bool too_large() const { return added_nodes_ > kQueryNodesMax; }

 private:
  Term NewSubstitute() {
    added_nodes_ += substitute_nodes_;
    Term out = *substitute_;
    out.is_substitute = true;
    return out;
  }

  /// If all operands of the target are among those of `term`, the substitute takes their place.
  void ReplaceOperands(Term& term) {
    const auto less = [](const Term& a, const Term& b) { return CompareTerms(a, b) < 0; };
    if (!std::ranges::includes(term.operands, target_.operands, less)) return;
    std::vector<Term> rest;
    auto wanted = target_.operands.begin();
    for (Term& operand : term.operands) {
      if (wanted != target_.operands.end() && CompareTerms(operand, *wanted) == 0) {
        ++wanted;
      } else {
        rest.push_back(std::move(operand));
      }
    }
    if (substitute_ != nullptr) SortDeeply(rest.emplace_back(NewSubstitute()));
    term.operands = std::move(rest);
    SortOperands(term);
  }

  const Term& target_;
  const Term* const substitute_;
  const std::size_t substitute_nodes_;
  std::size_t added_nodes_ = 0;
};

}  // namespace

SqlResult<std::string> RewriteQuery(std::string_view query, std::string_view target,
                                    std::string_view substitute) {
  if (Tsquery(query).empty() || Tsquery(target).empty()) return std::string(query);
  COT_ASSIGN(Term root, TermOf(Tsquery(query), true));
  COT_ASSIGN(const Term wanted, TermOf(Tsquery(target), true));
  std::optional<Term> replacement;
  if (!Tsquery(substitute).empty()) {
    COT_ASSIGN(replacement, TermOf(Tsquery(substitute), false));
  }
  // Each node of the query may be compared with the target once for each level above it.
  StepBudget budget;
  budget.Spend(std::min(Tsquery(target).size(), root.depth + 1) * Tsquery(query).size());
  COT_TRY(budget.Check());
  TermRewriter rewriter(wanted, replacement ? &*replacement : nullptr, Tsquery(substitute).size());
  const bool remains = rewriter.Rewrite(root);
  if (rewriter.too_large()) return Refuse(state::kTooLarge, "tsquery is too large");
  return QueryOfTerm(remains ? &root : nullptr);
}

SqlResult<std::string> SortedQuery(std::string_view query) {
  if (Tsquery(query).empty()) return std::string(query);
  COT_ASSIGN(const Term root, TermOf(Tsquery(query), true));
  return QueryOfTerm(&root);
}

}  // namespace coterie::sql::fts
