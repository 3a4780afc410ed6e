#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "backup/archive.h"
#include "backup/effects_cut.h"
#include "backup/restore.h"
#include "base/status.h"

// A keyspace as it was at some moment after its backup: what the backup has, and over it what was
// written up to then.
namespace coterie::cli {

/// "1204": a revision; "2026-12-20 14:05:10.5", with or without 'T', 'Z' and the fraction: a time,
/// in UTC. Error kInvalidArgument.
Result<BackupMoment> ParseMoment(const std::string& text);
/// "2026-12-20 14:05:10.500 UTC".
std::string TimeText(std::uint64_t at_ms);

/// The first moment to which its archive can restore it.
BackupMoment EarliestMoment(const BackedUpKeyspace& keyspace);
/// Error kInvalidArgument: that moment is not in the archive.
Status CheckArchivedMoment(const BackedUpKeyspace& from, const BackupMoment& until);

/// What writes up to a moment have made of their keys. Pure; in memory, so an archive of weeks
/// needs as much of it as was changed in that time.
class WritesUntil {
 public:
  /// `from`: what the writes begin behind. `until` has a revision or a time.
  WritesUntil(const BackupMoment& from, const BackupMoment& until) : until_(until), at_(from) {
    at_.at_ms = until.at_ms;
  }

  /// The next of the archive. False: all that counts was taken. Error kMalformed.
  Result<bool> Take(const storage::BackupRecord& record);

  /// After the last Take: replaces or deletes these rows of a range keyspace.
  void Apply(const RowChanges& changes);

  /// Each key's record as a backup has it; nullopt: it was deleted.
  const std::map<std::string, std::optional<std::string>>& keys() const { return keys_; }
  /// The seconds of each lease that they name.
  const std::map<std::int64_t, std::int64_t>& leases() const { return leases_; }
  /// The moment that it came to: of one with revisions, which are read now and then, perhaps a
  /// little earlier than was asked for.
  const BackupMoment& at() const { return at_; }

 private:
  using Keys = std::map<std::string, std::optional<std::string>>;
  Result<bool> End(const ArchivedMoment& moment);

  const BackupMoment until_;
  BackupMoment at_;
  Keys keys_;
  Keys unsure_;            // since the last ArchivedMoment
  std::int64_t last_ = 0;  // the revision of the newest of them
  std::map<std::int64_t, std::int64_t> leases_;
};

/// As RestoreSelected, as it was `until` then. `scratch`: a directory in which a copy lies
/// meanwhile. Errors: and kInvalidArgument: the archive is not of that moment.
Result<std::string> RestorePast(const RestoreSpec& spec, AdminSession& session, OpenBackup& backup,
                                const BackedUpKeyspace& from, const std::string& name,
                                const BackupMoment& until, const std::string& scratch);

struct PastTarget {
  BackupMoment until;  ///< at or after the end of the archive: all of it; zero: none of it
  std::string scratch;
  std::int64_t revision_date_s = 0;  ///< for RevisionAfterRestore; 0: the revision is kept
  const EffectsCut* cut = nullptr;   ///< of which the keyspace is a member
};
/// Restores a keyspace under its own name, as far as its archive goes towards the target.
Result<std::string> RestoreUpTo(const RestoreSpec& spec, AdminSession& session, OpenBackup& backup,
                                const BackedUpKeyspace& from, const PastTarget& target);
/// Restores a member of `cut`, as RestorePast does.
Result<std::string> RestoreAtCut(const RestoreSpec& spec, AdminSession& session, OpenBackup& backup,
                                 const BackedUpKeyspace& from, const std::string& name,
                                 const EffectsCut& cut, const std::string& scratch);
/// The ID of the backup as of `until`. It is the same each time, so that an import can resume.
std::uint64_t IdOfPast(const BackupManifest& manifest, const BackupMoment& until);
/// Where a restore that was killed has left its copy.
std::string ScratchDirectoryOf(const BackupManifest& manifest, const BackupMoment& until,
                               const std::string& scratch);

/// A revision above all that the lost cluster can have reached after `revision`. It follows the
/// date, so that it is also above those of a cluster that was restored from the same backup before.
std::int64_t RevisionAfterRestore(std::int64_t revision, std::int64_t date_s);

}  // namespace coterie::cli
