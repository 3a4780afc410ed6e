#pragma once

#include <string>

#include "base/status.h"
#include "model/streams/batch.h"
#include "model/streams/records.h"

namespace coterie::door {

/// {"offset":..,"time_ms":..,"key":..,"value":..,"headers":{..}}. Error ErrorCode::kBadBatch.
Result<std::string> RecordJson(const streams::BatchHead& head, const streams::Record& record);

}  // namespace coterie::door
