#pragma once

// The versions that a large transaction keeps in an intent, for its snapshots and savepoints
// (README.md, "Numbered writes"). Pure, and the same on every replica.

#include <cstddef>
#include <cstdint>
#include <vector>

#include "coterie/txn.pb.h"
#include "txn/writes.h"

namespace coterie::txn {

/// Of all versions in one intent, which must fit in one entry of a log. Beyond, the oldest are
/// lost.
inline constexpr std::size_t kOwnVersionsBytesMax = kLargePairBytesMax + (256U << 10);

/// Tells the shard which numbers are pinned. If they are many, it keeps more than it needs.
void SetPins(const std::vector<std::uint64_t>& pins, Write& write);
/// Adds the number and the pinned older versions of a buffered value to its mutation in `write`.
void SetVersions(const Writes::Value& value, const Write& write, Mutation& mutation);

/// Gives `intent` the versions of a mutation, and the pinned ones of `before`, which may be null.
void MergeVersions(const Intent* before, const Write& write, const Mutation& mutation,
                   Intent& intent);
/// Takes back the versions numbered `from` or higher. If none is left, the intent is undone. False:
/// the version that it should hold is lost, and the intent is of no further use.
bool UndoVersions(std::uint64_t from, Intent& intent);

}  // namespace coterie::txn
