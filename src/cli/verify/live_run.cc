#include "cli/verify/live_run.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <utility>
#include "base/coding.h"
#include "cli/demo/node_faults.h"
#include "cli/verify/scratch_keyspace.h"
#include "client/admin_session.h"
#include "keyspace/explain.h"
#include "runtime/real/real_world.h"
#include "security/scram.h"
#include "verify/workload.h"

namespace coterie::cli {
namespace {

constexpr Duration kFaultLength = 3s;
constexpr Duration kFaultGap = 1500ms;

struct RunPlan {
  verify::Report report;
  verify::Target target{};
  verify::Level declared{};
  bool may_lose_writes = false;
  std::optional<DemoState> demo{};  ///< nullopt: no faults
};

class LiveRun {
 public:
  LiveRun(runtime::World& world, const VerifyOptions& options, RunPlan& plan, SignalWatch& signals)
      : world_(world),
        options_(options),
        plan_(plan),
        signals_(signals),
        workload_(world, plan.target, options.rate) {}

  runtime::Task<Status> Run() {
    const bool foreign = plan_.target.keyspace.empty();
    COT_CO_TRY(co_await workload_.AwaitReady(foreign ? Duration(3s) : options_.timeout));
    workload_.Start();
    const Instant end = world_.Now() + options_.duration;
    const Status disturbed = co_await InjectFaults(end);
    if (disturbed) co_await WaitUntil(end);
    co_await workload_.Stop();
    check::Verdict converged;
    if (disturbed && !interrupted_) {
      Progress("waiting for all endpoints to agree");
      converged = co_await workload_.AwaitConvergence(options_.timeout, plan_.may_lose_writes);
    }
    if (foreign) {
      const Status removed = co_await workload_.RemoveKeys();
      if (!removed)
        fmt::print(stderr, "warning: keys below {} remain: {}\n", plan_.target.key_prefix,
                   removed.error().message);
    }
    COT_CO_TRY(disturbed);
    if (interrupted_) co_return Fail(ErrorCode::kCancelled, "The run was interrupted.");
    Progress("checking");
    plan_.report.history = workload_.history();
    const auto expired = [deadline = MonotonicNow() + options_.timeout] {
      return MonotonicNow() >= deadline;
    };
    plan_.report.assessment = verify::Assess(
        plan_.report.history, options_.level.value_or(plan_.declared), converged, expired);
    co_return Ok();
  }

 private:
  void Progress(std::string_view what) {
    next_progress_ = world_.Now() + 5s;
    fmt::print(stderr, "{:4} s of {} s, {} operations: {}\n", Duration(workload_.NowNs()) / 1s,
               options_.duration / 1s, workload_.history().operations.size(), what);
  }

  runtime::Task<void> WaitUntil(Instant until) {
    while (!interrupted_ && world_.Now() < until) {
      if (world_.Now() >= next_progress_) Progress("reading and writing");
      co_await runtime::Sleep(world_.executor(), 50ms);
      interrupted_ = signals_.Wait(0s).has_value();
    }
  }

  runtime::Task<Status> InjectFaults(Instant end) {
    const std::size_t offset = world_.random().Below(1000);
    for (std::size_t i = 0;
         plan_.demo && !interrupted_ && world_.Now() + kFaultGap + kFaultLength <= end; ++i) {
      co_await WaitUntil(world_.Now() + kFaultGap);
      DemoState& demo = *plan_.demo;
      // Over time every node gets every kind of fault.
      const std::size_t node = (offset + (i % 3) + (i / 3)) % demo.nodes.size();
      const auto fault = static_cast<NodeFault>(demo.nodes.size() == 1 ? 1 + (i % 2) : i % 3);
      verify::Fault& record = plan_.report.faults.emplace_back(
          NodeFaultName(fault, demo.nodes[node]), workload_.NowNs());
      Progress(record.name);
      Status began;
      Status ended;
      const std::function<void()> begin = [&] { began = BeginNodeFault(demo, fault, node); };
      const std::function<void()> heal = [&] { ended = EndNodeFault(demo, fault, node); };
      co_await world_.Offload(begin);
      if (began) co_await WaitUntil(world_.Now() + kFaultLength);
      co_await world_.Offload(heal);
      record.to_ns = workload_.NowNs();
      COT_CO_TRY(began ? ended : began);
    }
    co_return Ok();
  }

