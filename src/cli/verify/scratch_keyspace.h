#pragma once

#include <optional>
#include <utility>
#include "client/cluster_nodes.h"
#include "keyspace/read_consistency.h"
#include "verify/run/target.h"

namespace coterie::cli {

/// An empty keyspace with a random name and the settings of another. The destructor drops it.
class ScratchKeyspace {
 public:
  explicit ScratchKeyspace(ClusterChoice cluster) : cluster_(std::move(cluster)) {}
  ScratchKeyspace(const ScratchKeyspace&) = delete;
  ScratchKeyspace& operator=(const ScratchKeyspace&) = delete;
  ~ScratchKeyspace();

  /// Call it once. `level` replaces the original's read level. Errors: as AskCluster.
  Status CreateLike(const verify::Subject& original,
                    std::optional<keyspace::ReadConsistency> level);
  /// Tries to make `level` its read level. nullopt: the response shows neither outcome.
  std::optional<bool> Refuses(keyspace::ReadConsistency level) const;
  const keyspace::Promise& promise() const { return promise_; }

 private:
  const ClusterChoice cluster_;
  keyspace::Promise promise_;
  bool may_exist_ = false;
};

}  // namespace coterie::cli
