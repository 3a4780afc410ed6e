#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backup/copy.h"
#include "backup/files.h"
#include "backup/writer.h"
#include "base/status.h"

// What is written to keyspaces after their backup, beside it: `KEYSPACE.changes.N`, files like its
// others. Their records are writes in order (service/backup/changes.cc) and, behind those that were
// read together, one that says when that was. Everything here blocks.
namespace coterie::cli {

/// Behind writes: a keyspace was so at `at`, and without them at `before`.
struct ArchivedMoment {
  std::uint64_t before_ms = 0;
  BackupMoment at{};
};
std::string EncodeMoment(const ArchivedMoment& moment);
std::optional<ArchivedMoment> DecodeMoment(std::string_view bytes);

class BackupArchive {
 public:
  /// All outlive it. Errors: kNoKeyspace; kUnimplemented: what is written to it has no order.
  static Result<std::unique_ptr<BackupArchive>> Of(const BackupCopy& copy, OpenBackup& backup,
                                                   const std::vector<std::string>& keyspaces);
  ~BackupArchive();

  /// Reads what was written since the last time. Errors: as ChangesReader.
  Status Follow();
  /// Makes it durable. Errors: as BackupPlace.
  Status Keep();
  /// The names of the keyspaces that it is of.
  std::vector<std::string> keyspaces() const;

 private:
  struct Followed;
  explicit BackupArchive(OpenBackup& backup);
  Status FollowOne(Followed& one);
  Status Add(Followed& one, const storage::BackupRecord& record);

  OpenBackup& backup_;
  std::vector<std::unique_ptr<Followed>> followed_;
};

}  // namespace coterie::cli
