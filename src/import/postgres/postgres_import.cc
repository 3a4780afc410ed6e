#include "import/postgres/postgres_import.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/coding.h"
#include "base/text.h"
#include "client/process.h"
#include "import/postgres/database.h"
#include "import/postgres/follower.h"
#include "import/postgres/table_rows.h"
#include "security/scram.h"

namespace coterie::cli {
namespace postgres {
namespace {

using Mode = PostgresImportSpec::Mode;

void ReportStep(const std::string& line) { fmt::print(stderr, "{}\n", line); }
void ReportDefinition(const std::string& name) { ReportStep("creating " + name); }

/// What outlasts the connections.
struct ImportRun {
  const PostgresImportSpec* spec = nullptr;
  std::string owner = Hex(security::RandomBytes(8));
  PostgresImportResult result{};
  std::uint64_t failed_commit = 0;  ///< see Follower
  bool has_connected = false;
  bool has_state = false;
  bool has_created_database = false;
  Instant reported_at = MonotonicNow();

  bool IsReportDue() {
    if (MonotonicNow() - reported_at < 2s) return false;
    reported_at = MonotonicNow();
    return true;
  }
};

/// One try with one set of connections. Every step first asks the stored state what is left.
class ImportAttempt {
 public:
  ImportAttempt(ImportRun& run, PgConnection source, PgConnection target)
      : run_(run),
        spec_(*run.spec),
        source_(std::move(source)),
        target_(std::move(target)),
        state_(target_, run.owner) {}

  PgStatus Run() {
    const PgStatus done = RunSteps();
    if (done || spec_.mode != Mode::kFollow) return done;
    // The run that takes over removes the slot and the state, which can fail any step of this one.
    if (run_.has_state && !done.error().is_transient && !state_.was_taken_over()) {
      state_.CheckOwner();
      if (state_.was_taken_over()) ReportStep("note: " + done.error().message);
    }
    if (!state_.was_taken_over()) return done;
    run_.result.outcome = "Another run has taken over the import.";
    return {};
  }

 private:
  PgStatus RunSteps() {
    if (spec_.mode == Mode::kCheck) {
      COT_TRY(Check());
      return {};
    }
    COT_ASSIGN(const auto system,
               source_.Query("SELECT system_identifier FROM pg_control_system()"));
    origin_ = fmt::format("database \"{}\" of system {}", source_.database(), system[0][0]);
    COT_ASSIGN(const bool is_under_way, state_.LoadSource());
    if (!is_under_way && run_.has_state) {
      run_.result.outcome = "The import has ended.";
      return {};
    }
    if (!is_under_way && spec_.mode == Mode::kAbort) return Stop("no import is under way");
    if (is_under_way) COT_TRY(CheckSameImport());
    COT_TRY(is_under_way ? state_.Load(/*takes_over=*/!run_.has_state) : Prepare());
    run_.has_state = true;
    if (spec_.mode == Mode::kAbort) {
      run_.result.outcome = "The import is abandoned. Its tables stay here as they are.";
      return CleanUp();
    }
    if (!state_.is_compared) COT_TRY(state_.slot.empty() ? CopyOnce() : Replicate());
    if (!state_.is_compared) return {};
    run_.result.outcome = "All tables are equal. The import has ended.";
    return CleanUp();
  }

  /// A mistaken command must not take over from the run that is under way.
  PgStatus CheckSameImport() const {
    if (state_.source != origin_)
      return Stop(fmt::format("an import of {} is under way here", state_.source));
    if (spec_.mode == Mode::kAbort || state_.slot.empty() == (spec_.mode == Mode::kCopy)) return {};
    return Stop(
        fmt::format("the import that is under way was begun {} --follow. Resume it in the "
                    "same way, or end it with --abort",
                    state_.slot.empty() ? "without" : "with"));
  }

  PgResult<PgConnection> OpenStream() const {
    return PgConnection::Open({.role = "source", .url = spec_.source, .replication = true});
  }

