#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "node/control/codec.h"

// The encoding of single entries of ControlData, which whole states and deltas share.
namespace coterie::node {

void ToProto(const placement::Shard& shard, control::Shard* out);
std::optional<placement::Shard> FromProto(const control::Shard& from);

/// Encodes every field of the map except its nodes and keyspaces.
void EncodeMapHeader(const placement::ClusterMap& map, control::Map* out);
void DecodeMapHeader(const control::Map& from, placement::ClusterMap& map);

void AddEntry(ShardId shard, const Founders& founders, control::State& state);
void AddEntry(ShardId shard, const Border& border, control::State& state);
void AddEntry(const std::string& keyspace, const RangeLimits& limits, control::State& state);
void AddEntry(NodeId node, std::uint64_t token, control::State& state);

/// Stores all that `state` holds besides its map in `data`, replacing entries with the same keys.
/// Returns false if an entry is invalid.
bool DecodeEntries(const control::State& state, ControlData& data);

}  // namespace coterie::node
