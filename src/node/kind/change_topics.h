#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "node/kind/streams.h"
#include "placement/cluster_map.h"
#include "placement/hash_range.h"

// What changes in a keyspace is a stream to Kafka's clients, though nobody stores one: its name,
// and the id by which positions in it are kept.
namespace coterie::node {

inline constexpr std::string_view kChangesOf = "__cdc.";
/// The keyspace whose changes a stream of that name is; "": it is one that is stored.
constexpr std::string_view KeyspaceOfChanges(std::string_view stream) {
  return stream.starts_with(kChangesOf) ? stream.substr(kChangesOf.size()) : std::string_view();
}

inline constexpr std::array<std::uint8_t, 8> kIdOfChanges{'c', 'd', 'c', 0, 0, 0, 0x40, 0};

/// Of no other stream, also of none that has its name later.
inline StreamId IdOfChanges(const placement::Keyspace& keyspace) {
  StreamId id{};
  std::ranges::copy(kIdOfChanges, id.begin());
  std::uint64_t shard = placement::IdentityOf(keyspace).value;
  for (std::size_t i = id.size(); i-- > kIdOfChanges.size(); shard >>= 8) {
    id[i] = static_cast<std::uint8_t>(shard);
  }
  return id;
}
/// "": the id is of no keyspace's changes.
inline std::string NameOfChanges(const placement::ClusterMap& map, const StreamId& id) {
  if (!std::equal(kIdOfChanges.begin(), kIdOfChanges.end(), id.begin())) return {};
  std::uint64_t shard = 0;
  for (std::size_t i = kIdOfChanges.size(); i < id.size(); ++i) shard = shard << 8 | id[i];
  for (const auto& [name, keyspace] : map.keyspaces) {
    if (placement::IdentityOf(keyspace).value == shard) return std::string(kChangesOf) + name;
  }
  return {};
}

}  // namespace coterie::node