  runtime::World& world_;
  const VerifyOptions& options_;
  RunPlan& plan_;
  SignalWatch& signals_;
  verify::Workload workload_;
  Instant next_progress_;
  bool interrupted_ = false;
};

Result<verify::Report> ExecutePlan(const VerifyOptions& options, RunPlan plan,
                                   SignalWatch& signals) {
  COT_ASSIGN(const auto session, AdminSession::Open());
  plan.target.credentials = session->credentials().get();
  plan.target.login = LoginInUse();
  COT_TRY(
      runtime::BlockOn(session->world(), LiveRun(session->world(), options, plan, signals).Run()));
  return std::move(plan.report);
}

Result<verify::Report> VerifyOtherServer(const VerifyOptions& options, SignalWatch& signals) {
  const bool etcd = options.target == "etcd";
  if (options.cluster.endpoints.empty())
    return Fail(ErrorCode::kInvalidArgument,
                "--target needs --endpoints with the server's addresses.");
  if (etcd && !options.cluster.user.empty())
    return Fail(ErrorCode::kUnimplemented, "--target etcd cannot log in with a password.");
  RunPlan plan{
      {fmt::format("{} at {}", options.target, fmt::join(options.cluster.endpoints, ", "))}};
  plan.target = {
      .protocol = etcd ? verify::Target::Protocol::kEtcd : verify::Target::Protocol::kRedis,
      .writes_at_first = !etcd,
      .key_prefix = fmt::format("coterie-verify/{}/", Hex(security::RandomBytes(8)))};
  COT_ASSIGN(const std::vector<NodeView> nodes, NodesOf(options.cluster));
  for (const NodeView& node : nodes) plan.target.endpoints.push_back(node.admin);
  return ExecutePlan(options, std::move(plan), signals);
}

/// Faults need a demo that was found by its directory, and all of whose nodes confirm that.
Status PlanNodes(const VerifyOptions& options, RunPlan& plan) {
  COT_ASSIGN(const std::vector<NodeView> nodes, FindNodes(options.cluster, 10s));
  bool demo = !options.no_faults;
  for (const NodeView& node : nodes) {
    demo = demo && node.process && node.report && node.report->raw["demo"].Bool();
    if (node.standing == Standing::kOutside) continue;
    const std::string redis = node.report ? node.report->raw["doors"]["redis"].Text() : "";
    if (redis.empty()) {
      fmt::print(
          stderr,
          "warning: node {} is left out, because it does not respond or has no Redis listener.\n",
          node.name);
      continue;
    }
    COT_ASSIGN(plan.target.endpoints.emplace_back(), ResolveEndpoint(redis));
  }
  if (plan.target.endpoints.empty())
    return Fail(ErrorCode::kConnectFailed,
                "No node serves Redis's protocol, which the workload uses.");
  if (!demo) return Ok();
  COT_ASSIGN(const ClusterChoice choice, Resolved(options.cluster));
  COT_ASSIGN(plan.demo, FindDemo(choice.dir.empty() ? std::nullopt : std::optional(choice.dir)));
  return Ok();
}

}  // namespace

Result<verify::Report> RunVerify(const VerifyOptions& options, SignalWatch& signals) {
  if (options.target != "coterie") return VerifyOtherServer(options, signals);
  ScratchKeyspace scratch(options.cluster);
  COT_TRY(scratch.CreateLike(options.keyspace));
  const keyspace::Promise& promise = scratch.promise();
  RunPlan plan{{fmt::format("the settings of keyspace {} ({})", options.keyspace, Summary(promise)),
                ToText(scratch.level())}};
  plan.target = {.siblings = promise.conflict == keyspace::Conflict::kSiblings,
                 .keyspace = promise.name};
  plan.declared = scratch.level();
  COT_TRY(PlanNodes(options, plan));
  plan.may_lose_writes = plan.demo && (promise.ack == keyspace::Ack::kAsync ||
                                       promise.on_timeout == keyspace::OnTimeout::kDegrade ||
                                       promise.durability >= keyspace::Durability::kInterval);
  if (plan.may_lose_writes) {
    plan.declared = {keyspace::ReadLevel::kEventual};
    plan.report.declared += ", but a failure may lose acknowledged writes";
  }
  fmt::print(stderr, "Using the scratch keyspace {}, {} faults.\n", promise.name,
             plan.demo ? "with" : "without");
  return ExecutePlan(options, std::move(plan), signals);
}

}  // namespace coterie::cli
