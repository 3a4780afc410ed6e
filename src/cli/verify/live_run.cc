#include "cli/verify/live_run.h"

#include <fmt/format.h>
#include <algorithm>
#include <deque>
#include <iterator>
#include <utility>
#include "cli/verify/placements.h"
#include "cli/verify/run_plan.h"
#include "cli/verify/sync_probe.h"
#include "runtime/real/real_world.h"
#include "verify/guarantees/guarantees.h"
#include "verify/models.h"
#include "verify/run/runner.h"
#include "verify/workloads/registers.h"

namespace coterie::cli {
namespace {

using verify::Observation;

// A fault and the gap after it last longer while a node that must serve has not.
constexpr Duration kFaultLength = 3s;
constexpr Duration kFaultGap = 1500ms;
/// How long they wait for a node that has been sent no call.
constexpr Duration kUntriedWait = 4s;
constexpr Duration kRunPollInterval = 50ms;
constexpr Duration kPeerSetUpTimeout = 20s;
constexpr Duration kTearDownTimeout = 20s;

/// A planned workload while it runs.
struct ActiveWorkload {
  ActiveWorkload(runtime::World& world, PlannedWorkload& plan, verify::RunnerOptions options)
      : planned(plan), runner(world, std::move(plan.workload), std::move(options)) {}

  const PlannedWorkload& planned;
  verify::Runner runner;
  Status ready;
  bool left_out = false;
  const verify::WorkloadReport* report = nullptr;
  std::vector<Observation> observations;
};

class LiveRun {
 public:
  LiveRun(const VerifyOptions& options, RunPlan& plan, SignalWatch& signals)
      : world_(plan.session->world()), options_(options), plan_(plan), signals_(signals) {
    for (PlannedWorkload& planned : plan.workloads) {
      verify::RunnerOptions runner{.rate = plan.rate,
                                   .now_ns = [this] { return NowNs(); },
                                   .phase = Duration(37ms) * std::ssize(workloads_)};
      for (const runtime::Address& endpoint : planned.target.endpoints)
        runner.endpoints.push_back(ToText(endpoint));
      workloads_.emplace_back(world_, planned, std::move(runner));
    }
  }

  runtime::Task<Status> Run() {
    co_await ForEach(&LiveRun::SetUp);
    Status done = CheckSetUp();
    if (done && !interrupted_) done = co_await RunLoad();
    const bool interrupted = std::exchange(interrupted_, false);
    co_await ForEach(&LiveRun::TearDown);
    if (interrupted || interrupted_)
      co_return Fail(ErrorCode::kCancelled, "The run was interrupted.");
    co_return done;
  }

  Result<verify::Report> Check() {
    Progress("checking");
    const auto expired = [deadline = MonotonicNow() + options_.timeout] {
      return MonotonicNow() >= deadline;
    };
    verify::Report report{.subject = plan_.subject, .declared = plan_.declared, .faults = faults_};
    report.workloads.reserve(workloads_.size());
    for (ActiveWorkload& active : workloads_) {
      if (active.left_out) continue;
      COT_ASSIGN(report.workloads.emplace_back(), CheckWorkload(active, expired));
      active.report = &report.workloads.back();
    }
    if (plan_.subjects.empty()) return report;
    LogInAgain();
    const Placements placements = FindPlacements(options_.cluster);
    for (std::size_t subject = 0; subject < plan_.subjects.size(); ++subject) {
      std::ranges::move(verify::JudgeGuarantees(EvidenceOf(subject, placements)),
                        std::back_inserter(report.guarantees));
    }
    return report;
  }

 private:
  // The World's clock stands still within an iteration, and could date a reply before it arrived.
  std::int64_t NowNs() const { return (MonotonicNow() - started_).count(); }

  void Progress(std::string_view what) {
    next_progress_ = world_.Now() + 5s;
    std::size_t calls = 0;
    for (ActiveWorkload& active : workloads_) calls += active.runner.trace().size();
    fmt::print(stderr, "{:4} s of {} s, {} operations: {}\n", Duration(NowNs()) / 1s,
               options_.duration / 1s, calls, what);
  }

  runtime::Task<void> Poll() {
    co_await runtime::Sleep(world_.executor(), kRunPollInterval);
    interrupted_ = interrupted_ || signals_.Wait(0s).has_value();
  }

  runtime::Task<void> WaitUntil(Instant until) {
    while (!interrupted_ && world_.Now() < until) {
      if (world_.Now() >= next_progress_) Progress("reading and writing");
      co_await Poll();
    }
  }

  /// Runs the step for all workloads at once. A signal cancels it.
  runtime::Task<void> ForEach(runtime::Task<void> (LiveRun::*step)(ActiveWorkload*)) {
    runtime::Scope steps;
    for (ActiveWorkload& active : workloads_) steps.Spawn((this->*step)(&active));
    while (!steps.empty() && !interrupted_) co_await Poll();
  }

