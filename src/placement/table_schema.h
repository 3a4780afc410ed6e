#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace coterie::placement {

/// The schema of a wide-column keyspace, as the cluster map stores it.
struct TableSchema {
  /// Every change of the cluster map writes all schemas.
  static constexpr std::size_t kDefinitionBytesMax = 1u << 20;

  /// What replicas need to know of a table or an index.
  struct Table {
    std::uint64_t revision = 0;  ///< of the schema that last changed it
    std::uint32_t grace_s = 0;   ///< how long its tombstones stay
    std::vector<std::uint32_t> dropped_columns;
    friend bool operator==(const Table&, const Table&) = default;
  };

  std::uint64_t revision = 0;    ///< grows by one with each change
  std::uint64_t next_table = 1;  ///< a smaller ID that `tables` lacks is of a dropped table
  std::map<std::uint64_t, Table> tables;
  std::string definition;  ///< the columns, types and options, which only src/cql reads
  friend bool operator==(const TableSchema&, const TableSchema&) = default;
};

/// A TableSchema that copies of the cluster map share. It is empty by default.
class SharedTableSchema {
 public:
  SharedTableSchema() = default;
  explicit SharedTableSchema(TableSchema schema)
      : schema_(std::make_shared<const TableSchema>(std::move(schema))) {}

  const TableSchema& operator*() const {
    static const TableSchema empty;
    return schema_ != nullptr ? *schema_ : empty;
  }
  const TableSchema* operator->() const { return &**this; }
  friend bool operator==(const SharedTableSchema& a, const SharedTableSchema& b) {
    return a.schema_ == b.schema_ || *a == *b;
  }

 private:
  std::shared_ptr<const TableSchema> schema_;
};

}  // namespace coterie::placement
