#include "sim/verify_scenario.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "door/common/doors.h"
#include "json/writer.h"
#include "keyspace/redis_database.h"
#include "sim/etcd_cluster.h"
#include "sim/nemesis.h"
#include "verify/models.h"
#include "verify/protocols/admin_http.h"
#include "verify/protocols/postgres.h"
#include "verify/run/runner.h"
#include "verify/trace_json.h"

namespace coterie::sim {
namespace {

constexpr std::uint32_t kVerifyReplicas = 3;
constexpr std::uint32_t kVerifyCallsPerSecond = 60;
constexpr Duration kVerifyFaultsMax = 4s;
constexpr Duration kVerifySkewMax = 500ms;
/// For each of the set-up, the recovery and the final reads.
constexpr Duration kVerifyPhaseTimeout = 90s;

/// The keyspace that the protocol's clients use by default.
std::optional<keyspace::Promise> SimulatedKeyspaceOf(const verify::WorkloadType& type) {
  if (type.door != "postgres" && type.door != "kafka" && type.door != "cql" && type.door != "s3")
    return std::nullopt;
  const auto selections = verify::SelectDefaultKeyspaces({}, {&type}, kVerifyReplicas);
  if (selections.empty()) return std::nullopt;
  keyspace::Promise promise = selections.front().subject.promise;
  promise.redis_database = keyspace::kNoRedisDatabase;
  if (type.door == "postgres") promise.split_at = verify::SqlTableBoundaries();
  // Idle shards would take most of a run's time.
  promise.shards =
      promise.partition == keyspace::Partition::kRange ? 0 : std::min(promise.shards, 2U);
  return promise;
}

/// Such a run has only clock skew, so no fault can explain a serialization failure.
bool IsUndisturbedSeed(std::uint64_t seed) { return seed % 5 == 0; }

/// Only the plan's faults and settings are used. All nodes return, because the final reads use
/// each.
Plan DrawVerifyPlan(std::uint64_t seed) {
  Random random(seed ^ 0x736b6577);
  // With five nodes, some shards can lose their majority while the others serve.
  const std::uint32_t nodes = random.Chance(0.2) ? 5 : kVerifyReplicas;
  Plan plan = DrawPlan(seed, {.safety_max = kVerifyFaultsMax,
                              .faults_max = 6,
                              .replicas = nodes,
                              .redis = false,
                              .full_disks = false,
                              .machines = false});
  if (IsUndisturbedSeed(seed)) {
    plan.faults.clear();
    plan.link_loss_permille = 0;
  }
  plan.core.clear();
  for (std::uint32_t node = 0; node < nodes; ++node) {
    plan.core.push_back(node);
    if (random.Chance(0.5)) continue;
    plan.faults.push_back(
        {.kind = FaultKind::kClockJump,
         .length = plan.safety,
         .replicas = {node},
         .amount = random.Between(-kVerifySkewMax.count(), kVerifySkewMax.count())});
  }
  return plan;
}

/// Members are destroyed bottom up: first the simulation with its frames, then what they use.
class SimulatedVerifyRun {
 public:
  SimulatedVerifyRun(std::uint64_t seed, const verify::WorkloadType& type,
                     const RunOptions& options)
      : type_(type), plan_(DrawVerifyPlan(seed)), simulation_(SimOptionsOf(plan_, options)) {
    target_.scratch = "verifysim";
    target_.keyspace = SimulatedKeyspaceOf(type);
    target_.clocks_may_jump = true;
    target_.undisturbed = IsUndisturbedSeed(seed);
    COT_ASSERT(target_.keyspace);
    std::vector keyspaces{*target_.keyspace};
    // The topics' keyspace comes first, because SetUp waits only for the last.
    if (type.uses_topics) {
      const verify::WorkloadType& log = *verify::FindWorkloads({"kafka-log"}).value().front();
      keyspaces.insert(keyspaces.begin(), SimulatedKeyspaceOf(log).value());
    }
    cluster_ = EtcdClusterFactory(keyspaces, 0, /*varied=*/true)(simulation_, plan_);
    target_.endpoints = ListenersOf(type.door);
    target_.admin = ListenersOf("admin");
    target_.kafka = ListenersOf("kafka");
    client_ = simulation_.AddNode("client", "10.9.1.1");
    nemesis_ = std::make_unique<Nemesis>(simulation_, *cluster_, plan_, std::vector{client_});
  }

