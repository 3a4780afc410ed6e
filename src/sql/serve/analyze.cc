#include "sql/serve/analyze.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <utility>
#include <vector>

#include "sql/bind/binder.h"
#include "sql/catalog/inheritance.h"
#include "sql/catalog/vector_layout.h"
#include "sql/run/analyze.h"
#include "sql/state/object_rights.h"
#include "sql/state/rights.h"
#include "sql/state/statistics/statistics_cache.h"
#include "sql/state/vector_indexes.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Whether it is to analyze. The other options tune work that is not done here.
SqlResult<bool> ReadVacuumOptions(const PgQuery__VacuumStmt& s) {
  constexpr std::string_view kOfVacuum[] = {
      "analyze",  "freeze",        "full",          "disable_page_skipping",
      "truncate", "index_cleanup", "process_toast", "parallel"};
  bool analyze = !s.is_vacuumcmd;
  for (const Node* node : COT_NODES(&s, options)) {
    const std::string_view name = node->def_elem->defname;
    if (name != "verbose" && name != "skip_locked" &&
        (!s.is_vacuumcmd || std::ranges::count(kOfVacuum, name) == 0)) {
      return Refuse("42601", fmt::format("unrecognized {} option \"{}\"",
                                         s.is_vacuumcmd ? "VACUUM" : "ANALYZE", name));
    }
    if (name == "parallel" || name == "index_cleanup") continue;
    COT_ASSIGN(const bool on, IsOptionOn(*node->def_elem));
    if (name == "analyze") analyze = on;
  }
  return analyze;
}

SqlResult<std::vector<int>> AnalyzedColumns(Nodes columns, const Table& table, bool analyze) {
  if (!columns.empty() && !analyze)
    return Refuse("0A000", "ANALYZE option must be specified when a column list is provided");
  std::vector<int> out;
  for (const Node* node : columns) {
    const int column = table.ColumnOf(WordOf(node));
    if (column < 0 || std::ranges::count(out, column) > 0) {
      return Refuse(column < 0 ? "42703" : "42701",
                    fmt::format("column \"{}\" of relation \"{}\" {}", WordOf(node), table.name(),
                                column < 0 ? "does not exist" : "appears more than once"));
    }
    out.push_back(column);
  }
  return out;
}

SqlResult<std::vector<AnalysisRequest>> VacuumedTables(SessionState& state,
                                                       const Statement& statement, bool analyze) {
  const PgQuery__VacuumStmt& s = *statement.node()->vacuum_stmt;
  std::vector<AnalysisRequest> out;
  for (const Node* node : COT_NODES(&s, rels)) {
    COT_ASSIGN(const TablePtr table,
               Binder(state, statement.text, {}).FindTable(*node->vacuum_relation->relation));
    COT_ASSIGN(const std::vector<int> columns,
               AnalyzedColumns(COT_NODES(node->vacuum_relation, va_cols), *table, analyze));
    // The planner estimates a partitioned table by the statistics of its partitions.
    for (const TablePtr& one : table->is_partitioned() ? TableAndDescendants(*state.catalog, table)
                                                       : std::vector{table}) {
      const ColumnMap map(*table, *one);
      AnalysisRequest& request =
          out.emplace_back(AnalysisRequest{.table = one, .columns = columns});
      for (int& column : request.columns) column = map.Down(column);
    }
  }
  if (s.n_rels > 0) return out;
  for (const auto& [oid, table] : state.catalog->tables()) {
    if (table->is_table()) out.push_back({.table = table});
  }
  return out;
}

/// Whether the transaction sees other rows or another definition of the table than others do.
bool IsChangedByTransaction(const SessionState& state, const Table& table) {
  if (state.statistics.HasWritten(table)) return true;
  if (table.is_temporary()) return state.temporary_changed;
  return state.catalog_changed && state.database.catalog()->Find(table.oid()).get() != &table;
}

