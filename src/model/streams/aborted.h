#pragma once

#include <cstdint>
#include <limits>
#include <set>
#include <utility>

#include "model/streams/batch.h"

namespace coterie::streams {

/// Tells which batches of one committed read belong to aborted transactions. An aborted transaction
/// reaches from its first offset to its producer's next marker; the producer may commit after that.
class AbortedBatches {
 public:
  /// One of the aborted transactions that the read reports.
  void Add(std::int64_t producer, std::int64_t first) { aborted_.emplace(producer, first); }

  /// Whether the batch holds aborted records. Call it for every batch in order, markers included.
  bool IsAborted(const BatchHead& head) {
    if (!head.transactional()) return false;
    const auto begin =
        aborted_.lower_bound({head.producer, std::numeric_limits<std::int64_t>::min()});
    const auto end = aborted_.upper_bound({head.producer, head.base});
    if (!head.control()) return begin != end;
    aborted_.erase(begin, end);
    return false;
  }

 private:
  std::set<std::pair<std::int64_t, std::int64_t>> aborted_;  // producer, first offset
};

}  // namespace coterie::streams
