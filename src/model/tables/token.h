#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "model/tables/keys.h"

// Tokens, and the token that decides in which shard a record belongs.
namespace coterie::tables {

/// An index has all its partitions at this token. An entry's clustering key is the mark, the ID of
/// its row's partition, and that row's clustering key.
inline constexpr std::int64_t kIndexToken = 0;
inline constexpr char kIndexEntryMark = '0';

/// As Cassandra's Murmur3Partitioner.
std::int64_t TokenOf(std::string_view partition_key);

bool IsIndexEntry(const RecordKey& record);

/// The ID of the partition whose shard holds the record: its own, or an index entry's target.
/// nullopt: it is of the batch log, whose entries stay where they were written.
std::optional<std::string_view> OwnerOf(const RecordKey& record);

}  // namespace coterie::tables
