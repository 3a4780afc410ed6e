#include "service/relay/layout.h"

#include <fmt/format.h>
#include <xxhash.h>

#include "base/coding.h"
#include "model/streams/relay_producer.h"

namespace coterie::relay {

namespace {

std::string RelayKey(char kind) { return std::string(kKeyPrefix) + kind; }

std::string EndingWithNumber(std::string key, std::uint64_t number) {
  PutBigEndian64(key, number);
  return key;
}

std::string EndingWithName(std::string key, std::string_view name) {
  PutLengthPrefixed(key, name);
  return key;
}

}  // namespace

std::string StateKey() { return RelayKey('s'); }

std::string CommitPrefix() { return RelayKey('c'); }

std::string CommitKey(clock::HybridTime at, std::string_view id) {
  return EndingWithNumber(CommitPrefix(), at.value).append(id);
}

clock::HybridTime TimeOfCommit(std::string_view key) {
  return clock::HybridTime(
      NumberOfKey(key.substr(0, CommitPrefix().size() + sizeof(std::uint64_t))));
}

std::string ChunkPrefix(std::string_view id) { return RelayKey('r').append(id); }

std::string ChunkKey(std::string_view id, std::uint64_t number) {
  return EndingWithNumber(ChunkPrefix(id), number);
}

std::string DestinationOf(const effects::Effect& effect) {
  switch (effect.kind_case()) {
    case effects::Effect::kRecord:
      return EndingWithNumber("r", effect.record().partition()) + effect.record().topic();
    case effects::Effect::kEvent:
      return "e" + effect.event().keyspace();
    case effects::Effect::kInvalidation:
      return "i" + effect.invalidation().keyspace();
    case effects::Effect::kOffset:
      return EndingWithName("o", effect.offset().topic()) + effect.offset().group();
    case effects::Effect::kAck:
      return EndingWithName("a", effect.ack().topic()) + effect.ack().queue();
    default:
      return "";
  }
}

std::string DescribeDestination(const effects::Effect& effect) {
  switch (effect.kind_case()) {
    case effects::Effect::kRecord:
      return fmt::format("topic {}, partition {}", effect.record().topic(),
                         effect.record().partition());
    case effects::Effect::kEvent:
      return "event keyspace " + effect.event().keyspace();
    case effects::Effect::kInvalidation:
      return "Redis keyspace " + effect.invalidation().keyspace();
    case effects::Effect::kOffset:
      return "a group of topic " + effect.offset().topic();
    default:
      return "queue " + effect.ack().topic();
  }
}

std::string BatchPrefix() { return RelayKey('b'); }

std::string BatchPrefix(std::string_view destination) {
  return EndingWithName(BatchPrefix(), destination);
}

std::string BatchKey(std::string_view destination, std::uint64_t number) {
  return EndingWithNumber(BatchPrefix(destination), number);
}

std::optional<std::string> DestinationOfBatch(std::string_view key) {
  if (!key.starts_with(BatchPrefix())) return std::nullopt;
  key.remove_prefix(kKeyPrefix.size() + 1);
  const auto destination = GetLengthPrefixed(key);
  if (!destination || key.size() != sizeof(std::uint64_t)) return std::nullopt;
  return std::string(*destination);
}

std::string UndeliveredPrefix() { return RelayKey('u'); }

std::string UndeliveredKey(std::uint64_t number) {
  return EndingWithNumber(UndeliveredPrefix(), number);
}

std::string ConsumedPrefix() { return RelayKey('o'); }

std::string ConsumedKey(std::string_view topic, std::string_view group, std::uint32_t partition) {
  return EndingWithNumber(EndingWithName(EndingWithName(ConsumedPrefix(), topic), group),
                          partition);
}

std::string AckPrefix() { return RelayKey('a'); }

std::string AckKey(std::string_view topic, std::uint32_t partition, std::int64_t offset) {
  return EndingWithNumber(EndingWithNumber(EndingWithName(AckPrefix(), topic), partition),
                          static_cast<std::uint64_t>(offset));
}

std::optional<AckedMessage> ParseAckKey(std::string_view key) {
  if (!key.starts_with(AckPrefix())) return std::nullopt;
  key.remove_prefix(kKeyPrefix.size() + 1);
  const auto topic = GetLengthPrefixed(key);
  const auto partition = GetBigEndian64(key);
  const auto offset = GetBigEndian64(key);
  if (!topic || !partition || !offset) return std::nullopt;
  return AckedMessage{.topic = std::string(*topic),
                      .partition = static_cast<std::uint32_t>(*partition),
                      .offset = static_cast<std::int64_t>(*offset)};
}

std::uint64_t NumberOfKey(std::string_view key) {
  if (key.size() < sizeof(std::uint64_t)) return 0;
  key.remove_prefix(key.size() - sizeof(std::uint64_t));
  return GetBigEndian64(key).value_or(0);
}

std::int64_t ProducerOfKeyspace(std::uint64_t cluster_id, ShardId first_shard) {
  const std::string identity =
      EndingWithNumber(EndingWithNumber("", cluster_id), first_shard.value);
  return streams::RelayProducerOf(XXH3_64bits(identity.data(), identity.size()));
}

}  // namespace coterie::relay
