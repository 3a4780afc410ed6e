#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/time.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "sql/error.h"

namespace coterie::sql {

class Database;
class Snapshot;
class Work;

/// The IDs of txid_current and pg_current_xact_id, which increase across all nodes within a
/// database. A transaction gets one only when it asks.
///
/// One record has the next ID and those in progress, each with a lease that its reactor renews. A
/// transaction that writes also puts its ID into a slot of a ring, so it is committed exactly when
/// that is. An ID that is in no slot, and has no lease any more, is aborted.
class TransactionIds {
 public:
  static constexpr std::uint64_t kFirst = 1000;
  /// The outcome of so many of the latest IDs is known.
  static constexpr std::uint64_t kSlots = 1U << 16U;

  /// `database` owns it.
  explicit TransactionIds(Database& database);

  /// Concurrent calls share one write. Errors: those of the keyspace, never 40003.
  runtime::Task<SqlResult<std::uint64_t>> Assign();
  /// Has the commit of `work` record that the ID is committed. Error: 40001, its lease may end
  /// before that.
  SqlStatus MarkCommit(std::uint64_t id, Work* work);
  /// The transaction has ended, or is unknown to have if it was marked and is not `committed`.
  /// True: that is still to be written.
  bool End(std::uint64_t id, bool committed);
  /// A marked transaction has certainly not committed.
  void Unmark(std::uint64_t id);
  /// Returns once all calls of End so far are written, or have failed to be.
  runtime::Task<void> AwaitEnded();

  enum class Outcome : std::uint8_t { kInProgress, kCommitted, kAborted, kForgotten, kUnassigned };
  runtime::Task<SqlResult<Outcome>> OutcomeOf(std::uint64_t id);

  struct Visible {
    std::uint64_t next = kFirst;
    std::vector<std::uint64_t> in_progress{};  ///< ascending
  };
  /// As a statement of `work` sees them.
  runtime::Task<SqlResult<Visible>> Read(Work* work, Snapshot* snapshot);

 private:
  struct Update;
  struct Lease {
    Instant renewed;
    bool marked = false;
  };

  /// The update that is written next.
  std::shared_ptr<Update> NextUpdate();
  void StartWriting();
  runtime::Task<void> WriteUpdates();

  Database& database_;
  std::map<std::uint64_t, Lease> running_;  // those of this reactor
  std::shared_ptr<Update> next_;
  std::shared_ptr<Update> current_;
  bool writing_ = false;
  runtime::Notification wake_;
  runtime::Scope scope_;
};

}  // namespace coterie::sql
