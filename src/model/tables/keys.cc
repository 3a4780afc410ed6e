#include "model/tables/keys.h"

#include <bit>

#include "base/assert.h"
#include "base/coding.h"

namespace coterie::tables {
namespace {

constexpr std::uint64_t kSignBit = std::uint64_t{1} << 63;
// These follow a clustering key, and end the record's key too, so that it can be split from its end
// without knowing the types of the columns.
constexpr char kRowMark = 0;
constexpr char kElementMark = 1;
constexpr std::size_t kElementOverhead = 10;  // two marks, the column and the length of the path

void PutBigEndian32(std::string& out, std::uint32_t number) {
  PutFixed32(out, std::byteswap(number));
}

bool SplitRowKey(std::string_view rest, RecordKey& key) {
  if (rest.ends_with(kRowMark)) {
    key.clustering = rest.substr(0, rest.size() - 1);
    return true;
  }
  if (!rest.ends_with(kElementMark) || rest.size() < kElementOverhead) return false;
  const std::size_t path_bytes = LoadFixed32(rest.data() + rest.size() - 5);
  if (path_bytes > rest.size() - kElementOverhead) return false;
  key.clustering = rest.substr(0, rest.size() - kElementOverhead - path_bytes);
  rest.remove_prefix(key.clustering.size());
  key.column = std::byteswap(LoadFixed32(rest.data() + 1));
  key.path = rest.substr(5, path_bytes);
  return rest.starts_with(kElementMark);
}

}  // namespace

void PutOrdered(std::string& out, std::int64_t number) {
  PutBigEndian64(out, static_cast<std::uint64_t>(number) ^ kSignBit);
}

std::int64_t LoadOrdered(std::string_view bytes) {
  return static_cast<std::int64_t>(std::byteswap(LoadFixed64(&bytes.front())) ^ kSignBit);
}

void PutEscaped(std::string& out, std::string_view bytes) {
  for (std::size_t zero = bytes.find('\0'); zero != std::string_view::npos;
       zero = bytes.find('\0')) {
    out.append(bytes.substr(0, zero + 1)).push_back('\xff');
    bytes.remove_prefix(zero + 1);
  }
  out.append(bytes).append("\0\1", 2);
}

std::optional<std::string> GetEscaped(std::string_view& in) {
  std::string bytes;
  for (;;) {
    const std::size_t zero = in.find('\0');
    if (zero == std::string_view::npos || zero + 1 == in.size()) return std::nullopt;
    const bool ends = in[zero + 1] == '\1';
    bytes.append(in.substr(0, ends ? zero : zero + 1));
    in.remove_prefix(zero + 2);
    if (ends) return bytes;
  }
}

std::string TokenBound(std::int64_t token) {
  std::string bound;
  PutOrdered(bound, token);
  return bound;
}

std::string PartitionId(std::int64_t token, std::string_view key) {
  std::string partition = TokenBound(token);
  PutLengthPrefixed(partition, key);
  return partition;
}

std::string_view PartitionKeyOf(std::string_view partition) {
  partition.remove_prefix(std::min(kTokenBytes, partition.size()));
  return GetLengthPrefixed(partition).value_or("");
}

std::string TablePrefix(TableId table) {
  std::string prefix;
  PutBigEndian64(prefix, table);
  return prefix;
}

std::string KindPrefix(TableId table, std::string_view partition, RecordKind kind) {
  std::string prefix;
  prefix.reserve(kTableBytes + partition.size() + 32);
  PutBigEndian64(prefix, table);
  prefix.append(partition).push_back(static_cast<char>(kind));
  return prefix;
}

std::string RowKey(std::string_view row) { return std::string(row) + kRowMark; }

std::string ElementPrefix(std::string_view row, ColumnId column) {
  std::string prefix = std::string(row) + kElementMark;
  PutBigEndian32(prefix, column);
  return prefix;
}

std::string ElementKey(std::string_view row, ColumnId column, std::string_view path) {
  std::string key;
  key.reserve(row.size() + path.size() + kElementOverhead);
  key.append(row).push_back(kElementMark);
  PutBigEndian32(key, column);
  key.append(path);
  PutFixed32(key, static_cast<std::uint32_t>(path.size()));
  key.push_back(kElementMark);
  return key;
}

std::string RangeDeletionKey(TableId table, std::string_view partition, const Slice& slice) {
  std::string key = KindPrefix(table, partition, RecordKind::kRangeDeletion);
  PutEscaped(key, slice.end);
  return key.append(slice.begin);
}

std::optional<RecordKey> ParseRecordKey(std::string_view key) {
  if (key.size() <= kTableBytes + kTokenBytes) return std::nullopt;
  RecordKey parts{.table = *GetBigEndian64(key)};
  std::string_view rest = key.substr(kTokenBytes);
  if (!GetLengthPrefixed(rest) || rest.empty()) return std::nullopt;
  parts.partition = key.substr(0, key.size() - rest.size());
  parts.kind = static_cast<RecordKind>(rest.front());
  rest.remove_prefix(1);
  bool valid = false;
  switch (parts.kind) {
    case RecordKind::kPartitionDeletion:
      valid = rest.empty();
      break;
    case RecordKind::kRangeDeletion:
      parts.clustering = rest;
      valid = GetEscaped(rest).has_value();
      break;
    case RecordKind::kStaticRow:
    case RecordKind::kRow:
      valid = SplitRowKey(rest, parts);
      break;
  }
  return valid ? std::optional(parts) : std::nullopt;
}

Slice DeletedSlice(const RecordKey& key) {
  COT_ASSERT(key.kind == RecordKind::kRangeDeletion);
  std::string_view rest = key.clustering;
  std::string end = *GetEscaped(rest);
  return {std::string(rest), std::move(end)};
}

}  // namespace coterie::tables
