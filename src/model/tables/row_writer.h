#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "model/tables/requests.h"

namespace coterie::tables {

/// The times of one write.
struct WriteTime {
  Timestamp timestamp = 0;
  std::uint64_t now_s = 0;      ///< from which the grace period of a deletion counts
  std::uint64_t expires_s = 0;  ///< 0: never
};

void DeletePartition(WriteRequest& request, TableId table, std::string_view partition,
                     const WriteTime& time);
void DeleteSlice(WriteRequest& request, TableId table, std::string_view partition,
                 const Slice& slice, const WriteTime& time);

/// Adds the changes of one row to a request. They are complete once it is destroyed.
class RowWriter {
 public:
  /// `clustering` nullopt: the partition's static row. `request` outlives this.
  RowWriter(WriteRequest& request, TableId table, std::string_view partition,
            std::optional<std::string_view> clustering);
  RowWriter(const RowWriter&) = delete;
  ~RowWriter();

  void SetMarker(const WriteTime& time);
  void DeleteRow(const WriteTime& time);
  void Set(ColumnId column, std::string_view value, const WriteTime& time);
  /// Deletes a value, or all elements of a collection or counter.
  void Delete(ColumnId column, const WriteTime& time);
  /// No `path` of a column may be a prefix of another.
  void SetElement(ColumnId column, std::string_view path, std::string_view value,
                  const WriteTime& time);
  void DeleteElement(ColumnId column, std::string_view path, const WriteTime& time);
  /// A counter is read as elements of eight big-endian bytes, whose sum is its value.
  void AddToCounter(ColumnId column, std::int64_t amount);
  /// Writes a row that was read, with its timestamps and expiry.
  void Copy(const Row& row);

 private:
  WriteRequest& request_;
  std::string row_;
  std::vector<std::pair<std::uint32_t, std::string>> fields_;
};

}  // namespace coterie::tables
