#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "node/control/apply.h"

namespace coterie::node {

/// Puts the keyspace in the place of another. It is not stored, and its value is a ReplacementText.
inline constexpr char kReplacesSetting[] = "replaces";

struct Replacement {
  std::string target;  ///< the name that the keyspace takes; it may be free
  ShardId shard;       ///< any of the keyspace's, by which a repeated command finds its work done
  /// The target is not dropped, but gets its keyspace::DisplacedName.
  bool keep_displaced = false;
  /// nullopt, or in use: the target's number, or without a target the lowest free one.
  std::optional<std::uint32_t> redis_database{};
  bool take_database = false;  ///< a keyspace that has that number loses it
};
std::string ReplacementText(const Replacement& replacement);

/// The name keeps its grants, and its settings if the data model stays the same. Errors:
/// kNoKeyspace, kMalformed, kPromiseContradiction.
ControlOutcome ApplyReplacement(ControlData& data, const control::Setting& command);

/// Renames a keyspace. Its settings and limits override those of the name. Requires: `from` exists,
/// and `to` does not.
void MoveKeyspace(ControlData& data, const std::string& from, const std::string& to);

}  // namespace coterie::node
