#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <unordered_map>

#include "sql/plan/expression.h"

namespace coterie::sql {

/// The answers of a statement's correlated subqueries, by the exact values that they look at in the
/// rows around them. It is emptied when it is full, and then gives up on each subquery that has
/// rarely been found.
class SubqueryCache {
 public:
  /// Null: not known. Valid until the next Add or Invalidate.
  const Datum* Find(const Expr& subquery, const Frame& frame);
  /// Requires: epoch() is what it was before the subquery ran.
  void Add(const Expr& subquery, const Frame& frame, const Datum& answer);

  /// Something other than their captures has changed that subqueries may look at.
  void Invalidate();
  [[nodiscard]] std::uint64_t epoch() const { return epoch_; }
  std::size_t bytes() const { return bytes_; }
  /// Frees the answers.
  void Clear();

 private:
  struct Answers {
    std::unordered_map<std::string, Datum> by_captures{};
    // Since they were last judged.
    std::size_t hits = 0;
    std::size_t misses = 0;
    bool disabled = false;
  };

  /// Into key_. False: the values are too large.
  bool EncodeCaptures(const Expr& subquery, const Frame& frame);

  std::map<const Expr*, Answers> subqueries_;
  std::string key_;
  std::size_t bytes_ = 0;
  std::uint64_t epoch_ = 0;
};

}  // namespace coterie::sql
