#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "base/status.h"
#include "base/time.h"
#include "node/control/control.h"
#include "node/control/operator_control.h"
#include "node/settings/history_hold.h"
#include "runtime/scope.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::node {

/// Sets, releases and expires named history holds. First reactor.
class HistoryHolds {
 public:
  static constexpr std::chrono::seconds kLeaseMax = std::chrono::hours(24);

  /// All outlive it.
  HistoryHolds(runtime::World& world, Control& control, OperatorControl& operators)
      : world_(world), control_(control), operators_(operators) {}

  /// From now on this node drops holds that have expired, or that meet its full disk.
  void StartExpiry() { scope_.Spawn(ExpiryLoop()); }
  /// Creates or moves a hold, which expires after `lease`. Errors: kOverloaded, kDiskFull, and
  /// those of OperatorControl::Set.
  runtime::Task<Status> Set(HistoryHold hold, Duration lease, Instant deadline);
  /// It is no error if there is no such hold.
  runtime::Task<Status> Release(HistoryHold hold, Instant deadline);

 private:
  friend class CutHold;
  std::uint64_t NowMs() const;
  bool MeetsFullDisk(const HistoryHold& hold) const;
  runtime::Task<void> ReleaseInBackground(HistoryHold hold);
  runtime::Task<void> ExpiryLoop();

  runtime::World& world_;
  Control& control_;
  OperatorControl& operators_;
  runtime::Scope scope_;
};

/// The hold of one cut of a range keyspace. Destroying it releases the hold.
class CutHold {
 public:
  /// `holds` outlives it.
  CutHold(HistoryHolds& holds, std::string keyspace, std::uint64_t from_ms);
  CutHold(const CutHold&) = delete;
  ~CutHold();

  /// Call it before each read. If the hold cannot be stored, the cut reads while history lasts.
  runtime::Task<void> RenewIfDue();

 private:
  HistoryHolds& holds_;
  const HistoryHold hold_;
  Instant renew_at_{};
  bool may_be_stored_ = false;
};

}  // namespace coterie::node
