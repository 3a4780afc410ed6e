#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "backup/copy.h"
#include "backup/restore.h"
#include "base/status.h"
#include "service/backup/restore_protocol.h"

// Restores of one bucket or table into a keyspace that is in use. README.md has the steps of each.
// Everything here blocks.
namespace coterie::cli {

// As RestoreSelected. Errors: kNotEmpty: the name is taken; kInvalidArgument: the backup has no
// such bucket or table, or it would not work in this cluster; those of the cluster.
Result<std::string> RestoreBucket(const RestoreSpec& spec, AdminSession& session,
                                  OpenBackup& backup, const BackedUpKeyspace& from,
                                  const std::string& name);
Result<std::string> RestoreSqlTable(const RestoreSpec& spec, AdminSession& session,
                                    OpenBackup& backup, const BackedUpKeyspace& from,
                                    const std::string& name);
Result<std::string> RestoreCqlTable(const RestoreSpec& spec, AdminSession& session,
                                    OpenBackup& backup, const BackedUpKeyspace& from,
                                    const std::string& name);

using node::backup::ConditionalWrite;

/// How often a change of a catalog or schema is tried while clients change it too.
inline constexpr int kSchemaChangeAttemptsMax = 50;

/// Takes a record and the place of its block. False: no more are wanted.
using RecordVisitor =
    std::function<Result<bool>(const storage::BackupRecord& record, const BlockPlace& place)>;
/// Visits the records of these parts of a backup, in order. Errors: kDamagedBackup, those of
/// `visit`.
Status VisitRecords(OpenBackup& backup, std::span<const BackupPart> parts,
                    const RecordVisitor& visit);
/// The same for blocks that VisitRecords has found.
Status VisitRecordsAt(OpenBackup& backup, const std::vector<BlockPlace>& places,
                      const RecordVisitor& visit);

/// A record of a range keyspace. The views point into its bytes.
struct BackupRow {
  std::string_view key;
  std::string_view value;
};
/// Error kDamagedBackup.
Result<BackupRow> ParseBackupRow(std::string_view bytes);

/// The keyspace that gets the bucket or table.
class RestoreTarget {
 public:
  /// `spec` and `session` outlive it. `declared`: as the cluster map has the keyspace.
  RestoreTarget(const RestoreSpec& spec, AdminSession& session, Json declared);
  RestoreTarget(const RestoreTarget&) = delete;

  const Json& declared() const { return declared_; }
  /// Has the node that gets the requests below learn of the keyspace, which may be new.
  Status CatchUp();
  /// The bytes of the records with these key prefixes (node::backup::ExportFilter).
  Result<std::vector<std::string>> Read(std::vector<std::string> key_prefixes) const;
  /// Error kDamagedBackup: the records with these prefixes do not have that digest.
  Status Compare(std::vector<std::string> key_prefixes,
                 const storage::BackupDigest& expected) const;
  /// False: an expectation does not hold, and nothing was written.
  Result<bool> WriteIf(const ConditionalWrite& write);
  /// Writes a block of records without any condition.
  Status WriteBlock(const std::string& block);

 private:
  const Json declared_;
  const BackupCopy copy_;
  BlockSender sender_;
};

/// Collects conditional writes, and sends them in batches. What one call adds stays together.
class WriteBatcher {
 public:
  /// `send` takes each batch.
  explicit WriteBatcher(std::function<Status(ConditionalWrite batch)> send)
      : send_(std::move(send)) {}

  Status Add(ConditionalWrite write);
  Status Put(std::string key, std::string value);
  Status Flush();

 private:
  const std::function<Status(ConditionalWrite)> send_;
  ConditionalWrite batch_;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::cli
