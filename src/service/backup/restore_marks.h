#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "base/status.h"
#include "base/time.h"
#include "node/control/control.h"
#include "node/control/operator_control.h"
#include "runtime/scope.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::node {

/// Sets and removes the marks behind Control::IsBeingRestored. A mark is a lease, so that a killed
/// restore does not stop expiry and repair for ever. First reactor.
class RestoreMarks {
 public:
  static constexpr Duration kLease = std::chrono::hours(1);

  /// All outlive it.
  RestoreMarks(runtime::World& world, Control& control, OperatorControl& operators);

  /// Marks the keyspace, or renews its mark. This node knows the mark when it returns. Errors:
  /// those of OperatorControl::Set.
  runtime::Task<Status> Set(std::string keyspace, Instant deadline);
  runtime::Task<Status> Remove(std::string keyspace, Instant deadline);

  /// Makes `attempt` the only one that Admit accepts.
  runtime::Task<Status> Claim(std::string keyspace, std::uint64_t attempt, Instant deadline);
  /// The caller keeps the result while it writes a block. Error kBeingRestored.
  using Admission = std::shared_ptr<const int>;
  runtime::Task<Result<Admission>> Admit(std::string keyspace, std::uint64_t attempt,
                                         Instant deadline);
  /// Waits for the blocks that this node has admitted. Error kTimedOut.
  runtime::Task<Status> Drain(std::string keyspace, Instant deadline);

 private:
  runtime::Task<void> ExpiryLoop();
  std::uint64_t NowMs() const;

  runtime::World& world_;
  Control& control_;
  OperatorControl& operators_;
  std::multimap<std::string, std::weak_ptr<const int>> admitted_;  // by keyspace
  runtime::Scope scope_;
};

}  // namespace coterie::node
