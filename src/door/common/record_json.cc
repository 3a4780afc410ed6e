#include "door/common/record_json.h"

#include <fmt/format.h>

#include "base/json_quote.h"

namespace coterie::door {

namespace {
std::string TextOrNull(std::optional<std::string_view> text) {
  return text ? Quote(*text) : std::string("null");
}

}  // namespace

Result<std::string> RecordJson(const streams::BatchHead& head, const streams::Record& record) {
  const auto headers = streams::HeadersOf(record);
  if (!headers) return Fail(ErrorCode::kBadBatch, "headers");
  std::string list;
  for (const auto& [name, value] : *headers) {
    list += fmt::format("{}{}:{}", list.empty() ? "" : ",", Quote(name), TextOrNull(value));
  }
  const std::int64_t time_ms = head.stamped() ? head.newest_ms : head.first_ms + record.time_delta;
  return fmt::format(R"({{"offset":{},"time_ms":{},"key":{},"value":{},"headers":{{{}}}}})",
                     head.base + record.offset_delta, time_ms, TextOrNull(record.key),
                     TextOrNull(record.value), list);
}

}  // namespace coterie::door
