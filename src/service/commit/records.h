#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "base/time.h"
#include "coterie/commit.pb.h"
#include "node/kind/ranges.h"
#include "node/kind/registers.h"
#include "runtime/task.h"

namespace coterie::node {

/// The records of one keyspace's transactions with participants outside: the log that coordinators
/// on all nodes share. Each change is made as if alone. Errors of all: those of the keyspace's
/// reads and writes; what may have happened may be asked for again.
class CommitRecords {
 public:
  struct Begun {
    commit::Record record;
    bool created = false;  ///< false: there was one with its id, and that is `record`
  };
  /// Says how a record is to be; false: as it is. Called once a try: no effects beyond that.
  using Edit = std::function<bool(commit::Record& record)>;
  /// What is done to keys of the keyspace together with an edit that changed something.
  using Also = std::function<runtime::Task<Status>(RangeTransaction& transaction)>;

  virtual ~CommitRecords() = default;
  virtual runtime::Task<Result<Begun>> Begin(commit::Record record, Instant deadline) = 0;
  /// Answers what stands. One that has ended does not change any more. Errors:
  /// ErrorCode::kNoTransaction; those of `also`, and then nothing has happened.
  virtual runtime::Task<Result<commit::Record>> Change(std::string id, Edit edit, Instant deadline,
                                                       Also also = {}) = 0;
  /// Error ErrorCode::kNoTransaction.
  virtual runtime::Task<Result<commit::Record>> Find(std::string id, Instant deadline) = 0;
  /// Those that are open, or have ended, with ids greater than `after`, ascending; at most `max`.
  virtual runtime::Task<Result<std::vector<commit::Record>>> List(bool ended, std::string after,
                                                                  std::size_t max,
                                                                  Instant deadline) = 0;
  /// Forgets some that have ended.
  virtual runtime::Task<Status> Forget(std::vector<std::string> ids, Instant deadline) = 0;
};

/// In a keyspace that is partitioned by range. `ranges` outlives it.
std::unique_ptr<CommitRecords> RecordsInRanges(Ranges& ranges, std::string keyspace);
/// In one of registers, which take no changes of other keys: there is no `also`. `registers`
/// outlives it.
std::unique_ptr<CommitRecords> RecordsInRegisters(Registers& registers);

/// Writes down in a transaction over ranges, under a name, that it is committed, so that whoever
/// lost its answer can ask. If the name is taken, nothing is written: the record that has it.
runtime::Task<Result<std::optional<commit::Record>>> NoteCommit(RangeTransaction& transaction,
                                                                std::string id,
                                                                std::uint64_t now_ms);

/// Keys below this are of records, in either.
inline constexpr char kRecordsBelow[] = {'\0', 't', 'x', 'n', '/'};
std::string OpenRecordKey(const std::string& id);
std::string EndedRecordKey(const std::string& id);

}  // namespace coterie::node
