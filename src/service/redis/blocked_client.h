#pragma once

#include <optional>
#include <string>
#include <utility>

#include "base/time.h"
#include "runtime/sync.h"

namespace coterie::redis {

/// Between a connection, which owns it, and whoever runs a command of it that may wait for keys to
/// hold something: BLPOP and its like.
struct BlockedClient {
  explicit BlockedClient(runtime::Executor& executor) : changed(executor) {}

  /// The command is to wait no more: it answers this error, or, "", as if its time were up. One
  /// that is taking something answers that.
  void End(std::string error) {
    ended = std::move(error);
    changed.NotifyAll();
  }

  /// Told by who runs the command: it had nothing to take when it came.
  bool waits = false;
  Duration waited{};  ///< in all
  std::optional<std::string> ended;
  runtime::Notification changed;
};

}  // namespace coterie::redis
