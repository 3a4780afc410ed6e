#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "sql/serve/statement.h"
#include "sql/state/activity/waits.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

/// The table locks that shards keep for one transaction. From format version 12 on, those are only
/// the fences; SchemaLocks has the rest.
///
/// Before that, a table lock is a lock on up to two empty keys. A transaction of its own holds
/// them, so that they can be taken before the session's snapshot. Ordinary statements conflict only
/// with SHARE and stronger modes. To save them a round trip, they lock only the tables that the
/// catalog marks as `lockable`, which the first LOCK TABLE in such a mode does. A schema change
/// locks the tables that it has changed when it commits.
class TableLocks {
 public:
  /// The session outlives it.
  explicit TableLocks(SessionState& session) : session_(session) {}

  /// Errors: as LockKeys.
  runtime::Task<SqlStatus> Take(Oid table, TableLockMode mode,
                                txn::IfLocked if_locked = txn::IfLocked::kWait);
  /// Those that a query or a change of rows needs.
  runtime::Task<SqlStatus> TakeFor(const Statement* statement);
  /// Takes those that the writes of `work` need, and confirms the ones that exclude other writers.
  /// Error: 40001, one was lost with a shard's leader.
  runtime::Task<SqlStatus> PrepareCommit(const Work* work);
  /// Backs a lock of LOCK TABLE that conflicts with itself, so that two holders on nodes that
  /// cannot reach each other do not both commit. `depth`: the number of SchemaLocks. Errors: as
  /// LockKeys.
  runtime::Task<SqlStatus> Fence(Oid table, std::size_t depth);
  /// Those of a greater depth.
  void ReleaseFences(std::size_t depth);
  void Release();
  bool is_holding() const { return !held_.empty(); }

 private:
  runtime::Task<SqlStatus> TakeKeys(std::vector<std::string> keys, txn::LockMode mode,
                                    txn::IfLocked if_locked);
  runtime::Task<SqlStatus> Confirm();

  struct FenceKey {
    std::size_t depth;
    std::unique_ptr<Work> holder;
  };

  SessionState& session_;
  std::map<Oid, FenceKey> fences_;
  std::unique_ptr<Work> holder_;
  std::map<std::string, txn::LockMode> held_;
};

/// Whether TakeFor has anything to do.
bool NeedsTableLocks(const SessionState& session, const Statement& statement);

}  // namespace coterie::sql
