#pragma once

// An EXEC may have millions of commands. These functions encode and decode it like those of
// transaction_state.h and forwarded_jobs.h, but do not hold up the reactor. They suspend only for a
// long one.

#include <cstddef>
#include <string>
#include <vector>

#include "base/knob.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "service/redis/raft.h"

namespace coterie::redis::ordered {

/// A larger encoding is decoded on another thread.
inline constexpr Knob kDecodedInlineBytesMax{"redis.decoded_inline", std::size_t{1} << 20U, 256};

runtime::Task<std::string> EncodeLongExec(runtime::World* world, const Job* job);
/// The time that it takes is added to the job's deadline. False: malformed.
runtime::Task<bool> DecodeLongExec(runtime::World* world, std::string bytes, Job* job);

/// Whether `jobs` is one EXEC for which EncodeForwardedJobs would take long.
bool IsLongExec(std::span<const Job> jobs);
runtime::Task<std::string> EncodeForwardedLongExec(runtime::World* world, JobOrigin origin,
                                                   std::string key,
                                                   std::vector<std::string> scripts,
                                                   const Job* job);

}  // namespace coterie::redis::ordered
