#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cql/select.h"

namespace coterie::cql {

/// Turns the rows that match a SELECT into the rows of one page: it projects, groups and sorts.
class PageBuilder {
 public:
  /// `plan` outlives it.
  PageBuilder(const SelectPlan& plan, const Context& context) : plan_(plan), context_(context) {}

  /// For ANN ordering: the result is this many rows with the highest scores.
  void KeepNearest(std::size_t count) { nearest_max_ = count; }
  /// Whether `row` would begin another row of the result.
  bool BeginsResultRow(const RowView& row) const;
  CqlStatus Add(const RowView& row);
  /// How many rows the result has, with the group that is open.
  std::size_t size() const { return rows_.size() + (group_ ? 1 : 0); }
  std::size_t bytes() const { return bytes_; }
  /// `limit` applies after the sort of ORDER BY over several partitions.
  CqlResult<std::vector<Values>> Finish(std::size_t limit);

 private:
  /// Selectors outside of aggregates take the group's first row.
  struct Group {
    std::string partition;
    tables::Row statics;
    std::optional<tables::Row> first;
    std::string prefix;  ///< of the clustering keys of its rows
    std::vector<Accumulator> accumulators;
  };

  CqlStatus Project(const RowView* row, const Values* aggregates);
  CqlStatus AddIfNearer(const RowView& row);
  CqlStatus CloseGroup();
  std::vector<Accumulator> NewAccumulators() const;

  const SelectPlan& plan_;
  Context context_;
  std::optional<Group> group_;
  std::vector<Values> rows_;
  std::vector<std::pair<std::string, std::size_t>> order_;  // a sort key and a row
  std::size_t bytes_ = 0;
  // By score: a projected row, and its share of bytes_.
  std::multimap<double, std::pair<Values, std::size_t>, std::greater<>> nearest_;
  std::size_t nearest_max_ = 0;
  std::size_t nearest_reserved_ = 0;
};

}  // namespace coterie::cql
