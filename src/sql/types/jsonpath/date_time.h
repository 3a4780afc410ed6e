#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sql/types/time_template.h"

namespace coterie::sql {

/// What the method datetime() gives.
struct JsonpathDateTime {
  Oid type = 0;  ///< date, time, timetz, timestamp or timestamptz
  /// A local timestamp; for a time, of the day 0. It has room for all dates.
  __int128 local = 0;
  std::int64_t east = 0;  ///< seconds

  bool has_zone() const { return type == type_oid::kTimetz || type == type_oid::kTimestamptz; }
  bool has_date() const { return type != type_oid::kTime && type != type_oid::kTimetz; }
  /// In ISO 8601, as a JSON string.
  std::string ToJson() const;
};

/// Errors: 22007, it has a letter outside quotes and fields; 54000.
SqlResult<std::vector<TimePattern>> ReadJsonpathTemplate(std::string_view text);
/// The type follows from the template's fields. Errors: 22007, 22008, 22009, 0A000.
SqlResult<JsonpathDateTime> ReadJsonpathDateTime(std::string_view text,
                                                 std::span<const TimePattern> patterns);
/// By the first format of ISO 8601 that fits. Error: 22031.
SqlResult<JsonpathDateTime> ReadJsonpathDateTime(std::string_view text);

/// Nullopt: only one of them has a date. `style` is null unless the session's time zone may be
/// used. Error: 0A000, it is needed.
SqlResult<std::optional<int>> CompareJsonpathDateTimes(JsonpathDateTime a, JsonpathDateTime b,
                                                       const TextStyle* style);

}  // namespace coterie::sql