  runtime::Task<void> SetUp(ActiveWorkload* active) {
    // A server that needs no tables or topics serves at once, or is not there.
    const bool at_once = options_.target == "redis" || options_.target == "etcd";
    Duration timeout = options_.timeout;
    if (!active->planned.subject) timeout = at_once ? 3s : kPeerSetUpTimeout;
    active->ready = co_await active->runner.SetUp(timeout);
    if (!active->ready)
      active->ready.error().message.insert(0, active->planned.name + " cannot start: ");
  }

  /// The run goes on without a workload that is not the first and was not named. It is left out if
  /// the server lacks its commands, and is undecided otherwise.
  Status CheckSetUp() {
    for (ActiveWorkload& active : workloads_) {
      if (active.ready) continue;
      if (&active == &workloads_.front() || !options_.workloads.empty()) return active.ready;
      active.left_out = active.ready.error().code == ErrorCode::kUnimplemented;
      fmt::print(stderr, "warning: {}\n", active.ready.error().message);
    }
    return Ok();
  }

  runtime::Task<void> Stop(ActiveWorkload* active) { co_await active->runner.Stop(); }

  runtime::Task<void> Finish(ActiveWorkload* active) {
    if (active->ready) co_await active->runner.Finish(options_.timeout);
  }

  runtime::Task<void> TearDown(ActiveWorkload* active) {
    const Status removed = co_await active->runner.TearDown(active->ready ? kTearDownTimeout : 0s);
    if (!removed && active->ready)
      fmt::print(stderr, "warning: data of {} with the name {} remains: {}\n", active->planned.name,
                 active->planned.target.scratch, removed.error().message);
  }

  bool IsTooShort() {
    return std::ranges::any_of(workloads_, [](ActiveWorkload& active) {
      return active.ready && verify::NeedsMoreTime(active.runner.trace());
    });
  }

  runtime::Task<Status> RunLoad() {
    started_ = MonotonicNow();
    for (ActiveWorkload& active : workloads_) {
      if (active.ready) active.runner.Start();
    }
    const Instant end = world_.Now() + options_.duration;
    const Status disturbed = co_await InjectFaults(end);
    if (disturbed) co_await WaitUntil(end);
    while (disturbed && !interrupted_ && world_.Now() < end + options_.timeout && IsTooShort())
      co_await WaitUntil(world_.Now() + 250ms);
    // A write that is still in progress could outlive the removal of the workload's data.
    const bool interrupted = std::exchange(interrupted_, false);
    co_await ForEach(&LiveRun::Stop);
    interrupted_ = interrupted_ || interrupted;
    if (!disturbed || interrupted_) co_return disturbed;
    Progress("reading the final state");
    co_await ForEach(&LiveRun::Finish);
    co_return Ok();
  }

  runtime::Task<Status> InjectFaults(Instant end) {
    if (!plan_.nemesis) co_return Ok();
    // Each kind that --faults names is injected, even if that takes longer than --duration.
    const std::size_t required = options_.faults.empty() ? 0 : plan_.nemesis->cycle();
    co_await WaitUntil(std::min(end, world_.Now() + kFaultGap));
    while (!interrupted_ && !unavailable_ &&
           (faults_.size() < required || world_.Now() + kFaultLength <= end))
      COT_CO_TRY(co_await InjectFault(&*plan_.nemesis));
    co_return Ok();
  }

  runtime::Task<Status> InjectFault(Nemesis* nemesis) {
    Placements placements;
    Status began;
    Status healed;
    const std::function<void()> survey = [&] { placements = FindPlacements(options_.cluster); };
    const std::function<void()> begin = [&] { began = nemesis->Begin(); };
    const std::function<void()> heal = [&] { healed = nemesis->Heal(); };
    co_await world_.Offload(survey);
    verify::FaultPeriod period{.fault = nemesis->Next()};
    period.fault.from_ns = NowNs();
    Progress(period.fault.name);
    co_await world_.Offload(begin);
    period.begun_ns = NowNs();
    if (began) co_await Observe(&period, &placements);
    co_await world_.Offload(heal);
    period.fault.to_ns = NowNs();
    faults_.push_back(period.fault);
    COT_CO_TRY(began ? healed : began);
    co_await Observe(&period, nullptr);
    co_return Ok();
  }

  /// Waits until the nodes have met their duties or their time is up: during the fault, or after it
  /// if `placements` is null.
  runtime::Task<void> Observe(verify::FaultPeriod* period, const Placements* placements) {
    const bool during = placements != nullptr;
    const Instant start = world_.Now();
    const Duration bound = (during ? verify::kFailoverBound : verify::kRecoveryBound) + 1s;
    co_await WaitUntil(start + (during ? kFaultLength : kFaultGap));
    std::vector<std::vector<Observation>> seen;
    for (bool pending = true; pending && !interrupted_;) {
      period->until_ns = NowNs();
      const Duration elapsed = world_.Now() - start;
      const auto open = [&](const Observation& one) {
        return !one.answer && elapsed < (one.failing ? bound : kUntriedWait);
      };
      seen.clear();
      pending = false;
      for (ActiveWorkload& active : workloads_) {
        seen.push_back(ObservationsOf(active, *period, placements));
        pending = pending || std::ranges::any_of(seen.back(), open);
      }
      if (pending) co_await WaitUntil(world_.Now() + 250ms);
    }
    if (during) period->healing_ns = period->until_ns;
    for (std::size_t i = 0; i < seen.size(); ++i) {
      for (Observation& one : seen[i]) {
        unavailable_ = unavailable_ || one.answer == check::Answer::kViolation;
        workloads_[i].observations.push_back(std::move(one));
      }
    }
  }

