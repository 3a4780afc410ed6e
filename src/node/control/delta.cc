#include "node/control/delta.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "node/control/apply_policy.h"
#include "node/control/apply_schema.h"
#include "node/control/codec_parts.h"
#include "node/control/users_codec.h"

namespace coterie::node {
namespace {

using placement::ClusterMap;
using placement::Keyspace;
using placement::NodeInfo;
using placement::Shard;
using placement::ShardList;

/// Returns false if no shard differs.
bool DiffShards(const ShardList& before, const ShardList& after, control::KeyspaceDelta& out) {
  bool differs = false;
  std::vector<std::size_t> added;
  ShardList::ForEachChange(before, after, [&](const Shard* old_shard, const Shard* new_shard) {
    differs = true;
    if (new_shard == nullptr) {
      out.add_removed_shards(old_shard->id.value);
    } else if (old_shard == nullptr) {
      added.push_back(after.Locate(new_shard->id).position());
    } else {
      ToProto(*new_shard, out.add_changed_shards());
    }
  });
  std::ranges::sort(added);
  for (const std::size_t position : added) {
    control::KeyspaceDelta::Insertion* const insertion = out.add_added_shards();
    insertion->set_position(position);
    ToProto(after[position], insertion->mutable_shard());
  }
  return differs;
}

void DiffKeyspaces(const ClusterMap& before, const ClusterMap& after, control::Delta& delta) {
  for (const auto& [name, keyspace] : before.keyspaces) {
    if (after.Find(name) == nullptr) delta.add_removed_keyspaces(name);
  }
  const Keyspace none;
  for (const auto& [name, keyspace] : after.keyspaces) {
    const Keyspace* const found = before.Find(name);
    const Keyspace& earlier = found != nullptr ? *found : none;
    control::KeyspaceDelta change;
    if (found == nullptr || earlier.promise != keyspace.promise) {
      ToProto(keyspace.promise, change.mutable_promise());
    }
    if (earlier.schema != keyspace.schema) ToProto(*keyspace.schema, change.mutable_schema());
    const bool shards_differ = DiffShards(earlier.shards, keyspace.shards, change);
    if (!shards_differ && !change.has_promise() && !change.has_schema()) continue;
    change.set_name(name);
    *delta.add_keyspaces() = std::move(change);
  }
}

template <class Map>
void DiffEntries(const Map& before, const Map& after, control::State& changed,
                 google::protobuf::RepeatedField<std::uint64_t>& removed) {
  Map::ForEachChange(before, after, [&](const auto& id, const auto*, const auto* value) {
    if (value == nullptr) {
      removed.Add(id.value);
    } else {
      AddEntry(id, *value, changed);
    }
  });
}

void DiffRangeLimits(const ControlData& before, const ControlData& after, control::Delta& delta) {
  for (const auto& [name, limits] : before.range_limits) {
    if (!after.range_limits.contains(name)) delta.add_removed_range_limits(name);
  }
  for (const auto& [name, limits] : after.range_limits) {
    const auto earlier = before.range_limits.find(name);
    if (earlier == before.range_limits.end() || earlier->second != limits) {
      AddEntry(name, limits, *delta.mutable_changed());
    }
  }
}

/// Returns false if the delta does not fit the list.
bool ApplyToShards(const control::KeyspaceDelta& delta, ShardList& shards) {
  for (const std::uint64_t id : delta.removed_shards()) {
    const ShardList::Iterator found = shards.Locate(ShardId(id));
    if (found == shards.end()) return false;
    shards.erase(found);
  }
  for (const control::Shard& from : delta.changed_shards()) {
    auto shard = FromProto(from);
    if (!shard) return false;
    Shard* const stored = shards.Edit(shard->id);
    if (stored == nullptr) return false;
    *stored = std::move(*shard);
  }
  for (const control::KeyspaceDelta::Insertion& insertion : delta.added_shards()) {
    auto shard = FromProto(insertion.shard());
    if (!shard || insertion.position() > shards.size() || shards.Find(shard->id) != nullptr) {
      return false;
    }
    shards.insert(shards.begin() + static_cast<std::ptrdiff_t>(insertion.position()),
                  std::move(*shard));
  }
  return !shards.empty();
}

bool ApplyToMap(const control::Delta& delta, ClusterMap& map) {
  DecodeMapHeader(delta.changed().map(), map);
  for (const std::uint64_t id : delta.removed_nodes()) map.nodes.erase(NodeId(id));
  for (const control::Node& node : delta.changed().map().nodes()) {
    if (node.id() == 0) return false;
    map.nodes[NodeId(node.id())] = FromProto(node);
  }
  for (const std::string& name : delta.removed_keyspaces()) map.keyspaces.erase(name);
  for (const control::KeyspaceDelta& change : delta.keyspaces()) {
    const auto [entry, created] = map.keyspaces.try_emplace(change.name());
    Keyspace& keyspace = entry->second;
    if (created && !change.has_promise()) return false;
    if (change.has_promise()) keyspace.promise = FromProto(change.promise());
    if (change.has_schema()) {
      keyspace.schema = placement::SharedTableSchema(FromProto(change.schema()));
    }
    if (keyspace.promise.name != change.name() || !ApplyToShards(change, keyspace.shards)) {
      return false;
    }
  }
  return true;
}

}  // namespace

control::Delta DeltaOf(const ControlData& before, const ControlData& after) {
  control::Delta delta;
  delta.set_from_version(before.map.version);
  control::State& changed = *delta.mutable_changed();
  EncodeMapHeader(after.map, changed.mutable_map());
  const auto diff_node = [&](NodeId id, const NodeInfo*, const NodeInfo* node) {
    if (node == nullptr) {
      delta.add_removed_nodes(id.value);
    } else {
      ToProto(*node, changed.mutable_map()->add_nodes());
    }
  };
  placement::NodeMap::ForEachChange(before.map.nodes, after.map.nodes, diff_node);
  DiffKeyspaces(before.map, after.map, delta);
  DiffEntries(before.founders, after.founders, changed, *delta.mutable_removed_founders());
  DiffEntries(before.borders, after.borders, changed, *delta.mutable_removed_borders());
  DiffEntries(before.tokens, after.tokens, changed, *delta.mutable_removed_tokens());
  DiffRangeLimits(before, after, delta);
  if (before.users != after.users && *before.users != *after.users) {
    ToProto(*after.users, changed.mutable_users());
  }
  if (before.policy != after.policy && *before.policy != *after.policy) {
    ToProto(*after.policy, changed.mutable_policy());
  }
  return delta;
}

Result<ControlData> ApplyDelta(ControlData data, const control::Delta& delta) {
  if (delta.from_version() != data.map.version) {
    return Fail(ErrorCode::kStaleEpoch,
                fmt::format("the delta starts from version {} of the cluster map, not from {}",
                            delta.from_version(), data.map.version));
  }
  for (const std::uint64_t id : delta.removed_founders()) data.founders.erase(ShardId(id));
  for (const std::uint64_t id : delta.removed_borders()) data.borders.erase(ShardId(id));
  for (const std::uint64_t id : delta.removed_tokens()) data.tokens.erase(NodeId(id));
  for (const std::string& name : delta.removed_range_limits()) data.range_limits.erase(name);
  const bool valid = delta.changed().map().version() >= delta.from_version() &&
                     ApplyToMap(delta, data.map) && DecodeEntries(delta.changed(), data);
  if (!valid) return Fail(ErrorCode::kMalformed, "a delta of the cluster map");
  return data;
}

}  // namespace coterie::node