  /// The database's come first, since they decide whether a grant on a table lets a role connect.
  PgResult<std::vector<Definition>> ReadDefinitions() {
    COT_ASSIGN(std::vector<Definition> all, DefineDatabase(source_, target_.database()));
    COT_ASSIGN(const std::vector<Definition> objects,
               DumpSchema({.program = spec_.pg_dump, .url = spec_.source}));
    all.insert(all.end(), objects.begin(), objects.end());
    return all;
  }

  static std::string PublicationStatement(const std::string& name,
                                          const std::vector<SourceTable>& tables) {
    std::string list;
    for (const SourceTable& table : tables) {
      if (!table.unlogged) list += (list.empty() ? " FOR TABLE ONLY " : ", ONLY ") + table.name;
    }
    return "CREATE PUBLICATION " + name + list;
  }

  PgResult<std::vector<Definition>> Check() {
    constexpr int kOldestVersion = 120000;
    if (source_.version() < kOldestVersion)
      return Stop("the source must be PostgreSQL 12 or later");
    const bool follows = spec_.mode != Mode::kCopy;
    COT_ASSIGN(std::vector<Definition> definitions, ReadDefinitions());
    COT_ASSIGN(const RoleObstacles roles, FindRoleObstacles(source_, target_));
    COT_ASSIGN(std::vector<std::string> found,
               FindObstacles(source_, target_, definitions, roles.missing, follows));
    found.insert(found.begin(), roles.lines.begin(), roles.lines.end());
    if (!spec_.ignores_locale) {
      COT_ASSIGN(std::string locale, FindLocaleObstacle(source_, target_));
      if (!locale.empty()) found.push_back(std::move(locale));
    }
    if (follows) {
      COT_ASSIGN(const std::vector<SourceTable> tables, ListTables(source_));
      const auto published =
          source_.Execute("BEGIN; " + PublicationStatement("coterie_import", tables));
      COT_TRY(source_.Execute("ROLLBACK"));
      if (!published)
        found.push_back("the tables cannot be published: " + published.error().message);
      const PgResult<PgConnection> stream = OpenStream();
      if (!stream) found.push_back("no replication connection: " + stream.error().message);
    }
    if (!found.empty()) {
      run_.result.details = std::move(found);
      return Stop("the database cannot be moved as it is, and nothing was changed");
    }
    COT_ASSIGN(const std::vector<std::string> warnings, FindWarnings(source_));
    for (const std::string& warning : warnings) ReportStep("warning: " + warning);
    run_.result.outcome = "Everything can be moved.";
    return definitions;
  }

  PgStatus Prepare() {
    COT_ASSIGN(const std::vector<Definition> definitions, Check());
    run_.has_created_database = false;  // from now on it stays
    return state_.Create(origin_, spec_.mode == Mode::kCopy ? "" : "coterie_import_" + run_.owner,
                         definitions);
  }

  /// Within the source's open transaction.
  PgStatus CopyTable(const SourceTable& table, std::uint64_t lsn) {
    COT_TRY(state_.Begin());
    COT_TRY(target_.Execute("SET LOCAL session_replication_role = replica"));
    if (state_.copied.contains(table.oid))
      COT_TRY(target_.Execute("DELETE FROM ONLY " + table.name));
    PgResult<std::uint64_t> rows = CopyRows(source_, target_, table, [&](std::uint64_t so_far) {
      if (run_.IsReportDue()) ReportStep(fmt::format("copying {}: {} rows", table.name, so_far));
    });
    if (!rows) rows.error().message = fmt::format("table {}: {}", table.name, rows.error().message);
    COT_TRY(rows);
    COT_TRY(state_.CommitCopy(table, lsn));
    ++run_.result.tables;
    run_.result.rows += *rows;
    ReportStep(fmt::format("copied {}: {} rows", table.name, *rows));
    return {};
  }

