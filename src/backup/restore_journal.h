#pragma once

#include <cstddef>
#include <cstdint>

#include "backup/cluster_plan.h"
#include "base/status.h"
#include "client/cluster_nodes.h"

namespace coterie::cli {

/// How far a restore of the whole cluster is. The cluster stores that of the last one.
struct RestoreJournal {
  /// What is to be done next. The numbers are stored; earlier releases restored users at 2.
  enum class Stage : std::uint8_t { kKeyspaces = 0, kViewsAndSettings = 1, kFinished = 3 };

  std::uint64_t run = 0;   ///< the cluster refuses a journal with a lower one: kBeingRestored
  std::uint64_t plan = 0;  ///< 0: there has been no restore
  ClusterRestoreTimes times{};
  std::int64_t begun_s = 0;
  Stage stage = Stage::kKeyspaces;
  std::size_t steps_done = 0;
  /// A shard of the hidden keyspace of the next step, once that is full. If the keyspace of that
  /// step has this shard, the swap has happened.
  std::int64_t staged_shard = 0;
  bool filling = false;    ///< the next step's stream keyspace may be half restored
  bool sound = true;       ///< no salvaged database has had a fault
  bool has_users = false;  ///< every node has the restored users, who precede the keyspaces
};

// Both block. Errors: as AskCluster.
Result<RestoreJournal> ReadRestoreJournal(const ClusterChoice& cluster);
Status WriteRestoreJournal(const ClusterChoice& cluster, const RestoreJournal& journal);

}  // namespace coterie::cli
