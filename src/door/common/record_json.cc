#include "door/common/record_json.h"

#include "json/writer.h"

namespace coterie::door {

Result<std::string> RecordJson(const streams::BatchHead& head, const streams::Record& record) {
  const auto headers = streams::HeadersOf(record);
  if (!headers) return Fail(ErrorCode::kBadBatch, "headers");
  const std::int64_t time_ms = head.stamped() ? head.newest_ms : head.first_ms + record.time_delta;
  return json::Object{{"offset", head.base + record.offset_delta},
                      {"time_ms", time_ms},
                      {"key", record.key},
                      {"value", record.value},
                      {"headers", json::ObjectOf(*headers)}}
      .text();
}

}  // namespace coterie::door
