// pg_stat_activity and the other views with rows for sessions.
#include <algorithm>
#include <array>
#include <utility>

#include "base/utf8.h"
#include "sql/activity/survey.h"
#include "sql/session.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// A node of a later version may send other numbers.
template <std::size_t kSize>
Datum NameAt(const std::array<std::string_view, kSize>& names, std::size_t number) {
  return number >= kSize || names[number].empty() ? Datum() : Text(names[number]);
}

void SetVisibleActivity(const activity::Session& session, Rows& rows) {
  constexpr std::array<std::string_view, 4> kStates = {"idle", "active", "idle in transaction",
                                                       "idle in transaction (aborted)"};
  // By WaitEvent.
  constexpr std::array<std::string_view, 12> kWaitTypes = {
      "", "Client", "Client", "Timeout", "IPC", "IO", "IO", "IO", "Lock", "Lock", "Lock", "Lock"};
  constexpr std::array<std::string_view, 12> kWaitEvents = {
      "",          "ClientRead", "ClientWrite",   "PgSleep",  "RequestMemory", "ShardRead",
      "ShardLock", "ShardWrite", "transactionid", "relation", "advisory",      "object"};
  const ClientAddress client = ParseClientAddress(session.client_address());
  rows.Set({{"client_addr", client.host},
            {"client_port", client.port},
            {"backend_start", Number(session.started())},
            {"xact_start", NumberOrNull(session.transaction_started())},
            {"query_start", NumberOrNull(session.query_started())},
            {"state_change", Number(session.state_changed())},
            {"wait_event_type", NameAt(kWaitTypes, session.wait())},
            {"wait_event", NameAt(kWaitEvents, session.wait())},
            {"state", NameAt(kStates, session.state())},
            {"query_id", NumberOrNull(static_cast<std::int64_t>(session.query_id()))},
            {"query", Text(session.query())},
            {"backend_type", Text("client backend")}});
}

Task<SqlStatus> LoadActivity(Execution* x, Rows* rows) {
  COT_CO_ASSIGN(const SessionsPtr all, co_await SurveySessions(&x->session));
  const Observer observer(x->session);
  for (const activity::Session& session : all->sessions()) {
    rows->Add({{"datid", DatabaseOidFor(session.database(), *x)},
               {"datname", Text(session.database())},
               {"pid", Number(session.process())},
               {"usesysid", RoleOidFor(session.role(), *x)},
               {"usename", Text(utf8::Repaired(session.user()))},
               {"application_name", Text(session.application())},
               {"backend_xid", NumberOrNull(static_cast<std::uint32_t>(session.transaction_id()))},
               {"query", Text(kHiddenQuery)}});
    if (observer.MaySee(session.role(), session.user())) SetVisibleActivity(session, *rows);
    if (x->Count(8)) COT_CO_TRY(co_await x->Rest());
  }
  co_return SqlStatus();
}

/// pg_stat_ssl and pg_stat_gssapi.
Task<SqlStatus> LoadEncryption(Execution* x, Rows* rows) {
  COT_CO_ASSIGN(const SessionsPtr all, co_await SurveySessions(&x->session));
  const Observer observer(x->session);
  for (const activity::Session& session : all->sessions()) {
    if (!observer.MaySee(session.role(), session.user())) continue;
    rows->Add({{"pid", Number(session.process())},
               {"ssl", Datum(session.encrypted())},
               {"gss_authenticated", Datum(false)},
               {"encrypted", Datum(false)}});
  }
  co_return SqlStatus();
}

struct ProgressForm {
  std::string_view view;
  std::string_view command;
  std::string_view first_phase;
  std::string_view last_phase;
};
constexpr std::string_view kIndexProgressView = "pg_stat_progress_create_index",
                           kIndexScanPhase = "building index: scanning table",
                           kIndexLoadPhase = "building index: loading tuples in tree";
