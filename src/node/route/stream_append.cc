#include "node/route/stream_append.h"

#include "node/route/retry.h"

namespace coterie::node {

runtime::Task<Result<Streams::Appended>> AppendWithRetries(runtime::Executor* executor,
                                                           Streams* streams,
                                                           StreamPartition partition,
                                                           std::string batch, Instant deadline) {
  Retrier retrier(*executor, {.deadline = deadline, .retry = Retry::kIfMisrouted});
  const Buffer shared(std::move(batch));
  for (;;) {
    auto appended = co_await streams->AppendShared(partition, shared, deadline);
    if (appended || !retrier.Allows(appended.error())) co_return appended;
    co_await retrier.Pause();
  }
}

}  // namespace coterie::node
