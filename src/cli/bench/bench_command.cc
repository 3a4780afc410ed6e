#include <fmt/format.h>
#include <unistd.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "cli/bench/bft_load.h"
#include "cli/bench/etcd_load.h"
#include "cli/bft/bft_client.h"
#include "cli/common/cluster_command.h"
#include "cli/common/command.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"
#include "client/cluster_nodes.h"
#include "client/json.h"
#include "client/process.h"
#include "runtime/real/real_world.h"

namespace coterie::cli {
namespace {

struct BenchOptions {
  std::vector<std::string> endpoints = {"127.0.0.1:2379", "127.0.0.2:2379", "127.0.0.3:2379"};
  LoadSpec load;
  int seconds = 10;
  std::vector<int> cpu_of;  // processes whose processor time is reported
  OutputFormat format = OutputFormat::kText;
  // Of a pbft keyspace:
  ClusterChoice cluster;
  std::string keyspace;
  std::string keys = "bft";
  std::uint64_t rate = 0;
};

double Microseconds(Duration duration) { return static_cast<double>(duration.count()) / 1000; }

Duration CpuTimeOfAll(const std::vector<int>& pids) {
  Duration sum{};
  for (const int pid : pids) sum += CpuTimeOf(pid);
  return sum;
}

Json ToJson(const BenchOptions& options, std::string_view op, const LoadResult& result,
            Duration cpu) {
  Json used = Json::Array();
  for (const runtime::Address& address : result.used) used.Push(ToText(address));
  Json reasons = Json::Object();
  for (const auto& [reason, count] : result.errors_by_reason) reasons.Set(reason, count);
  const double seconds = Microseconds(result.measured) / 1e6;
  Json document = Json::Object();
  document.Set("op", op)
      .Set("endpoints", std::move(used))
      .Set("clients", options.load.connections)
      .Set("inflight", options.load.inflight)
      .Set("keys", options.load.keys)
      .Set("key_bytes", options.load.key_bytes)
      .Set("value_bytes", options.load.value_bytes)
      .Set("seconds", seconds)
      .Set("calls", result.calls)
      .Set("per_second", static_cast<std::int64_t>(static_cast<double>(result.calls) / seconds))
      .Set("mean_us", Microseconds(result.latency.mean()))
      .Set("p50_us", Microseconds(result.latency.Quantile(0.5)))
      .Set("p99_us", Microseconds(result.latency.Quantile(0.99)))
      .Set("p999_us", Microseconds(result.latency.Quantile(0.999)))
      .Set("max_us", Microseconds(result.latency.max()))
      .Set("errors", result.errors)
      .Set("errors_by_reason", std::move(reasons))
      .Set("reconnects", result.reconnects);
  if (!options.cpu_of.empty() && result.calls > 0) {
    document.Set("cpu_us_per_call", Microseconds(cpu) / static_cast<double>(result.calls));
  }
  return document;
}

void PrintText(const Json& report) {
  fmt::print("{} {} calls in {} s: {} per second, {} errors, {} reconnects\n",
             report["calls"].Int(), report["op"].Text(), report["seconds"].Double(),
             report["per_second"].Int(), report["errors"].Int(), report["reconnects"].Int());
  fmt::print("latency us: mean {:.0f}  p50 {:.0f}  p99 {:.0f}  p99.9 {:.0f}  max {:.0f}\n",
             report["mean_us"].Double(), report["p50_us"].Double(), report["p99_us"].Double(),
             report["p999_us"].Double(), report["max_us"].Double());
  if (report["cpu_us_per_call"].IsNull()) return;
  fmt::print("server CPU time: {:.1f} us per call\n", report["cpu_us_per_call"].Double());
}

int Tell(const BenchOptions& options, std::string_view op, const LoadResult& result, Duration cpu) {
  const Json report = ToJson(options, op, result, cpu);
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", report.ToText(/*indented=*/true));
  } else {
    PrintText(report);
  }
  return result.calls > 0 ? kExitOk : kExitPromise;
}

int Bench(BenchOptions options) {
  for (const std::string& endpoint : options.endpoints) {
    Result<runtime::Address> address = ResolveEndpoint(endpoint);
    if (!address) return Complain(address.error());
    options.load.endpoints.push_back(std::move(*address));
  }
  options.load.duration = std::chrono::seconds(options.seconds);
  Duration cpu{};
  options.load.at_begin = [&cpu, &options] { cpu = CpuTimeOfAll(options.cpu_of); };
  options.load.at_end = [&cpu, &options] { cpu = CpuTimeOfAll(options.cpu_of) - cpu; };
  Result<std::unique_ptr<runtime::RealWorld>> world =
      runtime::RealWorld::Create({.log_minimum = LogLevel::kError});
  if (!world) return Complain(world.error());
  const Result<LoadResult> result =
      runtime::BlockOn(**world, RunEtcdLoad(world->get(), options.load));
  if (!result) return Complain(result.error());
  return Tell(options, options.load.op == LoadSpec::Op::kPut ? "put" : "range", *result, cpu);
}

/// The clients that write, each with a key that the owner has allowed.
Result<BftLoadSpec> BftSpecOf(const BenchOptions& options) {
  BftLoadSpec spec{.keyspace = options.keyspace, .endpoints = {}, .clients = {}};
  spec.duration = std::chrono::seconds(options.seconds);
  spec.value_bytes = options.load.value_bytes;
  spec.keys = options.load.keys;
  spec.rate = options.rate;
  COT_ASSIGN(const std::vector<NodeView> nodes, NodesOf(options.cluster));
  for (const NodeView& node : nodes) spec.endpoints.push_back(node.admin);
  COT_ASSIGN(BftClient owner, BftClient::Open(options.cluster, options.keys));
  std::vector<security::SigningKey> keys;
  for (int i = 0; i < options.load.connections; ++i) {
    COT_ASSIGN(security::SigningKey key, security::SigningKey::Make());
    proven::Request allow{.group = {}, .client = {}, .op = proven::Op::kAllow, .key = {}};
    allow.key = key.public_key();
    COT_TRY(owner.Ask(options.keyspace, std::move(allow)));
    keys.push_back(std::move(key));
  }
  COT_ASSIGN(proven::Lineage lineage, owner.LineageOf(options.keyspace));
  const auto shared = std::make_shared<proven::Lineage>(std::move(lineage));
  for (security::SigningKey& key : keys) spec.clients.emplace_back(std::move(key), shared);
  return spec;
}

int BenchBft(const BenchOptions& options) {
  Result<BftLoadSpec> spec = BftSpecOf(options);
  if (!spec) return Complain(spec.error());
  Duration cpu{};
  spec->at_begin = [&cpu, &options] { cpu = CpuTimeOfAll(options.cpu_of) + CpuTimeOf(::getpid()); };
  spec->at_end = [&cpu, &options] {
    cpu = CpuTimeOfAll(options.cpu_of) + CpuTimeOf(::getpid()) - cpu;
  };
  Result<std::unique_ptr<runtime::RealWorld>> world =
      runtime::RealWorld::Create({.log_minimum = LogLevel::kError});
  if (!world) return Complain(world.error());
  const Result<LoadResult> result =
      runtime::BlockOn(**world, RunBftLoad(world->get(), std::move(*spec)));
  if (!result) return Complain(result.error());
  return Tell(options, "signed put", *result, cpu);
}

}  // namespace

