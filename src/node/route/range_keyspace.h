#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/status.h"
#include "base/time.h"
#include "keyspace/redis_database.h"
#include "node/control/control.h"
#include "node/kind/ranges.h"
#include "node/route/directory.h"

namespace coterie::node {

/// Makes a keyspace that is partitioned by range, as a room needs one that nobody has declared:
/// with three copies, if there are so many machines, and by default no Redis database. Good if
/// there is one of that name by then. All outlive the call. Errors: those of
/// Control::CreateKeyspace; kNoLeader, the cluster has no map yet.
runtime::Task<Status> MakeRangeKeyspace(const Directory* directory, Control* control,
                                        std::string name, Instant deadline,
                                        std::uint32_t redis_database = keyspace::kNoRedisDatabase);

/// What one transaction has removed.
struct RemovedPart {
  std::size_t records = 0;
  std::string next{};  ///< where it goes on; "": nothing is left
};
/// Removes what is from `begin` on and before `end` ("": all keys' end), `enough` records of it or
/// some more. `removed` begins anew, and outlives the call. Errors: those of RangeTransaction.
runtime::Task<Status> RemoveSome(RangeTransaction* transaction, std::string begin, std::string end,
                                 std::size_t enough, RemovedPart* removed);

}  // namespace coterie::node
