#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "clock/dot.h"

namespace coterie::node {

/// Where somebody who follows a keyspace whose replicas merge has come to, in one of its shards.
struct ShardPosition {
  clock::VersionVector told;  ///< by which mutations
  /// What was told rests on these: at least `told`. Who tells more must have them.
  clock::VersionVector seen;
  std::optional<std::string> scan{};  ///< before that comes all that is there, from this cell on
  std::uint64_t first_hash = 0;       ///< of the shard, once the keyspace has been split
  friend bool operator==(const ShardPosition&, const ShardPosition&) = default;
};

/// The same of all its shards, in their order. Any replica can go on from it: it names mutations,
/// which are the same ones everywhere.
struct CellsPosition {
  std::uint64_t shard = 0;  ///< the keyspace's first, which no other keyspace ever has
  std::vector<ShardPosition> shards{};
  friend bool operator==(const CellsPosition&, const CellsPosition&) = default;
};

/// "17~", then in hexadecimal each shard's `told`, 1 and `seen` if that is another, else 0, and the
/// same of `scan`. The mark of `scan` is greater by 2 if `first_hash` follows it.
std::string ToText(const CellsPosition& position);
std::optional<CellsPosition> ParseCellsPosition(std::string_view text);

}  // namespace coterie::node
