#pragma once

#include "runtime/disk.h"

namespace coterie::runtime {

/// A File that can send its dirty pages to the device without a sync.
class Writeback {
 public:
  virtual ~Writeback() = default;
  /// Returns once the device has the data, which is not durable until Sync. Unlike Sync, it writes
  /// no metadata and flushes no cache, so it delays the syncs of other files less. Error
  /// kSyncFailed.
  virtual Task<Status> WriteBack() = 0;
};

/// Syncs a file that cannot do that.
inline Task<Status> WriteBackOrSync(File& file) {
  auto* const writeback = dynamic_cast<Writeback*>(&file);
  return writeback != nullptr ? writeback->WriteBack() : file.Sync();
}

}  // namespace coterie::runtime
