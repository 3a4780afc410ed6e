#pragma once

#include <cstdint>
#include <string_view>

#include "sql/types/datum.h"

// The hashes that PostgreSQL computes on a little-endian machine. They decide where the rows of
// hash partitions are stored, so they can never change. PostgreSQL's 32-bit hash is the lower half
// of that with the seed 0.

namespace coterie::sql {

std::uint64_t PostgresHashOfBytes(std::string_view bytes, std::uint64_t seed);

bool HasPostgresHash(Oid type);
/// Enums are the exception: PostgreSQL hashes their OIDs, which no dump keeps. Requires:
/// HasPostgresHash(type), and the value is not NULL.
std::uint64_t PostgresHashOf(Oid type, const Datum& value, std::uint64_t seed);

}  // namespace coterie::sql
