#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "backup/past.h"
#include "backup/state_rows.h"

// How each data model turns a backup and its archive into the backup of a later moment. Everything
// here blocks. Errors: kDamagedBackup, kMalformed, and those of BackupPlace.
namespace coterie::cli {

struct PastCopy {
  OpenBackup& backup;
  const BackedUpKeyspace& from;
  const BackupMoment until;
  const RecordSink write;
  const EffectsCut* const cut = nullptr;  ///< as in PastTarget
  /// The moment that the records are of, with the revision that a restore needs.
  BackupMoment at{};
  bool same_as_backup = false;  ///< nothing was written, because `from` is of that moment
};

Status CopyPastStreams(PastCopy& copy);
/// For a member of `copy.cut`.
Status CopyStreamsAtCut(PastCopy& copy, std::vector<std::string>& warnings);
Status CopyPastEvents(PastCopy& copy);
/// Writes `state`, and the events of the backup and of the archive's first windows as it has them.
Status MergeEvents(PastCopy& copy, const StateRows& state, std::uint64_t windows);
Status CopyPastTables(PastCopy& copy);
/// `declared` and `warnings` are those of the new backup.
Status CopyPastFiles(PastCopy& copy, std::vector<std::string>& warnings);

/// Of a chunk's row or one of its cells; "" for any other row of file metadata.
std::string_view ChunkIdOfRow(std::string_view key);
/// Writes the records of the backup as `writes` have changed them, but not those of chunks.
Status MergeWrites(OpenBackup& backup, const BackedUpKeyspace& from, const WritesUntil& writes,
                   const RecordSink& write);

}  // namespace coterie::cli
