#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>

#include "model/streams/batch.h"
#include "model/streams/records.h"

namespace coterie::streams {

/// Marks a record whose own delay, even if it has none, replaces its queue's delay.
inline constexpr std::string_view kOwnDelayHeader = "coterie.own-delay";

/// The date before which queues do not deliver the record, by its kDueHeader; 0: it has none.
inline std::uint64_t DueByHeader(const Record& record) {
  std::uint64_t due_ms = 0;
  if (record.headers == 0) return due_ms;
  for (const auto& [name, value] : HeadersOf(record).value_or(Headers())) {
    if (name != kDueHeader || !value) continue;
    std::uint64_t said = 0;
    const auto [end, error] = std::from_chars(value->data(), value->data() + value->size(), said);
    if (error == std::errc()) due_ms = std::max(due_ms, said);
  }
  return due_ms;
}

/// The date before which a queue that delays its messages by `delay_ms` does not deliver a record
/// of the batch `head`; 0: there is no delay.
inline std::uint64_t DueOf(const BatchHead& head, const Record& record, std::uint64_t delay_ms) {
  const std::uint64_t own_ms = DueByHeader(record);
  if (delay_ms == 0) return own_ms;
  for (const auto& header : HeadersOf(record).value_or(Headers())) {
    if (header.first == kOwnDelayHeader) return own_ms;
  }
  const auto sent_ms = static_cast<std::uint64_t>(std::max<std::int64_t>(head.newest_ms, 0));
  return std::max(own_ms, sent_ms + delay_ms);
}

}  // namespace coterie::streams
