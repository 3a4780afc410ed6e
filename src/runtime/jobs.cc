#include "runtime/jobs.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>
#include <variant>

#include "runtime/memory_budget.h"
#include "runtime/turns.h"
#include "runtime/world.h"

namespace coterie::runtime {

namespace {
// Between two turns the reactor polls its sockets, and simulated time advances.
constexpr Duration kTurnGap = 50us;
// A longer step has waited for a disk or a node, and has not used the reactor meanwhile.
constexpr Duration kStepCostMax = 50ms;
constexpr Duration kLoadWindow = 100ms;
constexpr Duration kWatchdogInterval = 5s;
}  // namespace

std::string_view NameOf(JobKind kind) {
  constexpr std::array<std::string_view, kJobKinds> kNames = {
      "expiry",     "purge",  "retention", "intent_resolution", "repair",  "scrub", "backfill",
      "statistics", "backup", "move",      "statement",         "delivery"};
  return kNames[static_cast<std::size_t>(kind)];
}

std::string_view UnitOf(JobKind kind) {
  return kind == JobKind::kBackup || kind == JobKind::kMove ? "bytes" : "records";
}

std::string_view NameOf(JobState state) {
  constexpr std::array<std::string_view, 4> kNames = {"idle", "running", "retrying", "stalled"};
  return kNames[static_cast<std::size_t>(state)];
}

// Beside clients, jobs leave half of the idle time unused, so that a request of several event-loop
// iterations does not wait for a step in each.
double ShareOfJobs(double load, bool clients_active, double urgency) {
  constexpr double kLeast = 1.0 / 8;
  constexpr double kUrgent = 1.0 / 2;
  const double idle = 1 - std::clamp(load, 0.0, 1.0);
  const double guaranteed = kLeast + ((kUrgent - kLeast) * std::clamp(urgency, 0.0, 1.0));
  return std::max(guaranteed, clients_active ? idle / 2 : idle);
}

/// Lives in the frame of Job::AwaitTurn.
struct JobScheduler::Waiter : ListNode {
  Waiter(JobScheduler& the_scheduler, JobKind kind)
      : scheduler(the_scheduler), turn(the_scheduler.world_.executor()) {
    scheduler.waiters_[static_cast<std::size_t>(kind)].PushBack(*this);
    ++scheduler.waiting_;
    if (!scheduler.turn_.armed()) scheduler.ArmTurn();
  }
  Waiter(const Waiter&) = delete;
  Waiter& operator=(const Waiter&) = delete;
  Waiter(Waiter&&) = delete;
  Waiter& operator=(Waiter&&) = delete;
  ~Waiter() {
    if (linked() && --scheduler.waiting_ == 0 && scheduler.turn_.armed()) {
      scheduler.world_.executor().Disarm(scheduler.turn_);
    }
  }

