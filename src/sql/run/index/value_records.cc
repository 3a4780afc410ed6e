#include "sql/run/index/value_records.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "sql/catalog/index_key.h"
#include "sql/catalog/inverted_layout.h"
#include "sql/catalog/layout.h"
#include "sql/state/work.h"
#include "sql/types/keys.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Small enough that the first chunks of a batch of rows fit into a statement's working memory.
constexpr std::size_t kValueChunkBytes = 8U << 10;
constexpr std::size_t kValueChunksAtOnce = 128;

std::vector<Oid> RecordedTypesOf(const TableRules::Entry& rule) {
  std::vector<Oid> types;
  types.reserve(rule.parts.size());
  for (const ExprPtr& part : rule.parts) types.push_back(part->type);
  return types;
}

/// Appends the chunk's bytes to `encoded`, and returns how many chunks its record has.
SqlResult<std::size_t> AppendValueChunk(const std::optional<std::string>& chunk,
                                        std::string* encoded) {
  if (!chunk) return Refuse("XX001", "a part of an index's value record is missing");
  COT_ASSIGN(IndexEntry entry, DecodeEntry(*chunk));
  const auto count = GetVarint(entry.values);
  if (!count) return Refuse("XX001", "a value record of an index cannot be read");
  *encoded += entry.values;
  return *count;
}

}  // namespace

std::string ValueRecordKey(const catalog::Index& index, std::string_view row_key,
                           std::size_t chunk) {
  constexpr int kNumberBytes = 3;
  std::string key = ValueRecordsPrefix(index);
  key += row_key;
  PutKeyUnsigned(chunk, kNumberBytes, key);
  return key;
}

std::vector<IndexPair> EncodeValueRecord(const TableRules::Entry& rule, std::string_view row_key,
                                         Row values) {
  // The row itself has the values of plain parts.
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (IsPlainIndexPart(rule.index->parts(static_cast<int>(i)))) values[i] = Datum();
  }
  const std::string encoded = EncodeValues(RecordedTypesOf(rule), values);
  std::vector<IndexPair> chunks((encoded.size() + kValueChunkBytes - 1) / kValueChunkBytes);
  for (std::size_t i = 0; i < chunks.size(); ++i) {
    chunks[i].key = ValueRecordKey(*rule.index, row_key, i);
    AppendEntryHead("", chunks[i].value);
    PutVarint(chunks[i].value, chunks.size());
    chunks[i].value.append(encoded, i * kValueChunkBytes, kValueChunkBytes);
  }
  return chunks;
}

void ValueRecordReader::Expect(std::vector<std::string> row_keys) {
  expected_ = std::move(row_keys);
  fetched_.clear();
}

Task<SqlResult<std::optional<std::string>>> ValueRecordReader::FirstChunk(
    const catalog::Index* index, std::string row_key) {
  // A trigger or a function may have changed a row since its record was fetched.
  if (!expected_.empty() && !x_.snapshot.has_other_writers()) {
    const auto [known, is_first] = fetched_.try_emplace(index);
    if (is_first) {
      std::vector<std::string> keys;
      keys.reserve(expected_.size());
      for (const std::string& one : expected_) keys.push_back(ValueRecordKey(*index, one));
      COT_CO_ASSIGN(auto chunks, co_await x_.work.GetMany(std::move(keys), snapshot_));
      for (std::size_t i = 0; i < chunks.size(); ++i)
        known->second.emplace(expected_[i], std::move(chunks[i]));
    }
    if (auto found = known->second.extract(row_key)) co_return std::move(found.mapped());
  }
  co_return co_await x_.work.Get(ValueRecordKey(*index, row_key), snapshot_);
}

Task<SqlResult<ValueRecord>> ValueRecordReader::Read(const TableRules::Entry* rule, const Row* row,
                                                     std::string row_key) {
  const catalog::Index& index = *rule->index;
  COT_CO_ASSIGN(const std::optional<std::string> first, co_await FirstChunk(&index, row_key));
  ValueRecord out;
  if (!first) co_return out;
  std::string encoded;
  COT_CO_ASSIGN(out.chunks, AppendValueChunk(first, &encoded));
  if (out.chunks > 1) COT_CO_TRY(co_await x_.Reserve(2 * out.chunks * kValueChunkBytes));
  for (std::size_t next = 1; next < out.chunks;) {
    std::vector<std::string> keys;
    for (const std::size_t end = std::min(out.chunks, next + kValueChunksAtOnce); next < end;
         ++next)
      keys.push_back(ValueRecordKey(index, row_key, next));
    COT_CO_ASSIGN(const auto chunks, co_await x_.work.GetMany(std::move(keys), snapshot_));
    for (const std::optional<std::string>& chunk : chunks)
      COT_CO_TRY(AppendValueChunk(chunk, &encoded));
  }
  Row& values = out.values.emplace(rule->parts.size());
  COT_CO_TRY(DecodeValues(RecordedTypesOf(*rule), encoded, values));
  for (std::size_t i = 0; i < values.size(); ++i) {
    const catalog::IndexPart& part = index.parts(static_cast<int>(i));
    if (IsPlainIndexPart(part)) values[i] = (*row)[part.column() - 1];
  }
  co_return out;
}

}  // namespace coterie::sql
