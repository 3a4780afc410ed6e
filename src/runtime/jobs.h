#pragma once

// Background work. A job does bounded steps, and its reactor's scheduler decides when the next one
// begins. Operators see every job through `coterie jobs`.

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/metrics.h"
#include "base/status.h"
#include "base/time.h"
#include "resilience/backoff.h"
#include "runtime/executor.h"
#include "runtime/sync.h"
#include "runtime/task.h"

namespace coterie::runtime {

class World;

/// Metrics have one label value for each kind, so all jobs of a kind count in the same unit.
enum class JobKind : std::uint8_t {
  kExpiry,            ///< removes keys, leases, messages and marks whose time has come
  kPurge,             ///< removes old versions, tombstones and the data of dropped objects
  kRetention,         ///< applies the retention and compaction of streams and events
  kIntentResolution,  ///< finishes or removes the writes of ended transactions
  kRepair,            ///< restores missing or differing copies
  kScrub,             ///< looks for damage and differences
  kBackfill,          ///< fills an index or a view, or converts stored data
  kStatistics,        ///< counts, measures and samples stored data
  kBackup,            ///< reads for a backup, or writes for a restore
  kMove,              ///< copies data to another node, reactor or shard
  kStatement,         ///< a client's long SQL statement, which reports progress but is never paced
  kDelivery,          ///< delivers the records and events of committed transactions
};
inline constexpr std::size_t kJobKinds = 12;
std::string_view NameOf(JobKind kind);
/// "bytes" for kBackup and kMove, and "records" for the others.
std::string_view UnitOf(JobKind kind);

struct JobSpec {
  JobKind kind = JobKind::kPurge;
  /// Tells the node's jobs of one kind apart: "redis keyspace cache", "range shard 17".
  std::string subject;
  /// With this backlog the job gets its largest share of a busy reactor.
  std::uint64_t urgent_backlog = 100'000;
  /// A job that has work and makes no progress for so long raises the condition `job_stalled`.
  Duration stall_timeout = std::chrono::minutes(5);
};

/// What a step reports. The job has made progress if `done` is not 0, or `position` is new.
struct JobProgress {
  std::uint64_t done = 0;     ///< by this step
  std::uint64_t backlog = 0;  ///< what is left, or an estimate
  /// Where the next step begins, for people. It must not contain users' keys or values.
  std::string position;
};

enum class JobState : std::uint8_t { kIdle, kRunning, kRetrying, kStalled };
std::string_view NameOf(JobState state);

struct JobStatus {
  JobKind kind = JobKind::kPurge;
  std::string subject;
  JobState state = JobState::kIdle;
  std::uint64_t done = 0;
  std::uint64_t backlog = 0;
  std::string position;
  Duration since_progress{};  ///< 0 while it is idle
  std::string error;          ///< of the last step, if that failed; it may quote a value
};

/// Registers work with the scheduler for as long as it lives. Use RunJob for recurring work, and a
/// Job directly for an operation with several stages, which calls Pace between its steps. It must
/// outlive the calls, and several tasks may share it.
class Job final : ListNode {
 public:
  /// It is running from the start.
  Job(World& world, JobSpec spec);
  Job(const Job&) = delete;
  Job& operator=(const Job&) = delete;
  Job(Job&&) = delete;
  Job& operator=(Job&&) = delete;
  ~Job();

  /// Ends a step, and waits for the turn of the next. A step should take about a millisecond of the
  /// reactor's time.
  Task<void> Pace(JobProgress progress);
  /// Ends a failed step, waits longer after each failure in a row, and then waits for its turn.
  Task<void> Retry(Error error);
  /// Ends a step, after which the job has nothing that it could do. The next Pace makes it running.
  void Idle(JobProgress progress);
  /// Records progress without waiting for a turn, for work that must not be slowed down, such as
  /// catching up a replica. Its time counts as other load.
  void Report(JobProgress progress) { Record(std::move(progress)); }

 private:
  friend class JobScheduler;
  struct Active : ListNode {
    explicit Active(Job* the_job) : job(the_job) {}
    Job* job;
  };

