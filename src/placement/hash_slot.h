#pragma once

// Redis Cluster's hash slots, and how a keyspace of the Redis model divides them among its shards.
// Stored data depends on both, so neither ever changes.

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace coterie::placement {

inline constexpr std::uint32_t kHashSlots = 16384;

/// CRC-16/XMODEM of the key's HashedPart, modulo kHashSlots.
std::uint32_t HashSlot(std::string_view key);

/// The slots from `begin` up to, but not including, `end`.
struct SlotRange {
  std::uint32_t begin = 0;
  std::uint32_t end = kHashSlots;

  bool Contains(std::uint32_t slot) const { return begin <= slot && slot < end; }
  bool IsAll() const { return end - begin == kHashSlots; }
};

/// The shards have equal ranges, in order. Both require: `shards` is a power of two.
inline SlotRange SlotsOfShard(std::size_t index, std::size_t shards) {
  const auto each = static_cast<std::uint32_t>(kHashSlots / shards);
  const auto begin = static_cast<std::uint32_t>(index) * each;
  return {.begin = begin, .end = begin + each};
}
inline std::size_t ShardIndexOfSlot(std::uint32_t slot, std::size_t shards) {
  return slot * shards / kHashSlots;
}

}  // namespace coterie::placement
