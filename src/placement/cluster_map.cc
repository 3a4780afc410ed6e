#include "placement/cluster_map.h"

#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "base/assert.h"
#include "keyspace/redis_database.h"
#include "placement/hash_range.h"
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
    const auto next = shards.UpperBound(key);
    COT_ASSERT(next != shards.begin());
    return *std::prev(next);
  }
  if (HasSplit(shards)) {
    const bool by_token = promise.partition == keyspace::Partition::kByToken;
    const std::uint64_t hash = by_token ? HashOfBound(key) : KeyHash(HashedPart(key));
    return *std::prev(shards.UpperBound(HashBound(hash)));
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

std::pair<const Keyspace*, const Shard*> Locate(const ClusterMap& map, ShardId id) {
  for (const auto& [name, keyspace] : map.keyspaces) {
    if (const Shard* shard = keyspace.shards.Find(id)) return {&keyspace, shard};
  }
  return {nullptr, nullptr};
}

}  // namespace

const Keyspace* ClusterMap::KeyspaceOf(ShardId id) const { return Locate(*this, id).first; }

const Shard* ClusterMap::FindShard(ShardId id) const { return Locate(*this, id).second; }

Shard* ClusterMap::EditShard(ShardId id) {
  for (auto& [name, keyspace] : keyspaces) {
    if (Shard* const shard = keyspace.shards.Edit(id)) return shard;
  }
  return nullptr;
}

std::vector<ShardId> ChangedShards(const ClusterMap& before, const ClusterMap& after) {
  std::vector<ShardId> changed;
  const auto note = [&](const Shard* old_shard, const Shard* new_shard) {
    changed.push_back(old_shard != nullptr ? old_shard->id : new_shard->id);
  };
  const ShardList none;
  for (const auto& [name, keyspace] : after.keyspaces) {
    const Keyspace* const earlier = before.Find(name);
    ShardList::ForEachChange(earlier != nullptr ? earlier->shards : none, keyspace.shards, note);
  }
  for (const auto& [name, keyspace] : before.keyspaces) {
    if (after.Find(name) == nullptr) ShardList::ForEachChange(keyspace.shards, none, note);
  }
  std::ranges::sort(changed);
  changed.erase(std::ranges::unique(changed).begin(), changed.end());
  return changed;
}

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
