#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "cql/types/value.h"

// Keys: encodings of values whose bytes sort as Cassandra sorts the values. No key is a prefix of
// another of its type, and none begins with 0x00, 0x01 or 0xff.
namespace coterie::cql {

/// Requires: `bytes` is a valid value.
void AppendKey(std::string& out, const Type& type, std::string_view bytes, bool descending = false);
std::string KeyOf(const Type& type, std::string_view bytes, bool descending = false);
/// Removes a key from the front of `in`, and returns its value. Equal values have one key, so a
/// decimal comes back without its trailing zeros. Total on any input.
std::string TakeKey(std::string_view& in, const Type& type, bool descending = false);

/// Negative, zero or positive. Both must be valid.
int Compare(const Type& type, std::string_view a, std::string_view b);

/// The serialized partition key of a table with these columns' values.
std::string JoinPartitionKey(const std::vector<std::string>& values);
/// The inverse. Total on any input.
std::vector<std::string> SplitPartitionKey(std::string_view key, std::size_t columns);
/// As Cassandra's Murmur3Partitioner.
std::int64_t TokenOf(std::string_view partition_key);

}  // namespace coterie::cql
