#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/coding.h"

// A blocked Bloom filter: each key sets four bits of one 64-bit word, so a test is one memory
// access. Sessions build it and shard leaders test it, so the hashes are part of the wire format.

namespace coterie::sql::bloom {

inline constexpr std::size_t kWordBytes = 8;

/// The finalizer of SplitMix64.
inline std::uint64_t HashOf(std::int64_t integer) {
  auto hash = static_cast<std::uint64_t>(integer) + 0x9e3779b97f4a7c15;
  hash = (hash ^ hash >> 30) * 0xbf58476d1ce4e5b9;
  hash = (hash ^ hash >> 27) * 0x94d049bb133111eb;
  return hash ^ hash >> 31;
}
std::uint64_t HashOf(std::string_view bytes);

inline std::size_t OffsetOf(std::uint64_t hash, std::size_t filter_bytes) {
  return ((hash >> 32) * (filter_bytes / kWordBytes) >> 32) * kWordBytes;
}
inline std::uint64_t BitsOf(std::uint64_t hash) {
  std::uint64_t bits = 0;
  for (int i = 0; i < 4; ++i, hash >>= 6) bits |= std::uint64_t{1} << (hash & 63);
  return bits;
}

/// Both require: the filter has at least one word.
inline void Add(std::uint64_t hash, std::string& filter) {
  char* const word = filter.data() + OffsetOf(hash, filter.size());
  StoreFixed64(word, LoadFixed64(word) | BitsOf(hash));
}
inline bool MayContain(std::string_view filter, std::uint64_t hash) {
  return (~LoadFixed64(filter.data() + OffsetOf(hash, filter.size())) & BitsOf(hash)) == 0;
}

}  // namespace coterie::sql::bloom