  VerifyResult Play() {
    simulation_.Start(client_, [this](runtime::World& world) { return RunClients(&world); });
    const auto ended = [this] { return simulation_.finished(client_); };
    simulation_.RunUntil([&] { return loading_ || ended(); }, 2 * kVerifyPhaseTimeout);
    if (loading_) {
      nemesis_->Play();
      simulation_.RunFor(plan_.safety);
      nemesis_->EnterLiveness();
    }
    if (!simulation_.RunUntil(ended, 3 * kVerifyPhaseTimeout))
      result_.findings.undecided = "The clients did not end.";
    if (std::string broken = cluster_->BrokenInvariant(); !broken.empty())
      result_.findings.Add({"invariant", std::move(broken)});
    result_.faults = nemesis_->faults_applied();
    result_.events = simulation_.events();
    result_.simulated = simulation_.Now().time_since_epoch();
    return std::move(result_);
  }

 private:
  std::vector<runtime::Address> ListenersOf(std::string_view name) const {
    const std::uint16_t port = std::ranges::find(door::kDoors, name, &door::DoorInfo::name)->port;
    std::vector<runtime::Address> listeners(plan_.replicas);
    for (std::uint32_t i = 0; i < plan_.replicas; ++i)
      listeners[i] = {simulation_.host(cluster_->node(i)), port};
    return listeners;
  }

  /// Times ascend strictly, because the checkers take equal ones as concurrent.
  std::int64_t NowNs() {
    last_ns_ = std::max(last_ns_ + 1, simulation_.Now().time_since_epoch().count());
    return last_ns_;
  }

  runtime::Task<Result<cli::Json>> CallKeyspace(const char* method, std::string_view route,
                                                std::string body) {
    return verify::CallAdminApi(
        &target_, target_.admin[target_.world->random().Below(plan_.replicas)],
        {.method = method,
         .path = fmt::format("/keyspaces/{}{}", target_.keyspace->name, route),
         .body = std::move(body)});
  }

  /// A client that came earlier would create the keyspace with the default shards.
  runtime::Task<Status> SetUp(verify::Runner* runner) {
    runtime::World& world = *target_.world;
    for (const Instant deadline = world.Now() + kVerifyPhaseTimeout;;) {
      co_await runtime::Sleep(world.executor(), 200ms);
      const Result<cli::Json> described = co_await CallKeyspace("GET", "", "");
      if (described) break;
      if (world.Now() >= deadline) co_return std::unexpected(described.error());
    }
    co_return co_await runner->SetUp(kVerifyPhaseTimeout);
  }

  /// Merges the shards of two tables and splits them again, or moves the leaders.
  runtime::Task<void> ChangeShards() {
    Random& random = target_.world->random();
    const std::vector<std::string>& boundaries = target_.keyspace->split_at;
    const std::string at =
        json::Object().Add("at", boundaries[random.Below(boundaries.size())]).text();
    co_await runtime::Sleep(target_.world->executor(),
                            Duration(random.Between(0, plan_.safety.count())));
    if (random.Chance(0.5)) {
      std::ignore = co_await CallKeyspace("POST", "/scatter", "{}");
    } else if (co_await CallKeyspace("POST", "/merge", at)) {
      std::ignore = co_await CallKeyspace("POST", "/split", at);
    }
  }

  /// Why the load must go on after the faults. Empty if it need not.
  std::string LackOfRecovery(const check::Trace& trace, std::int64_t healed_ns) const {
    std::set<std::string_view> served;
    std::string_view error;
    for (const check::Call& call : trace) {
      if (verify::IsInputOfPipeline(call)) continue;
      if (call.writes && call.ok() && call.invoke_ns > healed_ns) served.insert(call.endpoint);
      if (!call.error.empty()) error = call.error;
    }
    if (served.size() == plan_.replicas) return verify::LackOfProgress(trace);
    return fmt::format("Only {} of the nodes served a write after the faults. The last error: {}",
                       served.size(), error);
  }

