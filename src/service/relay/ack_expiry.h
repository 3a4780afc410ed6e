#pragma once

#include <string>

#include "runtime/task.h"
#include "service/relay/host.h"

namespace coterie::relay {

/// Runs for ever, as a job. It removes the record of an acknowledged message once retention has
/// removed the message, or a month after the acknowledgment if the queue is gone.
runtime::Task<void> ExpireAcks(const Host* host, std::string keyspace);

}  // namespace coterie::relay
