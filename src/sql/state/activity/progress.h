#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "base/time.h"
#include "runtime/executor.h"
#include "sql/types/datum.h"

namespace coterie::runtime {
class Job;
}

namespace coterie::sql {

struct SessionState;

/// Shows in a pg_stat_progress view how far a statement has come, while it lives.
class Progress final : public runtime::ListNode {
 public:
  /// Nodes exchange these numbers. No view shows kWrite, which is INSERT, UPDATE, DELETE or MERGE.
  enum class Command : std::uint8_t {
    kWrite,
    kCopyFrom,
    kCopyTo,
    kAnalyze,
    kRewrite,
    kCreateIndex,
    kCreateIndexConcurrently,
    kReindex,
    kReindexConcurrently,
  };

  /// The session outlives it. `table` may be 0. A `job_name` of static storage also lists it in
  /// `coterie jobs` once it has run for half a second.
  Progress(SessionState& session, Command its_command, Oid its_table,
           std::string_view job_name = {});
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;
  ~Progress();

  /// See SessionActivity::ReportProgress.
  void UpdateJob();

  const Command command;
  const Oid table;
  Oid index = 0;
  std::uint64_t rows = 0;
  std::uint64_t expected_rows = 0;  ///< an estimate; 0: there is none
  std::uint64_t bytes = 0;
  bool scanned = false;  ///< it has read all rows, and is in its last phase

 private:
  SessionState& session_;
  const std::string_view job_name_;
  const std::uint64_t written_before_;
  Instant update_at_;
  std::uint64_t reported_rows_ = 0;
  std::unique_ptr<runtime::Job> job_;
};

}  // namespace coterie::sql
