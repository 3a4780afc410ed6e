#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "runtime/jobs.h"
#include "sql/state/activity/progress.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

/// The job of a statement that goes through all rows of a table, to fill an index or rewrite it.
class Backfill {
 public:
  /// `work`: what is done with the table, for the job's subject. The session outlives it.
  Backfill(SessionState& session, const Table& table, std::string_view work);

  /// Ends a step of so many rows, and waits for the turn of the next.
  runtime::Task<void> Pace(std::size_t rows);
  /// The same for a statement that writers wait for. It takes long steps, so that the scheduler
  /// delays it little, and a short statement never becomes a job.
  runtime::Task<void> PaceBlocking(std::size_t rows);
  /// Also shows it in a pg_stat_progress view. `index`: the one that is filled; 0: none or several.
  void Show(Progress::Command command, Oid index = 0);
  /// All rows are read, and what is left is to write the sorted entries.
  void EndScan();

 private:
  void Count(std::size_t rows);

  SessionState& session_;
  const Oid table_;
  runtime::World& world_;
  const std::string subject_;
  const double expected_rows_;
  std::uint64_t rows_ = 0;
  std::uint64_t reported_rows_ = 0;
  Instant step_began_;
  std::optional<runtime::Job> job_;
  std::optional<Progress> progress_;
};

}  // namespace coterie::sql
