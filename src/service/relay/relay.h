#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/metrics.h"
#include "coterie/effects.pb.h"
#include "node/kind/ranges.h"
#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "service/relay/host.h"
#include "service/relay/outgoing.h"

namespace coterie::relay {

/// Seals and delivers the effects of one keyspace. Two of them at once only waste work.
class Relay {
 public:
  /// `host` outlives it.
  Relay(const Host& host, std::string keyspace, ShardId first_shard);
  Relay(const Relay&) = delete;
  Relay& operator=(const Relay&) = delete;
  Relay(Relay&&) = delete;
  Relay& operator=(Relay&&) = delete;
  ~Relay();

  void Start() { scope_.Spawn(Run()); }
  /// Ends its work and its waits. It lives on while a Wake is under way.
  void Stop();
  /// Responds after a step that began later, and after the delivery if the request awaits that.
  /// Errors: kTimedOut; kNotLeader, it was stopped.
  runtime::Task<Result<effects::WakeReply>> Wake(effects::Wake wake, Instant deadline);
  void Collect(MetricSamples& samples) const;

 private:
  runtime::Task<void> Run();
  runtime::Task<void> AwaitWork();
  runtime::Task<Status> Step();
  /// Drops what it knows of batches, and lists those that are stored with `state`.
  runtime::Task<Status> Recover(node::RangeTransaction* transaction, effects::RelayState state);
  /// It has work, or has had some: from now on it is a job, and looks for commits often.
  void Activate();
  void Report();
  runtime::Task<Status> AwaitChange(Instant deadline);

  const Host& host_;
  runtime::World& world_;
  const std::string keyspace_;
  const ShardId first_shard_;
  effects::RelayState state_;  // as it was last read or written here
  std::uint64_t steps_begun_ = 0;
  std::uint64_t steps_done_ = 0;       // the value of steps_begun_ for the last one that succeeded
  std::string next_commit_;            // as TakenCommits::next of that one
  std::uint64_t removed_effects_ = 0;  // since the last report
  std::uint64_t reported_backlog_ = 0;
  Duration interval_{};  // from the last step to the next
  bool woken_ = false;
  bool awaited_ = false;  // a Wake since the last step waits for a delivery
  bool stopped_ = false;
  Instant woken_at_ = Instant::min();
  Instant step_began_ = Instant::min();
  Instant failing_since_ = Instant::max();
  runtime::Notification changed_;
  std::optional<runtime::Job> job_;
  std::unique_ptr<Outgoing> outgoing_;  // null exactly while there is no job
  runtime::Scope scope_;
};

}  // namespace coterie::relay
