#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/time.h"
#include "client/cluster_nodes.h"

namespace coterie::cli {

/// The history holds of one backup's archive. Nothing here fails: without a hold, an archive must
/// stay within each keyspace's own history. Everything blocks.
class ArchiveHolds {
 public:
  /// `cluster` outlives it.
  ArchiveHolds(const ClusterChoice& cluster, std::uint64_t backup_id);

  /// Holds the history from that revision or millisecond on. It sends about one request a minute.
  /// The hold outlasts this process for long only if another one can resume the archive.
  void Renew(const std::string& keyspace, std::uint64_t from, bool resumable);
  void Release(const std::string& keyspace);

 private:
  struct Sent {
    Instant renew_at{};
    bool resumable = false;
    bool released = false;
  };
  bool Send(const std::string& keyspace, const std::string& query);

  const ClusterChoice& cluster_;
  const std::string name_;
  std::map<std::string, Sent> sent_;
  Instant retry_at_{};  // a control group without a quorum must not slow the archive down
};

}  // namespace coterie::cli
