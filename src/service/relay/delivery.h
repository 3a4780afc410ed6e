#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "base/status.h"
#include "coterie/effects.pb.h"
#include "model/streams/records.h"
#include "runtime/task.h"
#include "service/relay/host.h"
#include "service/relay/sealing.h"

namespace coterie::relay {

/// The Kafka batch of these records. It depends on nothing else, so a retry sends the same bytes.
std::string EncodeRecords(const effects::Batch& batch, streams::Writer writer);

/// The size of the batch that has only this record, if that exceeds `limit`; else 0.
std::size_t BytesBeyond(const effects::Effect& record, std::size_t limit);
/// The largest batch that a topic accepts; SIZE_MAX if it is unknown here.
std::size_t BatchLimitOf(const node::Streams& all, const std::string& topic);

/// Sends a batch to its destination, and returns the effects that this has refused for good. After
/// an error, any part may have arrived, and the caller must try again before the next batch.
runtime::Task<Result<std::vector<effects::Undelivered>>> Deliver(const Host* host,
                                                                 const SealedBatch* sealed);

}  // namespace coterie::relay
