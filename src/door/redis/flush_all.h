#pragma once

// Which keyspaces FLUSHDB and FLUSHALL may empty, and FLUSHALL of several databases.

#include <string>
#include <string_view>
#include <vector>

#include "door/redis/wire/namespace.h"
#include "service/redis/executor.h"

namespace coterie::door::redis {

struct DoorState;

/// The error of a command that must not run in `keyspace`, or "". Only FLUSHDB and FLUSHALL have
/// one. `atomic`: the command is part of a MULTI or a script, which cannot span databases.
std::string_view FlushRefusal(const placement::ClusterMap& map, std::string_view keyspace,
                              CommandId command, bool atomic);

/// The databases in `context.map` that its command empties besides the selected one. There are none
/// unless the command is FLUSHALL.
std::vector<const placement::Keyspace*> OtherFlushedDatabases(const Context& context);

/// Empties the selected database and then those, if the user may write all of them.
runtime::Task<std::string> FlushDatabases(DoorState* door, Context context, OwnedWords words);

}  // namespace coterie::door::redis
