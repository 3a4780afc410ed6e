#include "verify/protocols/postgres.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <ranges>
#include <string>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "verify/protocols/postgres_client.h"
#include "verify/workloads/transactions.h"

namespace coterie::verify {
namespace {

constexpr Duration kSqlSchemaTimeout = 15s;

/// The lists are in two tables, so that transactions span the shards of a scratch keyspace.
std::string SqlTableOf(const Target& target, std::string_view key) {
  return target.scratch + (key < kMiddleListKey ? "_x" : "_y");
}

/// A serialization failure, a deadlock, or two inserts of one key.
bool IsSqlRollback(const PostgresResponse& response) {
  return response.state == "40001" || response.state == "40P01" || response.state == "23505";
}

/// Coterie also reports a change of leaders as 40001, but with the code of that error.
bool IsSqlConflict(const PostgresResponse& response) {
  return IsSqlRollback(response) && (!response.message.contains("(COT-") ||
                                     response.message.contains(CodeText(ErrorCode::kContended)));
}

/// Elements are separated by spaces.
void ParseSqlList(std::string_view list, std::vector<std::int64_t>* elements) {
  do {
    const std::optional<std::uint64_t> number = text::ParseUnsigned(text::Cut(list, ' '));
    const bool fits = number && *number <= INT64_MAX;
    elements->push_back(fits ? static_cast<std::int64_t>(*number) : check::kForeignValue);
  } while (!list.empty());
}

class SqlListConnection final : public Connection {
 public:
  SqlListConnection(const Target& target, std::string_view isolation,
                    std::unique_ptr<PostgresClient> client)
      : target_(target), isolation_(isolation), client_(std::move(client)) {}

  Task<Status> Execute(check::Call* call) override {
    deadline_ = target_.world->Now() + (kRequestTimeout * (call->final ? 3 : 1));
    conflict_ = false;
    // Coterie runs a statement outside a block as a serializable transaction, by a different path.
    // PostgreSQL would run it at its default level.
    Status done;
    if (target_.keyspace && call->actions.size() == 1) {
      done = co_await Perform(&call->actions.front(), /*commits=*/true);
    } else {
      done = co_await PerformBlock(call);
    }
    call->rejected = conflict_;
    co_return done;
  }

 private:
  Task<Status> PerformBlock(check::Call* call) {
    Status done = co_await PerformActions(call);
    if (done) {
      COT_CO_ASSIGN(const PostgresResponse response, co_await Run("COMMIT", /*commits=*/true));
      if (response.tag == "COMMIT") co_return Ok();
      if (response.tag == "ROLLBACK")
        co_return Fail(ErrorCode::kContended, "COMMIT rolled the transaction back.");
      co_return FailUnknown(ErrorCode::kMalformed, "The response to COMMIT has no known tag.");
    }
    if (conflict_) {
      const auto rolled_back = co_await client_->Query("ROLLBACK", deadline_);
      conflict_ = rolled_back && rolled_back->state.empty();
    }
    co_return done;
  }

  Task<Status> PerformActions(check::Call* call) {
    COT_CO_TRY(co_await Run(fmt::format("BEGIN ISOLATION LEVEL {}", isolation_), false));
    for (check::Action& action : call->actions) COT_CO_TRY(co_await Perform(&action, false));
    co_return Ok();
  }

  Task<Status> Perform(check::Action* action, bool commits) {
    if (action->f == "abort") {
      conflict_ = true;
      co_return Fail(ErrorCode::kCancelled, "The client rolled the transaction back.");
    }
    const std::string table = SqlTableOf(target_, action->key);
    if (!action->value) {
      COT_CO_ASSIGN(
          const PostgresResponse response,
          co_await Run(fmt::format("SELECT list FROM {} WHERE id = '{}'", table, action->key),
                       commits));
      if (!response.tag.starts_with("SELECT"))
        co_return Fail(ErrorCode::kMalformed, "The response to SELECT has no result.");
      for (const std::string& list : response.rows | std::views::join)
        ParseSqlList(list, &action->values);
      co_return Ok();
    }
    // UPDATE and ON CONFLICT lock and recheck a row in different ways, so both are used.
    if (*action->value % 2 == 0) {
      COT_CO_ASSIGN(const PostgresResponse response,
                    co_await Run(fmt::format("UPDATE {} SET list = list || ' {}' WHERE id = '{}'",
                                             table, *action->value, action->key),
                                 commits));
      if (response.tag != "UPDATE 0") co_return Ok();
    }
    COT_CO_TRY(co_await Run(fmt::format("INSERT INTO {0} VALUES ('{1}', '{2}') ON CONFLICT (id) DO "
                                        "UPDATE SET list = {0}.list || ' {2}'",
                                        table, action->key, *action->value),
                            commits));
    co_return Ok();
  }

