#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "runtime/sync.h"
#include "service/views/views.h"

namespace coterie::sql {

/// A view's row, as JSON, computed from what it is made from: with all that was acknowledged
/// before, and of each keyspace whole transactions. nullopt: there is none with that key. It reads
/// all of them, but for events that are grouped by their stream alone: then only that one.
/// Errors: kUnimplemented (a join), kTooLarge (some 100,000 groups or values to choose from),
/// kTimedOut, and those of a RowSource.
runtime::Task<Result<std::optional<std::string>>> ComputeRow(node::ViewHost host,
                                                             view::Definition definition,
                                                             std::string key, Instant deadline);

/// The calls of ComputeRow at one node: each holds its groups in memory, so few run at once.
/// Outlives them.
class LiveReads {
 public:
  static constexpr std::size_t kRunningMax = 8;
  static constexpr std::size_t kWaitingMax = 256;
  using Read = runtime::Task<Result<std::optional<std::string>>>;

  explicit LiveReads(runtime::Executor& executor) : ended_(executor) {}
  /// Runs `read` once there is room. Errors besides its own, not applied: kOverloaded, too many
  /// wait, or there was no room until `deadline`.
  Read InTurn(Read read, Instant deadline);

 private:
  class Counted;
  std::size_t running_ = 0;
  std::size_t waiting_ = 0;
  runtime::Notification ended_;
};

}  // namespace coterie::sql
