#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "sql/types/search/step_budget.h"
#include "sql/types/search/tsquery.h"
#include "sql/types/search/tsvector.h"

namespace coterie::sql::fts {

/// Evaluates a query on a document, or on a part of one, that a subclass describes.
class QueryMatcher {
 public:
  /// Both outlive it.
  QueryMatcher(const Tsquery& query, StepBudget& budget) : query_(query), budget_(budget) {}
  virtual ~QueryMatcher() = default;

  /// An empty query matches nothing. The result means nothing once the budget is exhausted.
  bool Matches();

 protected:
  /// Whether the lexeme at node `i` of the query occurs.
  virtual bool Occurs(std::size_t i) = 0;
  /// Appends the numbers of its positions, ascending and distinct, to an empty list. False: it
  /// occurs without positions, which no phrase matches.
  virtual bool Locate(std::size_t i, std::vector<std::int64_t>& positions) = 0;

  const Tsquery& query() const { return query_; }
  StepBudget& budget() { return budget_; }

 private:
  bool MatchesPhrase(std::size_t root);

  const Tsquery& query_;
  StepBudget& budget_;
  std::vector<std::size_t> undecided_;  // operators above the current node
};

/// The operator @@. Error: 54000.
SqlResult<bool> Matches(const Tsvector& vector, const Tsquery& query);

}  // namespace coterie::sql::fts
