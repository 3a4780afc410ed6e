// The views of what databases, tables and indexes are used for, and the functions that reset them.
#include <algorithm>
#include <map>
#include <utility>

#include "sql/activity/survey.h"
#include "sql/state/activity/monitor.h"
#include "sql/state/rights.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

template <class Usage, class Name>
std::uint64_t CounterOf(const Usage& usage, Name name) {
  const auto place = static_cast<int>(name);
  return place < usage.counters_size() ? usage.counters(place) : 0;
}

/// The counters of the session's database, summed over the cluster.
class RelationUsages {
 public:
  explicit RelationUsages(const activity::Report& report) {
    for (const auto& one : report.relations()) usages_[one.relation()] = &one;
    for (const auto& one : report.estimates()) estimates_[one.storage()] = &one;
  }

  const activity::RelationUsage& Of(Oid relation) const {
    const auto found = usages_.find(relation);
    return found == usages_.end() ? activity::RelationUsage::default_instance() : *found->second;
  }
  const activity::RowEstimate& EstimateOf(const Table& table) const {
    const auto found = estimates_.find(table.stored.storage());
    return found == estimates_.end() ? activity::RowEstimate::default_instance() : *found->second;
  }

 private:
  std::map<Oid, const activity::RelationUsage*> usages_;
  std::map<std::uint32_t, const activity::RowEstimate*> estimates_;
};

Task<SqlResult<activity::Report>> SurveyRelations(SessionState* session) {
  activity::Request request;
  request.set_relations_of(session->database.keyspace());
  return SurveyCluster(session, std::move(request));
}

void AddRelationRow(const Catalog& catalog, const Table& table, Rows& rows) {
  rows.Add({{"relid", Number(table.oid())},
            {"schemaname", Text(catalog.SchemaName(table.stored.schema()))},
            {"relname", Text(table.name())}});
}

void AddIndexRow(const Catalog& catalog, const Table& table, const catalog::Index& index,
                 Rows& rows) {
  AddRelationRow(catalog, table, rows);
  rows.Set({{"indexrelid", Number(index.oid())}, {"indexrelname", Text(index.name())}});
}

void SetZeros(std::initializer_list<std::string_view> columns, Rows& rows) {
  for (const std::string_view column : columns) rows.Set({{column, Number(0)}});
}

void SetTableUsage(const Table& table, const RelationUsages& usages, Rows& rows) {
  using enum RelationCounter;
  const activity::RelationUsage& usage = usages.Of(table.oid());
  const activity::RowEstimate& estimate = usages.EstimateOf(table);
  const auto count = [&usage](RelationCounter name) { return Counted(CounterOf(usage, name)); };
  rows.Set({{"seq_scan", count(kSeqScans)},
            {"seq_tup_read", count(kSeqRows)},
            {"n_tup_ins", count(kInserted)},
            {"n_tup_upd", count(kUpdated)},
            {"n_tup_del", count(kDeleted)},
            {"n_live_tup",
             Number(std::max<std::int64_t>(estimate.rows() + estimate.unreported_rows(), 0))},
            {"n_mod_since_analyze", Number(estimate.changed() + estimate.unreported_changed())},
            {"last_analyze", NumberOrNull(usage.analyzed())},
            {"last_autoanalyze", NumberOrNull(usage.auto_analyzed())},
            {"analyze_count", count(kAnalyses)},
            {"autoanalyze_count", count(kAutoAnalyses)}});
  SetZeros(
      {"n_tup_hot_upd", "n_dead_tup", "n_ins_since_vacuum", "vacuum_count", "autovacuum_count"},
      rows);
  if (table.stored.indexes().empty()) return;
  std::uint64_t scans = 0;
  std::uint64_t fetched = 0;
  for (const catalog::Index& index : table.stored.indexes()) {
    scans += CounterOf(usages.Of(index.oid()), kIndexScans);
    fetched += CounterOf(usages.Of(index.oid()), kIndexRows);
  }
  rows.Set({{"idx_scan", Counted(scans)}, {"idx_tup_fetch", Counted(fetched)}});
}

Task<SqlStatus> LoadTableUsage(Execution* x, Rows* rows) {
  COT_CO_ASSIGN(const activity::Report report, co_await SurveyRelations(&x->session));
  const RelationUsages usages(report);
  const CatalogPtr catalog = x->session.catalog;
  for (const TablePtr& table : rows->Relations(*catalog)) {
    if (!table->is_table()) continue;
    AddRelationRow(*catalog, *table, *rows);
    if (!table->is_temporary()) SetTableUsage(*table, usages, *rows);
    if (x->Count(8)) COT_CO_TRY(co_await x->Rest());
  }
  co_return SqlStatus();
}

