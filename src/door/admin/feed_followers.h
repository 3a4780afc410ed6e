#pragma once

#include <cstddef>
#include <cstdint>

#include "node/kind/feeds.h"
#include "runtime/fan_out_window.h"
#include "runtime/sync.h"

namespace coterie::door::admin {

/// The clients that follow one keyspace's change feed. If all waited in their feeds, another
/// reactor or node would send a copy of a change for each of them at once. So only a few do, and
/// the others read in turn when one of those has found a change.
class FeedFollowers {
 public:
  explicit FeedFollowers(runtime::Executor& executor)
      : executor_(executor), changed_(executor), reads_(executor) {}

  /// As Feed::Next.
  runtime::Task<Result<feed::Page>> Next(node::Feed* own, std::size_t bytes, Instant until);

 private:
  runtime::Task<Result<feed::Page>> WaitInFeed(node::Feed* own, std::size_t bytes, Instant until);
  runtime::Task<Result<feed::Page>> ReadInTurn(node::Feed* own, std::size_t bytes, Duration wait);

  runtime::Executor& executor_;
  std::size_t in_feeds_ = 0;
  std::uint64_t changes_ = 0;
  runtime::Notification changed_;
  runtime::FanOutWindow reads_;
};

}  // namespace coterie::door::admin
