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

/// Removes a partition's ID from the front of `in`; empty: there is none.
std::string_view TakePartitionId(std::string_view& in) {
  if (in.size() <= kTokenBytes) return {};
  std::string_view rest = in.substr(kTokenBytes);
  if (!GetLengthPrefixed(rest)) return {};
  const std::string_view id = in.substr(0, in.size() - rest.size());
  in = rest;
  return id;
}

/// The ID of the partition that an index entry names; nullopt: the record is no entry. A row of a
/// table may have the index's token, but its clustering key holds no key with that key's token.
std::optional<std::string_view> TargetOfEntry(const RecordKey& record) {
  if (record.kind != RecordKind::kRow || LoadOrdered(record.partition) != kIndexToken)
    return std::nullopt;
  if (PartitionKeyOf(record.partition).empty()) {
    if (const auto entry = ParseViewEntry(record.clustering)) return entry->base_partition;
  }
  if (!record.clustering.starts_with(kIndexEntryMark)) return std::nullopt;
  std::string_view rest = record.clustering.substr(1);
  const std::string_view target = TakePartitionId(rest);
  if (target.empty() || TokenOf(PartitionKeyOf(target)) != LoadOrdered(target)) return std::nullopt;
  return target;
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

// The zero byte keeps the key below kAfterPrefix of the view's clustering key. The final length
// finds the base row without the types of the columns.
std::string EncodeViewEntry(const ViewEntryKey& key) {
  std::string out(1, kViewEntryMark);
  out.append(key.partition).append(key.clustering).push_back('\0');
  out.append(key.base_partition).append(key.base_clustering);
  PutFixed32(out, static_cast<std::uint32_t>(key.clustering.size()));
  return out;
}

std::optional<ViewEntryKey> ParseViewEntry(std::string_view clustering) {
  constexpr std::size_t kLengthBytes = 4;
  if (clustering.size() <= kLengthBytes || clustering.front() != kViewEntryMark)
    return std::nullopt;
  const std::size_t length = LoadFixed32(&clustering[clustering.size() - kLengthBytes]);
  std::string_view rest = clustering.substr(1, clustering.size() - 1 - kLengthBytes);
  ViewEntryKey key;
  key.partition = TakePartitionId(rest);
  if (key.partition.empty() || length >= rest.size()) return std::nullopt;
  key.clustering = rest.substr(0, length);
  rest.remove_prefix(length + 1);
  key.base_partition = TakePartitionId(rest);
  key.base_clustering = rest;
  return key.base_partition.empty() ? std::nullopt : std::optional(key);
}

std::optional<std::pair<std::string_view, std::string_view>> RowOfEntry(
    std::string_view clustering) {
  if (const auto key = ParseViewEntry(clustering))
    return std::pair(key->base_partition, key->base_clustering);
  if (!clustering.starts_with(kIndexEntryMark)) return std::nullopt;
  clustering.remove_prefix(1);
  const std::string_view partition = TakePartitionId(clustering);
  if (partition.empty()) return std::nullopt;
  return std::pair(partition, clustering);
}

bool IsIndexEntry(const RecordKey& record) { return TargetOfEntry(record).has_value(); }

std::optional<std::string_view> OwnerOf(const RecordKey& record) {
  if (record.table == kBatchLogTable) return std::nullopt;
  return TargetOfEntry(record).value_or(record.partition);
}

}  // namespace coterie::tables
