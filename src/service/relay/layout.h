#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/status.h"
#include "clock/hybrid.h"
#include "coterie/effects.pb.h"

// Where effects are in their transaction's keyspace. The README has the table.

namespace coterie::relay {

inline constexpr std::string_view kKeyPrefix("\0relay/", 7);
/// An effect and a chunk of smaller ones must fit into one row.
inline constexpr std::size_t kEffectBytesMax = 3'000'000;

std::string StateKey();

std::string CommitPrefix();
std::string CommitKey(clock::HybridTime at, std::string_view id);
clock::HybridTime TimeOfCommit(std::string_view key);
/// `id` "": of all transactions.
std::string ChunkPrefix(std::string_view id);
std::string ChunkKey(std::string_view id, std::uint64_t number);

/// Effects with the same destination are delivered in order. "": it has none.
std::string DestinationOf(const effects::Effect& effect);
/// For messages: "topic orders, partition 3".
std::string DescribeDestination(const effects::Effect& effect);

std::string BatchPrefix();
std::string BatchPrefix(std::string_view destination);
std::string BatchKey(std::string_view destination, std::uint64_t number);
/// Nullopt: it is no BatchKey.
std::optional<std::string> DestinationOfBatch(std::string_view key);

std::string UndeliveredPrefix();
std::string UndeliveredKey(std::uint64_t number);

std::string ConsumedPrefix();
std::string ConsumedKey(std::string_view topic, std::string_view group, std::uint32_t partition);

std::string AckPrefix();
std::string AckKey(std::string_view topic, std::uint32_t partition, std::int64_t offset);
struct AckedMessage {
  std::string topic;
  std::uint32_t partition = 0;
  std::int64_t offset = 0;
};
std::optional<AckedMessage> ParseAckKey(std::string_view key);

/// The number with which the key of a batch or an undelivered effect ends.
std::uint64_t NumberOfKey(std::string_view key);

/// The producer of the batches that the keyspace with this first shard seals.
std::int64_t ProducerOfKeyspace(std::uint64_t cluster_id, ShardId first_shard);

/// Error: kCorruptState.
template <class Message>
Result<Message> ParseRow(const std::string& value) {
  Message message;
  if (!message.ParseFromString(value)) return Fail(ErrorCode::kCorruptState, "a row of the relay");
  return message;
}

}  // namespace coterie::relay