void AddBench(Command& app, Run& run) {
  Command* command = app.AddSubcommand("bench", "Benchmark a cluster.");
  command->RequireSubcommand();
  Command* etcd = command->AddSubcommand("etcd", "Generate load against any etcd v3 server.");
  const auto options = std::make_shared<BenchOptions>();
  LoadSpec& load = options->load;
  static const std::map<std::string, LoadSpec::Op> kOps = {{"put", LoadSpec::Op::kPut},
                                                           {"range", LoadSpec::Op::kRange}};
  etcd->AddOption("--endpoints", options->endpoints, "etcd client addresses")
      ->TypeName("HOST:PORT,...")
      ->Delimiter(',')
      ->ShowDefault();
  AddCertificates(*etcd, load.certs);
  etcd->AddChoice("--op", load.op, kOps,
                  "operation: put, or range for a linearizable read of one key (default: put)");
  etcd->AddFlag("--leader", load.leader_only, "connect to the leader only");
  etcd->AddOption("--clients", load.connections, "number of connections")
      ->ShowDefault()
      ->InRange(1, 10'000);
  etcd->AddOption("--inflight", load.inflight, "concurrent requests across all connections")
      ->ShowDefault()
      ->InRange(1, 100'000);
  etcd->AddOption("--seconds", options->seconds,
                  "duration of the measurement, after one second of warm-up")
      ->ShowDefault()
      ->InRange(1, 86'400);
  etcd->AddOption("--keys", load.keys, "number of distinct keys")->ShowDefault();
  etcd->AddFlag("--loaded", load.loaded,
                "the keys already exist; do not write them before --op range");
  etcd->AddOption("--key-bytes", load.key_bytes, "key size")->ShowDefault()->InRange(1, 4096);
  etcd->AddOption("--value-bytes", load.value_bytes, "value size")
      ->ShowDefault()
      ->InRange(0, 1 << 20);
  etcd->AddOption("--cpu-of", options->cpu_of, "process ids whose CPU time is reported")
      ->Delimiter(',');
  AddOutput(*etcd, options->format);
  etcd->OnChosen([&run, options] { run = [options] { return Bench(*options); }; });

  Command* bft = command->AddSubcommand(
      "bft", "Generate signed writes to a pbft keyspace and verify their proofs.");
  const auto signing = std::make_shared<BenchOptions>();
  signing->load.connections = 64;
  signing->load.keys = 10'000;
  bft->AddOption("keyspace", signing->keyspace, "a pbft keyspace owned by the key in --keys-of")
      ->Required();
  bft->AddOption("--keys-of", signing->keys, "directory with the keyspace owner's key")
      ->TypeName("DIR")
      ->ShowDefault();
  AddClusterChoice(*bft, signing->cluster);
  bft->AddOption("--clients", signing->load.connections, "number of clients, each with its own key")
      ->ShowDefault()
      ->InRange(1, 1000);
  bft->AddOption("--seconds", signing->seconds,
                 "duration of the measurement, after one second of warm-up")
      ->ShowDefault()
      ->InRange(1, 86'400);
  bft->AddOption(
         "--rate", signing->rate,
         "total writes per second (default: each client writes as fast as it gets responses)")
      ->InRange(1, 1'000'000);
  bft->AddOption("--keys", signing->load.keys, "number of distinct keys")->ShowDefault();
  bft->AddOption("--value-bytes", signing->load.value_bytes, "value size")
      ->ShowDefault()
      ->InRange(0, 256 << 10);
  bft->AddOption("--cpu-of", signing->cpu_of,
                 "process ids whose CPU time is reported, in addition to this process")
      ->Delimiter(',');
  AddOutput(*bft, signing->format);
  bft->OnChosen([&run, signing] { run = [signing] { return BenchBft(*signing); }; });
}

}  // namespace coterie::cli
