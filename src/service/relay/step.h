#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/status.h"
#include "coterie/effects.pb.h"
#include "node/kind/ranges.h"
#include "runtime/task.h"
#include "service/relay/sealing.h"

// The reads and writes of one transaction of a relay. Errors: those of node::RangeTransaction, and
// kCorruptState.

namespace coterie::relay {

/// A batch that its destination has accepted or refused, and that is still stored.
struct FinishedBatch {
  std::string key;
  std::size_t bytes = 0;
  std::size_t effects = 0;
  std::vector<effects::Undelivered> refused{};
};

/// Removes the batches, stores what was refused, and counts both in `state`.
Status RemoveFinished(node::RangeTransaction& transaction, std::span<const FinishedBatch> finished,
                      effects::RelayState& state);

/// How far TakeCommits has come.
struct TakenCommits {
  std::size_t rows = 0;
  /// The key of the first commit row that may be left; "": none is.
  std::string next{};
};
/// Removes the first commit rows with their chunks, and gives their effects to `sealer` in order. A
/// large transaction takes several calls, and `state` notes it meanwhile.
runtime::Task<Result<TakenCommits>> TakeCommits(node::RangeTransaction* transaction, Sealer* sealer,
                                                effects::RelayState* state);

/// Stores the batches, and notes their sizes and caches in `state`.
Status StoreBatches(node::RangeTransaction& transaction, std::span<const SealedBatch> batches,
                    effects::RelayState& state);

/// All destinations that have a stored batch.
runtime::Task<Result<std::vector<std::string>>> ListDestinations(
    node::RangeTransaction* transaction);

/// The first stored batches of a destination whose numbers are above `after`; empty: there is none.
runtime::Task<Result<std::vector<SealedBatch>>> LoadBatches(node::RangeTransaction* transaction,
                                                            std::string destination,
                                                            std::uint64_t after);

/// A page of `part` that has an item, unless the part has none. ScanSome may return an empty one.
runtime::Task<Result<txn::ScanPage>> ScanFirst(node::RangeTransaction* transaction,
                                               txn::ScanPart part);

}  // namespace coterie::relay
