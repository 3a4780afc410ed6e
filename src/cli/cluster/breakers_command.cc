// `coterie breakers`: which services outside of the cluster its nodes do not ask at the moment.
#include <fmt/format.h>

#include <memory>
#include <utility>

#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/member_answers.h"
#include "cli/common/operator_commands.h"
#include "cli/common/output_format.h"
#include "client/cluster_nodes.h"

namespace coterie::cli {
namespace {

constexpr Duration kBreakersTimeout = std::chrono::seconds(3);

struct BreakerOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
};

int ListBreakers(const BreakerOptions& options) {
  const auto answers =
      AskMembers(options.cluster, {.method = "GET", .path = "/breakers"}, kBreakersTimeout);
  if (!answers) return Complain(answers.error());
  Json all = Json::Array();
  for (const auto& [node, answer] : *answers) {
    for (Json breaker : answer["breakers"].items()) all.Push(std::move(breaker.Set("node", node)));
  }
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", all.ToText());
    return kExitOk;
  }
  fmt::print("{:<24} {:<10} {:<10} {:>8} {:>8} {:>8}\n", "service", "node", "state", "calls",
             "failed", "refused");
  for (const Json& one : all.items()) {
    fmt::print("{:<24} {:<10} {:<10} {:>8} {:>8} {:>8}\n", one["service"].Text(),
               one["node"].Text(), one["state"].Text(), one["calls"].Int(), one["failures"].Int(),
               one["refused"].Int());
  }
  return kExitOk;
}

}  // namespace

void AddBreakers(Command& app, Run& run) {
  Command* command = app.AddSubcommand(
      "breakers", "Show the circuit breakers of the external services that nodes call.");
  const auto options = std::make_shared<BreakerOptions>();
  AddClusterChoice(*command, options->cluster);
  AddOutput(*command, options->format);
  command->OnChosen([&run, options] { run = [options] { return ListBreakers(*options); }; });
}

}  // namespace coterie::cli