  void Record(JobProgress progress);
  void EndStep();
  Task<void> AwaitTurn();
  void SetState(JobState state);
  std::string ConditionSubject() const;

  World& world_;
  JobSpec spec_;
  JobState state_ = JobState::kIdle;
  JobProgress total_;
  std::string error_;
  Instant progress_at_;
  Instant step_began_ = Instant::max();  // max: no step is under way
  resilience::Backoff backoff_{resilience::kBackgroundRetry};
  Active active_{this};
};

/// What a step of RunJob returns.
struct JobStep {
  enum class Next : std::uint8_t { kContinue, kIdle, kFinished };

  /// There is more to do.
  static JobStep Continue(JobProgress progress) { return {.progress = std::move(progress)}; }
  /// Nothing is to be done for `pause`.
  static JobStep IdleFor(Duration pause, JobProgress progress = {}) {
    return {.progress = std::move(progress), .next = Next::kIdle, .pause = pause};
  }
  /// Nothing is to be done until `wake` is notified or `timeout` has passed, and for `pause` after
  /// that, which collects the work of many notifications. A notification during the step is not
  /// remembered, so look for work after the step's last suspension, or give a timeout.
  static JobStep IdleUntil(Notification& wake, Duration pause, JobProgress progress = {},
                           Duration timeout = Duration::max()) {
    return {.progress = std::move(progress),
            .next = Next::kIdle,
            .pause = pause,
            .wake = &wake,
            .timeout = timeout};
  }
  static JobStep Finished() { return {.next = Next::kFinished}; }

  JobProgress progress;
  Next next = Next::kContinue;
  Duration pause{};
  Notification* wake = nullptr;
  Duration timeout = Duration::max();
};

/// Calls `step` until it returns Finished, the first time after `delay`. A step that fails is
/// retried. Spawn it in the Scope of the object that `step` uses.
Task<void> RunJob(World* world, JobSpec spec, std::function<Task<Result<JobStep>>()> step,
                  Duration delay = {});

/// The fraction of a reactor's time that jobs may take. `load` is the fraction that other work
/// takes, and `urgency` the backlog as a fraction of JobSpec::urgent_backlog.
double ShareOfJobs(double load, bool clients_active, double urgency);

/// Gives the jobs of one reactor their turns (World::jobs): the kinds in rotation, and the jobs of
/// a kind in order. After each step it keeps all jobs waiting for a time that leaves them their
/// share. Steps that wait for a disk or for other nodes overlap.
class JobScheduler {
 public:
  explicit JobScheduler(World& world);

  /// In the order of their creation.
  std::vector<JobStatus> List();

 private:
  friend class Job;
  struct Waiter;
  struct Totals {
    std::uint64_t done = 0;
    std::uint64_t backlog = 0;
    Duration time{};
  };
  struct Alarm final : Timer {
    Alarm(JobScheduler* the_scheduler, void (JobScheduler::*the_action)())
        : scheduler(the_scheduler), action(the_action) {}
    void Fire() override { (scheduler->*action)(); }
    JobScheduler* scheduler;
    void (JobScheduler::*action)();
  };

  void Charge(const Job& job, Instant began);
  void MeasureLoad(Instant now);
  void ArmTurn();
  void GiveTurn();
  void FindStalledJobs();
  void Collect(MetricSamples& out) const;

  World& world_;
  ListNode jobs_;
  ListNode active_;  // those that are not idle
  std::array<ListNode, kJobKinds> waiters_;
  std::size_t waiting_ = 0;
  std::size_t next_kind_ = 0;
  std::array<Totals, kJobKinds> totals_{};
  // These instants are of World::BootNow, which advances within an event-loop iteration.
  Instant next_turn_ = Instant::min();
  Instant charged_until_ = Instant::min();
  Instant window_began_ = Instant::min();
  Duration busy_before_window_{};
  Duration charged_in_window_{};
  double load_ = 0;
  Alarm turn_{this, &JobScheduler::GiveTurn};
  Alarm watchdog_{this, &JobScheduler::FindStalledJobs};
  std::shared_ptr<const Metrics::Source> source_;
};

}  // namespace coterie::runtime
