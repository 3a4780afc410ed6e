#pragma once

#include <string>

#include "door/redis/wire/namespace.h"
#include "service/redis/executor.h"

// What `redis-cli --rdb` sends: REPLCONF and SYNC.
namespace coterie::door::redis {

class Connection;
struct DoorState;

void RunReplconf(Connection& connection, Words words, Reply& reply);

/// Writes all numbered databases to the client as one RDB file, and returns the rest of the reply.
/// After an error within the file it closes the connection, so the client keeps no part of one.
runtime::Task<std::string> SendRdbFile(DoorState* door, Context context);

}  // namespace coterie::door::redis
