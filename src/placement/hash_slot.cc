#include "placement/hash_slot.h"

#include <array>

#include "placement/cluster_map.h"

namespace coterie::placement {
namespace {

static_assert(keyspace::kShardsMax <= kHashSlots);

constexpr auto kCrc16Table = [] {
  constexpr unsigned kPolynomial = 0x1021;
  std::array<std::uint16_t, 256> table{};
  for (unsigned byte = 0; byte < table.size(); ++byte) {
    unsigned crc = byte << 8U;
    for (int bit = 0; bit < 8; ++bit) crc = (crc << 1U) ^ ((crc & 0x8000U) != 0 ? kPolynomial : 0);
    table[byte] = static_cast<std::uint16_t>(crc);
  }
  return table;
}();

}  // namespace

std::uint32_t HashSlot(std::string_view key) {
  std::uint32_t crc = 0;
  for (const char c : HashedPart(key)) {
    crc = ((crc << 8U) & 0xffffU) ^ kCrc16Table[(crc >> 8U) ^ static_cast<unsigned char>(c)];
  }
  return crc % kHashSlots;
}

}  // namespace coterie::placement
