#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "base/status.h"
#include "import/redis_import.h"
#include "import/redis_source.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::cli {

struct FollowSpec {
  RedisSource::Login from;
  std::string directory = ".";  ///< where its file lies meanwhile
  bool follow = false;          ///< until `ImportSpec::stop`; else until all is there
  /// Told now and then: changes that are done, and bytes of those that wait.
  std::function<void(std::uint64_t changes, std::uint64_t waiting)> progress;
};

/// Puts what a running Redis server holds into a keyspace, as ImportRedisFile does with
/// `spec.file`, and then each change that it makes, in order and once, whatever fails on the way.
/// The keyspace must have transactions. Errors: those of ImportRedisFile and RedisSource;
/// kUnimplemented: SWAPDB involved the imported database.
runtime::Task<Result<ImportResult>> ImportRedisServer(runtime::World* world, ImportSpec spec,
                                                      FollowSpec follow);

}  // namespace coterie::cli
