#pragma once

#include <functional>
#include <set>
#include <string>

#include "backup/files.h"
#include "backup/restore.h"
#include "base/status.h"
#include "storage/backup_block.h"

// Keeps a shredded key of an encrypted event stream from coming back with a backup of `event-keys`.
// A key is named by its stream there. Everything here blocks.
namespace coterie::cli {

/// The keys that `keys` knows as shredded, by the end of its archive. Errors: as VisitRecords.
Result<std::set<std::string>> ShreddedKeysIn(OpenBackup& backup, const BackedUpKeyspace& keys);

/// Whether the record is the event of a key that EraseShreddedKeys has erased. It has the digest of
/// the original, which the hash chain needs.
bool IsErasedKey(const storage::BackupRecord& record);

/// Erases the keys that `newest` knows as shredded from it, from its bases, and from the cluster's
/// other backups beside it. It names those that it cannot rewrite on the standard error, since
/// `newest` is sound in any case.
void EraseShreddedKeys(OpenBackup& newest);

using KeyspaceRestorer = std::function<Result<std::string>(
    const RestoreSpec& spec, OpenBackup& backup, const BackedUpKeyspace& from)>;
/// Calls `restore` with `keys`, or with a temporary copy in which all keys are shredded that the
/// cluster, the backup or `spec` knows as such. Errors: as RestoreKeyspace; kContended if a key is
/// shredded meanwhile.
Result<std::string> RestoreEventKeys(const RestoreSpec& spec, AdminSession& session,
                                     OpenBackup& backup, const BackedUpKeyspace& keys,
                                     const KeyspaceRestorer& restore);

}  // namespace coterie::cli
