#include "sql/catalog/row_types.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/catalog.h"
#include "sql/catalog/set_functions.h"

namespace coterie::sql {

namespace {

/// No function or type has such an OID, and the other modifiers of `record` are OIDs.
constexpr std::int32_t kFirstRecordModifier = 0x6800'0000;
/// Of all anonymous record types of a session: about 32 MiB.
constexpr std::size_t kRecordFieldsMax = 250'000;

}  // namespace

RowShapePtr ShapeOfColumns(const catalog::Relation& relation) {
  std::vector<Field> fields;
  fields.reserve(static_cast<std::size_t>(relation.columns_size()));
  for (const catalog::Column& column : relation.columns()) {
    if (column.dropped()) continue;
    fields.push_back({.name = column.name(),
                      .type = column.type(),
                      .modifier = column.modifier(),
                      .collation = column.collation()});
  }
  return std::make_shared<const RowShape>(std::move(fields), relation.row_type());
}

Datum RecordOfRow(const Table& table, std::span<const Datum> row) {
  Row values;
  values.reserve(table.shape->fields().size());
  for (int i = 0; i < table.stored.columns_size(); ++i) {
    if (!table.stored.columns(i).dropped()) values.push_back(row[static_cast<std::size_t>(i)]);
  }
  return table.shape->Record(std::move(values));
}

SqlResult<Row> RowOfRecord(const Table& table, const Array& record) {
  const std::vector<Field>& fields = table.shape->fields();
  SqlError error{.state = "42804"};
  if (record.fields.size() != fields.size()) {
    error.detail =
        fmt::format("Number of returned columns ({}) does not match expected column count ({}).",
                    record.fields.size(), fields.size());
  }
  for (std::size_t i = 0; i < fields.size() && error.detail.empty(); ++i) {
    const Oid given = record.fields[i], wanted = fields[i].type;
    const bool relabeled =
        (IsDomain(given) || IsDomain(wanted)) && GenericTypeOf(given) == GenericTypeOf(wanted);
    if (given == wanted || relabeled) continue;
    error.detail = fmt::format("Returned type {} does not match expected type {} in column {}.",
                               FormatType(given, -1), FormatType(wanted, -1), i + 1);
  }
  if (!error.detail.empty()) {
    error.message = "returned row structure does not match the structure of the triggering table";
    return std::unexpected(std::move(error));
  }
  Row row(table.types.size());
  std::size_t next = 0;
  for (int i = 0; i < table.stored.columns_size(); ++i) {
    if (!table.stored.columns(i).dropped())
      row[static_cast<std::size_t>(i)] = record.elements[next++];
  }
  return row;
}

std::int32_t RecordTypes::ModifierOf(std::vector<Field> fields) {
  if (const auto known = modifiers_.find(fields); known != modifiers_.end()) return known->second;
  if (field_count_ + fields.size() >= kRecordFieldsMax) return -1;
  field_count_ += fields.size() + 1;
  const std::int32_t modifier = kFirstRecordModifier + static_cast<std::int32_t>(shapes_.size());
  shapes_.push_back(std::make_shared<const RowShape>(std::move(fields)));
  modifiers_.emplace(shapes_.back(), modifier);
  return modifier;
}

RowShapePtr RecordTypes::ShapeOf(std::int32_t modifier) const {
  if (modifier >= kFirstRecordModifier && modifier < kFirstRecordModifier + (1 << 27)) {
    const auto at = static_cast<std::size_t>(modifier - kFirstRecordModifier);
    return at < shapes_.size() ? shapes_[at] : nullptr;
  }
  std::vector<Field> fields;
  for (const RecordField& field : RecordFieldsOf(type_oid::kRecord, modifier))
    fields.push_back({.name = std::string(field.name), .type = field.type});
  return fields.empty() ? nullptr : std::make_shared<const RowShape>(std::move(fields));
}

TypeRef DescribedType(Oid type, std::int32_t modifier, const ObjectNames* names) {
  if (type == type_oid::kRecord || type == type_oid::kRecordArray) return {.type = type};
  return BaseType(type, modifier, names);
}

}  // namespace coterie::sql
