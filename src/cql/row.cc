#include "cql/row.h"

#include <algorithm>

#include "base/contains.h"
#include "cql/types/key.h"

namespace coterie::cql {
namespace {

constexpr std::size_t kKeyBytesMax = 65535;

/// A path cannot tell 1.0 from 1.00, so such keys are stored in the value as well.
bool StoresKey(const Type& collection) {
  return collection.id != TypeId::kList && collection.parts.front().Contains(TypeId::kDecimal);
}

std::string Assemble(const Type& type, std::span<const tables::Cell> cells) {
  Values parts(type.id == TypeId::kUser ? type.parts.size() : 0);
  for (const tables::Cell& cell : cells) {
    std::string_view path = cell.path ? *cell.path : std::string_view();
    std::string_view value = cell.value;
    if (type.id == TypeId::kUser) {
      const auto field = static_cast<std::size_t>(DecodeInteger(path));
      if (field < parts.size()) parts[field] = value;
      continue;
    }
    if (StoresKey(type)) {
      parts.emplace_back(GetLengthPrefixed(value).value_or(""));
    } else if (type.id != TypeId::kList) {
      parts.emplace_back(TakeKey(path, type.parts.front()));
    }
    if (type.id != TypeId::kSet) parts.emplace_back(value);
  }
  return Join(type, parts);
}

}  // namespace

std::span<const tables::Cell> RowView::CellsOf(const Column& column) const {
  const tables::Row* const holder = column.is_static() ? &statics_ : row_;
  if (holder == nullptr) return {};
  return std::ranges::equal_range(holder->cells, column.id, {}, &tables::Cell::column);
}

Value RowView::Get(const Column& column) const {
  if (column.is_key()) {
    if (key_.empty()) {
      key_ = SplitPartitionKey(tables::PartitionKeyOf(partition_), table_.partition_columns);
    }
    if (column.position >= key_.size() && row_ != nullptr) {
      const bool exact =
          !row_->cells.empty() && row_->cells.back().column >= tables::kFirstAnnotation;
      std::string_view rest = exact ? row_->cells.back().value : row_->clustering;
      for (const Column& next : table_.clustering()) {
        key_.push_back(exact ? std::string(GetLengthPrefixed(rest).value_or(""))
                             : TakeKey(rest, next.type, next.descending));
      }
    }
    return column.position < key_.size() ? Value(key_[column.position]) : std::nullopt;
  }
  const std::span<const tables::Cell> cells = CellsOf(column);
  if (cells.empty()) return std::nullopt;
  if (column.type.is_multi_cell()) return Assemble(column.type, cells);
  if (column.type.id != TypeId::kCounter) return cells.front().value;
  std::uint64_t sum = 0;
  for (const tables::Cell& cell : cells)
    sum += static_cast<std::uint64_t>(DecodeInteger(cell.value));
  return EncodeInteger(static_cast<std::int64_t>(sum), 8);
}

bool IsLive(const Table& table, const tables::Row& row) {
  return row.marker || std::ranges::any_of(row.cells, [&](const tables::Cell& cell) {
           return cell.column < tables::kFirstAnnotation &&
                  !RangeContains(table.dropped_columns, cell.column);
         });
}

std::string NormalizedClustering(const Table& table, std::string_view key) {
  std::string values;
  for (const Column& column : table.clustering())
    PutLengthPrefixed(values, TakeKey(key, column.type, column.descending));
  return values;
}

bool HasDecimalClustering(const Table& table) {
  return std::ranges::any_of(table.clustering(), [](const Column& column) {
    return column.type.Contains(TypeId::kDecimal);
  });
}

Element ElementOf(const Type& collection, std::string_view key, std::string_view value) {
  Element element{.path = KeyOf(collection.parts.front(), key)};
  if (StoresKey(collection)) PutLengthPrefixed(element.value, key);
  element.value += value;
  return element;
}

std::string FieldPath(std::size_t field) {
  return EncodeInteger(static_cast<std::int64_t>(field), 2);
}

std::string_view ElementValue(const Type& collection, std::string_view stored) {
  if (StoresKey(collection)) GetLengthPrefixed(stored);
  return stored;
}

CqlResult<std::string> PartitionOf(const std::vector<std::string>& key_values) {
  const std::string key = JoinPartitionKey(key_values);
  if (key.empty()) return Invalid("Key may not be empty");
  if (key.size() > kKeyBytesMax) {
    return Invalid("Key length of {} is longer than maximum of {}", key.size(), kKeyBytesMax);
  }
  return tables::PartitionId(TokenOf(key), key);
}

}  // namespace coterie::cql
