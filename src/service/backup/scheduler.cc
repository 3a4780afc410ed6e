#include "service/backup/scheduler.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "base/user_text.h"
#include "clock/wall_interval.h"

namespace coterie::node {
namespace {

using schedules::Report;
using schedules::Run;
using schedules::Schedule;

constexpr Duration kSchedulerTick = 250ms;
constexpr Duration kScheduleUpdateTimeout = 5s;
/// A node that was cut off believes for a moment longer that the others are down.
constexpr Duration kTakeOverAfter = 3s;
constexpr Duration kWorkerStopTimeout = 60s;
constexpr Duration kArchiverRestartPause = 10s;
/// Every update changes the cluster map.
constexpr Duration kArchivePublishEvery = 60s;
constexpr std::uint64_t kFirstExtraRunMs = 5'000;

struct WorkerState {
  Report report;
  bool running = false;
  std::string end;  ///< why it is not running, in case its report does not say
};

WorkerState PollWorker(BackupWorker* worker, const std::string& start_error) {
  if (worker == nullptr) return {.end = start_error};
  const bool running = worker->IsRunning();  // first, so that the report of an end is complete
  WorkerState state{.report = worker->LastReport(), .running = running};
  if (!running) {
    state.end = fmt::format("The worker process ended unexpectedly. {}", worker->Errors());
    state.end = std::string(user_text::Trimmed(state.end));
  }
  return state;
}

Run* RunNumbered(Schedule& schedule, std::uint64_t number) {
  for (Run& run : *schedule.mutable_runs()) {
    if (run.number() == number) return &run;
  }
  return nullptr;
}

}  // namespace

BackupScheduler::BackupScheduler(Host host) : host_(std::move(host)) {
  metrics_ = host_.world.metrics().AddSource([this](MetricSamples& out) { CollectMetrics(out); });
  scope_.Spawn(Loop());
}

BackupScheduler::~BackupScheduler() = default;

std::uint64_t BackupScheduler::NowMs() const { return clock::MiddleMs(host_.world.DateNow()); }

runtime::Task<void> BackupScheduler::Loop() {
  for (;;) {
    const PolicyPtr policy = host_.operators.policy();
    for (const auto& [name, record] : policy->backup_schedules) work_.try_emplace(name);
    std::vector<std::string> names;
    names.reserve(work_.size());
    for (const auto& [name, work] : work_) names.push_back(name);
    for (std::string& name : names) co_await Step(std::move(name));
    for (const auto& [worker, kill_at] : retiring_) {
      if (host_.world.Now() >= kill_at) worker->Stop(/*force=*/true);
    }
    std::erase_if(retiring_, [](const auto& one) { return !one.first->IsRunning(); });
    std::erase_if(down_since_, [this](const auto& one) { return IsUp(one.first); });
    UpdateConditions();
    if (names.empty() && retiring_.empty()) {
      co_await host_.operators.changed().Wait();
    } else {
      co_await runtime::Sleep(host_.world.executor(), kSchedulerTick);
    }
  }
}

runtime::Task<void> BackupScheduler::Step(std::string name) {
  Work& work = work_[name];
  const std::optional<Schedule> schedule = FindSchedule(*host_.operators.policy(), name);
  if (!schedule || schedule->id() != work.id) {
    Retire(work.backup, /*force=*/true);
    Retire(work.pruner, /*force=*/true);
    Retire(work.archiver, /*force=*/false);
    work = {.id = schedule ? schedule->id() : 0};
  }
  if (!schedule) {
    work_.erase(name);
    co_return;
  }
  if (work.backup) co_await FollowBackup(name, &work);
  if (schedule->plan().archive() || work.archiver) co_await FollowArchiver(name, &work);
  if (work.prune_after) co_await FollowPruner(name, &work);
  if (!work.backup && !work.prune_after) co_await ClaimRun(name, &work);
}

std::optional<Schedule> BackupScheduler::Find(const std::string& name, const Work& work) const {
  std::optional<Schedule> schedule = FindSchedule(*host_.operators.policy(), name);
  if (schedule && schedule->id() != work.id) schedule.reset();
  return schedule;
}

runtime::Task<std::optional<Schedule>> BackupScheduler::Update(std::string name, std::uint64_t id,
                                                               Edit edit) {
  const auto checked = [id, &edit](std::optional<Schedule>& schedule) -> Status {
    if (schedule && schedule->id() == id && edit(*schedule)) return Ok();
    return Fail(ErrorCode::kNoSchedule);
  };
  const Instant deadline = host_.world.Now() + kScheduleUpdateTimeout;
  const auto stored =
      co_await UpdateSchedule(&host_.control, &host_.operators, std::move(name), checked, deadline);
  co_return stored.value_or(std::nullopt);
}

bool BackupScheduler::IsUp(const std::string& node) const {
  const placement::ClusterMapPtr map = host_.control.map();
  for (const auto& [id, info] : map->nodes) {
    if (info.name == node) return host_.detector.HealthOf(id).health != Health::kDead;
  }
  return false;
}

bool BackupScheduler::IsFirstChoice(const schedules::Plan& plan) const {
  const placement::ClusterMapPtr map = host_.control.map();
  for (const auto& [id, info] : map->nodes) {
    const bool named = plan.nodes().empty() || std::ranges::count(plan.nodes(), info.name) > 0;
    if (!named || info.draining || !info.addresses.contains("admin")) continue;
    if (host_.detector.HealthOf(id).health != Health::kDead) return id == host_.config.id;
  }
  return false;
}

runtime::Task<bool> BackupScheduler::IsGone(std::string node) {
  if (IsUp(node)) co_return false;
  const Status connected =
      co_await host_.control.Newest(host_.world.Now() + kScheduleUpdateTimeout);
  if (!connected) {
    down_since_.clear();
    co_return false;
  }
  const Instant since = down_since_.try_emplace(node, host_.world.Now()).first->second;
  co_return host_.world.Now() >= since + kTakeOverAfter && !IsUp(node);
}

BackupScheduler::Job BackupScheduler::StartJob(schedules::Task::Kind kind, const std::string& name,
                                               const Schedule& schedule, const Run& run) const {
  schedules::Task task;
  task.set_kind(kind);
  task.set_name(name);
  task.set_id(schedule.id());
  *task.mutable_plan() = schedule.plan();
  if (schedule.plan().paused()) task.mutable_plan()->set_archive(false);
  *task.mutable_run() = run;
  const placement::ClusterMapPtr map = host_.control.map();
  for (const auto& [id, info] : map->nodes) {
    if (id == host_.config.id && info.addresses.contains("admin"))
      task.set_endpoint(info.addresses.at("admin"));
  }
  task.set_certs(host_.config.security.certs);
  task.set_token(host_.token());
  Job job{.run = run, .archives = task.plan().archive()};
  Status started = CheckBackupEncryption(schedule.plan(), host_.config);
  if (started) {
    Result<std::unique_ptr<BackupWorker>> worker = host_.workers.Start(task);
    if (worker) job.worker = std::move(*worker);
    if (!worker) started = std::unexpected(std::move(worker.error()));
  }
  if (!started) job.start_error = started.error().message;
  return job;
}

void BackupScheduler::Retire(std::optional<Job>& job, bool force) {
  if (job && job->worker != nullptr) {
    job->worker->Stop(force);
    retiring_.emplace_back(std::move(job->worker), host_.world.Now() + kWorkerStopTimeout);
  }
  job.reset();
}

runtime::Task<void> BackupScheduler::ClaimRun(std::string name, Work* work) {
  const std::optional<Schedule> known = Find(name, *work);
  if (!known) co_return;
  const std::string& self = host_.config.name;
  if (const Run* const running = RunInProgress(*known)) {
    bool abandoned = running->node() == self;  // by this node's previous process
    if (!abandoned && IsFirstChoice(known->plan())) abandoned = co_await IsGone(running->node());
    if (!abandoned) co_return;
    const auto interrupt = [this, number = running->number()](Schedule& schedule) {
      if (RunInProgress(schedule) == nullptr || schedule.runs(0).number() != number) return false;
      InterruptRun(schedule, NowMs());
      return true;
    };
    std::ignore = co_await Update(name, work->id, interrupt);
    co_return;
  }
  const auto is_due = [this](const Schedule& schedule) {
    return IsFirstChoice(schedule.plan()) && RunInProgress(schedule) == nullptr &&
           NextRunMs(schedule).value_or(UINT64_MAX) <= NowMs();
  };
  if (!is_due(*known)) co_return;
  const auto begin = [&](Schedule& schedule) {
    if (!is_due(schedule)) return false;
    BeginRun(schedule, name, self, NowMs());
    return true;
  };
  const std::optional<Schedule> claimed = co_await Update(name, work->id, begin);
  if (!claimed) co_return;
  host_.world.log().Info("backup", "schedule {}: starting {}", name, claimed->runs(0).backup());
  work->backup = StartJob(schedules::Task::BACKUP, name, *claimed, claimed->runs(0));
}

runtime::Task<void> BackupScheduler::FollowBackup(std::string name, Work* work) {
  Job& job = *work->backup;
  const std::uint64_t number = job.run.number();
  std::optional<Schedule> known = Find(name, *work);
  const Run* run = known ? RunNumbered(*known, number) : nullptr;
  if (run != nullptr && run->state() == Run::RUNNING) {
    WorkerState state = PollWorker(job.worker.get(), job.start_error);
    if (state.running && !state.report.done()) co_return;
    if (!state.report.done()) state.report.mutable_run()->set_error(state.end);
    const auto end = [&](Schedule& schedule) {
      if (RunInProgress(schedule) == nullptr || schedule.runs(0).number() != number) return false;
      EndRun(schedule, state.report.run(), job.archives, NowMs());
      return true;
    };
    known = co_await Update(name, work->id, end);
    if (!known) co_return;  // the next step finds out what became of it
    run = &known->runs(0);
  }
  if (run == nullptr || run->state() == Run::INTERRUPTED) {
    host_.world.log().Warn("backup", "schedule {}: another node has taken over", name);
    Retire(work->backup, /*force=*/true);
    co_return;
  }
  // Only a run whose end was stored may delete backups: every later run then sees its result.
  work->prune_after = *run;
  if (run->state() == Run::FAILED) {
    host_.world.log().Warn("backup", "schedule {}: the backup failed: {}", name, run->error());
  } else {
    host_.world.log().Info("backup", "schedule {}: the backup is complete", name);
  }
  if (run->state() == Run::SUCCEEDED && job.archives) {
    Retire(work->archiver, /*force=*/false);
    work->archiver = std::exchange(work->backup, std::nullopt);
  }
  Retire(work->backup, /*force=*/true);
}

runtime::Task<void> BackupScheduler::FollowPruner(std::string name, Work* work) {
  const std::optional<Schedule> known = Find(name, *work);
  // The previous archiver may still write to a backup that has expired.
  if (!known || (!work->pruner && !retiring_.empty())) co_return;
  if (!work->pruner)
    work->pruner = StartJob(schedules::Task::PRUNE, name, *known, *work->prune_after);
  const WorkerState state = PollWorker(work->pruner->worker.get(), work->pruner->start_error);
  if (state.running) co_return;
  const std::string error = state.report.done() ? state.report.run().error() : state.end;
  const std::uint32_t deleted = state.report.run().deleted();
  const auto note = [&, number = work->prune_after->number()](Schedule& schedule) {
    Run* const run = RunNumbered(schedule, number);
    if (run == nullptr) return false;
    run->set_deleted(deleted);
    if (run->error().empty() && !error.empty())
      run->set_error("The backup is good, but old ones could not be deleted. " + error);
    return true;
  };
  if (deleted > 0 || !error.empty()) std::ignore = co_await Update(name, work->id, note);
  work->pruner.reset();
  work->prune_after.reset();
}

runtime::Task<void> BackupScheduler::FollowArchiver(std::string name, Work* work) {
  const std::optional<Schedule> known = Find(name, *work);
  if (!known) co_return;
  const std::string& holder = known->archive().node();
  const bool wanted = known->has_archive() && !known->plan().paused();
  const bool mine = wanted && holder == host_.config.name;
  if (work->archiver && (!mine || work->archiver->run.number() != known->last_success().number()))
    Retire(work->archiver, /*force=*/false);
  if (wanted && !mine && IsFirstChoice(known->plan())) {
    const bool gone = co_await IsGone(holder);
    const auto take_over = [&](Schedule& schedule) {
      if (schedule.archive().node() != holder) return false;
      schedule.mutable_archive()->set_node(host_.config.name);
      return true;
    };
    if (gone) std::ignore = co_await Update(name, work->id, take_over);
  }
  if (!mine) co_return;
  if (!work->archiver && retiring_.empty() && host_.world.Now() >= work->archiver_start_at)
    work->archiver = StartJob(schedules::Task::ARCHIVE, name, *known, known->last_success());
  if (work->archiver) co_await PublishArchive(name, work, *known);
}

runtime::Task<void> BackupScheduler::PublishArchive(std::string name, Work* work,
                                                    Schedule schedule) {
  WorkerState state = PollWorker(work->archiver->worker.get(), work->archiver->start_error);
  const std::uint64_t number = work->archiver->run.number();
  if (!state.running) {
    if (state.report.archive().error().empty())
      state.report.mutable_archive()->set_error(state.end);
    work->archiver.reset();
    work->archiver_start_at = host_.world.Now() + kArchiverRestartPause;
  }
  if (!state.report.has_archive()) co_return;
  const schedules::Archive& reported = state.report.archive();
  const schedules::Archive& stored = schedule.archive();
  const bool requests = state.report.needs_backup() && schedule.extra_ms() == 0;
  const bool advances = reported.until_ms() > stored.until_ms() &&
                        (stored.until_ms() == 0 || host_.world.Now() >= work->publish_at);
  if (!requests && !advances && reported.error() == stored.error()) co_return;
  work->publish_at = host_.world.Now() + kArchivePublishEvery;
  const auto publish = [&](Schedule& newest) {
    if (newest.archive().node() != host_.config.name || newest.last_success().number() != number)
      return false;
    newest.mutable_archive()->set_error(reported.error());
    if (reported.until_ms() != 0) newest.mutable_archive()->set_until_ms(reported.until_ms());
    // The pause doubles, so an archive that never recovers costs few backups.
    const std::uint64_t pause_ms = kFirstExtraRunMs << std::min(newest.extras(), 20U);
    if (requests)
      newest.set_extra_ms(std::max(NowMs(), newest.last_success().ended_ms() + pause_ms));
    return true;
  };
  std::ignore = co_await Update(name, work->id, publish);
}

// Only the leader of the control group raises them, so that `coterie status` shows each once.
void BackupScheduler::UpdateConditions() {
  std::set<std::pair<ConditionKind, std::string>> holding;
  const PolicyPtr policy = host_.operators.policy();
  for (const auto& entry : policy->backup_schedules) {
    if (host_.control.leader().node != host_.config.id) break;
    const std::string& name = entry.first;
    const Schedule schedule = FindSchedule(*policy, name).value_or(Schedule());
    const auto raise = [&](ConditionKind kind, std::string text) {
      if (text.empty()) return;
      holding.emplace(kind, name);
      host_.world.Raise(kind, name, std::move(text));
    };
    raise(ConditionKind::kBackupFailed, FailureOf(schedule));
    raise(ConditionKind::kBackupOverdue, DelayOf(schedule, NowMs()));
    raise(ConditionKind::kArchiveStalled, ArchiveProblemOf(schedule, NowMs()));
  }
  for (const auto& condition : raised_) {
    if (!holding.contains(condition)) host_.world.Clear(condition.first, condition.second);
  }
  raised_ = std::move(holding);
}

void BackupScheduler::CollectMetrics(MetricSamples& out) const {
  const PolicyPtr policy = host_.operators.policy();
  const auto seconds = [](std::uint64_t ms) { return static_cast<double>(ms) / 1000; };
  for (const auto& [name, record] : policy->backup_schedules) {
    const Schedule schedule = FindSchedule(*policy, name).value_or(Schedule());
    out.Add(Metric::kScheduleFailures, schedule.failures(), {name});
    if (!schedule.has_last_success()) continue;
    const Run& run = schedule.last_success();
    out.Add(Metric::kScheduleSuccessTime, seconds(run.started_ms()), {name});
    out.Add(Metric::kScheduleDuration, seconds(run.ended_ms()) - seconds(run.started_ms()), {name});
    out.Add(Metric::kScheduleBytes, static_cast<double>(run.stored_bytes()), {name});
    if (schedule.archive().until_ms() != 0 && !schedule.plan().paused())
      out.Add(Metric::kScheduleArchiveTime, seconds(schedule.archive().until_ms()), {name});
  }
}

}  // namespace coterie::node