  /// Without a slot, all tables must come from one snapshot, so a new try copies them all again.
  PgStatus CopyOnce() {
    COT_TRY(source_.Execute("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"));
    COT_ASSIGN(const std::vector<SourceTable> tables, ListTables(source_));
    COT_TRY(LockTables(source_, tables));
    for (const SourceTable& table : tables) COT_TRY(CopyTable(table, 0));
    COT_TRY(state_.RunDefinitions(Definition::Stage::kWhenConsistent, ReportDefinition));
    COT_TRY(Compare(tables));  // in the source's snapshot, which it ends
    COT_TRY(FinishObjects());
    return state_.MarkCompared();
  }

  PgStatus EnsureSlot(const std::vector<SourceTable>& tables) {
    COT_ASSIGN(const auto found,
               source_.Query(fmt::format(
                   "SELECT (SELECT count(*) FROM pg_publication WHERE pubname = '{0}'), "
                   "(SELECT count(*) FROM pg_replication_slots WHERE slot_name = '{0}')",
                   state_.slot)));
    if (found[0][1] == "1") return EndOtherReader();
    if (!state_.copied.empty()) {
      return Stop(
          fmt::format("the source has no slot {}, so its changes are lost. Drop this "
                      "database, and import it again",
                      state_.slot));
    }
    if (found[0][0] == "0") COT_TRY(source_.Execute(PublicationStatement(state_.slot, tables)));
    ReportStep("creating a replication slot, which waits for the source's open transactions");
    COT_TRY(source_.Execute(
        fmt::format("SELECT pg_create_logical_replication_slot('{}', 'pgoutput')", state_.slot)));
    return {};
  }

  /// That of a run which this one has taken over from.
  PgStatus EndOtherReader() {
    const std::string readers =
        fmt::format("FROM pg_replication_slots WHERE slot_name = '{}' AND active", state_.slot);
    for (int polls = 0; polls < 100; ++polls) {
      COT_ASSIGN(const auto ended,
                 source_.Query("SELECT pg_terminate_backend(active_pid) " + readers));
      if (ended.empty()) break;
      SleepFor(20ms);
    }
    return {};
  }

  /// The tables whose changes arrive. The others are unlogged, or newer than the import.
  PgResult<std::set<std::uint64_t>> PublishedTables() {
    COT_ASSIGN(
        const auto members,
        source_.Query(fmt::format("SELECT prrelid FROM pg_publication_rel r JOIN pg_publication p "
                                  "ON p.oid = r.prpubid WHERE pubname = '{}'",
                                  state_.slot)));
    std::set<std::uint64_t> out;
    for (const std::vector<std::string>& row : members)
      out.insert(text::ParseUnsigned(row[0]).value_or(0));
    return out;
  }

  // Each try copies from a snapshot of its own. The follower skips for each table what that has.
  PgStatus CopyRemaining(const std::vector<SourceTable>& tables) {
    COT_ASSIGN(const std::set<std::uint64_t> published, PublishedTables());
    const auto is_left = [&](const SourceTable& table) {
      return !state_.copied.contains(table.oid) &&
             (published.contains(table.oid) || (table.unlogged && state_.applied == 0));
    };
    if (std::ranges::none_of(tables, is_left)) return {};
    COT_ASSIGN(PgConnection exporter, OpenStream());
    COT_ASSIGN(const auto slot, exporter.Query(fmt::format(
                                    "CREATE_REPLICATION_SLOT coterie_copy_{} TEMPORARY LOGICAL "
                                    "pgoutput EXPORT_SNAPSHOT",
                                    Hex(security::RandomBytes(8)))));
    COT_TRY(source_.Execute(
        "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT " +
        QuoteText(slot[0][2])));
    COT_TRY(LockTables(source_, tables));
    for (const SourceTable& table : tables) {
      if (is_left(table)) COT_TRY(CopyTable(table, LsnFromText(slot[0][1])));
    }
    COT_TRY(source_.Execute("COMMIT"));
    return {};
  }

