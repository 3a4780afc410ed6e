#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "sql/stats/summary.h"

namespace coterie::sql {

/// A uniform sample of rows, bounded in number and in bytes. Each row draws a priority from 0 to 1,
/// and those with the lowest stay. So rows above rate() need not even be fetched.
class RowSample {
 public:
  RowSample(std::size_t rows_max, std::uint64_t seed) : rows_max_(rows_max), random_(seed) {}

  /// The probability with which the next row would stay. It only falls.
  double rate() const { return rate_; }
  /// Draws the priority of a row that was fetched with probability `fetched`; nullopt: it is not
  /// wanted. Requires: `fetched` is at least rate().
  std::optional<double> Draw(double fetched);

  /// Appends a cell to a row that is being put together.
  static void AppendCell(Oid type, const Datum& value, std::string* cells);
  static void AppendUnknownCell(std::string* cells);
  /// Rows come in the order of their keys, and all have the same columns.
  void Add(double priority, std::string cells);

  std::size_t size() const { return rows_.size(); }
  std::size_t bytes() const { return bytes_; }
  /// Takes the first of the columns that are left. No row may be added afterwards.
  ColumnSample TakeColumn(Oid type);

 private:
  struct Kept {
    double priority;
    std::uint64_t number;
    std::string cells;
    std::size_t taken = 0;  // bytes of them
  };

  const std::size_t rows_max_;
  Random random_;
  double rate_ = 1;
  std::vector<Kept> rows_;  // a heap by priority, until a column is taken
  bool in_key_order_ = false;
  std::uint64_t added_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::sql
