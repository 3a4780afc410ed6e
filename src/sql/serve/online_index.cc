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
#include "sql/define/definer.h"
#include "sql/define/indexes/backfill.h"
#include "sql/run/large_rows.h"
#include "sql/run/locking.h"
#include "sql/run/table_writer.h"
#include "sql/state/rights.h"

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
  std::size_t step_rows = 0;  ///< of the last step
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

/// Puts the next rows into the index. They stay as they are until that is committed.
Task<SqlStatus> FillSome(SqlSession* session, Build* build) {
  SessionState& state = session->state();
  Work work(state.database, txn::Isolation::kReadCommitted);
  work.ChargeTo(state.memory);
  state.activity.works.PushBack(work);
  COT_CO_ASSIGN(const CatalogPtr catalog, co_await state.database.CatalogOf(&work));
  state.catalog = state.WithTemporary(catalog);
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
      COT_CO_TRY(co_await writer.IndexAgain(&rows));
      rows.clear();
    }
    COT_CO_TRY(co_await writer.IndexAgain(&rows));
  }
  // The index is still what it was, and so are its table's rows.
  const Instant until = state.database.world().Now() + kPatience;
  COT_CO_ASSIGN(const Work::Held version, co_await work.Lock({VersionKey()}, txn::LockMode::kShared,
                                                             txn::IfLocked::kWait, until));
  catalog::Version now;
  if (!now.ParseFromString(version.begin()->second.value_or("")) ||
      now.number() != catalog->version()) {
    co_return Refuse("40001", "the catalog has changed");
  }
  COT_CO_TRY(co_await work.Commit());
  build->step_rows = items.size();
  build->done = items.size() < static_cast<std::uint32_t>(kRowsAtOnce.value());
  if (!keys.empty()) build->next = keys.back().substr(table.prefix.size()) + '\0';
  co_return SqlStatus();
}

Task<SqlStatus> Fill(SqlSession* session, Build* build) {
  SessionState& state = session->state();
  for (resilience::Backoff backoff(resilience::kConflictRetry); !build->done;) {
    const SqlStatus some = co_await FillSome(session, build);
    if (session->work() != nullptr) session->Abandon();
    if (!some && some.error().state != "40001") co_return some;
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

/// Ends what was begun: the index is there for readers, too, or not at all. Whatever stands in the
/// way passes, so it is tried until that is so.
Task<SqlStatus> End(SqlSession* session, const Build* build, bool good) {
  SessionState& state = session->state();
  const Instant until = state.database.world().Now() + kPatience;
  for (resilience::Backoff backoff(resilience::kConflictRetry);;) {
    SqlStatus done;
    auto work = co_await session->Enter(SqlSession::Manner::kDefines);
    if (!work) done = std::unexpected(work.error());
    if (done) {
      Definer definer(state, **work, "");
      definer.guard().AllowAll();
      if (good && build->original != 0) {
        done = AdoptIndexCopy(definer, build->original, build->index);
      } else {
        done = co_await definer.EndBuilding(build->index, good);
      }
    }
    if (done) done = co_await session->Commit();
    if (done || done.error().state != "40001" || state.database.world().Now() > until)
      co_return done;
    session->Abandon();
    co_await runtime::Sleep(state.database.world().executor(), backoff.Next());
  }
}

Task<SqlStatus> Complete(SqlSession* session, Build* build) {
  SqlStatus done = co_await Fill(session, build);
  build->job.reset();
  const SqlStatus ended = co_await End(session, build, done.has_value());
  if (done) done = ended;
  // It is not to be run again as if nothing of it had happened.
  if (!done && done.error().state == "40001") done.error().state = "55000";
  co_return done;
}

}  // namespace

Task<SqlResult<CommandAnswer>> CreateIndexOnline(SqlSession* session, StatementPtr statement) {
  if (!session->is_alone()) {
    co_return Refuse("25001", "CREATE INDEX CONCURRENTLY cannot run inside a transaction block");
  }
  COT_CO_ASSIGN(Work* const work, co_await session->Enter(SqlSession::Manner::kDefines));
  Definer definer(session->state(), *work, statement->text);
  definer.BuildOnline();
  COT_CO_ASSIGN(std::string tag, co_await definer.Run(statement->node()));
  COT_CO_TRY(co_await session->Commit());
  Build build{.index = definer.building()};
  if (build.index == 0) co_return CommandAnswer{.tag = std::move(tag)};  // IF NOT EXISTS
  COT_CO_TRY(co_await Complete(session, &build));
  co_return CommandAnswer{.tag = std::move(tag)};
}

Task<SqlResult<CommandAnswer>> ReindexOnline(SqlSession* session, StatementPtr statement) {
  if (!session->is_alone())
    co_return Refuse("25001", "REINDEX CONCURRENTLY cannot run inside a transaction block");
  COT_CO_ASSIGN(Work* const first, co_await session->Enter(SqlSession::Manner::kDefines));
  Definer checker(session->state(), *first, statement->text);
  COT_CO_ASSIGN(const std::vector<Oid> indexes, IndexesToRebuild(checker, *statement->node()));
  COT_CO_TRY(co_await session->Commit());
  for (const Oid index : indexes) {
    COT_CO_ASSIGN(Work* const work, co_await session->Enter(SqlSession::Manner::kDefines));
    Definer definer(session->state(), *work, statement->text);
    COT_CO_ASSIGN(const Oid copy, co_await BeginIndexCopy(&definer, index));
    COT_CO_TRY(co_await session->Commit());
    Build build{.index = copy, .original = index};
    if (copy != 0) COT_CO_TRY(co_await Complete(session, &build));
  }
  co_return CommandAnswer{.tag = "REINDEX"};
}

}  // namespace coterie::sql
