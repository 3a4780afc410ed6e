#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "runtime/scope.h"
#include "runtime/world.h"

namespace coterie::door::admin {

/// Runs `coterie verify` as a child process, one at a time, and keeps the last results in memory.
/// The checkers can take much time and memory, which must not be those of a reactor.
class VerifyRuns {
 public:
  static constexpr std::size_t kRunsKept = 5;

  struct Run {
    std::uint64_t id = 0;
    std::string keyspace;
    std::string user;  ///< who started it; "": authentication is disabled
    std::uint64_t started_ms = 0;
    std::uint64_t duration_s = 0;
    bool running = true;
    bool cancelled = false;
    std::string log{};
    std::string verdict{};  ///< "": it has no report
    std::string report{};   ///< JSON
  };

  /// `world` outlives it.
  explicit VerifyRuns(runtime::World& world) : world_(world) {}

  bool busy() const { return !runs_.empty() && runs_.front().running; }
  /// Gives the run its ID and start time. `input` is the command's standard input. Requires: it is
  /// not busy.
  const Run& Start(Run run, std::vector<std::string> arguments, std::string input);
  /// Null: there is none, or it is forgotten.
  Run* Find(std::uint64_t id);
  /// The newest first.
  const std::deque<Run>& runs() const { return runs_; }

 private:
  runtime::Task<void> Execute(Run* run, std::vector<std::string> arguments, std::string input);

  runtime::World& world_;
  std::deque<Run> runs_;
  runtime::Scope scope_;  // last: its task uses the rest
};

}  // namespace coterie::door::admin
