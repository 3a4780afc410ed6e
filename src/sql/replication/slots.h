#pragma once

#include <optional>
#include <string>
#include <vector>

#include "coterie/sql.pb.h"
#include "sql/change_stream.h"
#include "sql/state/session_state.h"

// Replication slots. A slot is a record of its database, a history hold that begins at its
// confirmed position, and an advisory lock that admits one session.
namespace coterie::sql {

inline constexpr std::size_t kSlotsMax = 100;

/// Errors: 42501; 0A000, the cluster's format version has no slots.
SqlStatus CheckMayReplicate(const SessionState& session);

/// It is above all commits that were acknowledged before the call.
runtime::Task<SqlResult<Lsn>> CurrentLsn(SessionState* session);
/// Waits until this node's clock has passed it, for a few seconds at most.
runtime::Task<void> AwaitLsn(runtime::World* world, Lsn lsn);

/// Returns the consistent point: the slot has the transactions after TimeBeforeLsn of that. A
/// temporary slot ends with the session. Errors: 42602, 42710, 53400, 58P01.
runtime::Task<SqlResult<Lsn>> CreateSlot(SessionState* session, std::string name,
                                         std::string plugin, bool temporary);
/// Errors: 42704; 55006, another session has it and the call is not to wait.
runtime::Task<SqlStatus> DropSlot(SessionState* session, std::string name, bool waits);

struct SlotStatus {
  std::string name;
  catalog::ReplicationSlot record;
  bool active = false;
  std::string_view wal_status{};  ///< "reserved", "unreserved" (it has no hold) or "lost"
};
runtime::Task<SqlResult<std::vector<SlotStatus>>> ListSlots(SessionState* session);

/// 55000.
std::unexpected<SqlError> SlotIsLost(std::string_view name);

/// A slot that a session has to itself, until Release or the end of the session.
class AcquiredSlot {
 public:
  /// The session outlives the result. Errors: 42704, 55000, 55006.
  static runtime::Task<SqlResult<AcquiredSlot>> Acquire(SessionState* session, std::string name);

  const std::string& name() const { return name_; }
  /// Save stores its changes. The confirmed position never goes back.
  catalog::ReplicationSlot& record() { return record_; }
  const catalog::ReplicationSlot& record() const { return record_; }
  /// Also moves the hold, if that is due.
  runtime::Task<SqlStatus> Save();
  runtime::Task<void> Release();

 private:
  AcquiredSlot(SessionState* session, std::string name, catalog::ReplicationSlot record)
      : session_(session), name_(std::move(name)), record_(std::move(record)) {}

  SessionState* session_;
  std::string name_;
  catalog::ReplicationSlot record_;
  std::uint64_t held_from_ms_ = 0;  // 0: this session has not moved the hold
};

}  // namespace coterie::sql
