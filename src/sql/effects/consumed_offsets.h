#pragma once

#include <cstddef>
#include <cstdint>

#include "coterie/effects.pb.h"

// The offsets of one partition that a group has consumed. Requires of all: offsets are not negative
// and are below INT64_MAX.

namespace coterie::sql {

inline constexpr std::size_t kConsumedGapsMax = 256;

enum class Consumption : std::uint8_t { kNotConsumed, kConsumed, kForgotten };
Consumption ConsumptionOf(const effects::Consumed& consumed, std::int64_t offset);

/// The lowest offset that is known not to be consumed.
std::int64_t FirstUnconsumed(const effects::Consumed& consumed);

/// Adds [begin, end). Beyond kConsumedGapsMax gaps, it forgets the lowest.
void MarkConsumed(effects::Consumed& consumed, std::int64_t begin, std::int64_t end);

}  // namespace coterie::sql
