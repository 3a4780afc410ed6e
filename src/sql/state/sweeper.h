#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <span>

#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "sql/state/log_trimming.h"

namespace coterie::sql {

/// The job that removes the data of storages that no object has any more. Each has a record
/// (GarbageKey) until it is gone, so what a node leaves undone is found again after a restart.
class Sweeper {
 public:
  /// `database` owns it.
  explicit Sweeper(Database& database);

  /// Of the storage of a log, only the change log is removed.
  void Add(std::span<const std::uint32_t> storages);

 private:
  struct Round;
  runtime::Task<Result<runtime::JobStep>> Step();
  runtime::Task<void> SweepInRound(std::uint32_t storage, Round* round);
  runtime::Task<Status> SweepOne(std::uint32_t storage);

  Database& database_;
  std::deque<std::uint32_t> storages_;
  ChangeLogTrimmer change_log_{database_};
  runtime::Notification added_;
  runtime::Scope scope_;
};

}  // namespace coterie::sql
