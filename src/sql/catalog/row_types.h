#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "coterie/sql.pb.h"
#include "sql/types/type.h"

namespace coterie::sql {

struct Table;

/// The columns of a table, view or composite type that are not dropped. Table::shape keeps it.
RowShapePtr ShapeOfColumns(const catalog::Relation& relation);

/// A table's row, which has a value for each dropped column too, as a value of its row type.
/// Requires: `row` has at least the table's columns.
Datum RecordOfRow(const Table& table, std::span<const Datum> row);
/// The reverse. Error: 42804, the record's fields do not have the types of the table's columns.
SqlResult<Row> RowOfRecord(const Table& table, const Array& record);

/// A session's anonymous record types. As in PostgreSQL, the modifier of `record` identifies its
/// fields, so they stay known when the value passes through a subquery or a variable.
class RecordTypes {
 public:
  /// The same for the same fields. -1: the session has too many kinds of records.
  std::int32_t ModifierOf(std::vector<Field> fields);
  /// Null: its fields are not known. It also knows the modifiers of set_functions.h.
  RowShapePtr ShapeOf(std::int32_t modifier) const;

 private:
  struct ByFields {
    using is_transparent = void;  // NOLINT(readability-identifier-naming)
    static const std::vector<Field>* Of(const RowShapePtr& shape) { return &shape->fields(); }
    static const std::vector<Field>* Of(const std::vector<Field>& fields) { return &fields; }
    bool operator()(const auto& a, const auto& b) const { return *Of(a) < *Of(b); }
  };

  std::vector<RowShapePtr> shapes_;
  std::map<RowShapePtr, std::int32_t, ByFields> modifiers_;
  std::size_t field_count_ = 0;
};

/// A column's type as RowDescription gives it: a domain is described as its base type.
TypeRef DescribedType(Oid type, std::int32_t modifier, const ObjectNames* names);

}  // namespace coterie::sql