  PgStatus Advance(Follower& follower, std::uint64_t until = UINT64_MAX) {
    const std::uint64_t before = follower.changes();
    COT_TRY(follower.Advance(until));
    run_.result.changes += follower.changes() - before;
    if (!run_.IsReportDue()) return {};
    // An idle run has no transaction that would tell it that another has taken over.
    COT_TRY(state_.Begin());
    COT_TRY(target_.Execute("ROLLBACK"));
    COT_ASSIGN(const auto end, source_.Query("SELECT pg_current_wal_lsn()"));
    const std::uint64_t ahead = std::max(LsnFromText(end[0][0]), follower.position());
    ReportStep(fmt::format("following: {} changes applied, LSN {}, lag {:.1f} s and {} kB",
                           run_.result.changes, LsnToText(follower.position()),
                           std::max(follower.lag_seconds(), 0.0),
                           (ahead - follower.position()) >> 10U));
    return {};
  }

  /// Applies all that the source has committed so far. The message's commit flushes its log.
  PgStatus CatchUp(Follower& follower) {
    COT_ASSIGN(const auto mark,
               source_.Query("SET synchronous_commit = local; SELECT "
                             "pg_logical_emit_message(true, 'coterie_import', '')"));
    const std::uint64_t until = LsnFromText(mark[0][0]) + 1;
    while (follower.position() < until) COT_TRY(Advance(follower, until));
    return {};
  }

  PgStatus Replicate() {
    COT_ASSIGN(const std::vector<SourceTable> tables, ListTables(source_));
    COT_TRY(EnsureSlot(tables));
    COT_TRY(CopyRemaining(tables));
    COT_TRY(state_.RunDefinitions(Definition::Stage::kAfterRows, ReportDefinition));
    COT_ASSIGN(PgConnection stream, OpenStream());
    Follower follower(stream, source_, target_, state_, run_.failed_commit);
    COT_TRY(follower.Start());
    COT_TRY(CatchUp(follower));
    COT_TRY(state_.RunDefinitions(Definition::Stage::kWhenConsistent, ReportDefinition));
    if (spec_.mode == Mode::kCutover) return CutOver(follower);
    ReportStep("caught up. Stop the source's writers, and run this command with --cutover.");
    while (!spec_.stops()) COT_TRY(Advance(follower));
    run_.result.outcome = "Stopped. The source keeps its log until you resume, or use --abort.";
    return {};
  }

  PgStatus CheckSameSchema() {
    COT_ASSIGN(const std::vector<Definition> now, ReadDefinitions());
    std::map<std::pair<std::string, std::string>, int> counts;
    // pg_dump appends the settings for the next object to a definition.
    const auto statements = [](const Definition& one) {
      const std::string text = one.sql.substr(0, one.sql.find("\nSET default_table"));
      return std::pair(one.name, text.substr(0, text.find_last_not_of('\n')));
    };
    for (const Definition& one : now) ++counts[statements(one)];
    for (const Definition& one : state_.definitions) --counts[statements(one)];
    std::vector<std::string>& changed = run_.result.details;
    for (const auto& [definition, count] : counts) {
      if (definition.first.starts_with(kReadOnlySetting)) continue;
      if (count != 0 && (changed.empty() || changed.back() != definition.first))
        changed.push_back(definition.first);
    }
    if (changed.empty()) return {};
    return Stop(
        "the source's schema has changed since the import began. Make the same changes here, "
        "and add --ignore-schema-changes");
  }

  PgStatus Compare(const std::vector<SourceTable>& tables) {
    ReportStep(fmt::format("comparing {} tables", tables.size()));
    COT_ASSIGN(run_.result.details, CompareTables(source_, target_, tables));
    return run_.result.details.empty() ? PgStatus() : Stop("some tables differ from the source's");
  }

  PgStatus FinishObjects() {
    COT_ASSIGN(run_.result.sequences, CopySequences(source_, target_));
    return RefreshMaterializedViews(source_, target_);
  }

  PgStatus CutOver(Follower& follower) {
    if (!spec_.ignores_schema_changes) COT_TRY(CheckSameSchema());
    COT_ASSIGN(const std::vector<SourceTable> tables, ListTables(source_));
    COT_TRY(CatchUp(follower));
    const std::uint64_t changes = follower.changes();
    COT_ASSIGN(const std::set<std::uint64_t> published, PublishedTables());
    for (const SourceTable& table : tables) {
      if (!published.contains(table.oid)) COT_TRY(CopyTable(table, 0));
    }
    PgStatus compared = Compare(tables);
    if (compared) COT_TRY(FinishObjects());
    if (!compared && run_.result.details.empty()) return compared;
    COT_TRY(CatchUp(follower));
    if (follower.changes() != changes) {
      run_.result.details.clear();
      return Stop("the source is still being written to. Stop its writers, and try again");
    }
    COT_TRY(compared);
    return state_.MarkCompared();
  }

