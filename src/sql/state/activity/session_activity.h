#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/time.h"
#include "runtime/executor.h"
#include "sql/session.h"
#include "sql/state/activity/counters.h"
#include "sql/state/activity/waits.h"

namespace coterie::activity {
class Report;
}

namespace coterie::sql {

class Database;

/// What a session is doing, as pg_stat_activity, pg_locks and the progress views show it. Keeping
/// it current allocates nothing. Times are as timestamptz.
class SessionActivity {
 public:
  /// Nodes exchange these numbers.
  enum class State : std::uint8_t { kIdle, kActive, kInTransaction, kInFailedTransaction };
  static constexpr std::size_t kQueryBytesMax = 1023;

  /// `database` outlives it.
  explicit SessionActivity(Database& database) : database_(database) {}

  /// It is a client's session, and begins.
  void Connect();
  void Disconnect(Session::Ending ending);

  /// The client has sent a statement. `is_whole`: the text has all statements up to EndQuery, and
  /// their own texts do not replace it.
  void BeginQuery(std::string_view text, bool is_whole = false);
  /// The client may send its next query.
  void EndQuery(Session::Transaction transaction);
  /// Without effect within a transaction.
  void BeginTransaction(std::int64_t now);
  void EndTransaction(bool committed);

  /// Counts rows that the transaction has written.
  void CountWrites(Oid table, WriteCounts counts);
  /// The statement will run again, so its writes so far do not count.
  void DiscardWrites() { writes_.clear(); }
  /// Has long statements update their jobs. To be called now and then.
  void ReportProgress();

  State state() const { return state_; }
  const std::string& query() const { return query_; }
  /// Whether `query` is all that the client has sent.
  bool has_whole_query() const { return is_whole_ && query_.size() < kQueryBytesMax - 3; }
  std::int64_t started() const { return started_; }
  std::int64_t query_started() const { return query_started_; }
  std::int64_t state_changed() const { return state_changed_; }
  std::uint64_t transaction_count() const { return transaction_count_; }
  /// By all its statements so far.
  std::uint64_t rows_written() const { return rows_written_; }

  std::int64_t transaction_started = 0;  ///< 0: it has no transaction
  std::uint64_t query_id = 0;            ///< 0: pg_stat_statements does not track it
  /// A rollback is not counted yet, since the client will see none if the retry succeeds.
  bool may_retry = false;
  bool terminated = false;  ///< by pg_terminate_backend
  Wait wait;
  std::optional<DeadlockVerdict> deadlock;
  /// See TransactionIds. 0: it has not asked for one.
  std::uint64_t transaction_id = 0;
  runtime::ListNode works;     ///< the Works in which it may hold locks or wait
  runtime::ListNode progress;  ///< its Progress objects

  /// Both those of PREPARE and those of the protocol.
  struct NamedStatement {
    std::string name;
    std::shared_ptr<const Prepared> statement;
    bool from_sql = false;
  };
  std::function<std::vector<NamedStatement>()> prepared_statements;
  /// The cluster's sessions as this statement has last seen them, and when; null: it has not.
  std::shared_ptr<const activity::Report> seen_sessions;
  Instant seen_at{};

 private:
  static constexpr std::size_t kWrittenTablesMax = 16;

  void ChangeState(State state);
  void FlushWrites();

  Database& database_;
  State state_ = State::kIdle;
  std::string query_;
  bool is_whole_ = false;
  std::int64_t started_ = 0;
  std::int64_t query_started_ = 0;
  std::int64_t state_changed_ = 0;
  std::uint64_t transaction_count_ = 0;
  std::uint64_t rows_written_ = 0;
  std::vector<std::pair<Oid, WriteCounts>> writes_;  // that are not counted yet
};

/// Shows a wait in pg_stat_activity and pg_locks while it lives.
class WaitScope {
 public:
  WaitScope(SessionActivity& activity, Wait wait)
      : activity_(activity), outer_(std::exchange(activity.wait, std::move(wait))) {}
  WaitScope(const WaitScope&) = delete;
  WaitScope& operator=(const WaitScope&) = delete;
  ~WaitScope() { activity_.wait = std::move(outer_); }

 private:
  SessionActivity& activity_;
  Wait outer_;
};

/// A statement as other users may see it: CREATE USER and its like end before the password.
std::string_view WithoutPassword(std::string_view text);

}  // namespace coterie::sql
