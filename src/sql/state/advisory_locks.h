#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/time.h"
#include "node/kind/ranges.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "sql/error.h"

namespace coterie::sql {

class Database;
struct SessionState;

/// Locks that applications give a meaning to, by a number [PG15 §13.3.5]. Who holds one is written
/// in the database's keyspace, so it holds at every node and outlasts leaders. Sessions die with
/// their node: all of its holders are written with a *tenure*, which the node prolongs while there
/// are any. What is left of one that has ended is free.
///
/// A node that could not prolong its tenure ends the sessions that hold locks before anybody else
/// may have them.
class AdvisoryLocks {
 public:
  /// It outlives this.
  explicit AdvisoryLocks(Database& database);
  ~AdvisoryLocks() { scope_.Cancel(); }

  static constexpr Duration kTenure = 10s;
  static constexpr Duration kProlongEvery = 2500ms;
  static constexpr Duration kEndsAfter = 7s;  ///< without having prolonged it

  struct Wish {
    std::string lock;
    bool shared = false;
    bool transaction = false;  ///< until that ends, not the session
    bool waits = true;
  };
  /// False: others have it, and it was not to wait. Errors: those of LockWait::Check, and of the
  /// keyspace.
  runtime::Task<SqlResult<bool>> Take(SessionState* session, Wish wish);
  /// Gives back what a session has taken once; false: it has not.
  runtime::Task<SqlResult<bool>> Give(SessionState* session, std::string lock, bool shared);
  /// The same with all that it holds, or all that it holds until its transaction ends. If that
  /// cannot be written, the session ends. `after`: a serial(); the transaction keeps its older
  /// locks.
  runtime::Task<void> GiveAll(SessionState* session, bool transaction, std::uint64_t after = 0);
  /// Grows with each lock that a transaction takes.
  std::uint64_t serial() const { return serial_; }
  /// Whether what it holds is still its own: to be asked before it commits. Error: 57P01.
  SqlStatus Check(const SessionState& session) const;
  /// The session ends: the same, in the background.
  void Forget(SessionState* session);

 private:
  class Waiter;
  enum class Mode : std::uint8_t { kNone, kShared, kExclusive };
  static Mode ModeOf(const SessionState& session, const std::string& lock);
  /// Writes in which mode a session holds the lock. False: others are in the way. A shared
  /// request yields to the waiters before `queued_at`, and an exclusive one that `waits` joins
  /// them.
  runtime::Task<SqlResult<bool>> Write(std::uint64_t session, std::string lock, Mode mode,
                                       std::int64_t queued_at = 0, bool waits = false);
  /// Until the session has the lock in the mode of `wish`, which is more than it has now.
  runtime::Task<SqlResult<bool>> Acquire(SessionState* session, const Wish* wish);
  runtime::Task<void> Clear(std::uint64_t session, std::vector<std::string> locks);
  runtime::Task<void> Prolong(std::uint64_t tenure);
  void Note(SessionState* session, const std::string& lock);
  void Lose();
  /// Has the first of the lock's waiters try again.
  void WakeFirst(const std::string& lock);

  Database& database_;
  std::uint64_t tenure_ = 0;  // 0: nobody holds anything
  std::uint64_t last_session_ = 0;
  std::uint64_t serial_ = 0;
  Instant prolonged_{};               // when it was last asked for, with success
  std::set<SessionState*> sessions_;  // that hold locks, or may
  std::size_t clearing_ = 0;          // that have ended, and whose locks are being given back
  std::map<std::string, std::list<Waiter*>> waiters_;  // by lock; no list is empty
  runtime::Scope scope_;
};

/// Begins the lock of a replication slot. No function takes or releases such a lock.
inline constexpr char kSlotLockKind = '3';

/// Whether a session of any node holds the lock. `now`: as timestamptz.
runtime::Task<Result<bool>> IsAdvisoryLockHeld(node::RangeTransaction* transaction,
                                               std::string lock, std::int64_t now);

}  // namespace coterie::sql