Task<SqlStatus> AnalyzeAndPublish(SessionState* state, Work* work, AnalysisRequest request) {
  const TablePtr table = request.table;
  StatisticsCache& cache = state->database.statistics();
  if (cache.NeedsLoad(*table)) co_await cache.Load(table->oid(), table->stored.storage());
  const bool own = IsChangedByTransaction(*state, *table);
  if (own) request.work = work;
  request.target = static_cast<std::size_t>(
      std::strtol(state->settings.Get("default_statistics_target").c_str(), nullptr, 10));
  COT_CO_ASSIGN(const Analysis analysis, co_await AnalyzeTable(state, std::move(request)));
  state->database.world().metrics().counter(Metric::kSqlAnalyses, {"manual"}).Add();
  state->database.usage().CountAnalysis(table->oid(), /*automatic=*/false,
                                        TimestampNow(state->database.world()));
  if (own) {
    state->statistics.Keep(table, analysis);
    co_return SqlStatus();
  }
  const Status stored = co_await cache.Update(table, [&analysis](StatisticsRecord* record) {
    // It replaces even an analysis that began later, which had neither its target nor its columns.
    Analysis latest = analysis;
    latest.began_ns = std::max(latest.began_ns, record->sampled_ns + 1);
    ApplyAnalysis(latest, record);
    return true;
  });
  if (!stored && stored.error().code != ErrorCode::kNotFound) {
    // On a full disk, for example. This node plans with them all the same, and stores them later.
    StatisticsRecord record;
    ApplyAnalysis(analysis, &record);
    cache.Install(table, std::move(record));
  }
  co_return SqlStatus();
}

/// The table as it is under its lock; null: it is gone, or SKIP_LOCKED leaves it out.
Task<SqlResult<TablePtr>> LockAnalyzedTable(SqlSession* session, const PgQuery__VacuumStmt* s,
                                            TablePtr table) {
  SchemaLocks& locks = session->schema_locks();
  const bool skips = std::ranges::any_of(COT_NODES(s, options), [](const Node* node) {
    return std::string_view(node->def_elem->defname) == "skip_locked" &&
           IsOptionOn(*node->def_elem).value_or(false);
  });
  LockList wanted(1, RelationLock(table->oid(), TableLockMode::kShareUpdateExclusive));
  COT_CO_ASSIGN(const bool taken, co_await locks.Take(std::move(wanted), !skips));
  COT_CO_TRY(co_await session->CatchUp(/*between_statements=*/true));
  locks.Use(session->work());
  TablePtr now = taken ? session->state().catalog->Find(table->oid()) : nullptr;
  if (now == nullptr && s->n_rels > 0) {
    const std::string message = fmt::format("skipping analyze of \"{}\": it {}", table->name(),
                                            taken ? "was dropped" : "is locked");
    session->state().Notice("WARNING", {.state = taken ? "42P01" : "55P03", .message = message});
  }
  co_return now;
}

}  // namespace

Task<SqlResult<CommandAnswer>> RunVacuum(SqlSession* session, StatementPtr statement) {
  const PgQuery__VacuumStmt& s = *statement->node()->vacuum_stmt;
  COT_CO_ASSIGN(const bool analyze, ReadVacuumOptions(s));
  if (s.is_vacuumcmd && session->transaction() != Session::Transaction::kIdle) {
    co_return Refuse("25001", "VACUUM cannot run inside a transaction block");
  }
  COT_CO_ASSIGN(Work* const work, co_await session->Enter());
  SessionState& state = session->state();
  COT_CO_ASSIGN(std::vector<AnalysisRequest> requests, VacuumedTables(state, *statement, analyze));
  for (AnalysisRequest& request : requests) {
    const Table& table = *request.table;
    if (!CheckOwner(state, table) && !CurrentActor(state)->Owns(kDatabaseOwnerRole)) {
      state.Notice("WARNING", {.state = "01000",
                               .message = fmt::format(
                                   "skipping \"{}\" --- only table or database owner can {} it",
                                   table.name(), s.is_vacuumcmd != 0 ? "vacuum" : "analyze")});
      continue;
    }
    for (const catalog::Index& index : table.stored.indexes()) {
      if (s.is_vacuumcmd != 0 && MetricOfIndex(index))
        co_await state.database.vector_indexes().CatchUp(&state, index.storage());
    }
    if (analyze && table.is_table() && !table.is_system()) {
      const std::size_t held = session->schema_locks().held().size();
      COT_CO_ASSIGN(request.table, co_await LockAnalyzedTable(session, &s, request.table));
      if (request.table != nullptr)
        COT_CO_TRY(co_await AnalyzeAndPublish(&state, work, std::move(request)));
      if (session->is_alone()) session->schema_locks().Release(held);
    }
  }
  if (state.database.host.flush_siblings) co_await state.database.host.flush_siblings();
  co_return CommandAnswer{.tag = s.is_vacuumcmd ? "VACUUM" : "ANALYZE"};
}

}  // namespace coterie::sql
