#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "backup/files.h"
#include "base/status.h"
#include "client/admin_session.h"
#include "client/cluster_nodes.h"

namespace coterie::cli {

struct RestoreSpec {
  const ClusterChoice& cluster;
  bool replace = false;        ///< drop what is there under that name first
  std::uint32_t replicas = 0;  ///< of a keyspace that is made; 0: as many as it had
};

/// Makes the keyspace `name` if it is not there, writes into it what `from` held, and compares.
/// Answers what came back, in a line for people. Errors: kNotEmpty, kDamagedBackup, and those of
/// the cluster. Blocks.
Result<std::string> RestoreKeyspace(const RestoreSpec& spec, AdminSession& session,
                                    OpenBackup& backup, const BackedUpKeyspace& from,
                                    const std::string& name);

/// Tells a person who watches how far a keyspace is; once a second. Null: nobody does.
std::function<void(const BackedUpKeyspace&)> TellProgress(std::string_view doing);
/// The terminal's line is free again.
void EndProgress();

}  // namespace coterie::cli
