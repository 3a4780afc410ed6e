#include "sql/catalog/partition_hash.h"

#include "sql/types/hashing/value_hash.h"

namespace coterie::sql {

namespace {

// These constants decide where stored rows are, so they can never change.
constexpr std::uint64_t kPartitionSeed = 0x7A5B22367996DCFDU;
constexpr std::uint64_t kCombiningOffset = 0x49A0F4DD15E5A8E3U;

}  // namespace

bool IsHashPartitionable(Oid type) { return HasPostgresHash(type); }

std::uint64_t PartitionHash(std::span<const Oid> types, std::span<const Datum> values) {
  std::uint64_t hash = 0;
  for (std::size_t i = 0; i < types.size(); ++i) {
    if (values[i].is_null()) continue;
    hash ^= PostgresHashOf(types[i], values[i], kPartitionSeed) + kCombiningOffset + (hash << 54U) +
            (hash >> 7U);
  }
  return hash;
}

}  // namespace coterie::sql
