#pragma once

#include <cstdint>
#include <optional>

#include "model/kv/staged_txn.h"

namespace coterie::kv {

/// The staged transaction with that ID, even if later ones have replaced it before its proposer
/// looked. nullopt: it was replaced uncommitted, or before a snapshot was loaded, or too long ago.
std::optional<StagedTxn> FindStagedTxn(const Store& store, std::uint64_t id);

}  // namespace coterie::kv
