#pragma once

#include <cstdint>

#include "model/streams/store.h"

namespace coterie::streams {

/// Whether the request is a receive that neither takes records nor waits for them.
inline bool AsksForDepth(const Request& request) {
  return request.has_receive() && request.receive().max() == 0 && request.receive().wait_ms() == 0;
}

/// Counts a queue's messages in one partition as a consumer would find them at `now_ms`. The stored
/// counts differ, because they change only when a consumer receives. The reply has one QueueState:
/// `given` messages are locked, `postponed` ones are delayed, and `end - next` are available.
/// The work is bounded, so the number of delayed messages in a long backlog is an estimate.
/// Requires: AsksForDepth, and `engine` is the store's. Errors: kCorruptState, kIo.
Result<Reply> ReadQueueDepth(const Store& store, storage::Engine& engine, const Request& request,
                             std::uint64_t now_ms);

}  // namespace coterie::streams
