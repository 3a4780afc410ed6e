#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cql/schema/schema.h"
#include "cql/types/value.h"

// Between the values of columns and the cells that store them.
namespace coterie::cql {

/// One row of a table, or its partition's static columns alone. It refers to what it is given.
class RowView {
 public:
  /// `row` null: there is no row.
  RowView(const Table& table, std::string_view partition, const tables::Row& statics,
          const tables::Row* row)
      : table_(table), partition_(partition), statics_(statics), row_(row) {}

  std::string_view partition() const { return partition_; }
  const tables::Row& statics() const { return statics_; }
  const tables::Row* row() const { return row_; }

  Value Get(const Column& column) const;
  /// Those of a column that is not part of the key, in the order of their paths.
  std::span<const tables::Cell> CellsOf(const Column& column) const;

 private:
  const Table& table_;
  std::string_view partition_;
  const tables::Row& statics_;
  const tables::Row* row_;
  mutable std::vector<std::string> key_;  // decoded when it is first needed
};

/// Whether anything of `row` is left without the table's dropped columns.
bool IsLive(const Table& table, const tables::Row& row);

/// The clustering values that `key` decodes to, each with its length. Equal decimals have one key,
/// so a row whose values were written otherwise has those, in this format, in an annotation.
std::string NormalizedClustering(const Table& table, std::string_view key);
bool HasDecimalClustering(const Table& table);

/// One element of a set or map, or one field, as it is stored.
struct Element {
  std::string path;
  std::string value;
};
/// `value` is empty for a set.
Element ElementOf(const Type& collection, std::string_view key, std::string_view value);
std::string FieldPath(std::size_t field);
/// The value of a list's or map's element, without the key that ElementOf may have added.
std::string_view ElementValue(const Type& collection, std::string_view stored);

/// Errors: kInvalid, if the key is empty or too long.
CqlResult<std::string> PartitionOf(const std::vector<std::string>& key_values);

}  // namespace coterie::cql