  /// Only a statement that commits can have an unknown outcome: after any other failure, the
  /// transaction is rolled back or its connection is closed.
  Task<Result<PostgresResponse>> Run(std::string sql, bool commits) {
    Result<PostgresResponse> response = co_await client_->Query(std::move(sql), deadline_);
    if (response && response->state.empty()) co_return response;
    conflict_ = response && IsSqlConflict(*response);
    Error error = response ? response->Failure().error() : response.error();
    // Coterie reports each error whose outcome is unknown as 40003.
    const bool known =
        response && (IsSqlRollback(*response) || (target_.keyspace && response->state != "40003"));
    error.outcome = commits && !known ? Outcome::kUnknown : Outcome::kNotApplied;
    co_return std::unexpected(std::move(error));
  }

  const Target& target_;
  const std::string_view isolation_;
  const std::unique_ptr<PostgresClient> client_;
  Instant deadline_;
  bool conflict_ = false;  // the call failed, and the session can go on
};

class SqlListDriver final : public Driver {
 public:
  SqlListDriver(const Target& target, std::string_view isolation)
      : target_(target),
        isolation_(isolation),
        tables_{SqlTableOf(target, ""), SqlTableOf(target, kMiddleListKey)} {}

  Task<Status> SetUp() override {
    for (std::size_t endpoint = 0; endpoint < target_.endpoints.size(); ++endpoint) {
      COT_CO_ASSIGN(const auto client, co_await PostgresClient::Connect(&target_, endpoint));
      for (const std::string& table : tables_) {
        may_have_tables_ = true;
        const std::string sql =
            endpoint == 0
                ? fmt::format("CREATE TABLE IF NOT EXISTS {} (id text PRIMARY KEY, list text)",
                              table)
                : fmt::format("SELECT list FROM {} WHERE id = ''", table);
        COT_CO_TRY(co_await RunAlone(client.get(), sql));
      }
    }
    co_return Ok();
  }

  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t endpoint,
                                                    std::size_t /*client*/) override {
    COT_CO_ASSIGN(auto client, co_await PostgresClient::Connect(&target_, endpoint));
    co_return std::make_unique<SqlListConnection>(target_, isolation_, std::move(client));
  }

  /// A scratch keyspace is dropped with its tables.
  Task<Status> TearDown() override {
    if (target_.keyspace || !may_have_tables_) co_return Ok();
    COT_CO_ASSIGN(const auto client, co_await PostgresClient::Connect(&target_, 0));
    const std::string sql = fmt::format("DROP TABLE IF EXISTS {}", fmt::join(tables_, ", "));
    co_return co_await RunAlone(client.get(), sql);
  }

 private:
  Task<Status> RunAlone(PostgresClient* client, std::string sql) {
    COT_CO_ASSIGN(const PostgresResponse response,
                  co_await client->Query(sql, target_.world->Now() + kSqlSchemaTimeout));
    if (response.state.empty()) co_return Ok();
    co_return Fail(response.Failure().error().code,
                   fmt::format("{}: {}", sql, response.Failure().error().message));
  }

  const Target& target_;
  const std::string_view isolation_;
  const std::vector<std::string> tables_;
  bool may_have_tables_ = false;
};

Workload NewSqlWorkload(const Target& target, std::string_view isolation, std::string level) {
  // Another server's further endpoints may be standbys, whose reads lag.
  const bool current = target.keyspace || target.endpoints.size() == 1;
  if (target.strict && level == "serializable") {
    level = "strict-serializable";
  } else if (current) {
    level += "+no-stale-reads";
  }
  return TransactionWorkload(std::make_unique<SqlListDriver>(target, isolation),
                             {.level = std::move(level)});
}

bool IsSqlDatabase(const Subject& subject) {
  return subject.promise.partition == keyspace::Partition::kRange;
}

}  // namespace

std::vector<WorkloadType> PostgresWorkloads() {
  return {
      {.name = "sql-serializable",
       .summary = "SQL transactions append to lists and read them at serializable. It detects "
                  "lost, duplicated and stale elements, and G0 to G2.",
       .door = "postgres",
       .peer = "postgres",
       .applies = IsSqlDatabase,
       .create =
           [](const Target& target) {
             return NewSqlWorkload(target, "SERIALIZABLE", "serializable");
           }},
      {.name = "sql-repeatable-read",
       .summary = "SQL transactions append to lists and read them at repeatable read. It detects "
                  "what snapshot isolation forbids, which does not include write skew.",
       .door = "postgres",
       .peer = "postgres",
       .applies = IsSqlDatabase,
       .create =
           [](const Target& target) {
             return NewSqlWorkload(target, "REPEATABLE READ", "snapshot-isolation");
           }},
      {.name = "sql-read-committed",
       .summary = "SQL transactions append to lists and read them at read committed. It detects "
                  "lost, duplicated and stale elements, G0 and G1.",
       .door = "postgres",
       .peer = "postgres",
       .applies = IsSqlDatabase,
       .create = [](const Target& target) {
         return NewSqlWorkload(target, "READ COMMITTED", "read-committed");
       }}};
}

}  // namespace coterie::verify
