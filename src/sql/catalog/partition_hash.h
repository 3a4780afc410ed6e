#pragma once

#include <cstdint>
#include <span>

#include "sql/types/datum.h"

namespace coterie::sql {

/// Whether a table can be partitioned by the hash of such values.
bool IsHashPartitionable(Oid type);

/// The number whose remainder chooses a hash partition. It equals that of PostgreSQL on a
/// little-endian machine, so the rows of a dumped partition fit that partition on either server.
/// Enums are the exception: PostgreSQL hashes their OIDs, which no dump keeps. Requires: all types
/// are IsHashPartitionable.
std::uint64_t PartitionHash(std::span<const Oid> types, std::span<const Datum> values);

}  // namespace coterie::sql
