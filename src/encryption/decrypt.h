#pragma once

#include <cstdint>
#include <string>

#include "base/status.h"
#include "encryption/key_source.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::encryption {

struct DecryptRequest {
  std::string data_dir;  ///< has the key ring
  KeySource keys;
  std::string source;       ///< a file or a directory of that node
  std::string destination;  ///< must not exist
};

/// Copies files in plain text, and returns their number. The node may be running. Errors:
/// kEncryptionKey, kNotFound, kNotEmpty, kInvalidArgument, kCorruptState, kIo, kDiskFull.
runtime::Task<Result<std::uint64_t>> DecryptFiles(runtime::World* world, DecryptRequest request);

}  // namespace coterie::encryption