/// By Progress::Command.
constexpr ProgressForm kProgressForms[] = {
    {"", "", "", ""},
    {"pg_stat_progress_copy", "COPY FROM", "", ""},
    {"pg_stat_progress_copy", "COPY TO", "", ""},
    {"pg_stat_progress_analyze", "", "acquiring sample rows", "computing statistics"},
    {"pg_stat_progress_cluster", "ALTER TABLE", "seq scanning heap", "swapping relation files"},
    {kIndexProgressView, "CREATE INDEX", kIndexScanPhase, kIndexLoadPhase},
    {kIndexProgressView, "CREATE INDEX CONCURRENTLY", kIndexScanPhase, kIndexLoadPhase},
    {kIndexProgressView, "REINDEX", kIndexScanPhase, kIndexLoadPhase},
    {kIndexProgressView, "REINDEX CONCURRENTLY", kIndexScanPhase, kIndexLoadPhase}};

/// The columns of all progress views. A row stands for a block, since tools divide those columns.
void SetVisibleProgress(const activity::Progress& progress, Rows& rows) {
  const ProgressForm& form = kProgressForms[progress.command()];
  const Datum done = Counted(progress.rows());
  const Datum total =
      progress.scanned() ? done : Counted(std::max(progress.expected_rows(), progress.rows()));
  rows.Set({{"relid", Number(progress.relation())},
            {"index_relid", Number(progress.index())},
            {"command", Text(form.command)},
            {"phase", Text(progress.scanned() ? form.last_phase : form.first_phase)},
            {"type", Text("PIPE")},
            {"bytes_processed", Counted(progress.bytes())}});
  for (const std::string_view column :
       {"tuples_processed", "tuples_done", "blocks_done", "sample_blks_scanned",
        "heap_tuples_scanned", "heap_tuples_written", "heap_blks_scanned"}) {
    rows.Set({{column, done}});
  }
  for (const std::string_view column :
       {"tuples_total", "blocks_total", "sample_blks_total", "heap_blks_total"}) {
    rows.Set({{column, total}});
  }
  for (Datum& value : rows.all.back()) {
    if (value.is_null()) value = Number(0);
  }
}

Task<SqlStatus> LoadProgress(Execution* x, Rows* rows) {
  COT_CO_ASSIGN(const SessionsPtr all, co_await SurveySessions(&x->session));
  const Observer observer(x->session);
  for (const activity::Session& session : all->sessions()) {
    for (const activity::Progress& progress : session.progress()) {
      if (progress.command() >= std::size(kProgressForms) ||
          kProgressForms[progress.command()].view != rows->table().name()) {
        continue;
      }
      rows->Add({{"pid", Number(session.process())},
                 {"datid", DatabaseOidFor(session.database(), *x)},
                 {"datname", Text(session.database())}});
      if (observer.MaySee(session.role(), session.user())) SetVisibleProgress(progress, *rows);
    }
  }
  co_return SqlStatus();
}

void FillPreparedStatements(const Catalog&, Execution& x, Rows& rows) {
  if (!x.session.activity.prepared_statements) return;
  for (const SessionActivity::NamedStatement& one : x.session.activity.prepared_statements()) {
    const Prepared& statement = *one.statement;
    rows.Add({{"name", Text(utf8::Repaired(one.name))},
              {"statement", Text(statement.source.empty() ? statement.text : statement.source)},
              {"prepare_time", Number(statement.prepared_at)},
              {"parameter_types", statement.parameters.empty()
                                      ? Datum(Array{.element = type_oid::kRegtype})
                                      : NumberArray(type_oid::kRegtype, statement.parameters)},
              {"from_sql", Datum(one.from_sql)},
              {"generic_plans", Counted(statement.executions)},
              {"custom_plans", Number(0)}});
  }
}

}  // namespace

std::span<const SystemRowSource> SessionRowSources() {
  static constexpr SystemRowSource kSources[] = {
      {.table = "pg_prepared_statements", .fill = FillPreparedStatements},
      {.table = "pg_stat_activity", .load = LoadActivity},
      {.table = "pg_stat_gssapi", .load = LoadEncryption},
      {.table = "pg_stat_progress_analyze", .load = LoadProgress},
      {.table = "pg_stat_progress_cluster", .load = LoadProgress},
      {.table = "pg_stat_progress_copy", .load = LoadProgress},
      {.table = kIndexProgressView, .load = LoadProgress},
      {.table = "pg_stat_ssl", .load = LoadEncryption}};
  return kSources;
}

}  // namespace coterie::sql
