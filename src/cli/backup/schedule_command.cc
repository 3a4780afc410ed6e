// `coterie backup schedule`: backups that the cluster takes by itself.
#include "cli/backup/schedule_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "cli/common/cluster_command.h"
#include "cli/common/exit_code.h"
#include "client/byte_size.h"
#include "client/listed.h"
#include "security/authority.h"

namespace coterie::cli {
namespace {

struct ScheduleOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string name;
  std::map<std::string, std::string> plan;  ///< as the admin API names them
  std::vector<std::string> keyspaces;
  std::vector<std::string> nodes;
  bool archive = false;
  bool no_archive = false;
  bool verify = false;
  bool no_verify = false;
  bool wait = false;
};

std::string ScheduleTime(const Json& ms) {
  return ms.IsNull() ? "-" : security::DateText(ms.Int() / 1000);
}

std::string TimingOf(const Json& schedule) {
  return schedule["cron"].IsNull() ? "every " + schedule["every"].Text() : schedule["cron"].Text();
}

std::string NamesOrAll(const Json& list) {
  std::vector<std::string> names;
  for (const Json& name : list.items()) names.push_back(Printable(name.Text()));
  return names.empty() ? "all" : Listed(names);
}

void PrintScheduleRuns(const Json& runs) {
  constexpr std::string_view kRow = "{:>5}  {:<11} {:<8} {:<24} {:>8} {:<12} {:>10} {:>8}\n";
  fmt::print("\n");
  fmt::print(kRow, "run", "state", "node", "started", "seconds", "kind", "stored", "deleted");
  for (const Json& run : runs.items()) {
    const bool stored = run["stored_bytes"].Int() > 0;
    const std::int64_t ms = run["ended_ms"].Int() - run["started_ms"].Int();
    const char* const kind = run["incremental"].Bool() ? "incremental" : "full";
    fmt::print(kRow, run["number"].Int(), run["state"].Text(), run["node"].Text(),
               ScheduleTime(run["started_ms"]),
               run["ended_ms"].IsNull() ? "-" : fmt::to_string(ms / 1000), stored ? kind : "-",
               stored ? ByteSizeText(static_cast<std::uint64_t>(run["stored_bytes"].Int())) : "-",
               run["deleted"].Int());
    if (!run["error"].IsNull()) fmt::print("       {}\n", Printable(run["error"].Text()));
  }
}

void PrintSchedule(const ScheduleOptions& options, const Json& schedule) {
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", schedule.ToText(/*indented=*/true));
    return;
  }
  const auto line = [](std::string_view label, const std::string& value) {
    fmt::print("{:<13} {}\n", label, value);
  };
  line("Schedule", fmt::format("{} ({})", schedule["name"].Text(), schedule["state"].Text()));
  line("Destination", Printable(schedule["destination"].Text()));
  line("Runs",
       fmt::format("{}; next: {}", TimingOf(schedule), ScheduleTime(schedule["next_run_ms"])));
  line("Keyspaces", NamesOrAll(schedule["keyspaces"]));
  line("Nodes", NamesOrAll(schedule["nodes"]));
  line("Backups", fmt::format("one in {} is full; {}; {}", schedule["full_every"].Int(),
                              schedule["verify"].Bool() ? "verified" : "not verified",
                              schedule["encrypted"].Bool() ? "encrypted" : "not encrypted"));
  const std::string& period = schedule["keep_for"].Text();
  line("Retention", fmt::format("the newest {}{}", schedule["keep"].Int(),
                                period.empty() ? "" : ", and all of the last " + period));
  const Json& last = schedule["last_success"];
  line("Last good", last.IsNull() ? "none yet" : Printable(last["backup"].Text()));
  if (schedule["archive"].Bool()) line("Archived to", ScheduleTime(schedule["archived_until_ms"]));
  if (!schedule["archive_error"].IsNull()) line("", Printable(schedule["archive_error"].Text()));
  if (!schedule["runs"].items().empty()) PrintScheduleRuns(schedule["runs"]);
}

