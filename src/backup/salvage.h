#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "backup/copy.h"

// Saves what the surviving nodes of a cluster have, without a quorum. Everything here blocks.
namespace coterie::cli {

struct SurvivingReplica {
  const NodeView* node = nullptr;
  std::int64_t shard = 0;
  // 0 if the shard has no log.
  std::int64_t applied = 0;
  std::int64_t unapplied_commands = 0;
};

/// Where a keyspace will be read from.
struct SalvagePlan {
  std::vector<const NodeView*> survivors{};
  Json keyspace;                             ///< as the cluster map has it
  std::vector<SurvivingReplica> replicas{};  ///< that may be read
  std::vector<BackupSource> sources{};       ///< none: the keyspace is lost
  std::string moment{};
  std::string why_lost{};
  Json method{};  ///< how its data model wants to be read: a node::SalvageMethod
  std::vector<std::string> losses{};  ///< as sentences; empty: every shard has a source
};

/// `survivors` have reports, and outlive the plan.
SalvagePlan PlanSalvage(AdminSession& session, const std::vector<NodeView>& survivors,
                        const Json& keyspace);

/// Writes the keyspace into `backup`; the result's warnings say what is missing or in doubt.
/// Requires: the plan has sources. Errors: as CopyOut.
Result<BackedUpKeyspace> Salvage(AdminSession& session, const ClusterChoice& cluster,
                                 const SalvagePlan& plan, OpenBackup& backup);

// Shared by the files of the salvage.

/// Sends a request of service/backup/salvage.h, up to three times.
Result<std::string> AskSurvivor(AdminSession& session, const NodeView& node,
                                const std::string& keyspace, const std::string& query,
                                const std::string& body = {});
/// Marks `saved` as partial if the logs of these replicas have commands that were not applied.
void WarnOfUnappliedEntries(const std::vector<SurvivingReplica>& replicas, BackedUpKeyspace& saved);
/// Salvage for a range keyspace.
Result<BackedUpKeyspace> SalvageRanges(AdminSession& session, const SalvagePlan& plan,
                                       OpenBackup& backup);

}  // namespace coterie::cli
