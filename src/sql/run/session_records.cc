#include <memory>
#include <string>
#include <utility>
#include "sql/run/session_functions.h"
#include "sql/types/arrays.h"

namespace coterie::sql {

namespace {

/// A record without values.
Array SessionRecordPattern(std::span<const SessionFunction::Output> outputs) {
  Array pattern;
  auto names = std::make_shared<std::vector<std::string>>();
  for (const SessionFunction::Output& output : outputs) {
    pattern.fields.push_back(output.type);
    names->emplace_back(output.name);
  }
  pattern.names = std::move(names);
  return pattern;
}

}  // namespace

Datum SessionRecord(std::span<const SessionFunction::Output> outputs, Row values) {
  Array record = SessionRecordPattern(outputs);
  record.elements = std::move(values);
  return Datum(std::move(record));
}

Datum SessionRecords(std::span<const SessionFunction::Output> outputs, std::vector<Row> rows) {
  const Array pattern = SessionRecordPattern(outputs);
  std::vector<Datum> records;
  records.reserve(rows.size());
  for (Row& row : rows) {
    Array record = pattern;
    record.elements = std::move(row);
    records.emplace_back(std::move(record));
  }
  return ArrayOf(type_oid::kRecord, std::move(records));
}

}  // namespace coterie::sql
