#pragma once

#include <cstddef>
#include <cstdint>

#include "base/status.h"
#include "model/kv/layout.h"
#include "runtime/sync.h"

// What the owner of a store of the Redis model does for it in the background.
namespace coterie::kv {

class Store;

enum class TableWork : std::uint8_t {
  kNone,   ///< until TableWorkOf is notified
  kLater,  ///< it waits for memory, for a reader or for a long command
  kMore,
};
/// Evicts what reads have added, frees replaced tables, and loads the table if all of it fits. One
/// call handles about `records_max` records. It may be repeated after a cache miss.
Result<TableWork> TendTable(Store& store, std::size_t records_max);
runtime::Notification& TableWorkOf(Store& store);

/// Whether a checkpoint is in progress or should begin now. See CheckpointSome.
bool IsCheckpointDue(const Store& store);
/// Notified when that may have become true.
runtime::Notification& CheckpointDueOf(Store& store);

/// Must be called if the engine is destroyed before the store, which is then only destroyed.
void ReleaseEngine(Store& store);

}  // namespace coterie::kv
