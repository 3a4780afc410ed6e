// `coterie import postgres`.
#include <fmt/format.h>

#include <csignal>
#include <memory>

#include "cli/backup/import_command.h"
#include "cli/common/command.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"
#include "client/json.h"
#include "import/postgres/postgres_import.h"

namespace coterie::cli {
namespace {

struct PostgresImportOptions {
  PostgresImportSpec spec{.target = "postgresql://postgres@127.0.0.1:5432/postgres"};
  bool check = false;
  bool follow = false;
  bool cutover = false;
  bool abort = false;
  OutputFormat format = OutputFormat::kText;
};

/// The first signal after the first call ends the import in good order, and the next at once.
/// Before that call a signal ends the process, which is safe too.
bool WasImportInterrupted() {
  static volatile std::sig_atomic_t interrupted = 0;
  const auto handler = [](int number) {
    interrupted = 1;
    std::ignore = std::signal(number, SIG_DFL);
  };
  for (const int number : {SIGINT, SIGTERM}) {
    if (interrupted == 0) std::ignore = std::signal(number, handler);
  }
  return interrupted != 0;
}

void PrintImportAsJson(const PostgresImportResult& result) {
  Json details = Json::Array();
  for (const std::string& line : result.details) details.Push(line);
  Json report = Json::Object();
  report.Set("ok", result.failure.empty())
      .Set("message", result.failure.empty() ? result.outcome : result.failure)
      .Set("details", std::move(details))
      .Set("tables", result.tables)
      .Set("rows", result.rows)
      .Set("changes", result.changes)
      .Set("sequences", result.sequences);
  fmt::print("{}\n", report.ToText(/*indented=*/true));
}

int RunPostgresImport(PostgresImportOptions options) {
  using Mode = PostgresImportSpec::Mode;
  if (options.abort && (options.check || options.follow || options.cutover)) {
    fmt::print(stderr, "--abort excludes --check, --follow and --cutover.\n");
    return kExitUsage;
  }
  if (options.follow) options.spec.mode = Mode::kFollow;
  if (options.cutover) options.spec.mode = Mode::kCutover;
  if (options.check) options.spec.mode = Mode::kCheck;
  if (options.abort) options.spec.mode = Mode::kAbort;
  options.spec.stops = WasImportInterrupted;
  const PostgresImportResult result = ImportPostgres(options.spec);
  if (options.format == OutputFormat::kJson) {
    PrintImportAsJson(result);
  } else if (result.failure.empty()) {
    if (!options.check && !options.abort) {
      fmt::print("Copied {} tables with {} rows and {} sequences, and applied {} changes.\n",
                 result.tables, result.rows, result.sequences, result.changes);
    }
    fmt::print("{}\n", result.outcome);
  } else {
    fmt::print(stderr, "Import stopped: {}\n", result.failure);
    for (const std::string& line : result.details) fmt::print(stderr, "  {}\n", line);
  }
  return result.failure.empty() ? kExitOk : kExitRefused;
}

}  // namespace

void AddImportPostgres(Command& parent, Run& run) {
  Command* command = parent.AddSubcommand(
      "postgres", "Import a database of PostgreSQL 12 or later, with its schema. Needs pg_dump.");
  const auto options = std::make_shared<PostgresImportOptions>();
  PostgresImportSpec& spec = options->spec;
  command->AddOption("source", spec.source, "the database's URL or libpq connection string")
      ->Required();
  command->AddOption("--to", spec.target, "URL of this cluster; list several hosts for failover")
      ->TypeName("URL")
      ->ShowDefault();
  command->AddOption("--database", spec.database,
                     "target database, which is created if needed; by default that of --to, or if "
                     "that is postgres, the source's name");
  command->AddFlag("--check", options->check, "only list what cannot be moved");
  command->AddFlag("--follow", options->follow,
                   "keep applying the source's changes until interrupted or taken over");
  command->AddFlag("--cutover", options->cutover,
                   "apply the last changes, copy the sequences, compare all tables, and end");
  command->AddFlag("--abort", options->abort,
                   "end an unfinished import, and drop its slot and publication at the source");
  command->AddFlag("--ignore-locale", spec.ignores_locale,
                   "let the target sort text in another way; a new one then sorts by bytes");
  command->AddFlag("--ignore-schema-changes", spec.ignores_schema_changes,
                   "cut over although the source's schema has changed since the import began");
  command->AddOption("--pg-dump", spec.pg_dump, "a pg_dump that is not older than the source")
      ->TypeName("PROGRAM")
      ->ShowDefault();
  AddOutput(*command, options->format);
  command->OnChosen([&run, options] { run = [options] { return RunPostgresImport(*options); }; });
}

}  // namespace coterie::cli
