#include "sql/run/write/entry_encoding.h"

#include <algorithm>

#include "sql/catalog/index_key.h"
#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/types/type.h"

namespace coterie::sql {

void AppendPrimaryKey(const Table& table, const Row& row, std::string& out) {
  for (const catalog::IndexPart& part : table.primary()->parts()) {
    AppendKey(table.types[part.column() - 1], row[part.column() - 1], false, out);
  }
}

EntryEncoder::EntryEncoder(const Table& table, const TableRules::Entry& rule)
    : key(StorageKey(rule.index->storage())), rule_(rule), prefix_bytes_(key.size()) {
  types_.reserve(rule.parts.size() + static_cast<std::size_t>(rule.index->include_size()));
  for (const ExprPtr& part : rule.parts) types_.push_back(part->type);
  for (const std::uint32_t column : rule.index->include()) {
    types_.push_back(table.types[column - 1]);
  }
}

void EntryEncoder::EncodeKey(std::string_view row_key, const Row& values) {
  const catalog::Index& index = *rule_.index;
  key.resize(prefix_bytes_);
  for (std::size_t i = 0; i < values.size(); ++i) {
    const catalog::IndexPart& part = index.parts(static_cast<int>(i));
    AppendIndexKey(types_[i], values[i], part.descending(), part.nulls_reversed(), key);
  }
  const bool comparable = index.nulls_not_distinct() ||
                          std::ranges::none_of(values, &Datum::is_null) ||
                          COT_SQL_MUTANT(kNullsAreEqual);
  comparable_bytes = comparable ? key.size() : 0;
  if (!index.unique() || !comparable) key += row_key;
}

void EntryEncoder::Encode(const Row& row, std::string_view row_key, Row& values) {
  EncodeKey(row_key, values);
  for (const std::uint32_t column : rule_.index->include()) values.push_back(row[column - 1]);
  value.clear();
  AppendEntryHead(row_key, value);
  AppendValues(types_, values, value);
}

}  // namespace coterie::sql
