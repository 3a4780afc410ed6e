#pragma once

#include <optional>
#include <span>
#include <string_view>

#include "base/status.h"
#include "model/kv/layout.h"

namespace coterie::kv {

class Store;

struct RecordView {
  std::string_view value;  ///< valid until the next call of the store, or the caller suspends
  Revision mod_revision = 0;
};
/// Reads a committed record of a store of the Redis model, without an allocation if it is resident.
/// nullopt: it is absent. Errors: the engine's, and kCorruptState.
Result<std::optional<RecordView>> ReadRecord(const Store& store, std::string_view key);
/// See ResidentTable::Prefetch. Requires: the store has the Redis model.
void PrefetchResident(const Store& store, std::span<const std::string_view> keys);

}  // namespace coterie::kv