  static std::vector<Observation> ObservationsOf(ActiveWorkload& active,
                                                 const verify::FaultPeriod& period,
                                                 const Placements* placements) {
    const PlannedWorkload& planned = active.planned;
    if (placements == nullptr)
      return verify::ObserveRecovery(active.runner.trace(), planned.claim, period);
    const verify::Placement* const placement = PlacementOf(planned, *placements);
    if (placement == nullptr) return {};
    return verify::ObserveFault(active.runner.trace(), planned.claim, *placement, period);
  }

  static const verify::Placement* PlacementOf(const PlannedWorkload& planned,
                                              const Placements& placements) {
    const auto& keyspace = planned.target.keyspace;
    const auto found = keyspace ? placements.find(keyspace->name) : placements.end();
    return found == placements.end() ? nullptr : &found->second;
  }

  Result<verify::WorkloadReport> CheckWorkload(ActiveWorkload& active,
                                               const check::Expired& expired) const {
    const PlannedWorkload& planned = active.planned;
    verify::WorkloadReport report{
        .name = planned.name,
        .summary = std::string(planned.type->summary),
        .keyspace = planned.subject ? plan_.subjects[*planned.subject].promise.name : "",
        .model = active.runner.workload().model,
        .trace = std::move(active.runner.trace()),
        .nodes = planned.claim.nodes};
    if (!active.ready) {
      report.findings.undecided = active.ready.error().message;
    } else if (report.model.checker == "register") {
      // The levels that are only reported must leave time for the other workloads' verdicts.
      const Duration share = options_.timeout / (4 * std::ssize(workloads_));
      const auto others_expired = [end = MonotonicNow() + share] { return MonotonicNow() >= end; };
      COT_TRY(verify::AssessRegisters(report, expired, others_expired));
      if (std::string lack = verify::LackOfProgress(report.trace); !lack.empty())
        report.findings.undecided = std::move(lack);
    } else {
      COT_ASSIGN(report.findings, verify::CheckTrace(report.trace, report.model, expired));
    }
    return report;
  }

  verify::KeyspaceEvidence EvidenceOf(std::size_t subject, const Placements& placements) {
    verify::KeyspaceEvidence evidence{.subject = plan_.subjects[subject], .faults = faults_};
    // The run itself may have been the keyspace's first use.
    if (const auto created = placements.find(evidence.subject.promise.name);
        created != placements.end() && evidence.subject.described.IsNull())
      evidence.subject.promise = created->second.promise;
    const ScratchKeyspace* scratch = nullptr;
    for (ActiveWorkload& active : workloads_) {
      const PlannedWorkload& planned = active.planned;
      if (planned.subject != subject || active.left_out) continue;
      evidence.workloads.push_back({active.report, planned.level, planned.target.may_lose_writes,
                                    std::move(active.observations)});
      const verify::Placement* const placement = PlacementOf(planned, placements);
      if (!evidence.placement && placement != nullptr) evidence.placement = *placement;
      if (scratch == nullptr) scratch = planned.scratch;
      if (planned.name == "redis-register" && placement != nullptr &&
          placement->domains.size() == planned.target.admin.size())
        evidence.syncs = CountSyncs(*plan_.session, planned.target);
    }
    if (scratch == nullptr) return evidence;
    for (const keyspace::ReadOffer& offer : keyspace::ReadOffersOf(evidence.subject.promise)) {
      if (offer.kept) continue;
      const std::uint32_t age_ms = offer.level == keyspace::ReadLevel::kBounded ? 1000 : 0;
      if (const std::optional<bool> refused = scratch->Refuses({offer.level, age_ms}))
        evidence.refused[offer.level] = *refused;
    }
    return evidence;
  }

  runtime::World& world_;
  const VerifyOptions& options_;
  RunPlan& plan_;
  SignalWatch& signals_;
  Instant started_ = MonotonicNow();
  std::deque<ActiveWorkload> workloads_;
  std::vector<verify::Fault> faults_;
  Instant next_progress_;
  bool interrupted_ = false;
  bool unavailable_ = false;  // a node has failed a duty, so further faults would add nothing
};

}  // namespace

Result<verify::Report> RunVerify(const VerifyOptions& options, SignalWatch& signals) {
  RunPlan plan;
  COT_TRY(PlanRun(options, signals, plan));
  LiveRun run(options, plan, signals);
  COT_TRY(runtime::BlockOn(plan.session->world(), run.Run()));
  return run.Check();
}

}  // namespace coterie::cli
