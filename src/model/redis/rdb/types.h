#pragma once

#include <cstdint>

namespace coterie::redis::rdb {

/// The version of what is written; what is read may be as old as any.
inline constexpr std::uint64_t kVersion = 10;
/// Of Redis 7.4, and of a hash whose fields expire.
inline constexpr std::uint64_t kFieldExpiryVersion = 12;
/// Of Redis 8.8: arrays, and streams with idempotent producers or released entries.
inline constexpr std::uint64_t kArrayVersion = 14;

/// What stands in front of a value.
enum class Type : std::uint8_t {
  kString = 0,
  kList = 1,
  kSet = 2,
  kSortedSet = 3,
  kHash = 4,
  kSortedSet2 = 5,
  kListZiplist = 10,
  kSetIntset = 11,
  kSortedSetZiplist = 12,
  kHashZiplist = 13,
  kListQuicklist = 14,
  kStream = 15,
  kHashListpack = 16,
  kSortedSetListpack = 17,
  kListQuicklist2 = 18,
  kStream2 = 19,
  kSetListpack = 20,
  kStream3 = 21,
  kValkeyExpiringHash = 22,  ///< in Valkey's versions only
  kExpiringHash = 24,
  kExpiringHashListpack = 25,
  kStream4 = 26,  ///< Redis 8.6: with the state of idempotent producers
  kStream5 = 27,  ///< Redis 8.8: and with pending entries that no consumer owns
  kArray = 28,
};

/// How an element of an array is written.
enum class ArrayTag : std::uint8_t { kString = 0, kInteger = 1, kDouble = 2, kShortString = 3 };

}  // namespace coterie::redis::rdb
