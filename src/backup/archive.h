#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "backup/archive_holds.h"
#include "backup/cluster_changes.h"
#include "backup/copy.h"
#include "backup/files.h"
#include "backup/state_rows.h"
#include "base/status.h"
#include "client/process.h"

// What is written to keyspaces after their backup, beside it: `KEYSPACE.changes.N`, files like its
// others. README.md describes their records. Everything here blocks.
namespace coterie::cli {

class BackupArchive {
 public:
  /// All outlive it. `tag` is given for a schedule. It ends the names of files, so that two
  /// archivers do not overwrite each other's, and no failure of one keyspace stops the others.
  BackupArchive(const BackupCopy& copy, OpenBackup& backup, std::string tag = "");
  ~BackupArchive();

  /// Follows these keyspaces of the backup; none: all that can be archived. Errors: kNoKeyspace;
  /// kUnimplemented: what is written to it has no order.
  Status Add(const std::vector<std::string>& keyspaces);
  /// For a backup that is being created, around the copy of each keyspace. Tables are followed from
  /// before their copy on, because nodes keep little of their history.
  void BeforeCopy(const Json& declared);
  void AfterCopy(const BackedUpKeyspace& keyspace);

  /// Reads what was written since the last time. Errors: as ChangesReader and BackupPlace.
  Status Follow();
  /// The same about once a second, for BackupPlaces::between_blocks. Follow reports the errors.
  void FollowIfDue();
  /// Follow, also for the keyspaces that pause after a long window.
  Status FollowNow();
  /// Makes it durable. Errors: as BackupPlace.
  Status Keep();
  /// Does both periodically until a signal arrives, and calls `kept` after each Keep. It also
  /// records changes to the cluster. After a signal it releases its holds; after an error they
  /// stay.
  Status FollowUntilStopped(SignalWatch& signals, const std::function<void()>& kept = nullptr);

  /// The names of the keyspaces that it is of.
  std::vector<std::string> keyspaces() const;
  /// Whether FollowUntilStopped will add this keyspace of the cluster map to the backup.
  bool WillAdopt(const Json& declared) const;
  struct Progress {
    std::optional<std::uint64_t> until_ms;  ///< of the keyspace that is furthest behind
    std::string error;                      ///< of one that has stopped, or fails for long
    bool needs_backup = false;              ///< one cannot go on without another backup
    std::vector<std::string> dropped;
  };
  Progress progress() const;
  /// The earliest time of the databases with effects and their destinations that still advance.
  std::uint64_t EffectsArchivedUntil() const;
  std::uint64_t NowMs() const;

 private:
  struct Followed;
  Followed* Find(const std::string& name) const;
  Followed& Start(const Json& declared, bool required);
  Status FollowOne(Followed& one);
  Status ReadWindow(Followed& one);
  Status Take(Followed& one, const storage::BackupRecord& record);
  Status Write(Followed& one, const storage::BackupRecord& record);
  Status EndFile(Followed& one);
  /// Returns the error if it ends the archive of all keyspaces.
  Status NoteFailure(Followed& one, Error error);
  /// Records the cluster's version. False: no node responds. If it is not the backup's cluster,
  /// nothing is written any more.
  bool CheckCluster();
  void FollowCluster();
  /// `copies`: as for ClusterChanges::RecordUsers.
  void FollowUsers(bool copies);
  /// Copies a keyspace that was created after the backup, and follows it.
  Status Adopt(const Json& declared);

  const BackupCopy& copy_;
  OpenBackup& backup_;
  const std::string tag_;
  ArchiveHolds holds_;
  ClusterChanges cluster_changes_;
  bool whole_ = true;  // no keyspaces were named
  bool stopping_ = false;
  bool cluster_error_reported_ = false;
  std::string copying_;               // the keyspace that is being copied, if it has a hold
  std::optional<Error> fatal_error_;  // that FollowIfDue has met
  Instant keep_at_{};
  Instant follow_users_at_{};
  std::map<std::string, Instant> adopt_at_;  // of new keyspaces whose copy has failed
  std::vector<std::unique_ptr<Followed>> followed_;
  Instant follow_at_{};               // max() while a window is read
  std::optional<Error> write_error_;  // an open file may lack a block
};

}  // namespace coterie::cli
