#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "backup/copy.h"
#include "backup/restore.h"

// The Redis database number of a restored keyspace. Everything here blocks.
namespace coterie::cli {

struct RedisNumber {
  /// nullopt: that of the keyspace which has the name, or else the lowest free one.
  std::optional<std::uint32_t> number{};
  std::string taken_from{};  ///< the keyspace that loses it; "": none
};

/// Under its own name a keyspace gets the number that it had, unless an operator has given that to
/// another keyspace, or another to this one. `there`: what had the name when the restore began.
Result<RedisNumber> ChooseRedisNumber(const RestoreSpec& spec, const BackupCopy& reading,
                                      const BackupManifest& manifest, const BackedUpKeyspace& from,
                                      const std::string& name, const Json* there);

/// The number that `from` had if that is free, else the lowest that neither the cluster nor the
/// rest of the backup uses.
Result<std::uint32_t> FreeRedisNumber(const ClusterChoice& cluster, const BackupManifest& manifest,
                                      const BackedUpKeyspace& from);

/// For a keyspace that was filled in place.
Status SetRedisNumber(const ClusterChoice& cluster, const BackedUpKeyspace& from,
                      const std::string& name, const RedisNumber& chosen);

/// Closes `target`, which is about to get the keys of `from`, to Redis's key patterns, unless they
/// are known to have covered `from`.
Status KeepClosedToRedisPatterns(const ClusterChoice& cluster, const BackedUpKeyspace& from,
                                 const Json& target);

/// Tells the operator of a keyspace that has lost its number, or did not get it back.
void ReportRedisNumber(const ClusterChoice& cluster, const BackedUpKeyspace& from,
                       const std::string& name, const RedisNumber& chosen);

}  // namespace coterie::cli
