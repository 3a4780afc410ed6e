#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>

#include "model/streams/records.h"

namespace coterie::streams {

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

}  // namespace coterie::streams
