#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "backup/selective_restore.h"
#include "cql/schema/schema.h"
#include "model/tables/requests.h"

// The records in the backup of a wide-column keyspace. service/backup/tables.cc writes them.
namespace coterie::cli {

/// `record` nullopt: the keyspace has no schema yet.
Result<cql::Keyspace> DecodeCqlSchema(const Json& declared,
                                      const std::optional<std::string>& record);
Result<cql::Keyspace> ReadCqlSchema(OpenBackup& backup, const BackedUpKeyspace& from);

/// A storage::BackupKind::kTableRow.
struct CqlRowRecord {
  std::uint64_t shards = 0;
  std::string shard_bound;
  tables::WriteRequest write;

  /// Error kDamagedBackup.
  static Result<CqlRowRecord> Decode(std::string_view bytes);
  std::string Encode() const;
};

/// Tables as they were restored, by their IDs in the backup.
using RestoredCqlTables = std::map<tables::TableId, cql::Table>;

/// Writes the index and view entries that the backup's rows need. A backup reads entries after
/// rows, so it lacks those that became stale and were deleted in between. Call it after the
/// comparison with the backup.
Status WriteDerivedEntries(RestoreTarget& target, BackgroundPause& pause, OpenBackup& backup,
                           const BackedUpKeyspace& from, RestoredCqlTables restored);
/// The same for a whole keyspace.
Status WriteDerivedEntries(RestoreTarget& target, BackgroundPause& pause, OpenBackup& backup,
                           const BackedUpKeyspace& from);

}  // namespace coterie::cli
