#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "sql/plan/write.h"

namespace coterie::sql {

/// Appends the row's key, without the table's prefix. Requires: the table has a primary key.
void AppendPrimaryKey(const Table& table, const Row& row, std::string& out);

/// Encodes the entries of one B-tree index, in buffers that it reuses.
class EntryEncoder {
 public:
  /// Both outlive it.
  EntryEncoder(const Table& table, const TableRules::Entry& rule);

  /// `values`: of the index's parts; the included columns are appended to them. `row_key`: behind
  /// the table's prefix.
  void Encode(const Row& row, std::string_view row_key, Row& values);
  /// Only `key` and `comparable_bytes`.
  void EncodeKey(std::string_view row_key, const Row& values);

  std::string key;
  std::string value;
  /// The bytes of `key` that no other row may have if the index is unique; 0: a value is NULL.
  std::size_t comparable_bytes = 0;

 private:
  const TableRules::Entry& rule_;
  std::vector<Oid> types_;  // of the parts and the included columns
  std::size_t prefix_bytes_;
};

}  // namespace coterie::sql
