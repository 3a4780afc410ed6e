#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/buffer.h"
#include "door/kafka/protocol/errors.h"
#include "model/streams/settings.h"

namespace coterie::door::kafka {

struct BatchVerdict {
  KafkaError error = KafkaError::kNone;
  std::string_view message{};           ///< a constant
  std::vector<std::int32_t> records{};  ///< the indexes of the first 100 that are at fault
  bool inflates = true;                 ///< false: it is damaged, or over `inflated_bytes_max`
};

/// Checks a producer's batch against its topic's settings. An accepted batch is left as the topic
/// stores it: in the topic's codec, and with the newest timestamp of its records in its head. An
/// uncompressed batch whose records are damaged is left for the log to refuse. May run on any
/// thread. Requires: `batch` is exactly one batch that streams::ReadHead knows. Unless it is null,
/// `traceparent` gets the first sampled `traceparent` header of a record, or else the first one.
BatchVerdict ValidateBatch(Buffer& batch, const streams::Limits& limits, std::int64_t now_ms,
                           std::size_t inflated_bytes_max, std::string* traceparent = nullptr);

}  // namespace coterie::door::kafka
