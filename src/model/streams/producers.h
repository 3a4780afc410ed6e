#pragma once

#include <cstdint>
#include <optional>

#include "base/status.h"
#include "coterie/streams.pb.h"
#include "model/streams/batch.h"

namespace coterie::streams {

/// So many batches of a producer are remembered in each partition: clients have no more under way.
inline constexpr int kRememberedBatches = 5;

/// Where a producer's batch was stored before; nullopt: it is the next one. Of a producer that is
/// not known any more, or not yet, whatever comes is. Errors: ErrorCode::kOutOfSequence,
/// ErrorCode::kProducerFenced.
Result<std::optional<std::int64_t>> FindRepeated(const std::optional<ProducerRecord>& known,
                                                 const BatchHead& batch);
/// The batch was stored at `offset`.
void Remember(ProducerRecord& producer, const BatchHead& batch, std::int64_t offset);

}  // namespace coterie::streams