  PgStatus CleanUp() {
    if (!state_.slot.empty()) {
      COT_TRY(EndOtherReader());
      COT_TRY(
          source_.Execute(fmt::format("SELECT pg_drop_replication_slot(slot_name) FROM "
                                      "pg_replication_slots WHERE slot_name = '{}'",
                                      state_.slot)));
      COT_TRY(source_.Execute("DROP PUBLICATION IF EXISTS " + state_.slot));
    }
    return state_.Drop();
  }

  ImportRun& run_;
  const PostgresImportSpec& spec_;
  PgConnection source_;
  PgConnection target_;
  ImportState state_;
  std::string origin_;  // names the source, also after its failover
};

PgStatus RunAttempt(ImportRun& run) {
  const PostgresImportSpec& spec = *run.spec;
  COT_ASSIGN(PgConnection source, PgConnection::Open({.role = "source", .url = spec.source}));
  COT_ASSIGN(PgConnection cluster, PgConnection::Open({.role = "target", .url = spec.target}));
  run.has_connected = true;
  COT_TRY(cluster.Execute("SET default_transaction_read_only = off"));
  COT_ASSIGN(const auto own,
             cluster.Query("SELECT current_setting('coterie.slot_retention', true)"));
  if (own[0][0].empty()) return Stop("the target is not Coterie, or is an older release");
  std::string name = cluster.database() != "postgres" ? cluster.database() : source.database();
  if (!spec.database.empty()) name = spec.database;
  COT_ASSIGN(const auto found,
             cluster.Query("SELECT FROM pg_database WHERE datname = " + QuoteText(name)));
  if (found.empty() && name != cluster.database()) {
    if (run.has_state) return Stop("the target database has been dropped");
    COT_ASSIGN(const std::string locale, LocaleOptionsOf(source));
    COT_TRY(cluster.Execute("CREATE DATABASE " + QuoteName(name) +
                            (spec.ignores_locale ? "" : locale)));
    run.has_created_database = true;
  }
  PgStatus done;
  {
    COT_ASSIGN(PgConnection target,
               PgConnection::Open({.role = "target", .url = spec.target, .database = name}));
    // A resumed import would otherwise run with the settings that it has copied.
    COT_TRY(target.Execute(
        "SET default_transaction_read_only = off; SET session_replication_role = origin; "
        "SET default_transaction_isolation = 'read committed'"));
    done = ImportAttempt(run, std::move(source), std::move(target)).Run();
  }
  // It was needed only to try the definitions.
  if (run.has_created_database && (done || !done.error().is_transient))
    COT_TRY(cluster.Execute("DROP DATABASE " + QuoteName(name) + " WITH (FORCE)"));
  return done;
}

}  // namespace
}  // namespace postgres

PostgresImportResult ImportPostgres(const PostgresImportSpec& spec) {
  postgres::ImportRun run{.spec = &spec};
  for (Instant failing_since = MonotonicNow();;) {
    const Instant began = MonotonicNow();
    run.result.details.clear();
    const postgres::PgStatus done = postgres::RunAttempt(run);
    if (done) return run.result;
    if (MonotonicNow() - began > 60s) failing_since = MonotonicNow();
    const bool goes_on = spec.mode == postgres::Mode::kFollow
                             ? !spec.stops()
                             : MonotonicNow() - failing_since < 300s;
    if (!done.error().is_transient || !run.has_connected || !goes_on) {
      run.result.failure = done.error().message;
      return run.result;
    }
    postgres::ReportStep("retrying: " + done.error().message);
    SleepFor(500ms);
  }
}

}  // namespace coterie::cli
