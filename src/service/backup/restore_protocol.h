#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/varint_reader.h"
#include "placement/table_schema.h"

// The encodings that `coterie backup restore` shares with the nodes. Pure.
namespace coterie::node::backup {

/// Narrows the export of a range or wide-column keyspace.
struct ExportFilter {
  /// Only rows whose keys begin with one of these; empty: all. For a wide-column keyspace, each is
  /// a tables::TablePrefix or kSchemaKey.
  std::vector<std::string> key_prefixes{};
  bool with_expired = false;  ///< also the cells of tables that have expired and are still stored
};
inline constexpr std::string_view kSchemaKey = "schema";

/// "" for the default filter.
inline std::string EncodeFilter(const ExportFilter& filter) {
  std::string bytes;
  if (filter.key_prefixes.empty() && !filter.with_expired) return bytes;
  PutList(bytes, filter.key_prefixes,
          [&](const std::string& one) { PutLengthPrefixed(bytes, one); });
  PutVarint(bytes, filter.with_expired ? 1 : 0);
  return bytes;
}

inline std::optional<ExportFilter> DecodeFilter(std::string_view bytes) {
  ExportFilter filter;
  if (bytes.empty()) return filter;
  VarintReader in(bytes);
  filter.key_prefixes = in.List([&] { return in.Bytes(); });
  filter.with_expired = in.Flag();
  if (!in.Finished()) return std::nullopt;
  return filter;
}

/// An atomic write that takes place only if some keys have the expected values. A wide-column
/// keyspace has one such key, kSchemaKey, whose value is its schema record.
struct ConditionalWrite {
  struct Row {
    std::string key;
    std::optional<std::string> value;  ///< nullopt: the key is absent
  };
  std::vector<Row> expected{};
  std::vector<Row> writes{};
};

inline std::string EncodeConditionalWrite(const ConditionalWrite& write) {
  std::string bytes;
  const auto put = [&bytes](const ConditionalWrite::Row& row) {
    PutLengthPrefixed(bytes, row.key);
    PutVarint(bytes, row.value ? 1 : 0);
    if (row.value) PutLengthPrefixed(bytes, *row.value);
  };
  PutList(bytes, write.expected, put);
  PutList(bytes, write.writes, put);
  return bytes;
}

inline std::optional<ConditionalWrite> DecodeConditionalWrite(std::string_view bytes) {
  VarintReader in(bytes);
  const auto get = [&in] {
    ConditionalWrite::Row row{in.Bytes(), std::nullopt};
    if (in.Flag()) row.value = in.Bytes();
    return row;
  };
  ConditionalWrite write;
  write.expected = in.List(get);
  write.writes = in.List(get);
  if (!in.Finished()) return std::nullopt;
  return write;
}

/// A storage::BackupKind::kTableSchema. Revisions are left out, so that a restored keyspace has the
/// same record.
inline std::string EncodeSchemaRecord(const placement::TableSchema& schema) {
  std::string bytes;
  PutVarint(bytes, schema.next_table);
  PutLengthPrefixed(bytes, schema.definition);
  PutList(bytes, schema.tables, [&](const auto& table) {
    PutVarint(bytes, table.first);
    PutVarint(bytes, table.second.grace_s);
    PutList(bytes, table.second.dropped_columns, [&](auto column) { PutVarint(bytes, column); });
  });
  return bytes;
}

/// All its revisions are 1.
inline std::optional<placement::TableSchema> DecodeSchemaRecord(std::string_view record) {
  VarintReader in(record);
  placement::TableSchema schema{.revision = 1, .next_table = in.Varint(), .definition = in.Bytes()};
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    const std::uint64_t id = in.Varint();
    schema.tables[id] = {1, in.Varint32(), in.List([&] { return in.Varint32(); })};
  }
  if (!in.Finished()) return std::nullopt;
  return schema;
}

}  // namespace coterie::node::backup
