#pragma once

#include <cstdint>

#include "model/streams/records.h"

// A relay (service/relay/) sends its batches under a producer ID of its own. It numbers them in
// ascending order, with gaps, and a partition takes a batch only if its number is above all earlier
// ones. Such a producer is never forgotten, since a batch can be sent again at any later time, as
// after a restore.

namespace coterie::streams {

inline constexpr int kRelayProducerBits = 46;
/// Above the IDs that clients get, and below kOnceProducers.
inline constexpr std::int64_t kRelayProducers = std::int64_t{0xC07E} << kRelayProducerBits;

constexpr bool IsRelayProducer(std::int64_t producer) {
  return producer >> kRelayProducerBits == kRelayProducers >> kRelayProducerBits;
}

constexpr std::int64_t RelayProducerOf(std::uint64_t hash) {
  return kRelayProducers | static_cast<std::int64_t>(hash >> (64 - kRelayProducerBits));
}

/// A batch's number takes the place of its epoch and its sequence. Requires: it is below 2^46.
constexpr Writer RelayWriter(std::int64_t producer, std::uint64_t number) {
  return {.producer = producer,
          .epoch = static_cast<std::int16_t>(number >> 31),
          .sequence = static_cast<std::int32_t>(number & 0x7fffffff)};
}

constexpr std::uint64_t RelayBatchNumber(std::int32_t epoch, std::int32_t sequence) {
  return (static_cast<std::uint64_t>(epoch & 0x7fff) << 31) |
         static_cast<std::uint64_t>(sequence & 0x7fffffff);
}

}  // namespace coterie::streams
