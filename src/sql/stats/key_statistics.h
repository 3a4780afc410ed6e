#pragma once

#include <cstddef>
#include <string>
#include <unordered_map>
#include <vector>

#include "coterie/sql.pb.h"
#include "sql/stats/distribution.h"
#include "sql/stats/summary.h"
#include "sql/types/inverted/key_scheme.h"

// How many rows have the keys of an inverted index. These are ColumnStatistics of the type bytea,
// whose values are the beginnings of keys. A share is that of the rows that have the key, so shares
// may add up to more than 1. `average_width` is the number of uncommon keys in a row, and
// `distinct` the number of such keys.

namespace coterie::sql {

/// The ColumnStatistics::part of the keys of an index's part.
constexpr int KeyStatisticsPart(int part) { return 1000 + part; }
/// Null: the part has no statistics of keys, as it is of a B-tree or has one key for each value.
const KeyScheme* SampledKeyScheme(const catalog::Index& index, int part);

/// Counts keys in bounded memory. It takes ever fewer of the rows, each of which stands for more.
class KeySample {
 public:
  /// The probability with which the row is to be taken that follows `rows` others.
  static double RateAfter(double rows);
  /// `keys`: distinct. `rate`: the probability with which the row was taken.
  void Add(const std::vector<std::string>& keys, double rate);
  void Summarize(SummaryLimits limits, ColumnStatistics* out) const;
  std::size_t bytes() const;

 private:
  struct Count {
    std::size_t taken = 0;
    double rows = 0;
  };

  void DropRareKeys();

  std::unordered_map<std::string, Count> counts_;
  Count all_rows_;
  Count dropped_;  // each counts as a key of its own
};

/// The share of rows whose keys match. `of.statistics` may be null.
double ShareOfKeyQuery(const Distribution& of, const KeyQuery& query);

}  // namespace coterie::sql
