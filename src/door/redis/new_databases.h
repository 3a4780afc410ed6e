#pragma once

// Databases 1 to 15 exist in every Redis server, so SELECT, MOVE and COPY create a missing one.

#include <cstdint>
#include <optional>
#include <string>

#include "door/redis/wire/namespace.h"
#include "service/redis/executor.h"

namespace coterie::door::redis {

struct DoorState;

/// The database that a SELECT, MOVE or COPY names, if it is missing from `map` and can be created.
std::optional<std::uint32_t> DatabaseToCreate(const placement::ClusterMap& map,
                                              const Command& command, Words words);

/// Creates that database if it is still missing, and runs the command. Returns its reply.
runtime::Task<std::string> RunOnNewDatabase(DoorState* door, Context context, OwnedWords words);

}  // namespace coterie::door::redis
