#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "coterie/pushdown.pb.h"
#include "sql/types/scan/row_scan.h"
#include "sql/types/scan/scan_value.h"

namespace coterie::sql {

/// The numbers of some rows of a batch, ascending.
using Selection = std::span<const std::uint16_t>;
using SelectionBuffer = std::array<std::uint16_t, kScanBatchRowsMax>;

/// Puts the rows for which `keeps` holds in `out`, which `rows` may point into. It does not branch,
/// since the processor cannot predict a filter.
template <class Keeps>
Selection SelectRows(Selection rows, SelectionBuffer& out, Keeps keeps) {
  std::uint16_t* next = out.data();
  for (const std::uint16_t row : rows) {
    *next = row;
    next += static_cast<std::size_t>(keeps(row));
  }
  return {out.data(), next};
}

/// Finds and decodes the columns of a batch of stored rows, in place. It goes through a row only as
/// far as the columns that are asked for.
class RowBatch {
 public:
  /// Call it first. False: they are not valid. `program` outlives this.
  bool SetColumns(const pushdown::Program& program);
  std::size_t columns() const { return columns_.size(); }
  Form FormAt(std::size_t column) const { return columns_[column].form; }

  /// Returns those that are rows of the table, and not large ones. They outlive their values.
  Selection Begin(std::span<const std::string_view> rows);
  /// Looks for the first `count` columns of each row.
  void Reach(Selection rows, std::size_t count);
  /// False after Reach: the row is damaged.
  bool HasReached(std::size_t row, std::size_t count) const { return rows_[row].reached >= count; }
  /// As AppendValue wrote it. Requires: Reach has found it.
  std::string_view StoredOf(std::size_t row, std::size_t column) const {
    const char* const* const at = borders_.data() + row * stride_ + column;
    if (at[0] != at[1]) [[likely]]
      return {at[0], at[1]};
    return column < rows_[row].count ? kStoredNull : columns_[column].missing;
  }
  /// Sets `out[row]` for each row.
  void Decode(std::size_t column, Selection rows, ScanValue* out);

 private:
  struct StoredColumn {
    Oid type;
    Form form;
    std::string_view missing;
  };
  struct OpenRow {
    const char* nulls;
    const char* end;
    std::uint16_t count;    // of the columns that it stores
    std::uint16_t plain;    // so many are not NULL, and begin with their size if they are short
    std::uint16_t reached;  // columns
  };
  void ReachTogether(const std::uint16_t* rows, std::size_t count);
  void ReachAny(OpenRow& row, const char** borders, std::size_t count) const;
  template <class Short>
  void DecodeWith(std::size_t column, Selection rows, ScanValue* out, Short decode_short) const;

  std::size_t table_columns_ = 0;
  std::vector<StoredColumn> columns_;
  std::size_t plain_columns_ = 0;  // the first ones, whose short values begin with their size
  std::vector<OpenRow> rows_;
  // For each row, where each column begins and where the last ends. One without a value is empty.
  std::vector<const char*> borders_;
  std::size_t stride_ = 1;
  SelectionBuffer opened_;
};

}  // namespace coterie::sql
