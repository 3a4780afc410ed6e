#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/buffer.h"
#include "base/ids.h"
#include "base/status.h"

namespace coterie::streams {

/// What stands before the records of a batch. The format is Kafka's, number 2: 61 bytes of
/// big-endian integers, then the records, which may be compressed. Its sum covers everything from
/// the attributes on, and so neither the base offset nor the leader's epoch.
struct BatchHead {
  std::size_t bytes = 0;  ///< of the whole batch
  std::int64_t base = 0;  ///< offset of its first record
  std::int32_t epoch = 0;
  std::uint32_t sum = 0;
  std::uint16_t attributes = 0;
  std::int32_t last_delta = 0;  ///< offset of its last record, from `base`
  std::int64_t first_ms = 0;    ///< time of its first record
  std::int64_t newest_ms = 0;
  std::int64_t producer = -1;  ///< -1: one that has no number
  std::int16_t producer_epoch = -1;
  std::int32_t sequence = -1;  ///< of its first record, among those of its producer
  std::int32_t records = 0;

  std::int64_t next() const { return base + last_delta + 1; }
  /// 0: none; 1 to 4: gzip, snappy, lz4 and zstd.
  int codec() const { return attributes & 0x07; }
  bool compressed() const { return codec() != 0; }
  /// Of a record. It wraps around, as in Kafka.
  std::int64_t TimeAt(std::int64_t delta_ms) const {
    return static_cast<std::int64_t>(static_cast<std::uint64_t>(first_ms) +
                                     static_cast<std::uint64_t>(delta_ms));
  }
  /// The time of all its records is `newest_ms`, when it was appended.
  bool stamped() const { return (attributes & 0x08) != 0; }
  bool transactional() const { return (attributes & 0x10) != 0; }
  /// Says how a transaction has ended; no record of a client's.
  bool control() const { return (attributes & 0x20) != 0; }
};

inline constexpr std::size_t kBatchHeadBytes = 61;

/// The head of the batch that `bytes` begin with; nullopt: there is no whole one of this format.
std::optional<BatchHead> ReadHead(std::string_view bytes);
/// The same if `more` bytes follow that are not at hand.
std::optional<BatchHead> ReadHeadOfPart(std::string_view bytes, std::size_t more);
/// Requires: ReadHead knows it.
bool HasRightSum(std::string_view batch);
/// Checks what a producer has sent: one whole batch, undamaged, whose records are as many as it
/// says. Those that are compressed are not looked into. Errors: ErrorCode::kBadBatch.
Result<BatchHead> CheckBatch(std::string_view batch);

/// Gives a batch its place in a partition. Requires of these: ReadHead knows it.
void PlaceBatch(std::string& batch, std::int64_t base, std::int32_t epoch);
/// Appends the batch as PlaceBatch would leave it. A large one is shared, but for its first bytes.
void AppendPlaced(BufferChain& out, const Buffer& batch, std::int64_t base, std::int32_t epoch);
/// All its records have this time from now on.
void StampBatch(std::string& batch, std::int64_t at_ms);
/// Replaces `newest_ms`, and the checksum with it.
void SetNewestTime(std::string& batch, std::int64_t newest_ms);

/// A batch with the head of `batch`, but so many records, which are compressed by that codec (0:
/// not). Its last offset stays what it was, whichever of them are left.
std::string WithRecords(std::string_view batch, std::string_view records, std::int32_t count,
                        int codec);

/// The epoch of a leader as batches have it.
constexpr std::int32_t EpochOf(Term term) {
  return static_cast<std::int32_t>(term.value & 0x7fffffff);
}

}  // namespace coterie::streams
