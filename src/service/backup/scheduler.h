#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/conditions.h"
#include "base/metrics.h"
#include "node/host/failure_detector.h"
#include "runtime/scope.h"
#include "runtime/world.h"
#include "service/backup/schedule_store.h"

namespace coterie::node {

/// A process that copies, archives or deletes backups. No call blocks.
class BackupWorker {
 public:
  virtual ~BackupWorker() = default;
  virtual bool IsRunning() = 0;
  /// The newest one; empty before the first.
  virtual schedules::Report LastReport() = 0;
  /// The end of what it has printed.
  virtual std::string Errors() = 0;
  /// Without `force`, an archiver first stores what it has read.
  virtual void Stop(bool force) = 0;
};

class BackupWorkers {
 public:
  virtual ~BackupWorkers() = default;
  virtual Result<std::unique_ptr<BackupWorker>> Start(const schedules::Task& task) = 0;
};

/// Runs the backup schedules that fall to this node; README.md has the protocol. First reactor.
class BackupScheduler {
 public:
  /// All outlive it.
  struct Host {
    runtime::World& world;
    const NodeConfig& config;
    Control& control;
    OperatorControl& operators;
    const FailureDetector& detector;
    BackupWorkers& workers;
    std::function<std::string()> token;  ///< of an administrator; "": none is needed
  };
  explicit BackupScheduler(Host host);
  ~BackupScheduler();

 private:
  struct Job {
    std::unique_ptr<BackupWorker> worker;  ///< null: it could not be started
    std::string start_error;
    schedules::Run run;
    bool archives = false;
  };
  struct Work {
    std::uint64_t id = 0;  ///< of the schedule
    std::optional<Job> backup{};
    std::optional<Job> archiver{};
    std::optional<Job> pruner{};
    std::optional<schedules::Run> prune_after{};
    Instant archiver_start_at{};
    Instant publish_at{};
  };
  using Edit = std::function<bool(schedules::Schedule&)>;

  runtime::Task<void> Loop();
  runtime::Task<void> Step(std::string name);
  runtime::Task<void> ClaimRun(std::string name, Work* work);
  runtime::Task<void> FollowBackup(std::string name, Work* work);
  runtime::Task<void> FollowPruner(std::string name, Work* work);
  runtime::Task<void> FollowArchiver(std::string name, Work* work);
  runtime::Task<void> PublishArchive(std::string name, Work* work, schedules::Schedule schedule);
  /// nullopt: `edit` has declined, the schedule is gone, or the outcome is unknown.
  runtime::Task<std::optional<schedules::Schedule>> Update(std::string name, std::uint64_t id,
                                                           Edit edit);
  /// Whether this node may take over from that one.
  runtime::Task<bool> IsGone(std::string node);

  std::optional<schedules::Schedule> Find(const std::string& name, const Work& work) const;
  bool IsUp(const std::string& node) const;
  bool IsFirstChoice(const schedules::Plan& plan) const;
  Job StartJob(schedules::Task::Kind kind, const std::string& name,
               const schedules::Schedule& schedule, const schedules::Run& run) const;
  void Retire(std::optional<Job>& job, bool force);
  void UpdateConditions();
  void CollectMetrics(MetricSamples& out) const;
  std::uint64_t NowMs() const;

  const Host host_;
  std::map<std::string, Work> work_;
  /// Workers that were asked to stop, and when they are killed.
  std::vector<std::pair<std::unique_ptr<BackupWorker>, Instant>> retiring_;
  std::map<std::string, Instant> down_since_;
  std::set<std::pair<ConditionKind, std::string>> raised_;
  std::shared_ptr<const Metrics::Source> metrics_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
