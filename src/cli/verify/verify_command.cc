#include "cli/verify/verify_command.h"

#include <fmt/format.h>
#include <ranges>
#include <utility>
#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/verify/live_run.h"
#include "cli/verify/nemesis.h"
#include "client/json_file.h"
#include "client/process_files.h"
#include "node/settings/setting_text.h"
#include "verify/catalog.h"
#include "verify/history_file.h"
#include "verify/models.h"
#include "verify/workloads/registers.h"

namespace coterie::cli {
namespace {

struct VerifyArguments {
  VerifyOptions options;
  OutputFormat format = OutputFormat::kText;
  bool list = false;
  std::string duration = "30s";
  std::string timeout = "60s";
  std::string report = "verify-report.html";
  std::string history;
  std::optional<std::string> file;
};

Result<Duration> VerifyDuration(std::string_view flag, const std::string& text) {
  Result<Duration> duration = node::ParseDuration(text);
  if (duration && *duration >= 1s && *duration <= std::chrono::hours(4)) return duration;
  return Fail(ErrorCode::kInvalidArgument, fmt::format("{} must be from 1s to 4h.", flag));
}

Result<verify::StoredHistory> LoadHistory(const std::string& path) {
  const auto files = IsDirectory(path) ? Fail(ErrorCode::kIo) : WalkFiles(path);
  if (!files || files->size() != 1)
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("{} is not a file that can be read.", path));
  if (files->begin()->second > verify::kHistoryBytesMax)
    return Fail(ErrorCode::kTooLarge,
                fmt::format("The file has over {} MiB.", verify::kHistoryBytesMax >> 20));
  COT_ASSIGN(const std::string text, ReadFileRange(path, 0, files->begin()->second));
  Result<verify::StoredHistory> stored = verify::ReadHistory(text);
  if (!stored && stored.error().code != ErrorCode::kTooLarge)
    return std::unexpected(InFile(path, stored.error()));
  return stored;
}

/// Checks a history in etcd's model, which has no final reads.
Status CheckStoredRegisters(verify::WorkloadReport& workload, const check::Expired& expired) {
  COT_ASSIGN(const verify::Level level, keyspace::ParseReadConsistency(workload.model.level));
  if (level.level == keyspace::ReadLevel::kEventual)
    return Fail(ErrorCode::kInvalidArgument,
                "A stored history cannot show that replicas converge; choose a stronger level.");
  workload.model.level = ToText(level);
  const check::Verdict& verdict =
      workload.assessment.emplace(verify::Assess(workload.history, level, std::nullopt, expired))
          .verdict;
  if (verdict.answer == check::Answer::kViolation)
    workload.findings.Add({.kind = "violation", .explanation = verdict.explanation});
  if (verdict.answer == check::Answer::kUnknown) workload.findings.undecided = verdict.explanation;
  return Ok();
}

Result<verify::Report> CheckFile(const std::string& path, const VerifyOptions& options) {
  const auto expired = [deadline = MonotonicNow() + options.timeout] {
    return MonotonicNow() >= deadline;
  };
  verify::Report report{.subject = path};
  verify::WorkloadReport& workload = report.workloads.emplace_back();
  workload.model = {"register", options.level.empty() ? "linearizable" : options.level};
  Result<verify::StoredHistory> stored = LoadHistory(path);
  if (!stored && stored.error().code == ErrorCode::kTooLarge) {
    workload.name = "history";
    workload.findings.undecided = stored.error().message;
    return report;
  }
  COT_TRY(stored);
  verify::Model& model = workload.model;
  model.checker = stored->model.checker;
  if (options.level.empty() && model.checker == "list-append") model.level = "serializable";
  if (options.level.empty() && !stored->model.level.empty()) model.level = stored->model.level;
  workload.name = stored->workload.empty() ? model.checker : stored->workload;
  workload.trace = std::move(stored->trace);
  workload.history = std::move(stored->history);
  if (model.checker != "register") {
    COT_ASSIGN(workload.findings, verify::CheckStoredTrace(workload.trace, model, expired));
  } else if (workload.trace.empty()) {
    COT_TRY(CheckStoredRegisters(workload, expired));
  } else {
    COT_TRY(verify::AssessRegisters(workload, expired));
  }
  // The history of a run that was undecided must not become valid by being stored.
  if (!stored->workload.empty() && !workload.trace.empty() && workload.findings.undecided.empty())
    workload.findings.undecided = verify::LackOfProgress(workload.trace);
  return report;
}

Result<verify::Report> MakeVerifyReport(const VerifyArguments& arguments) {
  VerifyOptions options = arguments.options;
  COT_ASSIGN(options.duration, VerifyDuration("--duration", arguments.duration));
  COT_ASSIGN(options.timeout, VerifyDuration("--timeout", arguments.timeout));
  if (arguments.file) return CheckFile(*arguments.file, options);
  SignalWatch signals;
  return RunVerify(options, signals);
}

int ListWorkloads(OutputFormat format) {
  Json list = Json::Array();
  std::string text = fmt::format("{:<22}{:<11}{}\n", "WORKLOAD", "--TARGET", "DESCRIPTION");
  for (const verify::WorkloadType& type : verify::Catalog()) {
    list.Push(Json::Object()
                  .Set("name", type.name)
                  .Set("summary", type.summary)
                  .Set("listener", type.door)
                  .Set("target", type.peer.empty() ? Json() : Json(type.peer)));
    text += fmt::format("{:<21} {:<11}{}\n", type.name, type.peer.empty() ? "-" : type.peer,
                        type.summary);
  }
  fmt::print("{}", format == OutputFormat::kJson ? list.ToText() + '\n' : text);
  return kExitOk;
}

Status SaveHistories(const std::string& first, const verify::Report& report) {
  for (std::size_t i = 0; i < report.workloads.size(); ++i) {
    COT_TRY(WriteTextFile(verify::HistoryPath(first, report, i),
                          verify::WriteHistory(report.workloads[i])));
  }
  return Ok();
}

int VerifyAndReport(const VerifyArguments& arguments) {
  if (arguments.list) return ListWorkloads(arguments.format);
  const Result<verify::Report> report = MakeVerifyReport(arguments);
  if (!report) return Complain(report.error());
  fmt::print("{}",
             arguments.format == OutputFormat::kJson ? ReportJson(*report) : ReportText(*report));
  Status saved = arguments.history.empty() ? Ok() : SaveHistories(arguments.history, *report);
  if (saved && arguments.report != "none") {
    saved = WriteTextFile(arguments.report, ReportHtml(*report));
    if (saved && arguments.format == OutputFormat::kText)
      fmt::print("\nThe report is in {}.\n", arguments.report);
  }
  const int code = saved ? kExitOk : Complain(saved.error());
  const check::Answer answer = report->answer();
  if (answer == check::Answer::kOk) return code;
  return answer == check::Answer::kViolation ? kExitCheckFailed : kExitOutcomeUnknown;
}

void AddRunOptions(Command& live, VerifyArguments& arguments) {
  VerifyOptions& options = arguments.options;
  const Option* const keyspace =
      live.AddOption("keyspace,--keyspace", options.keyspace,
                     "the keyspace whose settings are tested; default: main");
  live.AddFlag("--all", options.all, "test every keyspace of the cluster, all at once")
      ->Excludes(keyspace);
  const auto take_workloads = [&options](const std::string& names) {
    for (const auto name : std::views::split(names, ','))
      options.workloads.emplace_back(name.begin(), name.end());
  };
  live.AddOptionFunction("--workload", take_workloads,
                         "run only these workloads; a prefix such as sql stands for all with it")
      ->TypeName("NAME,...");
  live.AddFlag("--list", arguments.list, "list the workloads, and run none");
  live.AddFlag("--all-read-levels", options.all_read_levels,
               "also test the other read levels that the keyspace supports");
  live.AddOption("--target", options.target,
                 "test another server at --endpoints; for Redis, the first is the primary")
      ->OneOf({"coterie", "cassandra", "consul", "etcd", "kafka", "postgres", "redis", "s3"});
  live.AddOption("--database", options.database,
                 "with --target, the database, keyspace or bucket to work in")
      ->TypeName("NAME");
  live.AddOption("--duration", arguments.duration, "how long the workloads run")
      ->TypeName("DURATION")
      ->ShowDefault();
  live.AddOption("--rate", options.rate,
                 "operations per second, at most; default: 400, but at least 40 for each workload")
      ->InRange(10, 50'000);
  live.AddFlag("--no-faults", options.no_faults, "inject no faults in a demo either");
  live.AddOption("--faults", options.faults,
                 fmt::format("inject each of these faults into a demo: all, or some of {}",
                             FaultKindNames()))
      ->TypeName("KINDS")
      ->Excludes("--no-faults");
  live.AddOption("--history", arguments.history,
                 "save the first workload's history as JSON Lines, and the others beside it")
      ->TypeName("FILE");
}

}  // namespace

void AddVerify(Command& app, Run& run) {
  Command& live = *app.AddSubcommand(
      "verify", "Check that a cluster keeps the guarantees that a keyspace declares.");
  live.SetFooter(
      R"(It chooses the workloads by what the keyspace holds, works on scratch data, and injects
faults only in a demo cluster.
Exits with 8 on a violation, and with 7 if the check is undecided.
Examples:
  coterie verify --list
  coterie verify main --workload redis --duration 10s --history history.jsonl
  coterie verify check history.jsonl)");
  const auto arguments = std::make_shared<VerifyArguments>();
  VerifyOptions& options = arguments->options;
  AddRunOptions(live, *arguments);
  Command& stored = *live.AddSubcommand("check", "Check a stored history.");
  stored.AddOption("file", arguments->file, "JSON Lines, or a Jepsen history in EDN")->Required();
  AddOutput(stored, arguments->format);
  for (Command* const command : {&live, &stored}) {
    command
        ->AddOption("--level", options.level,
                    "the read level or isolation level to require, if not the declared one")
        ->TypeName("LEVEL");
    command
        ->AddOption("--timeout", arguments->timeout,
                    "time for replicas to converge, and for checking")
        ->TypeName("DURATION")
        ->ShowDefault();
    command->AddOption("--report", arguments->report, "where to write the HTML report, or none")
        ->TypeName("FILE")
        ->ShowDefault();
  }
  MakeClusterCommand(live, run, options.cluster, arguments->format,
                     [arguments] { return VerifyAndReport(*arguments); });
}

}  // namespace coterie::cli