Task<SqlStatus> LoadIndexUsage(Execution* x, Rows* rows) {
  COT_CO_ASSIGN(const activity::Report report, co_await SurveyRelations(&x->session));
  const RelationUsages usages(report);
  const CatalogPtr catalog = x->session.catalog;
  for (const TablePtr& table : rows->Relations(*catalog)) {
    if (table->is_partitioned()) continue;
    for (const catalog::Index& index : table->stored.indexes()) {
      AddIndexRow(*catalog, *table, index, *rows);
      if (table->is_temporary()) continue;
      const activity::RelationUsage& usage = usages.Of(index.oid());
      rows->Set({{"idx_scan", Counted(CounterOf(usage, RelationCounter::kIndexScans))},
                 {"idx_tup_read", Counted(CounterOf(usage, RelationCounter::kIndexEntries))},
                 {"idx_tup_fetch", Counted(CounterOf(usage, RelationCounter::kIndexRows))}});
    }
    if (x->Count(8)) COT_CO_TRY(co_await x->Rest());
  }
  co_return SqlStatus();
}

// Blocks belong to the storage engine, which does not know tables, so pg_statio_* counts none.

void FillTableBlocks(const Catalog& catalog, Execution&, Rows& rows) {
  const std::string& view = rows.table().name();
  for (const TablePtr& table : rows.AllRelations(catalog)) {
    if (!table->is_table() || view.contains(table->is_system() ? "_user_" : "_sys_")) continue;
    AddRelationRow(catalog, *table, rows);
    SetZeros({"heap_blks_read", "heap_blks_hit"}, rows);
    if (!table->stored.indexes().empty()) SetZeros({"idx_blks_read", "idx_blks_hit"}, rows);
  }
}

void FillIndexBlocks(const Catalog& catalog, Execution&, Rows& rows) {
  for (const TablePtr& table : rows.Relations(catalog)) {
    if (table->is_partitioned()) continue;
    for (const catalog::Index& index : table->stored.indexes()) {
      AddIndexRow(catalog, *table, index, rows);
      SetZeros({"idx_blks_read", "idx_blks_hit"}, rows);
    }
  }
}

void FillSequenceBlocks(const Catalog& catalog, Execution&, Rows& rows) {
  for (const TablePtr& table : rows.Relations(catalog)) {
    if (table->kind() != 'S') continue;
    AddRelationRow(catalog, *table, rows);
    SetZeros({"blks_read", "blks_hit"}, rows);
  }
}

void SetDatabaseUsage(const activity::DatabaseUsage& usage, Rows& rows) {
  using enum DatabaseCounter;
  const auto count = [&usage](DatabaseCounter name) { return Counted(CounterOf(usage, name)); };
  const auto ms = [&usage](DatabaseCounter name) {
    return Datum(static_cast<double>(CounterOf(usage, name)) / 1000);
  };
  rows.Set({{"numbackends", Number(usage.sessions())},
            {"xact_commit", count(kCommits)},
            {"xact_rollback", count(kRollbacks)},
            {"tup_returned", count(kRowsReturned)},
            {"tup_fetched", count(kRowsFetched)},
            {"tup_inserted", count(kInserted)},
            {"tup_updated", count(kUpdated)},
            {"tup_deleted", count(kDeleted)},
            {"temp_files", count(kTempFiles)},
            {"temp_bytes", count(kTempBytes)},
            {"deadlocks", count(kDeadlocks)},
            {"blk_read_time", Datum(0.0)},
            {"blk_write_time", Datum(0.0)},
            {"session_time", ms(kSessionUs)},
            {"active_time", ms(kActiveUs)},
            {"idle_in_transaction_time", ms(kIdleInTransactionUs)},
            {"sessions", count(kSessions)},
            {"sessions_abandoned", count(kSessionsAbandoned)},
            {"sessions_fatal", count(kSessionsFatal)},
            {"sessions_killed", count(kSessionsKilled)},
            {"stats_reset", NumberOrNull(usage.reset())}});
  SetZeros({"blks_read", "blks_hit", "conflicts"}, rows);
}

