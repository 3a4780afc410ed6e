#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cql/types/value.h"

// Scalar values from and to text.
namespace coterie::cql {

inline constexpr std::int64_t kDayMs = 86'400'000;
/// A date is stored as days since 1970 plus this.
inline constexpr std::int64_t kEpochDay = std::int64_t{1} << 31;

/// The value of a literal without its quotes, or of a JSON string.
CqlResult<std::string> ParseScalar(const Type& type, std::string_view text);
/// As CAST to text.
std::string ScalarToText(const Type& type, std::string_view bytes);
/// nullopt: it is no IPv4 or IPv6 address.
std::optional<std::string> ParseInet(std::string_view text);
/// "1h30m", "P1DT2H" and "P0001-02-03T04:05:06", each with an optional minus sign.
std::optional<CqlDuration> ParseDuration(std::string_view text);

std::int64_t FloorDivide(std::int64_t dividend, std::int64_t divisor);
/// Milliseconds since 1970 in UTC; a day that the month lacks becomes its last.
std::int64_t AddDuration(std::int64_t ms, const CqlDuration& duration);

/// `ticks` are units of 100 ns since 1970.
std::string MakeTimeuuid(std::int64_t ticks, std::uint64_t clock_and_node);
std::int64_t TimeuuidMs(std::string_view bytes);

}  // namespace coterie::cql
