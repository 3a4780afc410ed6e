#pragma once

#include <cstdint>
#include <optional>

#include "base/status.h"
#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "sql/catalog/catalog.h"

namespace coterie::sql {

class Database;

/// Keeps the statistics of one database up to date with what this reactor's transactions change.
class StatisticsRefresher {
 public:
  /// `database` owns it.
  explicit StatisticsRefresher(Database& database) : database_(database) {}

  enum class Next : std::uint8_t {
    kNow,    ///< more may be due
    kLater,  ///< something will be due in a while
    kIdle,   ///< nothing is, until StatisticsCache watches another table
  };
  /// Reports the changes of at most one table, and analyzes it if that is due and no other node
  /// does. Requires: no other step is running.
  runtime::Task<Next> Step();
  /// Takes steps in the background until it is idle, if Database::Host allows that.
  void Wake();

 private:
  runtime::Task<void> Run();
  runtime::Task<Status> Refresh(TablePtr table);

  Database& database_;
  std::uint32_t last_ = 0;           // the storage of the last step, so that tables take turns
  std::optional<runtime::Job> job_;  // from the first Wake
  runtime::Scope scope_;
};

}  // namespace coterie::sql