Result<Json> CallSchedule(const ScheduleOptions& options, std::string method,
                          std::string_view action = "", std::string body = "") {
  return AskCluster(
      options.cluster,
      {.method = std::move(method),
       .path = fmt::format("/backup-schedules/{}{}", text::PercentEncode(options.name), action),
       .body = std::move(body)},
      kChangePatience);
}

int ShowScheduleResult(const ScheduleOptions& options, const Result<Json>& schedule) {
  if (!schedule) return Complain(schedule.error());
  PrintSchedule(options, *schedule);
  return kExitOk;
}

Json PlanBody(const ScheduleOptions& options) {
  Json body = Json::Object();
  for (const auto& [name, value] : options.plan) body.Set(name, value);
  const auto set_list = [&body](const char* name, const std::vector<std::string>& items) {
    std::string joined;
    for (const std::string& item : items) joined += item + ",";
    if (!items.empty()) body.Set(name, joined);
  };
  set_list("keyspaces", options.keyspaces);
  set_list("nodes", options.nodes);
  if (options.archive || options.no_archive)
    body.Set("archive", options.archive ? "true" : "false");
  if (options.verify || options.no_verify) body.Set("verify", options.verify ? "true" : "false");
  return body;
}

/// Prints the schedule, with --wait once the run after those in `before` has ended.
int AwaitScheduleRun(const ScheduleOptions& options, const Result<Json>& before) {
  if (!before || !options.wait) return ShowScheduleResult(options, before);
  const std::int64_t number = (*before)["runs"][0]["number"].Int() + 1;
  for (Duration pause = 100ms;; pause = std::min<Duration>(pause * 5 / 4, 2s)) {
    SleepFor(pause);
    const Result<Json> schedule = CallSchedule(options, "GET");
    if (!schedule) return Complain(schedule.error());
    const Json* awaited = nullptr;
    for (const Json& run : (*schedule)["runs"].items()) {
      if (run["number"].Int() >= number) awaited = &run;
    }
    if (awaited == nullptr || (*awaited)["state"].Text() == "running") continue;
    PrintSchedule(options, *schedule);
    return (*awaited)["state"].Text() == "succeeded" ? kExitOk : kExitCheckFailed;
  }
}

int CreateSchedule(const ScheduleOptions& options) {
  const std::string body = PlanBody(options).Set("name", options.name).ToText();
  return AwaitScheduleRun(
      options,
      AskCluster(options.cluster, {.method = "POST", .path = "/backup-schedules", .body = body},
                 kChangePatience));
}

int DropSchedule(const ScheduleOptions& options) {
  const Result<Json> dropped = CallSchedule(options, "DELETE");
  if (!dropped) return Complain(dropped.error());
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", dropped->ToText());
  } else {
    fmt::print("Dropped schedule {}. Its backups are kept.\n", options.name);
  }
  return kExitOk;
}

int ListSchedules(const ScheduleOptions& options) {
  const Result<Json> all =
      AskCluster(options.cluster, {.method = "GET", .path = "/backup-schedules"}, kChangePatience);
  if (!all) return Complain(all.error());
  const Json& list = (*all)["schedules"];
  constexpr std::string_view kRow = "{:<16} {:<8} {:<14} {:<24} {:<24} {}\n";
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", list.ToText(/*indented=*/true));
  } else if (list.items().empty()) {
    fmt::print("There is no backup schedule.\n");
  } else {
    fmt::print(kRow, "schedule", "state", "runs", "last good backup", "next run", "destination");
    for (const Json& one : list.items()) {
      fmt::print(kRow, one["name"].Text(), one["state"].Text(), TimingOf(one),
                 ScheduleTime(one["last_success"]["started_ms"]), ScheduleTime(one["next_run_ms"]),
                 Printable(one["destination"].Text()));
    }
  }
  return kExitOk;
}

