#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>

#include "base/text.h"
#include "cli/common/command.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"
#include "client/json.h"
#include "client/process.h"
#include "consensus/pbft/simulated_group.h"
#include "sim/byzantine_scenario.h"
#include "sim/etcd_cluster.h"
#include "sim/ranges_scenario.h"
#include "sim/runner.h"
#include "sim/shrink.h"
#include "sim/verify_scenario.h"

namespace coterie::cli {
namespace {

constexpr std::uint64_t kFirstSeed = 1;
constexpr std::uint64_t kTwiceEvery = 20;  // that one in so many seeds is run twice
constexpr int kTwinsSteps = 300;
constexpr Duration kTellsEvery = std::chrono::seconds(10);

struct SimSettings {
  std::string seed;
  std::uint64_t seeds = 0;
  std::uint64_t first = kFirstSeed;
  std::string plan_file;
  bool print_plan = false;
  bool trace = false;
  bool log = false;
  bool shrink = false;
  bool speed = false;
  bool byzantine = false;
  bool ranges = false;
  bool twins = false;
  bool verify = false;
  std::vector<std::string> workloads;
  bool scenario() const { return byzantine || ranges || twins || verify; }
  std::uint64_t seconds = 0;
  OutputFormat format = OutputFormat::kText;
};

struct Counts {
  std::uint64_t runs = 0;
  std::uint64_t failed = 0;
  std::uint64_t answered = 0;
  Duration simulated{};
  Json failures = Json::Array();
};

sim::RunOptions OptionsOf(const SimSettings& settings) {
  const auto to_stderr = [](std::string_view line) { fmt::print(stderr, "{}\n", line); };
  sim::RunOptions options;
  if (settings.log) {
    options.log = to_stderr;
    options.log_minimum = LogLevel::kDebug;
  }
  if (settings.trace) options.trace = to_stderr;
  return options;
}

Json JsonOf(const sim::Plan& plan, const sim::RunReport& report) {
  Json out = Json::Object();
  out.Set("seed", fmt::format("{:#x}", plan.seed))
      .Set("verdict", check::NameOf(report.answer))
      .Set("judge", report.judge)
      .Set("explanation", report.explanation)
      .Set("trace_hash", fmt::format("{:016x}", report.trace_hash))
      .Set("events", report.events)
      .Set("simulated_seconds", static_cast<double>(report.simulated.count()) / 1e9)
      .Set("answered", report.answered)
      .Set("failed", report.failed)
      .Set("unknown", report.unknown)
      .Set("watch_events", report.watch_events)
      .Set("faults", report.faults)
      .Set("crashes", report.crashes);
  if (!report.ok()) out.Set("repeat", sim::ReproCommand(plan));
  return out;
}

/// A smaller plan that fails before the same judge, to stdout.
void PrintShrunk(const sim::Plan& plan, const sim::RunReport& report) {
  const sim::ClusterFactory factory = sim::EtcdClusterFactory({}, 0, /*varied=*/true);
  const auto fails = [&](const sim::Plan& smaller) {
    const sim::RunReport again = report.judge == "determinism" ? sim::RunTwice(smaller, factory)
                                                               : sim::RunPlan(smaller, factory);
    return again.answer == report.answer && again.judge == report.judge;
  };
  const sim::ShrinkResult small = sim::Shrink(plan, fails, 400);
  const sim::RunReport last = sim::RunPlan(small.plan, factory);
  fmt::print(stderr, "after {} runs, {} faults and {} operations are left: {}\n", small.runs,
             small.plan.faults.size(), small.plan.ops.size(), last.explanation);
  fmt::print("{}", sim::ToJson(small.plan));
}

void Play(const sim::Plan& plan, const SimSettings& settings, bool single, Counts& counts) {
  const sim::ClusterFactory factory = sim::EtcdClusterFactory({}, 0, /*varied=*/true);
  const sim::RunOptions options = OptionsOf(settings);
  const bool twice = single ? !settings.trace && !settings.log : plan.seed % kTwiceEvery == 0;
  const sim::RunReport report =
      twice ? sim::RunTwice(plan, factory, options) : sim::RunPlan(plan, factory, options);
  ++counts.runs;
  counts.answered += report.answered;
  counts.simulated += report.simulated * (twice ? 2 : 1);
  if (!report.ok()) ++counts.failed;
  if (settings.format == OutputFormat::kJson) {
    if (single) fmt::print("{}\n", JsonOf(plan, report).ToText(false));
    if (!single && !report.ok()) counts.failures.Push(JsonOf(plan, report));
  } else if (single) {
    fmt::print("{}\n", sim::Summary(plan, report));
    if (!report.ok()) fmt::print("{}\n", report.explanation);
  } else if (!report.ok()) {
    fmt::print("{}; reproduce with: {}\n", sim::Summary(plan, report), sim::ReproCommand(plan));
  }
  std::fflush(stdout);
  if (!report.ok() && settings.shrink) PrintShrunk(plan, report);
}

/// A run of its own kind: nodes that lie, or transactions over many shards.
void PlayNodes(std::uint64_t seed, const SimSettings& settings, Counts& counts) {
  std::vector<std::string> problems;
  if (settings.byzantine) {
    sim::ByzantineCoverage coverage;
    problems = sim::RunByzantine(seed, &coverage, OptionsOf(settings).log);
    counts.answered += coverage.answered;
    counts.simulated += coverage.simulated;
  } else {
    sim::RangesCoverage coverage;
    problems = sim::RunRanges(seed, &coverage, OptionsOf(settings).log);
    counts.answered += coverage.committed;
    counts.simulated += coverage.simulated;
  }
  ++counts.runs;
  if (!problems.empty()) ++counts.failed;
  for (const std::string& problem : problems) {
    if (settings.format == OutputFormat::kJson) counts.failures.Push(problem);
    if (settings.format == OutputFormat::kText) {
      fmt::print("{}; reproduce with: coterie sim --{} --seed {}\n", problem,
                 settings.byzantine ? "byzantine" : "ranges", seed);
    }
  }
  std::fflush(stdout);
}

/// Four bare cores of pbft, one of them twice under one key.
void PlayTwins(std::uint64_t seed, const SimSettings& settings, Counts& counts) {
  pbft::SimulatedGroup group(seed, /*twins=*/true);
  group.trace = settings.trace;
  const std::string problem = group.Run(kTwinsSteps);
  ++counts.runs;
  counts.answered += group.coverage().executed;
  if (problem.empty()) return;
  ++counts.failed;
  const std::string line = fmt::format("seed {}: {}", seed, problem);
  if (settings.format == OutputFormat::kJson) counts.failures.Push(line);
  if (settings.format == OutputFormat::kText) {
    fmt::print("{}; reproduce with: coterie sim --twins --trace --seed {}\n", line, seed);
    std::fflush(stdout);
  }
}

/// Requires: the names of the workloads are valid.
void PlayVerify(std::uint64_t seed, const SimSettings& settings, Counts& counts) {
  const verify::WorkloadTypes types = sim::FindSimulatedWorkloads(settings.workloads).value();
  const verify::WorkloadType& type = sim::DrawWorkload(seed, types);
  const sim::VerifyResult result = sim::RunVerifyWorkload(seed, type, OptionsOf(settings));
  ++counts.runs;
  counts.answered += std::ranges::count_if(result.trace, &check::Call::ok);
  counts.simulated += result.simulated;
  if (result.problem().empty()) return;
  ++counts.failed;
  const std::string line = fmt::format("seed {}: {}: {}", seed, type.name, result.problem());
  if (settings.format == OutputFormat::kJson) counts.failures.Push(line);
  if (settings.format == OutputFormat::kText) {
    fmt::print("{}\n  reproduce with: coterie sim --verify --workload {} --seed {}\n", line,
               type.name, seed);
    std::fflush(stdout);
  }
}

void PlayScenario(std::uint64_t seed, const SimSettings& settings, Counts& counts) {
  if (settings.verify) return PlayVerify(seed, settings, counts);
  if (settings.twins) return PlayTwins(seed, settings, counts);
  PlayNodes(seed, settings, counts);
}

/// Says now and then how far a series is, to stderr.
class Progress {
 public:
  Duration passed() const { return MonotonicNow() - began_; }
  void Tell(const Counts& counts) {
    if (passed() < next_) return;
    next_ = passed() + kTellsEvery;
    const double seconds = static_cast<double>(passed().count()) / 1e9;
    fmt::print(stderr, "{:.0f} s: {} runs, {} failed, {:.1f} runs a second\n", seconds, counts.runs,
               counts.failed, static_cast<double>(counts.runs) / seconds);
  }

