#include "model/tables/token.h"

#include <array>
#include <bit>
#include <cstddef>

#include "base/coding.h"

namespace coterie::tables {
namespace {

std::uint64_t Avalanche(std::uint64_t k) {
  k = (k ^ (k >> 33)) * 0xff51afd7ed558ccdULL;
  k = (k ^ (k >> 33)) * 0xc4ceb9fe1a85ec53ULL;
  return k ^ (k >> 33);
}

/// The ID of the partition that an index entry names; nullopt: the record is no entry. A row of a
/// table may have the index's token, but its clustering key holds no key with that key's token.
std::optional<std::string_view> TargetOfEntry(const RecordKey& record) {
  if (record.kind != RecordKind::kRow || LoadOrdered(record.partition) != kIndexToken ||
      record.clustering.size() <= 1 + kTokenBytes || record.clustering.front() != kIndexEntryMark) {
    return std::nullopt;
  }
  const std::string_view target = record.clustering.substr(1);
  std::string_view rest = target.substr(kTokenBytes);
  const std::optional<std::string_view> key = GetLengthPrefixed(rest);
  if (!key || TokenOf(*key) != LoadOrdered(target)) return std::nullopt;
  return target.substr(0, target.size() - rest.size());
}

}  // namespace

// MurmurHash3 x64-128 with seed 0. Cassandra reads the bytes of the tail as signed, so no library's
// implementation gives the same tokens.
std::int64_t TokenOf(std::string_view partition_key) {
  constexpr std::uint64_t kC1 = 0x87c37b91114253d5ULL;
  constexpr std::uint64_t kC2 = 0x4cf5ad432745937fULL;
  const auto mix_low = [](std::uint64_t k) { return std::rotl(k * kC1, 31) * kC2; };
  const auto mix_high = [](std::uint64_t k) { return std::rotl(k * kC2, 33) * kC1; };
  std::uint64_t low = 0;
  std::uint64_t high = 0;
  std::string_view rest = partition_key;
  for (; rest.size() >= 16; rest.remove_prefix(16)) {
    low = ((std::rotl(low ^ mix_low(LoadFixed64(&rest.front())), 27) + high) * 5) + 0x52dce729;
    high = ((std::rotl(high ^ mix_high(LoadFixed64(&rest[8])), 31) + low) * 5) + 0x38495ab5;
  }
  std::array<std::uint64_t, 2> tail{};
  for (std::size_t i = 0; i < rest.size(); ++i) {
    const int byte = static_cast<std::uint8_t>(rest[i]);
    const std::int64_t extended = byte < 0x80 ? byte : byte - 0x100;
    tail[i / 8] ^= static_cast<std::uint64_t>(extended) << (8 * (i % 8));
  }
  low ^= mix_low(tail[0]) ^ partition_key.size();
  high ^= mix_high(tail[1]) ^ partition_key.size();
  low += high;
  high += low;
  const auto token = static_cast<std::int64_t>(Avalanche(low) + Avalanche(high));
  if (partition_key.empty()) return INT64_MIN;
  return token == INT64_MIN ? INT64_MAX : token;
}

bool IsIndexEntry(const RecordKey& record) { return TargetOfEntry(record).has_value(); }

std::optional<std::string_view> OwnerOf(const RecordKey& record) {
  if (record.table == kBatchLogTable) return std::nullopt;
  return TargetOfEntry(record).value_or(record.partition);
}

}  // namespace coterie::tables