  runtime::Task<void> RunClients(runtime::World* world) {
    target_.world = world;
    std::vector<std::string> names(plan_.replicas);
    for (std::uint32_t i = 0; i < plan_.replicas; ++i)
      names[i] = simulation_.name(cluster_->node(i));
    verify::Runner runner(*world, type_.create(target_),
                          {.endpoints = std::move(names),
                           .rate = kVerifyCallsPerSecond,
                           .now_ns = [this] { return NowNs(); }});
    if (const Status ready = co_await SetUp(&runner); !ready) {
      result_.findings.undecided = "The workload cannot start: " + ready.error().message;
      co_return;
    }
    loading_ = true;
    runner.Start();
    runtime::Scope changes;
    if (!target_.undisturbed && !target_.keyspace->split_at.empty()) changes.Spawn(ChangeShards());
    co_await runtime::Sleep(world->executor(), plan_.safety);
    const std::int64_t healed_ns = NowNs();
    const Instant deadline = world->Now() + kVerifyPhaseTimeout;
    std::string lack;
    do {
      co_await runtime::Sleep(world->executor(), 100ms);
      lack = LackOfRecovery(runner.trace(), healed_ns);
    } while (!lack.empty() && world->Now() < deadline);
    co_await runner.Stop();
    co_await runner.Finish(kVerifyPhaseTimeout);
    result_.trace = std::move(runner.trace());
    // The progress was judged above, before the calls that were then in flight had ended.
    result_.findings = verify::CheckStoredTrace(result_.trace, runner.workload().model, [] {
                         return false;
                       }).value();
    if (!lack.empty()) result_.findings.undecided = std::move(lack);
  }

  const verify::WorkloadType& type_;
  const Plan plan_;
  verify::Target target_;
  VerifyResult result_;
  std::int64_t last_ns_ = 0;
  bool loading_ = false;
  runtime::NodeHandle client_;
  std::unique_ptr<Cluster> cluster_;
  std::unique_ptr<Nemesis> nemesis_;
  runtime::Simulation simulation_;
};

}  // namespace

std::string VerifyResult::problem() const {
  if (findings.anomalies.empty()) return findings.undecided;
  const check::Anomaly& first = findings.anomalies.front();
  return fmt::format("{} in calls [{}]: {}", first.kind, fmt::join(first.calls, ", "),
                     first.explanation);
}

Result<verify::WorkloadTypes> FindSimulatedWorkloads(const std::vector<std::string>& names) {
  const auto unsupported = [](const verify::WorkloadType* type) {
    return !SimulatedKeyspaceOf(*type);
  };
  for (const std::string& name : names) {
    COT_ASSIGN(const verify::WorkloadTypes named, verify::FindWorkloads({name}));
    if (std::ranges::all_of(named, unsupported))
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("The simulator does not run '{}'. It has the workloads of SQL, Kafka "
                              "and S3, and those of CQL without data centers.",
                              name));
  }
  COT_ASSIGN(verify::WorkloadTypes types, verify::FindWorkloads(names));
  std::erase_if(types, unsupported);
  return types;
}

const verify::WorkloadType& DrawWorkload(std::uint64_t seed, const verify::WorkloadTypes& types) {
  verify::WorkloadTypes weighted;
  for (const verify::WorkloadType* const type : types)
    weighted.insert(weighted.end(), type->door == "postgres" ? 2 : 1, type);
  return *weighted[Random(seed ^ 0x6c6f6164).Below(weighted.size())];
}

VerifyResult RunVerifyWorkload(std::uint64_t seed, const verify::WorkloadType& type,
                               const RunOptions& options) {
  VerifyResult result = SimulatedVerifyRun(seed, type, options).Play();
  if (!options.log) return result;
  for (const FaultEvent& fault : DrawVerifyPlan(seed).faults)
    options.log(fmt::format("fault {} of replicas [{}] by {}, {} ms into the load for {} ms",
                            NameOf(fault.kind), fmt::join(fault.replicas, ", "), fault.amount,
                            fault.at / 1ms, fault.length / 1ms));
  for (std::size_t index = 0; index < result.trace.size(); ++index)
    options.log(fmt::format("#{} {}", index, verify::CallJson(result.trace[index]).text()));
  return result;
}

}  // namespace coterie::sim
