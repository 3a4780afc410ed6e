#pragma once

#include <string>

#include "node/kind/streams.h"
#include "runtime/executor.h"

namespace coterie::node {

/// Streams::Append, repeated while the partition changes its leader. A batch is never stored twice,
/// but concurrent ones may be reordered, so Kafka's producers retry by themselves instead.
runtime::Task<Result<Streams::Appended>> AppendWithRetries(runtime::Executor* executor,
                                                           Streams* streams,
                                                           StreamPartition partition,
                                                           std::string batch, Instant deadline);

}  // namespace coterie::node
