// `coterie jobs`: the background work of every node.
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/operator_commands.h"
#include "cli/common/output_format.h"
#include "client/cluster_nodes.h"

namespace coterie::cli {
namespace {

constexpr Duration kJobsTimeout = std::chrono::seconds(10);

struct JobsOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  bool all = false;
};

/// The jobs of the members that respond. The others are named on stderr. Error: none responds.
Result<Json> FetchJobs(const JobsOptions& options) {
  COT_ASSIGN(std::vector<NodeView> nodes, FindNodesWithRetry(options.cluster, 2s));
  std::erase_if(nodes, [](const NodeView& node) { return node.standing == Standing::kOutside; });
  std::vector<AdminRequest> requests;
  requests.reserve(nodes.size());
  for (const NodeView& node : nodes) {
    requests.push_back({node.admin, "GET", "/jobs", options.all ? "all=1" : "", ""});
  }
  const std::vector<Result<Json>> answers = CallAdmin(std::move(requests), kJobsTimeout);
  if (!answers.empty() && std::ranges::none_of(answers, &Result<Json>::has_value)) {
    return std::unexpected(answers.back().error());
  }
  Json jobs = Json::Array();
  for (std::size_t i = 0; i < answers.size(); ++i) {
    const std::string& node = nodes[i].name;
    if (!answers[i]) {
      fmt::print(stderr, "coterie: the jobs of {} are missing: {}\n", node,
                 Describe(answers[i].error()));
      continue;
    }
    for (const Json& reactor : (*answers[i])["unresponsive_reactors"].items()) {
      fmt::print(stderr, "coterie: reactor {} of {} did not respond\n", reactor.Int(), node);
    }
    for (Json job : (*answers[i])["jobs"].items()) jobs.Push(std::move(job.Set("node", node)));
  }
  return jobs;
}

void PrintJobs(const Json& jobs) {
  constexpr std::string_view kRow = "{:<8} {:<17} {:<32} {:<8} {:>12} {:>12} {:<7} {}\n";
  fmt::print(kRow, "node", "job", "subject", "state", "done", "backlog", "unit", "position");
  for (const Json& job : jobs.items()) {
    fmt::print(kRow, job["node"].Text(), job["job"].Text(), job["subject"].Text(),
               job["state"].Text(), job["done"].Int(), job["backlog"].Int(), job["unit"].Text(),
               job["position"].Text());
    if (job["state"].Text() == "stalled") {
      fmt::print("  No progress for {} s.\n", job["since_progress_ms"].Int() / 1000);
    }
    if (!job["error"].Text().empty()) fmt::print("  {}\n", job["error"].Text());
  }
}

int ListJobs(const JobsOptions& options) {
  const Result<Json> jobs = FetchJobs(options);
  if (!jobs) return Complain(jobs.error());
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", jobs->ToText());
  } else if (jobs->items().empty()) {
    fmt::print("No job has work to do. --all lists the idle ones.\n");
  } else {
    PrintJobs(*jobs);
  }
  return kExitOk;
}

}  // namespace

void AddJobs(Command& app, Run& run) {
  Command* command =
      app.AddSubcommand("jobs", "Show the progress and backlog of each node's background jobs.");
  const auto options = std::make_shared<JobsOptions>();
  MakeClusterCommand(*command, run, options->cluster, options->format,
                     [options] { return ListJobs(*options); });
  command->AddFlag("--all", options->all, "also list idle jobs that have no backlog");
}

}  // namespace coterie::cli
