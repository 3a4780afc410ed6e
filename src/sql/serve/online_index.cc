#include "sql/serve/online_index.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/knob.h"
#include "base/prefix_end.h"
#include "resilience/backoff.h"
#include "sql/bind/binder.h"
#include "sql/catalog/building.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/vector_layout.h"
#include "sql/define/definer.h"
#include "sql/define/indexes/backfill.h"
#include "sql/run/large_rows.h"
#include "sql/run/locking.h"
#include "sql/run/table_writer.h"
#include "sql/scoped_assign.h"
#include "sql/serve/schema_change.h"
#include "sql/state/lock_wait.h"
#include "sql/state/rights.h"
#include "sql/state/vector_indexes.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Knob kRowsAtOnce("sql.index_build_rows", 500, 2);
constexpr Duration kPatience = 30s;

/// An index on its way, and how far it has come.
struct Build {
  Oid index;
  Oid original = 0;    ///< that it is a copy of, for REINDEX
  std::string next{};  ///< the key of the row to go on at
  bool done = false;
  std::optional<SqlError> duplicate{};  ///< of the migration: a row that it has left out
  std::size_t step_rows = 0;            ///< of the last step
  std::optional<Backfill> job{};
};

/// The rules of a table for one of its indexes.
SqlResult<TableRules> RulesFor(SessionState& session, const TablePtr& table, Oid index) {
  COT_ASSIGN(const TableRulesPtr all, Binder(session, "", {}).RulesOf(table));
  TableRules out{.table = table};
  for (const TableRules::Entry& entry : all->entries) {
    if (entry.index->oid() == index) out.entries.push_back(entry);
  }
  return out;
}

bool IndexCallsRoutines(const TableRules& rules) {
  const auto calls = [](const ExprPtr& expression) { return HasRoutineCall(*expression); };
  return std::ranges::any_of(rules.entries, [&calls](const TableRules::Entry& entry) {
    return std::ranges::any_of(entry.parts, calls) || std::ranges::any_of(entry.predicate, calls);
  });
}

/// The migration goes on after a duplicate, so that the constraint still holds for new rows.
Task<SqlStatus> IndexRows(TableWriter* writer, const Batch* rows, bool skips_duplicates,
                          Build* build) {
  if (!skips_duplicates) co_return co_await writer->IndexAgain(rows);
  for (const Row& row : *rows) {
    const Batch one(1, row);
    SqlStatus done = co_await writer->IndexAgain(&one);
    if (done) continue;
    if (!done.error().Is("23505")) co_return done;
    build->duplicate = std::move(done.error());
  }
  co_return SqlStatus();
}

