#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/sync.h"
#include "runtime/world.h"
#include "sql/change_stream.h"
#include "sql/session.h"

namespace coterie::door::postgres {

/// What all scripted sessions of a test share, and what the test sets.
struct Script {
  explicit Script(runtime::World& the_world) : world(the_world), changed(the_world.executor()) {}
  runtime::World& world;
  runtime::Notification changed;
  std::optional<sql::SqlError> commit_error;  ///< of the next commit
  std::size_t fetched = 0;                    ///< rows, by all portals
  std::size_t sessions = 0;                   ///< that there are
};

/// Stands in for SQL: it knows a dozen statements by heart, and answers them as PostgreSQL does.
///
///     SELECT 1; SELECT $1::int4; SELECT $1::text; SELECT generate_series(1,N)
///     SELECT 1/(3-x) FROM generate_series(1,5) x       two rows, then 22012
///     SELECT pg_sleep(1000)                            until it is cancelled
///     BEGIN; COMMIT; ROLLBACK; SET application_name TO x
///     CREATE TEMP TABLE t (a int, b text); INSERT INTO t VALUES (1,'one'); SELECT * FROM t
///     COPY t FROM STDIN [options]; COPY t TO STDOUT [options]
class ScriptedSession final : public sql::Session {
 public:
  sql::SqlStatus CheckMayReplicate() const override { return sql::Refuse("0A000", "no slots"); }
  runtime::Task<sql::SqlResult<sql::ReplicationReply>> RunReplicationCommand(
      std::string /*text*/) override {
    co_return sql::Refuse("0A000", "no slots");
  }

  ScriptedSession(Script& script, const sql::SessionStart& start);
  ~ScriptedSession() override { --script_.sessions; }

  runtime::Task<sql::SqlResult<std::vector<std::string>>> Split(std::string_view text) override;
  runtime::Task<sql::SqlResult<std::shared_ptr<const sql::Prepared>>> Prepare(
      std::string text, std::vector<sql::Oid> parameters) override;
  runtime::Task<sql::SqlResult<std::unique_ptr<sql::Portal>>> Bind(
      std::shared_ptr<const sql::Prepared> statement, sql::Row values) override;
  runtime::Task<sql::SqlStatus> EndImplicit() override;
  void Fail() override;
  Transaction transaction() const override { return transaction_; }
  void Cancel() override;
  std::string Setting(std::string_view name) const override;
  sql::SqlStatus Set(std::string_view name, std::string value) override;
  Told TakeTold() override { return std::exchange(told_, {}); }

  static sql::NewSession Of(Script& script);

 private:
  class Running;
  using Table = std::vector<sql::Row>;

  sql::SqlResult<std::string> Do(const std::string& text);
  void Warn(std::string_view state, std::string message);

  Script& script_;
  std::map<std::string, std::string, std::less<>> settings_;
  Transaction transaction_ = Transaction::kIdle;
  bool failed_ = false;  // outside of BEGIN
  bool cancelled_ = false;
  Table table_;
  Table committed_;
  Told told_;
};

}  // namespace coterie::door::postgres
