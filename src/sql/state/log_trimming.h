#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "sql/state/database.h"

// Removes records of the insert log and of the change log.

namespace coterie::sql {

/// Adds the key of a record, and those of its chunks.
void AddKeysOfLogRecord(const std::string& key, std::string_view stored,
                        std::vector<std::string>* keys);

runtime::Task<Status> TrimLogKeys(runtime::World* world, node::Ranges* ranges, std::string database,
                                  std::vector<std::string> keys);
/// Removes the records of one page of `part`. Returns where the next begins; "": there is none.
runtime::Task<Result<std::string>> TrimLogPage(runtime::World* world, node::Ranges* ranges,
                                               std::string database, txn::ScanPart part);

/// Has the change log emptied of what `work` has just committed or prepared. Slots read the records
/// from the history. `catalog`: the one that it leaves.
void TrimChangeLogs(Database& database, const Work& work, const Catalog& catalog);

/// The job that empties the change log (catalog/change_log.h). What a node leaves undone is removed
/// with the next change that any node logs.
class ChangeLogTrimmer {
 public:
  explicit ChangeLogTrimmer(Database& database);

  /// A transaction has written records in the log's storage.
  void Wake(std::uint32_t storage);

 private:
  void BeginRound();
  runtime::Task<Result<runtime::JobStep>> Step();

  Database& database_;
  std::map<std::uint32_t, std::uint64_t> due_;    // by storage: the microsecond of the last Wake
  std::map<std::uint32_t, txn::ScanPart> round_;  // by storage: what is left of this round
  runtime::Notification woken_;
  runtime::Scope scope_;
};

}  // namespace coterie::sql
