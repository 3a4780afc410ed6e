#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "model/tables/keys.h"

// Tokens, and the token that decides in which shard a record belongs.
namespace coterie::tables {

/// An index has all its partitions at this token. An entry's clustering key is the mark, the ID of
/// its row's partition, and that row's clustering key.
inline constexpr std::int64_t kIndexToken = 0;
inline constexpr char kIndexEntryMark = '0';

/// A materialized view has its entries in one partition, at the index's token and with an empty
/// key, which no table can have. They sort as the view's rows do.
inline constexpr char kViewEntryMark = '1';
struct ViewEntryKey {
  std::string_view partition;  ///< of the view's row
  std::string_view clustering;
  std::string_view base_partition;
  std::string_view base_clustering;
};
/// Returns the entry's clustering key.
std::string EncodeViewEntry(const ViewEntryKey& key);
/// nullopt: it is of no entry. Total on any input.
std::optional<ViewEntryKey> ParseViewEntry(std::string_view clustering);

/// The partition and the clustering key of the row that an entry of a view or index stands for.
/// nullopt: `clustering` is of no entry.
std::optional<std::pair<std::string_view, std::string_view>> RowOfEntry(
    std::string_view clustering);

/// As Cassandra's Murmur3Partitioner.
std::int64_t TokenOf(std::string_view partition_key);

/// Also true of the entry of a view.
bool IsIndexEntry(const RecordKey& record);

/// The ID of the partition whose shard holds the record: its own, or an index entry's target.
/// nullopt: it is of the batch log, whose entries stay where they were written.
std::optional<std::string_view> OwnerOf(const RecordKey& record);

}  // namespace coterie::tables
