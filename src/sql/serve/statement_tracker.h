#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/time.h"
#include "runtime/task.h"

namespace coterie::sql {

struct SessionState;
struct Statement;

/// What pg_stat_statements knows a statement by. It is computed at the first tracked execution, and
/// kept with the plan.
struct StatementIdentity {
  std::uint64_t id = 0;  ///< 0: it is not computed yet
  std::string text{};
};
/// Sets Statement::identity.
runtime::Task<void> IdentifyStatement(SessionState* session, const Statement* statement);

/// Measures one execution of a statement for pg_stat_statements. Without Begin it does nothing.
class StatementTracker {
 public:
  /// Decides by the settings whether the execution is tracked. Both outlive it.
  bool Begin(SessionState& session, const Statement& statement, bool top_level);

  /// Time counts between these two. An execution that is not paused has failed.
  void Resume() {
    if (session_ != nullptr) resumed_ = Now();
  }
  void Pause() {
    if (resumed_) elapsed_ += Now() - *resumed_;
    resumed_.reset();
  }
  /// Between the same two, time counts as planning instead.
  void BeginPlanning();
  void EndPlanning();
  /// Records the execution, unless it has failed or is recorded.
  void Finish(std::uint64_t rows);
  bool is_tracking() const { return session_ != nullptr; }

 private:
  Instant Now() const;
  void Record(bool planning, Duration took, std::uint64_t rows);

  SessionState* session_ = nullptr;
  const Statement* statement_ = nullptr;
  bool top_level_ = false;
  std::optional<Instant> resumed_;
  Duration elapsed_{};
  Instant planning_began_{};
};

}  // namespace coterie::sql
