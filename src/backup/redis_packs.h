#pragma once

#include "backup/restore.h"
#include "storage/backup_block.h"

// Version 11 cannot read packed Redis collections, so neither its `coterie` program nor a cluster
// with such a node may restore them.
namespace coterie::cli {

/// Whether a record of a Redis database is the key record of a packed collection.
bool IsPackedRedisKey(const storage::BackupRecord& record);
/// The mark in a keyspace's manifest entry, which raises the manifest's format.
void MarkRedisPacks(Json& declared);
bool HasRedisPacks(const Json& declared);

/// Blocks. Error kUnimplemented: `from` has packs, and the cluster's active version has none.
Status CheckRedisPacks(const RestoreSpec& spec, OpenBackup& backup, const BackedUpKeyspace& from);

}  // namespace coterie::cli
