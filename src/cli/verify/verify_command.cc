#include "cli/verify/verify_command.h"

#include <fmt/format.h>
#include <utility>
#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/verify/live_run.h"
#include "client/json_file.h"
#include "client/process_files.h"
#include "node/settings/setting_text.h"
#include "verify/history_file.h"

namespace coterie::cli {
namespace {

struct VerifyArguments {
  VerifyOptions options;
  OutputFormat format = OutputFormat::kText;
  std::string level;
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

Result<check::History> LoadHistory(const std::string& path) {
  const auto files = IsDirectory(path) ? Fail(ErrorCode::kIo) : WalkFiles(path);
  if (!files || files->size() != 1)
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("{} is not a file that can be read.", path));
  if (files->begin()->second > verify::kHistoryBytesMax)
    return Fail(ErrorCode::kTooLarge, "The file has over 128 MiB.");
  COT_ASSIGN(const std::string text, ReadFileRange(path, 0, files->begin()->second));
  Result<check::History> history = verify::ReadHistory(text);
  if (!history && history.error().code != ErrorCode::kTooLarge)
    return std::unexpected(InFile(path, history.error()));
  return history;
}

Result<verify::Report> CheckFile(const std::string& path, const VerifyOptions& options) {
  const verify::Level level = options.level.value_or(verify::Level());
  if (level.level == keyspace::ReadLevel::kEventual)
    return Fail(ErrorCode::kInvalidArgument,
                "A stored history cannot show that replicas converge; choose a stronger level.");
  const auto expired = [deadline = MonotonicNow() + options.timeout] {
    return MonotonicNow() >= deadline;
  };
  Result<check::History> history = LoadHistory(path);
  if (!history && history.error().code == ErrorCode::kTooLarge)
    return verify::Report{.subject = path,
                          .assessment = {level, check::Verdict::Unknown(history.error().message)}};
  COT_TRY(history);
  verify::Assessment assessment = verify::Assess(*history, level, std::nullopt, expired);
  return verify::Report{
      .subject = path, .history = std::move(*history), .assessment = std::move(assessment)};
}

Result<verify::Report> MakeVerifyReport(const VerifyArguments& arguments) {
  VerifyOptions options = arguments.options;
  COT_ASSIGN(options.duration, VerifyDuration("--duration", arguments.duration));
  COT_ASSIGN(options.timeout, VerifyDuration("--timeout", arguments.timeout));
  if (!arguments.level.empty()) {
    COT_ASSIGN(options.level, keyspace::ParseReadConsistency(arguments.level));
  }
  if (arguments.file) return CheckFile(*arguments.file, options);
  if (options.duration / 1s * options.rate > 250'000)
    return Fail(ErrorCode::kInvalidArgument,
                "A run has at most 250,000 operations; lower --rate or --duration.");
  SignalWatch signals;
  return RunVerify(options, signals);
}

int VerifyAndReport(const VerifyArguments& arguments) {
  const Result<verify::Report> report = MakeVerifyReport(arguments);
  if (!report) return Complain(report.error());
  fmt::print("{}",
             arguments.format == OutputFormat::kJson ? ReportJson(*report) : ReportText(*report));
  Status saved = arguments.history.empty()
                     ? Ok()
                     : WriteTextFile(arguments.history, verify::WriteHistory(report->history));
  if (saved && arguments.report != "none") {
    saved = WriteTextFile(arguments.report, ReportHtml(*report));
    if (saved && arguments.format == OutputFormat::kText)
      fmt::print("\nThe report is in {}.\n", arguments.report);
  }
  const int code = saved ? kExitOk : Complain(saved.error());
  if (report->assessment.verdict.ok()) return code;
  return report->assessment.verdict.answer == check::Answer::kViolation ? kExitCheckFailed
                                                                        : kExitOutcomeUnknown;
}

}  // namespace

void AddVerify(Command& app, Run& run) {
  Command& live = *app.AddSubcommand(
      "verify", "Check that a cluster keeps the consistency that a keyspace declares.");
  live.SetFooter(R"(It works on a scratch keyspace, and injects faults only in a demo cluster.
Exits with 8 on a violation, and with 7 if the check is undecided.
Examples:
  coterie verify main --history history.jsonl
  coterie verify check history.jsonl)");
  const auto arguments = std::make_shared<VerifyArguments>();
  VerifyOptions& options = arguments->options;
  live.AddOption("keyspace,--keyspace", options.keyspace, "the keyspace whose settings are tested")
      ->ShowDefault();
  live.AddOption("--target", options.target,
                 "test another server at --endpoints; for Redis, the first is the primary")
      ->OneOf({"coterie", "etcd", "redis"});
  live.AddOption("--duration", arguments->duration, "how long the workload runs")
      ->TypeName("DURATION")
      ->ShowDefault();
  live.AddOption("--rate", options.rate, "operations per second, at most")
      ->InRange(10, 50'000)
      ->ShowDefault();
  live.AddFlag("--no-faults", options.no_faults, "inject no faults in a demo either");
  live.AddOption("--history", arguments->history, "save the history as JSON Lines")
      ->TypeName("FILE");
  Command& stored = *live.AddSubcommand("check", "Check a stored history.");
  stored.AddOption("file", arguments->file, "JSON Lines, or a Jepsen history in EDN")->Required();
  AddOutput(stored, arguments->format);
  for (Command* const command : {&live, &stored}) {
    command
        ->AddOption("--level", arguments->level,
                    "the consistency to require, if not the declared one or linearizable")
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
