#include "verify/protocols/sql_lists.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <span>

#include "base/text.h"
#include "check/list_append.h"
#include "verify/protocols/scratch_keys.h"
#include "verify/protocols/sql_driver.h"
#include "verify/protocols/sql_migrations.h"
#include "verify/workloads/transactions.h"

namespace coterie::verify {
namespace {

/// The lists are in two tables, so that transactions span the shards of a scratch keyspace.
std::string SqlTableOf(const Target& target, std::string_view key) {
  return target.scratch + (key < kMiddleListKey ? "_x" : "_y");
}

/// Where migrations record themselves.
std::string SqlVersionTable(const Target& target) { return target.scratch + "_versions"; }

/// Elements are separated by spaces.
void ParseSqlList(std::string_view list, std::vector<std::int64_t>* elements) {
  do {
    elements->push_back(StoredNumber(text::Cut(list, ' ')));
  } while (!list.empty());
}

bool IsSnapshotRead(const check::Action& action) { return action.f == "read" && action.position; }

class SqlListConnection final : public SqlConnection {
 public:
  SqlListConnection(const Target& target, std::unique_ptr<PostgresClient> client,
                    std::string_view isolation, std::set<std::string>& committed)
      : SqlConnection(target, std::move(client)), isolation_(isolation), committed_(committed) {}

  Task<Status> Execute(check::Call* call) override {
    existing_.clear();
    for (const check::Action& action : call->actions) {
      if (committed_.contains(action.key)) existing_.insert(action.key);
    }
    COT_CO_TRY(co_await SqlConnection::Execute(call));
    if (SqlReadsAreCurrent(target())) committed_.merge(existing_);
    co_return Ok();
  }

 private:
  SqlCallOptions ChooseOptions(const check::Call& call) override {
    if (call.actions.front().f == check::kMigrate) return {.changes_schema = true};
    if (!call.writes && IsSnapshotRead(call.actions.back())) {
      if (random().Chance(0.25)) return {.isolation = kSqlRepeatableRead, .may_conflict = false};
      return {.alone = IsSnapshotRead(call.actions.front()) && random().Chance(0.25),
              .may_conflict = false};
    }
    // Above read committed, two inserts of one key may conflict as a duplicate. At that level,
    // transactions lock in one order and wait, also for a migration, unless a fault loses a lock.
    return {.isolation = isolation_,
            .alone = call.actions.size() == 1,
            .refusal = isolation_ == kSqlReadCommitted ? "" : "23505",
            .may_conflict = isolation_ != kSqlReadCommitted || !target().undisturbed};
  }

  Task<Status> RunStatements(check::Call* call) override {
    for (std::span<check::Action> left = call->actions; !left.empty();) {
      check::Action& action = left.front();
      std::size_t count = 1;
      if (action.f == "abort") co_return Abort();
      if (action.f == check::kMigrate) {
        COT_CO_TRY(co_await Migrate(action.key));
      } else if (IsSnapshotRead(action)) {
        while (count < left.size() && IsSnapshotRead(left[count])) ++count;
        auto reading = random().Chance(0.3) ? ReadBySubqueries(left.first(count))
                                            : ReadByTable(left.first(count));
        COT_CO_TRY(co_await std::move(reading));
      } else if (action.value) {
        COT_CO_TRY(co_await Append(call, &action));
      } else {
        COT_CO_ASSIGN(const auto rows, co_await Select(QueryOf(action), 1));
        for (const auto& row : rows) ParseSqlList(row[0], &action.values);
      }
      left = left.subspan(count);
    }
    co_return Ok();
  }

  std::string QueryOf(const check::Action& read) const {
    return fmt::format("SELECT list FROM {} WHERE id = '{}'", SqlTableOf(target(), read.key),
                       read.key);
  }

  /// UPDATE and ON CONFLICT lock and recheck a row in different ways, and a statement without
  /// RETURNING takes shortcuts, so all combinations are used.
  Task<Status> Append(check::Call* call, check::Action* append) {
    const std::string table = SqlTableOf(target(), append->key);
    const std::int64_t element = *append->value;
    const std::string_view returning = element % 4 < 2 ? "" : " RETURNING list";
    const bool exists = !existing_.insert(append->key).second;
    const bool updates = element % 2 == 0;
    PostgresResponse response;
    if (updates) {
      COT_CO_ASSIGN(response,
                    co_await Run(fmt::format("UPDATE {} SET list = list || ' {}' WHERE id = '{}'{}",
                                             table, element, append->key, returning)));
    }
    if (!updates || !ChangedRow(response, "UPDATE", /*must_change=*/exists)) {
      const std::string upsert = fmt::format(
          "INSERT INTO {0} VALUES ('{1}', '{2}') ON CONFLICT (id) DO UPDATE SET list = {0}.list || "
          "' {2}'{3}",
          table, append->key, element, returning);
      COT_CO_ASSIGN(response, co_await Run(upsert));
      ChangedRow(response, "INSERT 0", /*must_change=*/true);
    }
    if (returning.empty()) co_return Ok();
    std::vector<std::int64_t> list;
    if (response.rows.size() == 1 && response.rows[0].size() == 1)
      ParseSqlList(response.rows[0][0], &list);
    append->position = std::ssize(list);
    if (list.empty() || list.back() != element)
      call->wrong_reply = fmt::format(
          "The append of {} to {} did not return a list that ends with it.", element, append->key);
    co_return Ok();
  }

  /// An empty text that takes a while to compute.
  std::string SleepExpression() {
    return fmt::format("pg_sleep({} / 1000.0)::text", DrawPause() / 1ms);
  }

