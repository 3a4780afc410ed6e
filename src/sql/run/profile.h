#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <unordered_map>

#include "base/time.h"
#include "sql/run/execution.h"

namespace coterie::sql {

/// What a step has done in all its loops.
struct StepCounts {
  std::uint64_t loops = 0;
  std::uint64_t rows = 0;
  // Without those of the steps below it.
  std::uint64_t rows_read = 0;
  std::uint64_t keys_skipped = 0;
  std::uint64_t requests = 0;
  // With those of the steps below it.
  Duration time{};
  std::optional<Duration> startup{};  ///< until its first rows; nullopt: it was not opened
};

/// What EXPLAIN ANALYZE measures of one execution: see Execution::profile.
class Profile {
 public:
  /// Without `timing` all times are 0.
  explicit Profile(bool timing) : timing_(timing) {}

  /// All 0 if the step has not run.
  [[nodiscard]] StepCounts CountsOf(const Plan& step) const;

 private:
  friend class StepMeter;
  /// Charges what was read since the last call to the current step.
  void Settle(const Work& work);

  const bool timing_;
  std::unordered_map<const Plan*, StepCounts> steps_;
  StepCounts* current_ = nullptr;
  std::uint64_t rows_read_ = 0;  // the transaction's totals at the last Settle
  std::uint64_t keys_skipped_ = 0;
  std::uint64_t requests_ = 0;
};

/// Charges a step with the time, the rows read and the requests while it lives. OpenPlan does
/// this for every cursor; a step that runs another without opening it does so for that one. Meters
/// must nest like calls. It does nothing if the execution has no profile.
class StepMeter {
 public:
  StepMeter(Execution& execution, const Plan& step) : x_(execution) {
    if (x_.profile != nullptr) Begin(step);
  }
  StepMeter(const StepMeter&) = delete;
  StepMeter& operator=(const StepMeter&) = delete;
  ~StepMeter() {
    if (counts_ != nullptr) End();
  }

  void AddLoops(std::size_t loops) const {
    if (counts_ != nullptr) counts_->loops += loops;
  }
  /// Of rows that the step gives.
  void AddRows(std::size_t rows) const {
    if (counts_ != nullptr) counts_->rows += rows;
  }
  /// The time so far was that until a loop's first rows.
  void NoteStartup() const;

 private:
  void Begin(const Plan& step);
  void End();
  [[nodiscard]] Instant Now() const;

  Execution& x_;
  StepCounts* counts_ = nullptr;
  StepCounts* outer_ = nullptr;
  Instant begin_{};
};

}  // namespace coterie::sql