Task<SqlStatus> LoadDatabaseUsage(Execution* x, Rows* rows) {
  activity::Request request;
  request.set_databases(true);
  COT_CO_ASSIGN(const activity::Report report,
                co_await SurveyCluster(&x->session, std::move(request)));
  std::map<std::string_view, const activity::DatabaseUsage*> by_name;
  for (const activity::DatabaseUsage& usage : report.databases()) by_name[usage.name()] = &usage;
  for (const std::string& name : DatabaseNamesFor(x->session)) {
    rows->Add({{"datid", DatabaseOidFor(name, *x)}, {"datname", Text(name)}});
    const auto found = by_name.find(name);
    SetDatabaseUsage(
        found == by_name.end() ? activity::DatabaseUsage::default_instance() : *found->second,
        *rows);
  }
  co_return SqlStatus();
}

// There is no standby, background writer or archiver. Monitoring tools expect these rows anyway.

void FillRecoveryConflicts(const Catalog&, Execution& x, Rows& rows) {
  for (const std::string& name : DatabaseNamesFor(x.session)) {
    rows.Add({{"datid", DatabaseOidFor(name, x)}, {"datname", Text(name)}});
    SetZeros(
        {"confl_tablespace", "confl_lock", "confl_snapshot", "confl_bufferpin", "confl_deadlock"},
        rows);
  }
}

void FillAbsentProcess(const Catalog&, Execution& x, Rows& rows) {
  rows.Add({{"stats_reset", Number(x.session.database.monitor().started())},
            {"checkpoint_write_time", Datum(0.0)},
            {"checkpoint_sync_time", Datum(0.0)}});
  SetZeros({"archived_count", "failed_count", "checkpoints_timed", "checkpoints_req",
            "buffers_checkpoint", "buffers_clean", "maxwritten_clean", "buffers_backend",
            "buffers_backend_fsync", "buffers_alloc"},
           rows);
}

Task<SqlResult<Datum>> ResetUsage(Row arguments, Execution* x) {
  COT_CO_TRY(CheckMayDefine(x->session));
  if (!arguments.empty() && arguments[0].integer() == 0) co_return Text("");
  activity::Request request;
  activity::ResetCounters& reset = *request.mutable_reset_counters();
  reset.set_database(x->session.database.keyspace());
  if (!arguments.empty()) reset.set_relation(static_cast<Oid>(arguments[0].integer()));
  COT_CO_TRY(co_await SurveyCluster(&x->session, std::move(request)));
  co_return Text("");
}

/// Each statement sees the current counters, so there is nothing to flush or to forget.
SqlResult<Datum> RefreshUsage(std::span<const Datum>, Execution&) { return Text(""); }

}  // namespace

std::span<const SystemRowSource> UsageRowSources() {
  static constexpr SystemRowSource kSources[] = {
      {.table = "pg_stat_all_indexes", .load = LoadIndexUsage},
      {.table = "pg_stat_all_tables", .load = LoadTableUsage},
      {.table = "pg_stat_archiver", .fill = FillAbsentProcess},
      {.table = "pg_stat_bgwriter", .fill = FillAbsentProcess},
      {.table = "pg_stat_database", .load = LoadDatabaseUsage},
      {.table = "pg_stat_database_conflicts", .fill = FillRecoveryConflicts},
      {.table = "pg_stat_user_indexes", .load = LoadIndexUsage},
      {.table = "pg_stat_user_tables", .load = LoadTableUsage},
      {.table = "pg_statio_all_indexes", .fill = FillIndexBlocks},
      {.table = "pg_statio_all_sequences", .fill = FillSequenceBlocks},
      {.table = "pg_statio_all_tables", .fill = FillTableBlocks},
      {.table = "pg_statio_sys_tables", .fill = FillTableBlocks},
      {.table = "pg_statio_user_indexes", .fill = FillIndexBlocks},
      {.table = "pg_statio_user_sequences", .fill = FillSequenceBlocks},
      {.table = "pg_statio_user_tables", .fill = FillTableBlocks}};
  return kSources;
}

std::span<const SessionFunction> UsageFunctions() {
  using namespace type_oid;
  static const std::vector<SessionFunction> functions = {
      {.name = "pg_stat_reset", .arguments = {}, .result = kVoid, .ask = ResetUsage},
      {.name = "pg_stat_reset_single_table_counters",
       .arguments = {kOid},
       .result = kVoid,
       .ask = ResetUsage},
      {.name = "pg_stat_clear_snapshot", .arguments = {}, .result = kVoid, .call = RefreshUsage},
      {.name = "pg_stat_force_next_flush", .arguments = {}, .result = kVoid, .call = RefreshUsage}};
  return functions;
}

}  // namespace coterie::sql
