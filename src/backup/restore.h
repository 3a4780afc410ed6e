#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "backup/background_pause.h"
#include "backup/files.h"
#include "base/status.h"
#include "client/admin_session.h"
#include "client/cluster_nodes.h"

namespace coterie::cli {

struct RestoreSpec {
  const ClusterChoice& cluster;
  BackgroundPause& pause;  ///< gets each keyspace that is restored
  bool replace = false;    ///< of a keyspace that has the name
  std::uint32_t replicas =
      0;  ///< of a keyspace that is made; 0: the default, or as many as were chosen
  std::uint64_t bytes_per_second = 0;  ///< at most; 0: no limit
  // Of RestoreSelected: at most one of the two, which is restored instead of its whole keyspace.
  std::string bucket{};
  std::string table{};
  bool skip_foreign_keys = false;  ///< leave out the table's foreign keys to other tables
  bool ignore_placement = false;   ///< confined data may be stored in any data center
  bool stage_anywhere = false;  ///< so may the bytes of confined buckets, until they have fragments
  bool erase_main = false;      ///< `main`, which cannot be swapped, is erased and filled in place
  /// Gets a shard ID of a hidden keyspace that is complete and about to take its name, or 0 before
  /// a keyspace is erased or filled in place. May be null.
  std::function<Status(std::int64_t shard)> before_swap{};
  std::string scratch = ".";  ///< for a temporary copy of `event-keys`
  /// Keys of event streams that must stay shredded, beside those that the cluster and the restored
  /// keyspace know of.
  std::set<std::string> shredded_keys{};
};

/// Makes `name` a keyspace that holds what `from` held, and compares. Returns a line for the
/// operator. Errors: kNotEmpty, kDamagedBackup, and those of the cluster; their outcome is unknown
/// if clients may see a change. Blocks.
Result<std::string> RestoreKeyspace(const RestoreSpec& spec, AdminSession& session,
                                    OpenBackup& backup, const BackedUpKeyspace& from,
                                    const std::string& name);

/// The errors with which RestoreKeyspace would refuse to begin. Changes nothing.
Status CheckKeyspaceRestore(const RestoreSpec& spec, AdminSession& session, OpenBackup& backup,
                            const BackedUpKeyspace& from, const std::string& name);

/// RestoreKeyspace, or only the bucket or table that `spec` names. `name` is then the new name of
/// that; "": the one that it had.
Result<std::string> RestoreSelected(const RestoreSpec& spec, AdminSession& session,
                                    OpenBackup& backup, const BackedUpKeyspace& from,
                                    const std::string& name);

/// The cluster's keyspace with the name of `from`. It is created like `from` if there is none.
/// Error kInvalidArgument: it has another data model.
Result<Json> FindOrCreateKeyspace(const RestoreSpec& spec, const OpenBackup& backup,
                                  const BackedUpKeyspace& from);

/// Tells a person who watches how far a keyspace is; once a second. Null: nobody does.
std::function<void(const BackedUpKeyspace&)> TellProgress(std::string_view doing);
/// The terminal's line is free again.
void EndProgress();

}  // namespace coterie::cli
