#include "placement/cluster_map.h"

#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "base/assert.h"
#include "keyspace/redis_database.h"
#include "placement/hash_slot.h"

namespace coterie::placement {

std::string_view ToText(Phase phase) {
  switch (phase) {
    case Phase::kActive:
      return "active";
    case Phase::kJoining:
      return "joining";
    case Phase::kLeaving:
      return "leaving";
  }
  return "?";
}

std::uint64_t KeyHash(std::string_view key) { return XXH64(key.data(), key.size(), 0); }

std::string_view HashedPart(std::string_view key) {
  const std::size_t open = key.find('{');
  if (open == std::string_view::npos) return key;
  const std::size_t close = key.find('}', open + 1);
  if (close == std::string_view::npos || close == open + 1) return key;
  return key.substr(open + 1, close - open - 1);
}

const Shard& Keyspace::ShardOf(std::string_view key) const {
  if (promise.partition == keyspace::Partition::kRange) {
    const auto next = std::ranges::upper_bound(shards, key, {}, &Shard::begin);
    COT_ASSERT(next != shards.begin());
    return *std::prev(next);
  }
  COT_ASSERT(std::has_single_bit(shards.size()));
  const int bits = std::countr_zero(shards.size());
  // A shift by all 64 bits is undefined.
  if (bits == 0) return shards[0];
  if (keyspace::HoldsRedis(promise)) return shards[ShardIndexOfSlot(HashSlot(key), shards.size())];
  if (promise.partition != keyspace::Partition::kByToken) {
    return shards[KeyHash(HashedPart(key)) >> (64 - bits)];
  }
  std::uint64_t token = 0;
  std::memcpy(&token, key.empty() ? "" : key.data(), std::min(key.size(), sizeof token));
  return shards[std::byteswap(token) >> (64 - bits)];
}

const Keyspace* ClusterMap::Find(std::string_view name) const {
  const auto found = keyspaces.find(name);
  return found == keyspaces.end() ? nullptr : &found->second;
}

const Keyspace* ClusterMap::FindDatabase(std::uint32_t redis_database) const {
  if (redis_database == keyspace::kNoRedisDatabase) return nullptr;
  const auto found = std::ranges::find_if(keyspaces, [&](const auto& entry) {
    return entry.second.promise.redis_database == redis_database;
  });
  return found == keyspaces.end() ? nullptr : &found->second;
}

std::string ClusterMap::NameOf(NodeId id) const {
  const auto found = nodes.find(id);
  return found == nodes.end() ? fmt::format("#{}", id.value) : found->second.name;
}

namespace {

/// Shards of a keyspace are numbered in one go, so that this needs no search; but those by range
/// come and go.
const Shard* FindIn(const Keyspace& keyspace, ShardId id, bool by_range) {
  const bool ranges = keyspace.promise.partition == keyspace::Partition::kRange;
  if (ranges != by_range || keyspace.shards.empty()) return nullptr;
  if (ranges) {
    const auto found = std::ranges::find(keyspace.shards, id, &Shard::id);
    return found == keyspace.shards.end() ? nullptr : &*found;
  }
  if (id < keyspace.shards.front().id) return nullptr;
  const std::uint64_t position = id - keyspace.shards.front().id;
  const bool here = position < keyspace.shards.size() && keyspace.shards[position].id == id;
  return here ? &keyspace.shards[position] : nullptr;
}

std::pair<const Keyspace*, const Shard*> Locate(const ClusterMap& map, ShardId id) {
  for (const bool by_range : {false, true}) {
    for (const auto& [name, keyspace] : map.keyspaces) {
      if (const Shard* shard = FindIn(keyspace, id, by_range)) return {&keyspace, shard};
    }
  }
  return {nullptr, nullptr};
}

}  // namespace

const Keyspace* ClusterMap::KeyspaceOf(ShardId id) const { return Locate(*this, id).first; }

const Shard* ClusterMap::FindShard(ShardId id) const { return Locate(*this, id).second; }

std::vector<NodeId> ClusterMap::GoneOf(const Shard& shard) const {
  std::vector<NodeId> gone;
  const auto look = [&](NodeId node) {
    if (node != NodeId() && !nodes.contains(node)) gone.push_back(node);
  };
  std::ranges::for_each(shard.leadership.in_sync, look);
  for (const primary::Position& position : shard.leadership.positions) look(position.node);
  return gone;
}

}  // namespace coterie::placement