/// Puts the next rows into the index. They stay as they are until that is committed.
Task<SqlStatus> FillSome(SqlSession* session, Build* build) {
  SessionState& state = session->state();
  Work work(state.database, txn::Isolation::kReadCommitted);
  work.ChargeTo(state.memory);
  state.activity.works.PushBack(work);
  COT_CO_ASSIGN(const CatalogPtr catalog, co_await state.database.CatalogOf(&work));
  session->schema_locks().Adopt(nullptr, catalog);
  const Catalog::Index found = catalog->FindIndex(build->index);
  if (found.index == nullptr) co_return Refuse("42704", "the index was dropped meanwhile");
  const Table& table = *found.table;
  if (!build->job) {
    build->job.emplace(state, table, "index " + found.index->name() + " of");
    build->job->Show(build->original != 0 ? Progress::Command::kReindexConcurrently
                                          : Progress::Command::kCreateIndexConcurrently,
                     build->index);
  }
  COT_CO_ASSIGN(const std::vector<txn::Item> items,
                co_await work.Scan(table.prefix + build->next, PrefixEnd(table.prefix),
                                   static_cast<std::uint32_t>(kRowsAtOnce.value())));
  std::vector<std::string> keys;
  for (const txn::Item& item : items) keys.push_back(item.key());
  if (!keys.empty()) {
    const Row none;
    Execution x({.world = state.database.world(), .work = work, .session = state}, none,
                state.MakeContext());
    const UserSwitch owner(state, table.stored.security(), /*restricted=*/true);
    COT_CO_ASSIGN(const TableRules rules, RulesFor(state, found.table, build->index));
    TableWriter writer(rules, x);
    const bool skips_duplicates = state.migrates && found.index->unique();
    // The statements of a routine run in the session's transaction.
    if (IndexCallsRoutines(rules)) COT_CO_TRY(co_await session->Enter());
    COT_CO_ASSIGN(Work::Held held, co_await LockKeys(&x, keys, txn::LockMode::kShared));
    Batch rows;
    for (auto& [key, value] : held) {
      if (!value) continue;  // it has gone since
      const bool large = IsLargeRow(*value);
      COT_CO_ASSIGN(const bool exists, co_await LoadLargeRow(&x, &*value));
      if (!exists) continue;
      Row& row = rows.emplace_back(table.types.size());
      COT_CO_TRY(ReadRow(table, *value, row));
      row.push_back(Datum::Text(std::string_view(key).substr(table.prefix.size())));
      if (!large) continue;
      value.reset();
      COT_CO_TRY(co_await IndexRows(&writer, &rows, skips_duplicates, build));
      rows.clear();
    }
    COT_CO_TRY(co_await IndexRows(&writer, &rows, skips_duplicates, build));
  }
  // The index is still what it was, and so are its table's rows.
  COT_CO_ASSIGN(const std::uint64_t version,
                co_await work.LockCatalogVersion(txn::LockMode::kShared));
  if (version != catalog->version()) {
    COT_CO_ASSIGN(const CatalogPtr latest, co_await state.database.LatestCatalog());
    const TablePtr now = latest->Find(table.oid());
    if (now == nullptr || now->stored.SerializeAsString() != table.stored.SerializeAsString())
      co_return TableHasChanged();
  }
  COT_CO_TRY(co_await work.Commit());
  build->step_rows = items.size();
  build->done = items.size() < static_cast<std::uint32_t>(kRowsAtOnce.value());
  if (build->done && MetricOfIndex(*found.index))
    co_await state.database.vector_indexes().CatchUp(&state, found.index->storage());
  if (!keys.empty()) build->next = keys.back().substr(table.prefix.size()) + '\0';
  co_return SqlStatus();
}

Task<SqlStatus> Fill(SqlSession* session, Build* build) {
  SessionState& state = session->state();
  for (resilience::Backoff backoff(resilience::kConflictRetry); !build->done;) {
    const SqlStatus some = co_await FillSome(session, build);
    if (session->work() != nullptr) session->Abandon();
    // The migration's lock timeout is meant for table locks.
    if (!some && !IsRetryableConflict(some.error()) &&
        !(state.migrates && some.error().Is("55P03")))
      co_return some;
    if (some) {
      backoff.Reset();
      co_await build->job->Pace(build->step_rows);
    } else {
      co_await runtime::Sleep(state.database.world().executor(), backoff.Next());
    }
    COT_CO_TRY(state.CheckRunning());
  }
  co_return SqlStatus();
}

/// Keeps the table locks that the session has until the build ends, over all its transactions.
class BuildLocks {
 public:
  explicit BuildLocks(SchemaLocks& locks)
      : pinned_(locks.pinned, locks.held().size()), yields_(locks.yields, true) {}

 private:
  const ScopedAssign<std::size_t> pinned_;
  const ScopedAssign<bool> yields_;
};

Task<SqlStatus> CommitBuildStep(SqlSession* session, SchemaChange change) {
  COT_CO_TRY(co_await EnterSchemaChange(session, nullptr));
  COT_CO_TRY(co_await RunSchemaChange(session, std::move(change)));
  co_return co_await session->Commit();
}

Task<SqlStatus> BeginIndexBuild(Definer* definer, const Node* statement, Build* build) {
  if (build->original != 0) {
    COT_CO_ASSIGN(build->index, co_await BeginIndexCopy(definer, build->original));
    co_return SqlStatus();
  }
  definer->BuildOnline();
  COT_CO_TRY(co_await definer->Run(statement));
  build->index = definer->building();
  co_return SqlStatus();
}

Task<SqlStatus> EndIndexBuild(Definer* definer, const Build* build, bool good) {
  definer->guard().AllowAll();
  if (good && build->original != 0)
    co_return AdoptIndexCopy(*definer, build->original, build->index);
  co_return co_await definer->EndBuilding(build->index, good);
}

