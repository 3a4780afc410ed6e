#pragma once

#include <cstdint>

#include "model/redis/words/command_table.h"

namespace coterie::redis {

/// Beside CommandKinds: keyspaces that are partitioned by range. They serve what raft ones do, but
/// for commands that wait until somebody changes a key.
inline constexpr std::uint8_t kRanges = 64;
static_assert((kRanges & (kAll | kDoor)) == 0);

}  // namespace coterie::redis
