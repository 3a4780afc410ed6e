#pragma once

#include <optional>
#include <string>

#include "base/status.h"
#include "encryption/key_ring.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::encryption {

/// Where the master keys come from. Exactly one member is set.
struct KeySource {
  std::string file;
  std::string command;
};

/// Error kEncryptionKey.
runtime::Task<Result<MasterKeys>> LoadMasterKeys(runtime::World* world, KeySource source);

/// nullopt: the data directory has no key ring. Errors: as UnwrapKeyRing; kIo.
runtime::Task<Result<std::optional<KeyRing>>> ReadKeyRing(runtime::Disk* disk, std::string data_dir,
                                                          MasterKeys masters);

}  // namespace coterie::encryption
