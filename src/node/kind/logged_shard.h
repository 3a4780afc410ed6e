#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "base/ids.h"
#include "node/kind/replica.h"
#include "storage/engine.h"

namespace coterie::node {

class Kind;

/// This node's replica of a shard that has a log, whatever it holds.
struct LoggedShard {
  Replica* replica = nullptr;  ///< as long as the node has it
  /// What it holds; of a replica that was replaced, or has left, what it held.
  std::shared_ptr<const storage::Engine> engine;
};

/// nullopt: there is none here. `ordered`: of the node (Node::ordered).
std::optional<LoggedShard> LoggedShardOf(Kind& ordered, ShardId shard);

/// The commands in its log that it has not applied, committed or not.
std::uint64_t CountUnappliedCommands(const LoggedShard& here);

}  // namespace coterie::node
