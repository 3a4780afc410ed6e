#pragma once

#include <set>
#include <string>

#include "base/status.h"
#include "base/time.h"
#include "client/cluster_nodes.h"

namespace coterie::cli {

/// Keeps background work away from the keyspaces of one restore (service/backup/restore_marks.h),
/// until End or its destruction. Blocks.
class BackgroundPause {
 public:
  /// `cluster` outlives it.
  explicit BackgroundPause(const ClusterChoice& cluster) : cluster_(cluster) {}
  BackgroundPause(const BackgroundPause&) = delete;
  ~BackgroundPause() { End(); }

  /// Every reachable node knows of the pause when this returns. Errors: as AskCluster.
  Status Add(const std::string& keyspace);
  /// A keyspace's mark goes with it when it is renamed or dropped. These send no request.
  void Adopt(const std::string& keyspace) { keyspaces_.insert(keyspace); }
  void Forget(const std::string& keyspace) { keyspaces_.erase(keyspace); }
  /// To be called after each block. It renews the marks when that is due.
  void Renew();
  void End();

 private:
  const ClusterChoice& cluster_;
  std::set<std::string> keyspaces_;
  Instant renew_at_{};
};

}  // namespace coterie::cli
