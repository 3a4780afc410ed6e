#pragma once

#include <string>

#include "door/redis/wire/namespace.h"
#include "service/redis/executor.h"

namespace coterie::door::redis {

struct DoorState;

/// Whether INFO with these arguments reports the memory of `keyspace`, which may be null.
bool ReportsKeyspaceMemory(const placement::Keyspace* keyspace, Words words);
/// INFO, after it has waited briefly for that and for the key counts. Returns the reply.
runtime::Task<std::string> RunInfoAfterCounting(DoorState* door, Context context, OwnedWords words);

}  // namespace coterie::door::redis
