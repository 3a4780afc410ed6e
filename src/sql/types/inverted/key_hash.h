#pragma once

#include <cstdint>
#include <string_view>

namespace coterie::sql {

inline constexpr std::uint64_t kKeyHashSeed = 0xcbf29ce484222325U;

/// FNV-1a, continued from `hash`. Stored keys contain it, so it must never change. A collision only
/// costs a recheck.
constexpr std::uint64_t HashKeyBytes(std::string_view bytes, std::uint64_t hash = kKeyHashSeed) {
  for (const char c : bytes) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3U;
  return hash;
}

}  // namespace coterie::sql
