#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "backup/copy.h"
#include "backup/files.h"
#include "backup/state_rows.h"
#include "base/status.h"
#include "client/process.h"

// What is written to keyspaces after their backup, beside it: `KEYSPACE.changes.N`, files like its
// others. README.md describes their records. Everything here blocks.
namespace coterie::cli {

/// Whether a keyspace of this kind can be archived, as the cluster map has it.
bool CanBeArchived(const Json& declared);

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
  /// Makes it durable. Errors: as BackupPlace.
  Status Keep();
  /// Does both periodically until a signal arrives, and calls `kept` after each Keep.
  Status FollowUntilStopped(SignalWatch& signals, const std::function<void()>& kept = nullptr);

  /// The names of the keyspaces that it is of.
  std::vector<std::string> keyspaces() const;
  struct Progress {
    std::optional<std::uint64_t> until_ms;  ///< of the keyspace that is furthest behind
    std::string error;                      ///< of one that has stopped, or fails for long
    bool needs_backup = false;              ///< one cannot go on without another backup
    std::vector<std::string> dropped;
  };
  Progress progress() const;

 private:
  struct Followed;
  Followed* Find(const std::string& name) const;
  Followed& Start(const Json& declared, bool required);
  Status FollowOne(Followed& one);
  Status ReadWindow(Followed& one);
  Status Take(Followed& one, const storage::BackupRecord& record);
  Status Write(Followed& one, const storage::BackupRecord& record);
  void NoteFailure(Followed& one, Error error);

  const BackupCopy& copy_;
  BackupCopy brief_;  // gives up soon, for keyspaces that must not delay the others
  OpenBackup& backup_;
  const std::string tag_;
  std::vector<std::unique_ptr<Followed>> followed_;
  Instant follow_at_{};               // max() while a window is read
  std::optional<Error> write_error_;  // an open file may lack a block
};

}  // namespace coterie::cli
