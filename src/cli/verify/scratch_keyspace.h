#pragma once

#include <string>
#include <utility>
#include "client/cluster_nodes.h"
#include "keyspace/read_consistency.h"

namespace coterie::cli {

/// An empty keyspace with a random name and the settings of another. The destructor drops it.
class ScratchKeyspace {
 public:
  explicit ScratchKeyspace(ClusterChoice cluster) : cluster_(std::move(cluster)) {}
  ScratchKeyspace(const ScratchKeyspace&) = delete;
  ScratchKeyspace& operator=(const ScratchKeyspace&) = delete;
  ~ScratchKeyspace();

  /// Once. Errors: as AskCluster; kUnimplemented if the original holds no keys and values.
  Status CreateLike(const std::string& original);
  const keyspace::Promise& promise() const { return promise_; }
  /// What its reads guarantee by default.
  keyspace::ReadConsistency level() const { return level_; }

 private:
  const ClusterChoice cluster_;
  keyspace::Promise promise_;
  keyspace::ReadConsistency level_;
  bool may_exist_ = false;
};

}  // namespace coterie::cli
