#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "verify/protocols/postgres_client.h"

// What the SQL workloads share: their tables, transactions, and the meaning of errors.
namespace coterie::verify {

inline constexpr std::string_view kSqlReadCommitted = "READ COMMITTED";
inline constexpr std::string_view kSqlRepeatableRead = "REPEATABLE READ";

/// Another server's further endpoints may be standbys, whose reads lag.
inline bool SqlReadsAreCurrent(const Target& target) {
  return target.keyspace || target.endpoints.size() == 1;
}

/// How one call runs.
struct SqlCallOptions {
  std::string_view isolation = kSqlReadCommitted;
  /// The call needs no transaction block. Coterie runs such a statement by a different path. On
  /// another server it still gets a block, because the default level there is not known.
  bool alone = false;
  /// A constraint may refuse the call with this SQLSTATE. Other violations are wrong replies.
  std::string_view refusal{};
  bool may_conflict = true;     ///< otherwise a serialization failure is a wrong reply
  bool changes_schema = false;  ///< it gets more time
};

/// Runs each call as one transaction.
class SqlConnection : public Connection {
 public:
  SqlConnection(const Target& target, std::unique_ptr<PostgresClient> client)
      : target_(target), client_(std::move(client)) {}

  Task<Status> Execute(check::Call* call) override;

 protected:
  virtual SqlCallOptions ChooseOptions(const check::Call& call) = 0;
  /// Runs the statements between BEGIN and COMMIT.
  virtual Task<Status> RunStatements(check::Call* call) = 0;

  /// An error of SQL is a failure.
  Task<Result<PostgresResponse>> Run(std::string sql);
  /// Runs a SELECT, and returns rows that all have this many columns.
  Task<Result<std::vector<std::vector<std::string>>>> Select(std::string sql, std::size_t columns);
  /// Returns whether a write changed a row. `command` is its tag without the count. A count above
  /// 1 is a wrong reply, and so is 0 if the row `must_change`.
  bool ChangedRow(const PostgresResponse& response, std::string_view command, bool must_change);
  /// The result of RunStatements for a transaction that the client rolls back.
  Status Abort();
  /// A random time that is long enough for other clients to commit, or to begin waiting for a lock.
  Duration DrawPause();
  /// Waits that long if a block is open.
  Task<void> Pause();

  const Target& target() const { return target_; }
  const SqlCallOptions& options() const { return options_; }
  Random& random() { return target_.world->random(); }

 private:
  Task<Status> RunBlock();
  bool IsImpossible(const PostgresResponse& response) const;

  const Target& target_;
  const std::unique_ptr<PostgresClient> client_;
  // Of the call in progress.
  check::Call* call_ = nullptr;
  SqlCallOptions options_;
  Instant deadline_;
  bool commits_ = false;  // the next statement does
};

/// Creates and drops a workload's tables.
class SqlDriver : public Driver {
 public:
  struct Table {
    std::string name{};
    std::string definition{};  ///< its columns and constraints
  };

  SqlDriver(const Target& target, std::vector<Table> tables)
      : target_(target), tables_(std::move(tables)) {}

  Task<Status> SetUp() override;
  Task<Status> TearDown() override;

 protected:
  const Target& target() const { return target_; }

 private:
  Task<Status> RunAlone(PostgresClient* client, std::string sql);

  const Target& target_;
  const std::vector<Table> tables_;
  bool may_have_tables_ = false;
};

}  // namespace coterie::verify
