#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/conditions.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/random.h"
#include "base/time.h"
#include "clock/cluster_date.h"
#include "runtime/connections.h"
#include "runtime/disk.h"
#include "runtime/executor.h"
#include "runtime/network.h"
#include "runtime/slow_operations.h"
#include "runtime/task.h"

namespace coterie::runtime {

class JobScheduler;
class MemoryBudget;
class ReactorCaches;
class Tracer;

/// What this process has taken of the machine; zero where that is not measured (in simulation).
struct ProcessUsage {
  std::uint64_t resident_bytes = 0;
  Duration cpu{};  ///< user and system, since it started
};

/// Everything one node may do to the outside, and the only way to do it. Two implementations: real/
/// (one epoll loop on one thread, a small pool for blocking work) and sim/ (all nodes on one
/// thread, virtual time, seeded). References stay valid for the World's life; all calls are made on
/// its reactor.
class World {
 public:
  World();
  virtual ~World();

  virtual Executor& executor() = 0;
  virtual WallInterval WallNow() = 0;
  /// As Now, but not of this turn only, and it goes on while the machine sleeps.
  virtual Instant BootNow() { return Now(); }
  virtual Random& random() = 0;
  virtual Network& network() = 0;
  virtual Disk& disk() = 0;
  /// From now on `disk()` returns `layer`, which wraps what it has returned so far. Call it before
  /// any file is opened. Only the real and the simulated World support it.
  void SetDiskLayer(std::shared_ptr<Disk> layer) { disk_layer_ = std::move(layer); }
  virtual Logger& log() = 0;
  virtual ProcessUsage Usage() { return {}; }
  /// How many files and connections this process may have open at once.
  virtual std::size_t DescriptorsMax() { return 1u << 20; }
  /// Runs `work` off the reactor (in simulation: inline, after a simulated delay) and resumes when
  /// it is done. `work` owns everything it touches: it may outlive the awaiting frame.
  virtual Task<void> Offload(std::function<void()> work) = 0;
  /// The same for a few milliseconds of computation that the reactor could also do itself. It has
  /// threads of its own, so no disk operation waits behind it. Requires: HasSpareCore.
  virtual Task<void> Compute(std::function<void()> work) { return Offload(std::move(work)); }
  /// Whether Compute would begin more work soon.
  virtual bool HasSpareCore() { return true; }
  /// Ends the process as after an unrecoverable fault (a failed fsync). In simulation the node
  /// crashes: its scope is destroyed at the end of this turn and the call returns; do nothing after
  /// it.
  virtual void Crash(std::string_view reason) = 0;

  Instant Now() { return executor().Now(); }
  /// The connections that were made to this process.
  Connections& connections() { return connections_; }
  /// This reactor's side of the node's budget for requests (memory_budget.h).
  MemoryBudget& memory() { return *memory_; }
  /// This reactor's side of the node's pool for caches (cache_pool.h).
  ReactorCaches& caches() { return *caches_; }
  /// The scheduler of this reactor's background work (jobs.h).
  JobScheduler& jobs() { return *jobs_; }
  /// What operators are to see: figures, and the requests that took long.
  Metrics& metrics() { return metrics_; }
  SlowOperations& slow() { return slow_; }
  /// Samples requests and collects their spans (tracer.h).
  Tracer& tracer() { return *tracer_; }
  /// Uses the tracer of the process's first reactor. Before this World serves anything.
  void ShareTracerOf(const World& first) { tracer_ = first.tracer_; }
  /// The date of all nodes together; WallNow is this machine's own. What users are told, and what
  /// others judge as well, goes by this one.
  WallInterval DateNow() { return date_.Now(BootNow(), WallNow()); }
  clock::ClusterDate& date() { return date_; }

  /// What lasts and an operator should know of; status, health and metrics show it.
  const Conditions& conditions() const { return conditions_; }
  /// Raises a condition, and logs it when it is new.
  void Raise(ConditionKind kind, std::string_view subject, std::string text) {
    const std::string line(text);
    if (!conditions_.Raise(kind, subject, std::move(text), Now())) return;
    log().Warn("condition", "{} {}: {}", InfoOf(kind).name, subject, line);
  }
  /// Clears it, and logs that it is over.
  void Clear(ConditionKind kind, std::string_view subject = {}) {
    if (conditions_.Clear(kind, subject)) {
      log().Info("condition", "{} {} is over", InfoOf(kind).name, subject);
    }
  }

 protected:
  Disk& DiskLayerOr(Disk& own) { return disk_layer_ != nullptr ? *disk_layer_ : own; }

 private:
  std::shared_ptr<Disk> disk_layer_;
  Conditions conditions_;
  Connections connections_{*this};
  Metrics metrics_;
  SlowOperations slow_{*this};
  clock::ClusterDate date_;
  std::shared_ptr<Tracer> tracer_;
  std::unique_ptr<MemoryBudget> memory_;
  std::unique_ptr<ReactorCaches> caches_;
  std::unique_ptr<JobScheduler> jobs_;
};

}  // namespace coterie::runtime
