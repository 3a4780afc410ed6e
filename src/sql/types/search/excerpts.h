#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sql/types/search/headline_options.h"
#include "sql/types/search/lexizer.h"
#include "sql/types/search/match.h"

namespace coterie::sql::fts {

/// Consecutive tokens, both ends included. It is empty if `last` is before `first`.
struct Excerpt {
  std::int64_t first = 0;
  std::int64_t last = -1;
};

/// A document's tokens, with the hits of a query among them.
class MarkedDocument final : private QueryMatcher {
 public:
  struct Item {
    Token token;
    std::int32_t position = 0;
    bool is_hit = false;
    /// A token is listed once for each lexeme of the query that it matches. These are not shown,
    /// but PostgreSQL counts them as words.
    bool is_repetition = false;
    bool is_shown = false;
  };

  /// All outlive it.
  MarkedDocument(const Tsquery& query, const HeadlineOptions& options, StepBudget& budget)
      : QueryMatcher(query, budget), options_(options) {}

  /// Replaces its tokens by those of `text`, which outlives them.
  void Read(std::string_view text, const SearchConfiguration& configuration);
  const std::vector<Item>& items() const { return items_; }
  /// Sets `is_shown` of the headline's items. They mean nothing once the budget is exhausted.
  void Choose();

  /// Whether the token is shown by the tokens that follow it.
  static bool HasParts(TokenType type);

 private:
  /// A candidate for a fragment.
  struct Piece {
    Excerpt excerpt;
    std::int64_t hits;
    std::int64_t words;
  };

  bool Occurs(std::size_t i) override;
  bool Locate(std::size_t i, std::vector<std::int64_t>& positions) override;

  std::int64_t size() const { return std::ssize(items_); }
  std::int64_t WordsIn(Excerpt part) const;
  std::int64_t HitsIn(Excerpt part) const;
  bool IsShownHit(std::int64_t i) const { return HitsIn({i, i}) > 0; }
  /// Whether a headline should not begin or end with it.
  bool IsPoorEnd(std::int64_t i) const;
  /// The longest start of `part` that ends no later than its `words`-th word.
  Excerpt FirstWords(Excerpt part, std::int64_t words) const;

  /// For each hit, the shortest excerpt that begins there and satisfies the query, if it is short.
  std::vector<Excerpt> Covers();
  Excerpt BestExcerpt();
  Excerpt FitToLength(Excerpt cover);
  void Show(Excerpt part);
  /// False: there is none.
  bool ShowBestFragments();
  /// Splits a cover into pieces of at most MaxWords that begin and end with a hit.
  void AddPieces(Excerpt cover, std::vector<Piece>& pieces);
  Excerpt Widened(const Piece& chosen);

  const HeadlineOptions& options_;
  Lexizer lexizer_;
  std::vector<Item> items_;
  std::vector<std::int32_t> words_before_;  // of each item, and of the end
  std::vector<std::int32_t> hits_before_;   // the same, without repetitions
  std::vector<std::int64_t> hits_;
  std::vector<std::vector<std::int64_t>> hits_of_node_;
  Excerpt tested_;
};

}  // namespace coterie::sql::fts
