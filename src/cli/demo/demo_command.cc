#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <memory>
#include <string>

#include "cli/common/command.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"
#include "cli/demo/demo.h"
#include "cli/demo/tour.h"
#include "client/json.h"
#include "client/process.h"
#include "node/settings/setting_text.h"

namespace coterie::cli {
namespace {

struct DemoCommandOptions {
  DemoOptions demo;
  std::string dir;
  std::string delay;
  bool detach = false;
  bool stop = false;
  bool list = false;
  bool tour = false;
  OutputFormat format = OutputFormat::kText;
};

void Announce(const DemoState& state, const DemoCommandOptions& options) {
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", ToJson(state).ToText(/*indented=*/true));
  } else {
    fmt::print("{}\n{}", DemoBanner(state),
               options.detach ? fmt::format("  stop    {} demo --stop\n", state.executable)
                              : "\nCtrl-C stops it.\n");
  }
  std::fflush(stdout);
}

int StopCommand(const DemoCommandOptions& options) {
  const Result<DemoState> state =
      FindDemo(options.dir.empty() ? std::nullopt : std::optional(options.dir));
  if (!state) return Complain(state.error());
  const Status stopped = StopDemo(state->dir);
  if (!stopped) return Complain(stopped.error());
  if (options.format == OutputFormat::kJson) {
    Json document = Json::Object();
    document.Set("dir", state->dir).Set("stopped", state->nodes.size());
    fmt::print("{}\n", document.ToText());
  } else {
    fmt::print("Stopped {} nodes of {}.\n", state->nodes.size(), state->dir);
  }
  return kExitOk;
}

int ListDemosCommand(const DemoCommandOptions& options) {
  const Result<std::vector<DemoState>> demos = ListDemos();
  if (!demos) return Complain(demos.error());
  Json list = Json::Array();
  for (const DemoState& demo : *demos) {
    const auto up = std::ranges::count_if(demo.nodes, [](const DemoNode& node) {
      return StateOf(node.process) != ProcessState::kGone;
    });
    if (options.format == OutputFormat::kText) {
      fmt::print("{}: {} of {} nodes run, from {}\n", demo.dir, up, demo.nodes.size(),
                 demo.first_address);
    }
    Json item = Json::Object();
    item.Set("dir", demo.dir)
        .Set("running", up)
        .Set("nodes", demo.nodes.size())
        .Set("first_address", demo.first_address);
    list.Push(std::move(item));
  }
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", list.ToText(/*indented=*/true));
  } else if (demos->empty()) {
    fmt::print("No demo runs.\n");
  }
  return kExitOk;
}

/// Tells about nodes that end, come back, come and go. True: a signal asks to stop; false: another
/// command has stopped the demo.
bool Watch(const DemoState& started, SignalWatch& signals) {
  std::map<std::string, bool> up;
  for (const DemoNode& node : started.nodes) up[node.name] = true;
  const auto tell = [](const std::string& name, const std::string& what) {
    fmt::print("{} {}\n", name, what);
    std::fflush(stdout);
  };
  while (!signals.Wait(200ms)) {
    ReapChildren();
    const Result<DemoState> state = LoadDemo(started.dir);
    if (!state || state->stopped) return false;
    for (const DemoNode& node : state->nodes) {
      const bool alive = StateOf(node.process) != ProcessState::kGone;
      const auto [known, added] = up.try_emplace(node.name, alive);
      if (added) tell(node.name, fmt::format("was added, pid {}", node.process.pid));
      if (known->second == alive) continue;
      known->second = alive;
      tell(node.name, alive ? fmt::format("runs again, pid {}", node.process.pid)
                            : fmt::format("has ended; its log is {}", node.log_path));
    }
    std::erase_if(up, [&](const auto& entry) {
      if (state->Find(entry.first) != nullptr) return false;
      tell(entry.first, "has left");
      return true;
    });
  }
  return true;
}

int StartCommand(const DemoCommandOptions& options) {
  SignalWatch signals;  // from the first node on, an interruption must not leave any behind
  DemoOptions demo = options.demo;
  if (options.tour && demo.nodes < 3)
    return Complain(Fail(ErrorCode::kInvalidArgument, "--tour needs at least 3 nodes.").error());
  if (!options.delay.empty() && !node::SetDuration<0, 400>(options.delay, demo.delay)) {
    return Complain(
        Fail(ErrorCode::kInvalidArgument, "--delay takes a duration up to 400ms, such as 80ms.")
            .error());
  }
  if (!options.dir.empty()) demo.dir = options.dir;
  demo.end_with_parent = !options.detach;
  const Result<DemoState> state =
      StartDemo(demo, [&signals] { return signals.Wait(Duration::zero()).has_value(); });
  if (!state) return Complain(state.error());
  if (!options.tour) {
    Announce(*state, options);
  } else if (const Result<bool> valid = GiveTour(*state, signals); !valid.value_or(false)) {
    std::ignore = StopDemo(state->dir);
    return valid ? kExitCheckFailed : Complain(valid.error());
  }
  if (options.detach) return kExitOk;
  if (!Watch(*state, signals)) {
    fmt::print("Stopped by another command.\n");
    return kExitOk;
  }
  fmt::print(stderr, "Stopping the nodes.\n");
  const Status stopped = StopDemo(state->dir);
  return stopped ? kExitOk : Complain(stopped.error());
}

}  // namespace

void AddDemo(Command& app, Run& run) {
  Command* command = app.AddSubcommand("demo", "Run a local cluster for trying Coterie.");
  const auto options = std::make_shared<DemoCommandOptions>();
  command->AddOption("--nodes", options->demo.nodes, "the number of nodes")
      ->ShowDefault()
      ->InRange(1, 9);
  command->AddOption(
      "--dir", options->dir,
      "keep configuration, data and logs in this directory (default: a temporary directory)");
  command->AddOption(
      "--first-address", options->demo.first_address,
      "the first node's address; the others follow it (default: as before, or 127.0.0.1)");
  command
      ->AddOption("--sites", options->demo.sites,
                  "spread the nodes over this many sites (failure domains s1, s2 ...), for "
                  "multi-leader and primary keyspaces")
      ->InRange(1, 9);
  command
      ->AddOption("--data-centers", options->demo.data_centers,
                  "spread the nodes over this many data centers (dc1, dc2 ...)")
      ->InRange(1, 9);
  command
      ->AddOption("--delay", options->delay,
                  "with --data-centers: add this round trip time between them, such as 80ms")
      ->TypeName("DURATION");
  command->AddFlag("--tls", options->demo.tls,
                   "create certificates, and require TLS and a client certificate on every port");
  command->AddFlag("--production-defaults", options->demo.production_defaults,
                   "create the keyspaces that `coterie start` creates (Redis database 0 is a Raft "
                   "keyspace) instead of the example keyspaces cart and lock");
  command->AddFlag("--detach", options->detach, "return when all nodes are ready");
  command->AddFlag("--stop", options->stop, "stop the running demo")->Excludes("--detach");
  command->AddFlag("--list", options->list, "list the running demos")
      ->Excludes("--detach")
      ->Excludes("--stop");
  AddOutput(*command, options->format);
  command
      ->AddFlag(
          "--tour", options->tour,
          "begin with a tour of about a minute: protocols, a partition and a consistency check")
      ->Excludes("--stop")
      ->Excludes("--list")
      ->Excludes("--output");
  command->OnChosen([&run, options] {
    run = [options] {
      return options->list   ? ListDemosCommand(*options)
             : options->stop ? StopCommand(*options)
                             : StartCommand(*options);
    };
  });
}

}  // namespace coterie::cli
