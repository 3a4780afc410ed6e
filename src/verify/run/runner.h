#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>
#include "base/random.h"
#include "runtime/scope.h"
#include "verify/run/workload.h"

namespace coterie::verify {

class Runner;

/// One logical client. Its calls are recorded.
class Client {
 public:
  Client(Runner& runner, std::size_t number);

  /// Returns with the call's times, outcome and results in `call`.
  Task<Status> Perform(check::Call* call) { return PerformAt(endpoint_, call); }
  Task<Status> PerformAt(std::size_t endpoint, check::Call* call);
  /// Later calls belong to a new process. The connections stay open.
  void StartSession();
  /// Closes the connections, and starts a new session.
  void Disconnect();
  Task<void> Sleep(Duration duration);

  std::size_t number() const { return number_; }
  std::uint64_t process() const { return process_; }
  std::size_t endpoint() const { return endpoint_; }
  std::size_t endpoints() const;
  /// A positive number that no client of the workload has been given before. They ascend.
  std::int64_t NextValue();
  /// The number of calls that all clients of the workload have started.
  std::size_t calls() const;
  Random& random();
  Instant Now();
  /// The load has ended, so a step that waits should return.
  bool stopping() const;

 private:
  friend class Runner;
  Task<Status> Execute(std::size_t endpoint, check::Call* call);

  Runner& runner_;
  const std::size_t number_;
  std::uint64_t process_ = 0;
  std::size_t endpoint_ = 0;
  std::uint64_t performed_ = 0;
  std::map<std::size_t, std::unique_ptr<Connection>> connections_;
};

struct RunnerOptions {
  std::vector<std::string> endpoints{};  ///< their names in the trace
  std::uint32_t rate = 0;                ///< calls per second, at most
  /// The time of the trace. A real World's clock stands still within an iteration, so it could date
  /// a response before its arrival.
  std::function<std::int64_t()> now_ns{};
  /// Shifts the bursts of calls, so that those of several workloads do not coincide.
  Duration phase{};
};

/// Runs one workload's clients, and records their calls.
class Runner {
 public:
  /// `world` outlives it.
  Runner(runtime::World& world, Workload workload, RunnerOptions options);

  /// Errors: the driver's last one.
  Task<Status> SetUp(Duration timeout);
  void Start();
  /// Returns when the steps in progress have ended.
  Task<void> Stop();
  /// Makes the final calls.
  Task<void> Finish(Duration timeout);
  Task<Status> TearDown(Duration timeout);

  const Workload& workload() const { return workload_; }
  /// A call that is in progress has no return time yet.
  check::Trace& trace() { return trace_; }

 private:
  friend class Client;
  Task<void> RunClient(std::size_t number);
  bool IsStalled(std::size_t endpoint) const;
  Task<Status> Repeat(Task<Status> (Driver::*step)(), Duration timeout);

  runtime::World& world_;
  const Workload workload_;
  const RunnerOptions options_;
  check::Trace trace_;
  std::set<std::size_t> in_progress_;  // indexes into the trace
  std::uint64_t next_process_ = 0;
  std::int64_t last_value_ = 0;
  bool stopping_ = false;
  runtime::Scope clients_;
};

}  // namespace coterie::verify