void AddPlanOptions(Command& command, ScheduleOptions& options, bool creates) {
  const auto add = [&](const char* flag, const char* name, const char* type, const char* help) {
    const auto take = [&options, name](const std::string& value) { options.plan[name] = value; };
    return command.AddOptionFunction(flag, take, help)->TypeName(type);
  };
  Option* const to = add("--to", "destination", "DESTINATION",
                         "absolute directory on the nodes, or s3://BUCKET/PREFIX");
  if (creates) to->Required();
  add("--every", "every", "DURATION", "interval between backups, such as 6h");
  add("--cron", "cron", "EXPRESSION", "times of backups in UTC, such as '0 2 * * *' or @daily")
      ->Excludes("--every");
  add("--keep", "keep", "COUNT",
      "good backups to keep, beside the bases that they need (default: 7)");
  add("--keep-for", "keep_for", "DURATION",
      "also keep the backups that reach this far back, such as 30d; 0: none");
  add("--full-every", "full_every", "COUNT",
      "make one in so many backups full, and the others incremental (default: 7)");
  add("--rate", "rate", "BYTES", "maximum bytes copied per second (default: 24MiB)");
  add("--key-file", "key_file", "FILE",
      "absolute path of the backups' encryption key on the nodes");
  add("--endpoint-url", "endpoint_url", "URL", "URL of an S3-compatible store");
  command
      .AddOption("--keyspace", options.keyspaces, "only these keyspaces; repeatable (default: all)")
      ->TypeName("NAME,...")
      ->Delimiter(',');
  command.AddOption("--node", options.nodes, "only these nodes run it; repeatable (default: any)")
      ->TypeName("NAME,...")
      ->Delimiter(',');
  command.AddFlag("--archive", options.archive, "archive all writes, for point-in-time recovery");
  command.AddFlag("--no-verify", options.no_verify, "do not read each backup back");
  if (creates) return;
  command.AddFlag("--no-archive", options.no_archive, "stop archiving")->Excludes("--archive");
  command.AddFlag("--verify", options.verify, "read each backup back")->Excludes("--no-verify");
}

}  // namespace

void AddBackupSchedules(Command& backup, Run& run) {
  Command* const parent = backup.AddSubcommand(
      "schedule", "Let the cluster take, verify and delete backups by itself.");
  parent->RequireSubcommand();
  parent->SetFooter(
      R"(One node at a time runs a schedule, so the nodes should share a directory. For S3,
set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION in the nodes' environment.
Examples:
  coterie backup schedule create nightly --to /backups/nightly --cron '0 2 * * *' --wait
  coterie backup schedule alter nightly --keep-for 30d
  coterie backup schedule show nightly
  coterie backup schedule drop nightly)");
  const auto options = std::make_shared<ScheduleOptions>();
  const auto add = [&](const std::string& name, const char* help,
                       int (*perform)(const ScheduleOptions&)) {
    Command* const command = parent->AddSubcommand(name, help);
    if (name != "list") command->AddOption("name", options->name, "the schedule")->Required();
    MakeClusterCommand(*command, run, options->cluster, options->format,
                       [options, perform] { return perform(*options); });
    return command;
  };
  constexpr const char* kWaitHelp = "wait for the backup, and exit with 8 if it fails";
  Command* const create =
      add("create", "Create a schedule. Its first backup starts at once.", CreateSchedule);
  AddPlanOptions(*create, *options, /*creates=*/true);
  create->AddFlag("--wait", options->wait, kWaitHelp);
  Command* const alter =
      add("alter", "Change the options that are given.", [](const ScheduleOptions& given) {
        return ShowScheduleResult(given, CallSchedule(given, "POST", "", PlanBody(given).ToText()));
      });
  AddPlanOptions(*alter, *options, /*creates=*/false);
  add("list", "List the schedules.", ListSchedules);
  add("show", "Show a schedule and its last runs.", [](const ScheduleOptions& given) {
    return ShowScheduleResult(given, CallSchedule(given, "GET"));
  });
  add("run", "Start a backup now.", [](const ScheduleOptions& given) {
    return AwaitScheduleRun(given, CallSchedule(given, "POST", "/run"));
  })->AddFlag("--wait", options->wait, kWaitHelp);
  add("pause", "Start no more backups, and stop archiving.", [](const ScheduleOptions& given) {
    return ShowScheduleResult(given, CallSchedule(given, "POST", "/pause"));
  });
  add("resume", "Resume a paused schedule.", [](const ScheduleOptions& given) {
    return ShowScheduleResult(given, CallSchedule(given, "POST", "/resume"));
  });
  add("drop", "Remove a schedule, and keep its backups.", DropSchedule);
}

}  // namespace coterie::cli