  Task<Status> ReadBySubqueries(std::span<check::Action> reads) {
    std::vector<std::string> columns;
    for (const check::Action& read : reads) columns.push_back('(' + QueryOf(read) + ')');
    columns.front() = fmt::format("concat({}, {})", columns.front(), SleepExpression());
    const std::string sql = fmt::format("SELECT {}", fmt::join(columns, ", "));
    COT_CO_ASSIGN(const auto rows, co_await Select(sql, reads.size()));
    for (const auto& row : rows) {
      for (std::size_t i = 0; i < reads.size(); ++i) {
        if (!row[i].empty()) ParseSqlList(row[i], &reads[i].values);
      }
    }
    co_return Ok();
  }

  /// A query for each table, by lookups or by a scan, and a pause between them.
  std::vector<std::string> TableQueries(std::span<const check::Action> reads) {
    std::map<std::string, std::set<std::string_view>> tables;
    for (const check::Action& read : reads) tables[SqlTableOf(target(), read.key)].insert(read.key);
    std::vector<std::string> queries;
    for (const auto& [table, keys] : tables) {
      if (!queries.empty()) queries.push_back("SELECT '', " + SleepExpression());
      const std::string scan =
          fmt::format("id BETWEEN '{}' AND '{}' AND lower(id)", *keys.begin(), *keys.rbegin());
      queries.push_back(fmt::format("SELECT id, list FROM {} WHERE {} IN ('{}')", table,
                                    random().Chance(0.5) ? scan : "id", fmt::join(keys, "', '")));
    }
    if (random().Chance(0.5)) std::ranges::reverse(queries);
    return queries;
  }

  Task<Status> ReadByTable(std::span<check::Action> reads) {
    const std::vector<std::string> queries = TableQueries(reads);
    // At repeatable read, separate statements share the snapshot.
    const char* const separator = options().isolation == kSqlRepeatableRead ? "; " : " UNION ALL ";
    const std::string sql = fmt::to_string(fmt::join(queries, separator));
    COT_CO_ASSIGN(const auto rows, co_await Select(sql, 2));
    for (const auto& row : rows) {
      const auto read = std::ranges::find(reads, row[0], &check::Action::key);
      if (read != reads.end()) ParseSqlList(row[1], &read->values);
    }
    co_return Ok();
  }

  /// A schema change must take its locks also after a write, and within a DO block.
  Task<Status> Migrate(std::string method) {
    const std::string table = SqlTableOf(target(), random().Chance(0.5) ? "" : kMiddleListKey);
    SqlMigration migration = SqlMigrationOf(method, table);
    if (random().Chance(0.25))
      migration.copy = fmt::format("DO $$ BEGIN {}; END $$", migration.copy);
    if (random().Chance(0.75)) {
      COT_CO_ASSIGN(const PostgresResponse response,
                    co_await Run(fmt::format("INSERT INTO {} VALUES ('{}')",
                                             SqlVersionTable(target()), method)));
      ChangedRow(response, "INSERT 0", /*must_change=*/true);
    }
    COT_CO_TRY(co_await Run(std::move(migration.copy)));
    co_await Pause();
    COT_CO_TRY(co_await Run(std::move(migration.replace)));
    co_return Ok();
  }

  const std::string_view isolation_;
  std::set<std::string>& committed_;
  std::set<std::string> existing_;  // the lists whose rows the call in progress must find
};

class SqlListDriver final : public SqlDriver {
 public:
  SqlListDriver(const Target& target, std::vector<Table> tables, std::string_view isolation)
      : SqlDriver(target, std::move(tables)), isolation_(isolation) {}

  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t endpoint,
                                                    std::size_t /*client*/) override {
    COT_CO_ASSIGN(auto client, co_await PostgresClient::Connect(&target(), endpoint));
    co_return std::make_unique<SqlListConnection>(target(), std::move(client), isolation_,
                                                  committed_);
  }

 private:
  const std::string_view isolation_;
  std::set<std::string> committed_;  // the lists with an acknowledged append
};

Workload SqlListWorkload(const Target& target, std::string_view isolation,
                         TransactionOptions options) {
  if (target.strict && options.level == "serializable") {
    options.level = "strict-serializable";
  } else if (SqlReadsAreCurrent(target)) {
    options.level += "+no-stale-reads";
  }
  const std::string columns(kSqlListColumns);
  std::vector<SqlDriver::Table> tables{{SqlTableOf(target, ""), columns},
                                       {SqlTableOf(target, kMiddleListKey), columns}};
  if (!options.migrations.empty()) tables.push_back({SqlVersionTable(target), "method text"});
  return TransactionWorkload(std::make_unique<SqlListDriver>(target, std::move(tables), isolation),
                             options);
}

}  // namespace

Workload SqlSerializableWorkload(const Target& target) {
  return SqlListWorkload(target, "SERIALIZABLE", {.level = "serializable"});
}

Workload SqlRepeatableReadWorkload(const Target& target) {
  return SqlListWorkload(target, kSqlRepeatableRead, {.level = "snapshot-isolation"});
}

Workload SqlReadCommittedWorkload(const Target& target) {
  return SqlListWorkload(target, kSqlReadCommitted, {.level = "read-committed"});
}

Workload SqlSnapshotWorkload(const Target& target) {
  return SqlListWorkload(target, kSqlReadCommitted, {.level = "read-committed", .snapshots = true});
}

Workload SqlMigrationWorkload(const Target& target) {
  return SqlListWorkload(target, kSqlReadCommitted,
                         {.level = "read-committed", .migrations = SqlMigrationMethods()});
}

}  // namespace coterie::verify
