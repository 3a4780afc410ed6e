#include "verify/protocols/sql_driver.h"

#include <fmt/format.h>

#include <algorithm>

namespace coterie::verify {
namespace {

constexpr Duration kSqlSchemaTimeout = 15s;
constexpr Duration kSqlPauseMax = 30ms;

/// A serialization failure, a deadlock, or a violated constraint.
bool IsSqlRollback(const PostgresResponse& response) {
  return response.state == "40001" || response.state == "40P01" || response.state.starts_with("23");
}

/// Coterie also reports a change of leaders as 40001, but with the code of that error. The detail
/// identifies a read of a shard that was unreachable when the snapshot was taken.
bool IsSqlConflict(const PostgresResponse& response) {
  if (response.detail.contains("snapshot was taken without some shards")) return false;
  return IsSqlRollback(response) && (!response.message.contains("(COT-") ||
                                     response.message.contains(CodeText(ErrorCode::kContended)));
}

}  // namespace

Task<Status> SqlConnection::Execute(check::Call* call) {
  call_ = call;
  options_ = ChooseOptions(*call);
  const Duration timeout = kRequestTimeout * (call->final ? 3 : 1);
  deadline_ = target_.world->Now() + (options_.changes_schema ? kSqlSchemaTimeout : timeout);
  commits_ = options_.alone && target_.keyspace;
  return commits_ ? RunStatements(call) : RunBlock();
}

Task<Status> SqlConnection::RunBlock() {
  const auto begun = co_await Run(fmt::format("BEGIN ISOLATION LEVEL {}", options_.isolation));
  Status done = Ok();
  if (begun) {
    done = co_await RunStatements(call_);
  } else {
    done = std::unexpected(begun.error());
  }
  if (done) {
    commits_ = true;
    COT_CO_ASSIGN(const PostgresResponse response, co_await Run("COMMIT"));
    if (response.tag == "COMMIT") co_return Ok();
    if (response.tag == "ROLLBACK")
      co_return Fail(ErrorCode::kContended, "COMMIT rolled the transaction back.");
    co_return FailUnknown(ErrorCode::kMalformed, "The response to COMMIT has no known tag.");
  }
  if (call_->rejected) {
    const auto rolled_back = co_await client_->Query("ROLLBACK", deadline_);
    call_->rejected = rolled_back && rolled_back->state.empty();
  }
  co_return done;
}

bool SqlConnection::IsImpossible(const PostgresResponse& response) const {
  const std::string& state = response.state;
  // An internal error or damaged data, unless Coterie names a failure of the cluster as its cause.
  if (state.starts_with("XX")) return !response.message.contains("(COT-");
  // A NULL, or a column of half a migration. Names may clash with one that is still running.
  if (options_.changes_schema) return state == "23502" || state == "42701";
  if (state == options_.refusal) return false;
  // Every committed schema has the workload's tables and columns.
  if (state.starts_with("23") || state == "42P01" || state == "42703") return true;
  return !options_.may_conflict && IsSqlConflict(response);
}

// Only a statement that commits can have an unknown outcome: after any other failure, the
// transaction is rolled back or its connection is closed.
Task<Result<PostgresResponse>> SqlConnection::Run(std::string sql) {
  Result<PostgresResponse> response = co_await client_->Query(std::move(sql), deadline_);
  if (response && response->state.empty()) co_return response;
  call_->rejected = response && IsSqlConflict(*response);
  Error error = response ? response->Failure().error() : response.error();
  if (response && !response->detail.empty()) error.message += ": " + response->detail;
  if (response && IsImpossible(*response))
    call_->wrong_reply =
        fmt::format("A transaction at {} got an error that no concurrent one may cause: {:.300}",
                    options_.isolation, error.message);
  // Coterie reports each error whose outcome is unknown as 40003.
  const bool known =
      response && (IsSqlRollback(*response) || (target_.keyspace && response->state != "40003"));
  error.outcome = commits_ && !known ? Outcome::kUnknown : Outcome::kNotApplied;
  co_return std::unexpected(std::move(error));
}

Task<Result<std::vector<std::vector<std::string>>>> SqlConnection::Select(std::string sql,
                                                                          std::size_t columns) {
  COT_CO_ASSIGN(PostgresResponse response, co_await Run(std::move(sql)));
  const auto fits = [columns](const auto& row) { return row.size() == columns; };
  if (!response.tag.starts_with("SELECT") || !std::ranges::all_of(response.rows, fits))
    co_return Fail(ErrorCode::kMalformed, "The response to SELECT does not have its result.");
  co_return std::move(response.rows);
}

bool SqlConnection::ChangedRow(const PostgresResponse& response, std::string_view command,
                               bool must_change) {
  const bool none = response.tag == fmt::format("{} 0", command);
  if (none ? must_change : response.tag != fmt::format("{} 1", command))
    call_->wrong_reply = fmt::format("A write of one row returned '{:.40}' instead of '{} 1'.",
                                     response.tag, command);
  return !none;
}

Status SqlConnection::Abort() {
  call_->rejected = true;
  return Fail(ErrorCode::kCancelled, "The client rolled the transaction back.");
}

Duration SqlConnection::DrawPause() { return Duration(random().Between(0, kSqlPauseMax.count())); }

Task<void> SqlConnection::Pause() {
  if (!commits_) co_await runtime::Sleep(target_.world->executor(), DrawPause());
}

Task<Status> SqlDriver::SetUp() {
  for (std::size_t endpoint = 0; endpoint < target_.endpoints.size(); ++endpoint) {
    COT_CO_ASSIGN(const auto client, co_await PostgresClient::Connect(&target_, endpoint));
    for (const Table& table : tables_) {
      may_have_tables_ = true;
      const std::string sql = endpoint == 0 ? fmt::format("CREATE TABLE IF NOT EXISTS {} ({})",
                                                          table.name, table.definition)
                                            : "SELECT * FROM " + table.name;
      COT_CO_TRY(co_await RunAlone(client.get(), sql));
    }
  }
  co_return Ok();
}

// A scratch keyspace is dropped with its tables.
Task<Status> SqlDriver::TearDown() {
  if (target_.keyspace || !may_have_tables_) co_return Ok();
  COT_CO_ASSIGN(const auto client, co_await PostgresClient::Connect(&target_, 0));
  std::string names;
  for (const Table& table : tables_) names.append(names.empty() ? "" : ", ").append(table.name);
  co_return co_await RunAlone(client.get(), "DROP TABLE IF EXISTS " + names);
}

Task<Status> SqlDriver::RunAlone(PostgresClient* client, std::string sql) {
  COT_CO_ASSIGN(const PostgresResponse response,
                co_await client->Query(sql, target_.world->Now() + kSqlSchemaTimeout));
  if (response.state.empty()) co_return Ok();
  co_return Fail(response.Failure().error().code,
                 fmt::format("{}: {}", sql, response.Failure().error().message));
}

}  // namespace coterie::verify
