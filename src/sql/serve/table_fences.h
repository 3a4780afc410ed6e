#pragma once

#include <cstddef>
#include <map>
#include <memory>

#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

/// Backs the locks of LOCK TABLE that conflict with themselves by a lock on a key, so that two
/// holders on nodes that cannot reach each other do not both commit. Each key is held by a
/// transaction of its own, so that it can be taken before the session's snapshot.
class TableFences {
 public:
  /// The session outlives it.
  explicit TableFences(SessionState& session) : session_(session) {}

  /// `depth`: the number of SchemaLocks that the session holds. Errors: as LockKeys.
  runtime::Task<SqlStatus> Take(Oid table, std::size_t depth);
  /// Before a commit. Error: 40001, one was lost with a shard's leader.
  runtime::Task<SqlStatus> Confirm();
  /// Releases those of a greater depth; 0: all.
  void Release(std::size_t depth);

 private:
  struct Fence {
    std::size_t depth;
    std::unique_ptr<Work> holder;
  };

  SessionState& session_;
  std::map<Oid, Fence> fences_;
};

}  // namespace coterie::sql