/// Ends what was begun: the index is there for readers, too, or not at all. Whatever stands in the
/// way passes, so it is tried until that is so.
Task<SqlStatus> End(SqlSession* session, const Build* build, bool good) {
  SessionState& state = session->state();
  const Instant until = state.database.world().Now() + kPatience;
  for (resilience::Backoff backoff(resilience::kConflictRetry);;) {
    SchemaChange change{
        .run = [build, good](Definer* definer) { return EndIndexBuild(definer, build, good); }};
    const SqlStatus done = co_await CommitBuildStep(session, std::move(change));
    if (done || !IsRetryableConflict(done.error()) || state.database.world().Now() > until)
      co_return done;
    session->Abandon();
    co_await runtime::Sleep(state.database.world().executor(), backoff.Next());
  }
}

/// Even a cancelled statement waits a while for the writers of its index. After that the index
/// stays, as an invalid one.
Task<SqlStatus> DropFailedIndex(SqlSession* session, const Build* build) {
  constexpr Duration kCleanUpFor = 5s;
  SessionState& state = session->state();
  const ScopedAssign cancelled(state.cancelled, false);
  const ScopedAssign requested(state.cancel_requested, false);
  const ScopedAssign deadline(state.deadline, state.database.world().Now() + kCleanUpFor);
  co_return co_await End(session, build, /*good=*/false);
}

/// `original`: see Build.
Task<SqlStatus> BuildIndexOnline(SqlSession* session, const Statement* statement, Oid original) {
  Build build{.index = 0, .original = original};
  SchemaChange change{.text = statement->text, .run = [statement, &build](Definer* definer) {
                        return BeginIndexBuild(definer, statement->node(), &build);
                      }};
  COT_CO_TRY(co_await CommitBuildStep(session, std::move(change)));
  if (build.index == 0) co_return SqlStatus();  // IF NOT EXISTS, or it was built at once
  SqlStatus done = co_await Fill(session, &build);
  build.job.reset();
  auto ending = done ? End(session, &build, /*good=*/true) : DropFailedIndex(session, &build);
  const SqlStatus ended = co_await std::move(ending);
  if (done) done = ended;
  // It is not to be run again as if nothing of it had happened.
  if (!done && IsRetryableConflict(done.error())) done.error().state = "55000";
  co_return done;
}

}  // namespace

Task<SqlResult<CommandAnswer>> CreateIndexOnline(SqlSession* session, StatementPtr statement) {
  if (!session->is_alone()) {
    co_return Refuse("25001", "CREATE INDEX CONCURRENTLY cannot run inside a transaction block");
  }
  COT_CO_TRY(co_await EnterSchemaChange(session, statement->node()));
  const BuildLocks locks(session->schema_locks());
  COT_CO_TRY(co_await BuildIndexOnline(session, statement.get(), /*original=*/0));
  co_return CommandAnswer{.tag = "CREATE INDEX"};
}

Task<SqlStatus> FillMigratedIndex(SqlSession* session, Oid index) {
  COT_ASSERT(session->state().migrates);
  Build build{.index = index};
  COT_CO_TRY(co_await Fill(session, &build));
  if (build.duplicate) co_return std::unexpected(std::move(*build.duplicate));
  co_return SqlStatus();
}

Task<SqlResult<CommandAnswer>> ReindexOnline(SqlSession* session, StatementPtr statement) {
  if (!session->is_alone())
    co_return Refuse("25001", "REINDEX CONCURRENTLY cannot run inside a transaction block");
  COT_CO_ASSIGN(Work* const first, co_await EnterSchemaChange(session, statement->node()));
  const BuildLocks locks(session->schema_locks());
  Definer checker(session->state(), *first, statement->text);
  COT_CO_ASSIGN(const std::vector<Oid> indexes, IndexesToRebuild(checker, *statement->node()));
  COT_CO_TRY(co_await session->Commit());
  for (const Oid index : indexes)
    COT_CO_TRY(co_await BuildIndexOnline(session, statement.get(), index));
  co_return CommandAnswer{.tag = "REINDEX"};
}

}  // namespace coterie::sql
