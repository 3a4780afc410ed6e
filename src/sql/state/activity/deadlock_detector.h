#pragma once

#include "base/time.h"
#include "runtime/scope.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::sql {

class Monitor;

/// Finds the deadlocks that sessions of this reactor are to break, and sets their
/// SessionActivity::deadlock (activity/README.md, "Deadlocks").
class DeadlockDetector {
 public:
  /// Both outlive it.
  DeadlockDetector(runtime::World& world, Monitor& monitor) : world_(world), monitor_(monitor) {}

  /// To be called regularly by each waiter. It may start a search, which all waiters share.
  void NoteWait(Instant since, Duration deadlock_timeout);
  void Stop() { scope_.Cancel(); }

 private:
  runtime::Task<void> Search();

  runtime::World& world_;
  Monitor& monitor_;
  Instant searched_{};
  runtime::Scope scope_;
};

}  // namespace coterie::sql
