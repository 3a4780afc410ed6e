#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

// The keys of a table's records within a shard. README.md has the layout.
namespace coterie::tables {

using TableId = std::uint64_t;
using ColumnId = std::uint32_t;

/// Holds the logged batches that are in progress. Tables of a schema have greater IDs.
inline constexpr TableId kBatchLogTable = 0;
inline constexpr std::size_t kTableBytes = 8;
inline constexpr std::size_t kTokenBytes = 8;
/// Appended to a prefix of clustering keys, it sorts after every key with that prefix.
inline constexpr char kAfterPrefix = '\xff';

enum class RecordKind : std::uint8_t {
  kPartitionDeletion = 1,
  kRangeDeletion = 2,
  kStaticRow = 3,
  kRow = 4,
};

/// A range of clustering keys, [begin, end). Neither bound is itself the key of a record.
struct Slice {
  std::string begin;
  std::string end = std::string(1, kAfterPrefix);
  bool empty() const { return begin >= end; }
  friend bool operator==(const Slice&, const Slice&) = default;
};
/// The slice of all rows whose clustering key begins with `prefix`.
inline Slice PrefixSlice(const std::string& prefix) { return {prefix, prefix + kAfterPrefix}; }

/// Appends a signed number so that the bytes sort as the numbers do.
void PutOrdered(std::string& out, std::int64_t number);
/// Requires: at least eight bytes.
std::int64_t LoadOrdered(std::string_view bytes);
/// Appends `bytes` so that the order is kept and no encoding is a prefix of another.
void PutEscaped(std::string& out, std::string_view bytes);
/// Removes what PutEscaped wrote from the front of `in`; nullopt: it is malformed.
std::optional<std::string> GetEscaped(std::string_view& in);

/// Names a partition within its table. Partitions sort by token, and none is a prefix of another.
std::string PartitionId(std::int64_t token, std::string_view key);
/// Sorts before all partitions with this token, and after those with a smaller one.
std::string TokenBound(std::int64_t token);
/// The `key` of PartitionId.
std::string_view PartitionKeyOf(std::string_view partition);

std::string TablePrefix(TableId table);
/// The prefix of a partition's records of one kind.
std::string KindPrefix(TableId table, std::string_view partition, RecordKind kind);
/// `row` is a KindPrefix of rows followed by a clustering key.
std::string RowKey(std::string_view row);
/// The prefix of the keys of a collection's elements.
std::string ElementPrefix(std::string_view row, ColumnId column);
std::string ElementKey(std::string_view row, ColumnId column, std::string_view path);
std::string RangeDeletionKey(TableId table, std::string_view partition, const Slice& slice);

/// A record's key in its parts. The views point into the key.
struct RecordKey {
  TableId table = 0;
  std::string_view partition;
  RecordKind kind = RecordKind::kRow;
  std::string_view clustering;     ///< of a range deletion: both bounds, for DeletedSlice
  std::optional<ColumnId> column;  ///< of an element of a collection
  std::string_view path;
};
/// nullopt: it is malformed. Total on any input.
std::optional<RecordKey> ParseRecordKey(std::string_view key);
/// Requires: ParseRecordKey returned `key`, and it is of a range deletion.
Slice DeletedSlice(const RecordKey& key);

}  // namespace coterie::tables