  JobScheduler& scheduler;
  Slot<std::monostate> turn;
};

Job::Job(World& world, JobSpec spec)
    : world_(world), spec_(std::move(spec)), step_began_(world.BootNow()) {
  world_.jobs().jobs_.PushBack(*this);
  SetState(JobState::kRunning);
}

Job::~Job() {
  SetState(JobState::kIdle);
  world_.jobs().totals_[static_cast<std::size_t>(spec_.kind)].backlog -= total_.backlog;
}

Task<void> Job::Pace(JobProgress progress) {
  if (state_ == JobState::kIdle) {
    SetState(JobState::kRunning);
    progress.backlog = std::max(progress.backlog, total_.backlog);
  }
  Record(std::move(progress));
  EndStep();
  co_await AwaitTurn();
}

Task<void> Job::Retry(Error error) {
  error_ = Describe(error);
  if (state_ != JobState::kStalled) SetState(JobState::kRetrying);
  EndStep();
  co_await Sleep(world_.executor(), backoff_.Next());
  co_await AwaitTurn();
}

void Job::Idle(JobProgress progress) {
  total_.position.clear();
  Record(std::move(progress));
  EndStep();
  SetState(JobState::kIdle);
}

void Job::Record(JobProgress progress) {
  JobScheduler::Totals& totals = world_.jobs().totals_[static_cast<std::size_t>(spec_.kind)];
  totals.done += progress.done;
  totals.backlog += progress.backlog - std::exchange(total_.backlog, progress.backlog);
  total_.done += progress.done;
  const bool moved = !progress.position.empty() && progress.position != total_.position;
  if (moved) total_.position = std::move(progress.position);
  error_.clear();
  backoff_.Reset();
  if (progress.done > 0 || moved) progress_at_ = world_.Now();
  if (progress.done > 0 || moved || state_ == JobState::kRetrying) SetState(JobState::kRunning);
}

void Job::EndStep() {
  const Instant began = std::exchange(step_began_, Instant::max());
  if (began != Instant::max()) world_.jobs().Charge(*this, began);
}

Task<void> Job::AwaitTurn() {
  JobScheduler::Waiter waiter(world_.jobs(), spec_.kind);
  std::ignore = co_await waiter.turn.Wait();
  step_began_ = std::min(step_began_, world_.BootNow());
}

void Job::SetState(JobState state) {
  const JobState before = std::exchange(state_, state);
  if (before == state) return;
  if (before == JobState::kStalled) world_.Clear(ConditionKind::kJobStalled, ConditionSubject());
  JobScheduler& scheduler = world_.jobs();
  if (before == JobState::kIdle) {
    progress_at_ = world_.Now();
    scheduler.active_.PushBack(active_);
    if (!scheduler.watchdog_.armed()) {
      world_.executor().Arm(scheduler.watchdog_, world_.Now() + kWatchdogInterval);
    }
  } else if (state == JobState::kIdle) {
    active_.Unlink();
    if (!scheduler.active_.linked() && scheduler.watchdog_.armed()) {
      world_.executor().Disarm(scheduler.watchdog_);
    }
  }
}

std::string Job::ConditionSubject() const {
  return fmt::format("{} of {}", NameOf(spec_.kind), spec_.subject);
}

Task<void> RunJob(World* world, JobSpec spec, std::function<Task<Result<JobStep>>()> step,
                  Duration delay) {
  Job job(*world, std::move(spec));
  for (Result<JobStep> last = JobStep::IdleFor(delay);; last = co_await step()) {
    if (!last) {
      co_await job.Retry(std::move(last.error()));
      continue;
    }
    if (last->next == JobStep::Next::kContinue) {
      co_await job.Pace(std::move(last->progress));
      continue;
    }
    job.Idle(std::move(last->progress));
    if (last->next == JobStep::Next::kFinished) co_return;
    if (last->wake != nullptr && last->timeout == Duration::max()) {
      std::ignore = co_await last->wake->Wait();
    } else if (last->wake != nullptr) {
      std::ignore = co_await last->wake->WaitUntil(world->Now() + last->timeout);
    }
    if (last->pause > Duration::zero()) co_await Sleep(world->executor(), last->pause);
    co_await job.Pace({});
  }
}

JobScheduler::JobScheduler(World& world)
    : world_(world),
      source_(world.metrics().AddSource([this](MetricSamples& out) { Collect(out); })) {}

std::vector<JobStatus> JobScheduler::List() {
  std::vector<JobStatus> all;
  for (ListNode* node = jobs_.front(); node != nullptr; node = jobs_.after(*node)) {
    const Job& job = static_cast<Job&>(*node);
    const bool idle = job.state_ == JobState::kIdle;
    all.push_back({.kind = job.spec_.kind,
                   .subject = job.spec_.subject,
                   .state = job.state_,
                   .done = job.total_.done,
                   .backlog = job.total_.backlog,
                   .position = job.total_.position,
                   .since_progress = idle ? Duration() : world_.Now() - job.progress_at_,
                   .error = job.error_});
  }
  return all;
}

// The time in which several steps were under way is charged once.
void JobScheduler::Charge(const Job& job, Instant began) {
  const Instant now = world_.BootNow();
  const Duration cost =
      std::clamp(now - std::max(began, charged_until_), Duration::zero(), kStepCostMax);
  charged_until_ = now;
  charged_in_window_ += cost;
  totals_[static_cast<std::size_t>(job.spec_.kind)].time += cost;
  MeasureLoad(now);
  const double urgency = static_cast<double>(job.total_.backlog) /
                         static_cast<double>(std::max<std::uint64_t>(job.spec_.urgent_backlog, 1));
  const double share = ShareOfJobs(load_, world_.memory().ClientsActive(), urgency);
  const auto rest = std::chrono::duration_cast<Duration>(cost * ((1 - share) / share));
  next_turn_ = std::max(next_turn_, now) + rest;
}

void JobScheduler::MeasureLoad(Instant now) {
  if (window_began_ > now - kLoadWindow) return;
  const Duration busy = Turns().wall.sum();
  if (window_began_ != Instant::min()) {
    const Duration of_others = busy - busy_before_window_ - charged_in_window_;
    load_ =
        static_cast<double>(of_others.count()) / static_cast<double>((now - window_began_).count());
  }
  window_began_ = now;
  busy_before_window_ = busy;
  charged_in_window_ = {};
}

// The executor's time is that of the iteration's beginning, so the timer can fire early.
void JobScheduler::ArmTurn() {
  const Instant now = world_.BootNow();
  const Duration left = next_turn_ > now ? next_turn_ - now : Duration::zero();
  world_.executor().Arm(turn_, world_.Now() + left);
}

void JobScheduler::GiveTurn() {
  if (const Instant now = world_.BootNow(); now >= next_turn_) {
    next_turn_ = now + kTurnGap;
    while (!waiters_[next_kind_].linked()) next_kind_ = (next_kind_ + 1) % kJobKinds;
    auto* const waiter = static_cast<Waiter*>(waiters_[next_kind_].front());
    next_kind_ = (next_kind_ + 1) % kJobKinds;
    waiter->Unlink();
    --waiting_;
    waiter->turn.Set({});
  }
  if (waiting_ > 0) ArmTurn();
}

void JobScheduler::FindStalledJobs() {
  const Instant now = world_.Now();
  for (ListNode* node = active_.front(); node != nullptr; node = active_.after(*node)) {
    Job& job = *static_cast<Job::Active*>(node)->job;
    const Duration still = now - job.progress_at_;
    if (still < job.spec_.stall_timeout) continue;
    job.state_ = JobState::kStalled;
    world_.Raise(ConditionKind::kJobStalled, job.ConditionSubject(),
                 fmt::format("No progress for {} s.", still / 1s));
  }
  world_.executor().Arm(watchdog_, now + kWatchdogInterval);
}

void JobScheduler::Collect(MetricSamples& out) const {
  for (std::size_t i = 0; i < kJobKinds; ++i) {
    const std::string_view name = NameOf(static_cast<JobKind>(i));
    out.Add(Metric::kJobDone, static_cast<double>(totals_[i].done), {name});
    out.Add(Metric::kJobBacklog, static_cast<double>(totals_[i].backlog), {name});
    out.Add(Metric::kJobTime, std::chrono::duration<double>(totals_[i].time).count(), {name});
  }
}

}  // namespace coterie::runtime
