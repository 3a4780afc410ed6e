#include "sql/upgrade/database_migration.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/define/definer.h"
#include "sql/serve/database_keyspaces.h"
#include "sql/serve/schema_change.h"
#include "sql/serve/server.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kCatalogProbeTimeout = 10s;

Task<Status> ProbeCatalog(node::RangeTransaction* transaction, bool* has_catalog) {
  COT_CO_ASSIGN(const auto version, co_await transaction->Get(VersionKey()));
  // Another application's keyspace may have a key where the catalog's version would be.
  catalog::Version parsed;
  *has_catalog = version && parsed.ParseFromString(*version) && parsed.number() > 0;
  co_return Ok();
}

Task<SqlStatus> FetchAllRows(SqlSession* session, std::string text, std::vector<Row>* out) {
  COT_CO_ASSIGN(const auto prepared, co_await session->Prepare(std::move(text), {}));
  COT_CO_ASSIGN(const auto portal, co_await session->Bind(prepared, {}));
  session->Alone();
  for (Portal::Rows fetched; !fetched.done;) {
    COT_CO_ASSIGN(fetched, co_await portal->Fetch(0));
    std::ranges::move(fetched.rows, std::back_inserter(*out));
  }
  co_return SqlStatus();
}

Task<SqlStatus> ChangeUnchecked(Definer* definer,
                                const std::function<Task<SqlStatus>(Definer*)>* change) {
  definer->guard().AllowAll();
  COT_CO_TRY(co_await (*change)(definer));
  co_return definer->NoteVersion();
}

Task<SqlStatus> CommitChange(SqlSession* session,
                             const std::function<Task<SqlStatus>(Definer*)>* change) {
  COT_CO_TRY(co_await session->ReadCatalog());
  COT_CO_TRY(co_await EnterSchemaChange(session, nullptr));
  SchemaChange all{.run = [change](Definer* definer) { return ChangeUnchecked(definer, change); }};
  COT_CO_TRY(co_await RunSchemaChange(session, std::move(all)));
  co_return co_await session->Commit();
}

Task<SqlResult<node::MigrationStep>> RunDatabaseStep(Server* server, DatabaseStep step,
                                                     std::string name, std::string from) {
  COT_CO_ASSIGN(std::shared_ptr<Database> database, server->OpenDatabase(name));
  COT_CO_ASSIGN(CatalogPtr catalog, co_await database->LatestCatalog());
  MigratedDatabase migrated(std::move(database), std::move(name), std::move(catalog),
                            server->NextProcess());
  co_return co_await step(&migrated, std::move(from));
}

Task<Result<node::MigrationStep>> MigrateDatabase(MigrationHost host, DatabaseStep step,
                                                  std::string name, std::string from) {
  node::Ranges* const ranges = host.directory->ranges();
  if (ranges == nullptr) co_return node::MigrationStep();
  bool has_catalog = false;
  const auto probe = [&has_catalog](node::RangeTransaction& transaction) {
    return ProbeCatalog(&transaction, &has_catalog);
  };
  COT_CO_TRY(co_await ranges->Run(name, probe, host.world->Now() + kCatalogProbeTimeout));
  if (!has_catalog) co_return node::MigrationStep();
  SqlResult<node::MigrationStep> done =
      co_await RunDatabaseStep(&host.server(), std::move(step), std::move(name), std::move(from));
  if (done) co_return std::move(*done);
  // The message of a SQL error may quote a value, which no log may have.
  co_return Fail(ErrorCode::kContended, fmt::format("SQLSTATE {}", done.error().state));
}

}  // namespace

MigratedDatabase::MigratedDatabase(std::shared_ptr<Database> database, std::string name,
                                   CatalogPtr catalog, std::int32_t process)
    : database_(std::move(database)),
      name_(std::move(name)),
      catalog_(std::move(catalog)),
      process_(process) {}

SqlSession& MigratedDatabase::session() {
  if (session_ != nullptr) return *session_;
  SessionStart start;
  start.user = "postgres";
  start.database = name_;
  start.process = process_;
  session_ = std::make_unique<SqlSession>(database_, std::move(start));
  session_->state().migrates = true;
  // Clients queue behind a waiting request for a table lock, so it gives up and is retried.
  const bool is_set = session_->Set("lock_timeout", "2s").has_value() &&
                      session_->Set("application_name", "migration").has_value();
  COT_ASSERT(is_set);
  session_->state().settings.Settle();
  return *session_;
}

Task<SqlResult<std::vector<Row>>> MigratedDatabase::Query(std::string text) {
  std::vector<Row> rows;
  const SqlStatus fetched = co_await FetchAllRows(&session(), std::move(text), &rows);
  if (!fetched) session_->Fail();
  const SqlStatus ended = co_await session_->EndImplicit();
  COT_CO_TRY(fetched);
  COT_CO_TRY(ended);
  co_return rows;
}

Task<SqlStatus> MigratedDatabase::Change(std::function<Task<SqlStatus>(Definer*)> change) {
  const SqlStatus done = co_await CommitChange(&session(), &change);
  if (!done) session_->Fail();
  const SqlStatus ended = co_await session_->EndImplicit();
  co_return done ? ended : done;
}

node::Migration DatabaseMigration(std::string_view name, MigrationHost host, DatabaseStep step) {
  return {
      .name = name,
      .applies_to = [](const placement::Keyspace& keyspace) { return IsDatabase(&keyspace); },
      .step =
          [host = std::move(host), step = std::move(step)](std::string keyspace, std::string from) {
            return MigrateDatabase(host, step, std::move(keyspace), std::move(from));
          }};
}

}  // namespace coterie::sql
