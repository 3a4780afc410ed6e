#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "import/rdb_file.h"
#include "runtime/network.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::cli {

class RedisTarget;

struct ImportSpec {
  std::string file;
  std::string keyspace;
  std::uint64_t database = 0;        ///< of the file; others are left out
  std::vector<runtime::Address> to;  ///< Redis doors of nodes, at least one
  std::string certs;                 ///< "": plain text
  /// Told now and then: bytes that are done, and how many there are.
  std::function<void(std::uint64_t done, std::uint64_t size, std::uint64_t keys)> progress;
  /// Called with each key that is imported.
  std::function<void(const RdbRecord& record)> on_key;
  /// Ends soon after this has become true.
  const bool* stop = nullptr;
};

struct ImportResult {
  std::uint64_t keys = 0;  ///< that were sent
  std::uint64_t libraries = 0;
  std::uint64_t changes = 0;                     ///< that a running server made meanwhile
  std::uint64_t other_databases = 0;             ///< keys that were left out
  std::map<std::string, std::uint64_t> refused;  ///< by the error's first words
  std::string first_refused;                     ///< key and error of one of them
};

/// An error that a node answered to a command about `about`.
void NoteRefusal(ImportResult& result, std::string_view about, std::string_view reply);

/// Replaces the keys of `records` and deletes those in `missing`. Errors: those of AskForGood.
runtime::Task<Status> ReplaceKeys(RedisTarget* target, const std::vector<RdbRecord>* records,
                                  const std::vector<std::string>* missing, ImportResult* result);

/// Puts what an RDB file holds into a keyspace. The file's checksum is proven before anything is
/// written. Each key replaces what was there, and is there as a whole when the next begins: an
/// import that was broken off may simply be made again. Memory: about the largest value, three
/// times. Errors: kNotFound, kMalformed, kUnimplemented (a value of a module), those of the
/// connection after a minute of trying, kCancelled, and what the node says of the keyspace.
runtime::Task<Result<ImportResult>> ImportRedisFile(runtime::World* world, ImportSpec spec);

}  // namespace coterie::cli