 private:
  const Instant began_ = MonotonicNow();
  Duration next_ = kTellsEvery;
};

Result<sim::Plan> ReadPlan(const std::string& path) {
  COT_ASSIGN(const std::string text, ReadTextFile(path));
  return sim::PlanFromJson(text);
}

/// The one plan that was asked for, or nullopt: a series of seeds.
Result<std::optional<sim::Plan>> SinglePlan(const SimSettings& settings) {
  if (!settings.plan_file.empty()) {
    COT_ASSIGN(sim::Plan plan, ReadPlan(settings.plan_file));
    return std::optional(std::move(plan));
  }
  if (settings.seed.empty()) return std::nullopt;
  try {
    std::size_t used = 0;
    const std::uint64_t seed = std::stoull(settings.seed, &used, 0);
    if (used == settings.seed.size()) return std::optional(sim::DrawPlan(seed));
  } catch (const std::exception&) {  // the library's way to say "not a number"
  }
  return Fail(ErrorCode::kInvalidArgument, "--seed takes a decimal or 0x number");
}

int Finish(const SimSettings& settings, const Counts& counts, Duration cpu) {
  const double simulated = static_cast<double>(counts.simulated.count()) / 1e9;
  const double seconds = static_cast<double>(cpu.count()) / 1e9;
  if (settings.format == OutputFormat::kJson) {
    Json out = Json::Object();
    out.Set("runs", counts.runs)
        .Set("failed", counts.failed)
        .Set("answered", counts.answered)
        .Set("simulated_seconds", simulated)
        .Set("cpu_seconds", seconds)
        .Set("failures", counts.failures);
    fmt::print("{}\n", out.ToText(false));
  } else if (settings.twins) {
    fmt::print("{} schedules, {} failed; {} batches executed; {:.1f} s of CPU\n", counts.runs,
               counts.failed, counts.answered, seconds);
  } else {
    fmt::print(
        "{} runs, {} failed; {} operations answered; {:.0f} simulated seconds in {:.1f} s "
        "of CPU: {:.0f} a second\n",
        counts.runs, counts.failed, counts.answered, simulated, seconds,
        seconds > 0 ? simulated / seconds : 0.0);
  }
  return counts.failed == 0 ? kExitOk : kExitCheckFailed;
}

int RunSim(const SimSettings& settings) {
  Result<std::optional<sim::Plan>> single = SinglePlan(settings);
  const auto workloads = sim::FindSimulatedWorkloads(settings.workloads);
  if (!single || !workloads) {
    (void)Complain(single ? workloads.error() : single.error());
    return kExitUsage;
  }
  Counts counts;
  if (*single && settings.scenario()) {
    PlayScenario((*single)->seed, settings, counts);
    return Finish(settings, counts, {});
  }
  if (*single) {
    if (settings.print_plan) {
      fmt::print("{}", sim::ToJson(**single));
      return kExitOk;
    }
    Play(**single, settings, /*single=*/true, counts);
    return counts.failed == 0 ? kExitOk : kExitCheckFailed;
  }
  sim::PlanLimits limits;
  if (settings.speed) {
    limits = {.safety_max = 60s,
              .replicas = 5,
              .ops_per_second = 50,
              .full_disks = false,
              .machines = false};
  }
  const std::uint64_t seeds = settings.seeds > 0 ? settings.seeds : settings.speed ? 20 : 200;
  const Duration before = CpuTimeOf(::getpid());
  const Duration length = std::chrono::seconds(settings.seconds);
  Progress progress;
  const auto ends = [&] {
    return settings.seconds > 0 ? progress.passed() >= length : counts.runs == seeds;
  };
  for (std::uint64_t seed = settings.first; !ends(); ++seed) {
    if (settings.scenario()) PlayScenario(seed, settings, counts);
    if (!settings.scenario()) Play(sim::DrawPlan(seed, limits), settings, /*single=*/false, counts);
    progress.Tell(counts);
  }
  return Finish(settings, counts, CpuTimeOf(::getpid()) - before);
}

}  // namespace

void AddSim(Command& app, Run& run) {
  Command* command = app.AddSubcommand(
      "sim",
      "Run deterministic cluster simulations with random faults, and check the client histories.");
  command->SetFooter("Exits with 8 if a run violated a guarantee or could not be checked.");
  const auto settings = std::make_shared<SimSettings>();
  auto* seed =
      command->AddOption("--seed", settings->seed, "run this seed, in decimal or 0x hexadecimal");
  auto* plan = command->AddOption("--plan", settings->plan_file, "run the plan in this file")
                   ->TypeName("FILE");
  seed->Excludes(plan);
  command->AddOption("--seeds", settings->seeds, "number of seeds to run (default: 200)")
      ->InRange(std::uint64_t{1}, std::uint64_t{1} << 32)
      ->Excludes(seed)
      ->Excludes(plan);
  command->AddOption("--first", settings->first, "first seed of --seeds")->ShowDefault();
  command->AddOption("--seconds", settings->seconds, "run consecutive seeds for this many seconds")
      ->InRange(1, 1'000'000)
      ->Excludes("--seeds")
      ->Excludes(seed)
      ->Excludes(plan);
  command->AddFlag("--print-plan", settings->print_plan, "print the plan instead of running it");
  command->AddFlag("--trace", settings->trace, "print every event to stderr");
  command->AddFlag("--log", settings->log, "print the node logs to stderr");
  command->AddFlag("--shrink", settings->shrink, "minimize a failing plan and print it");
  command->AddFlag("--speed", settings->speed,
                   "measure simulation speed, with five replicas at 50 operations per second");
  auto* byzantine = command->AddFlag("--byzantine", settings->byzantine,
                                     "simulate a pbft keyspace with one Byzantine replica");
  command
      ->AddFlag("--ranges", settings->ranges,
                "simulate transactions over 20 range shards that split and merge")
      ->Excludes(byzantine);
  command
      ->AddFlag("--twins", settings->twins,
                "test the pbft core alone, with two instances of one replica that share a key")
      ->Excludes("--ranges")
      ->Excludes(byzantine);
  auto* verify =
      command->AddFlag("--verify", settings->verify,
                       "simulate the workloads of `coterie verify` for SQL, Kafka, CQL and S3");
  for (const char* const other :
       {"--byzantine", "--ranges", "--twins", "--plan", "--print-plan", "--shrink", "--speed"})
    verify->Excludes(other);
  const auto take_workloads = [settings](const std::string& list) {
    std::string_view names = list;
    do {
      settings->workloads.emplace_back(text::Cut(names, ','));
    } while (!names.empty());
  };
  command
      ->AddOptionFunction("--workload", take_workloads,
                          "with --verify, only these workloads, by name or prefix")
      ->TypeName("NAME,...")
      ->Needs(verify);
  AddOutput(*command, settings->format);
  command->OnChosen([&run, settings] { run = [settings] { return RunSim(*settings); }; });
}

}  // namespace coterie::cli
