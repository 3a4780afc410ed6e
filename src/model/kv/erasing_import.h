#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"

// Begins an import (import.h) in a store of the etcd model that has been written to. The store is
// first frozen, so that the restore can copy every acknowledged write elsewhere, and then erased.
// The revision never falls.
namespace coterie::kv {

/// A watcher may start at the compacted revision, so it takes a step of two to cancel all of them.
inline constexpr std::int64_t kStepPastWatchers = 2;
/// Exists while the store is frozen.
inline constexpr std::string_view kFrozenRecord = "mfrozen";

/// Each step may be repeated. The numbers are in the log.
enum class ErasureStep : std::uint8_t {
  kFreeze = 2,  ///< refuses writes from now on, and discards an unfinished import
  kErase = 3,   ///< removes the keys, leases and history of a store that this attempt has frozen
  kThaw = 4,    ///< undoes kFreeze, and is refused after kErase
};

/// `id` is new for each attempt. kFreeze is refused if the store is compacted beyond
/// `seen_revision`, so a delayed one cannot disturb a later import.
std::string EncodeErasureStep(ErasureStep step, std::uint64_t id, std::int64_t seen_revision);
/// nullopt: it is a part of the import. Requires: DecodeImport accepts it.
std::optional<ErasureStep> ErasureStepOf(std::string_view command);

struct StoreState;
/// Error kBeingRestored: the store is erased and not yet filled, so it cannot be read.
Status CheckNotErased(const StoreState& state, std::int64_t revision);

}  // namespace coterie::kv
