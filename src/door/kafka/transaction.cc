#include "door/kafka/transaction.h"

#include "door/kafka/groups/fields.h"

namespace coterie::door::kafka {
namespace {

constexpr std::uint64_t kFormat = 1;
constexpr std::uint64_t kFormatWithSequences = 2;  // from format version 12
constexpr std::string_view kPositions("\0positions/", 11);

void PutSigned(std::string& out, std::int64_t value) {
  PutFixed64(out, static_cast<std::uint64_t>(value));
}

struct RowFields : Fields {
  std::int64_t Signed() {
    const auto number = ok ? GetFixed64(left) : std::nullopt;
    ok = number.has_value();
    return static_cast<std::int64_t>(number.value_or(0));
  }
  node::StreamPartition Partition() {
    std::string stream = Text();
    return {std::move(stream), static_cast<std::uint32_t>(Number())};
  }
};

void PutPartition(std::string& out, const node::StreamPartition& partition) {
  PutLengthPrefixed(out, partition.stream);
  PutVarint(out, partition.number);
}

}  // namespace

std::string Transaction::Encode() const {
  std::string out;
  streams::PutTransactionHead(out, {producer.id, producer.epoch, replaced, timeout_ms, state});
  PutSigned(out, began_ms);
  PutVarint(out, partitions.size());
  for (const node::StreamPartition& partition : partitions) PutPartition(out, partition);
  PutVarint(out, groups.size());
  for (const std::string& group : groups) PutLengthPrefixed(out, group);
  return out;
}

std::optional<Transaction> Transaction::Decode(std::string_view bytes) {
  const auto head = streams::TakeTransactionHead(bytes);
  if (!head) return std::nullopt;
  Transaction transaction{.producer = {head->producer, static_cast<std::int16_t>(head->epoch)},
                          .replaced = static_cast<std::int16_t>(head->replaced_epoch),
                          .timeout_ms = static_cast<std::int32_t>(head->timeout_ms),
                          .state = head->state};
  RowFields in{{bytes}};
  transaction.began_ms = in.Signed();
  for (std::uint64_t left = in.Number(); left > 0 && in.ok; --left)
    transaction.partitions.insert(in.Partition());
  for (std::uint64_t left = in.Number(); left > 0 && in.ok; --left)
    transaction.groups.insert(in.Text());
  if (!in.ok || !in.left.empty()) return std::nullopt;
  return transaction;
}

std::string Encode(const OpenPositions& all) {
  std::string out;
  if (all.empty()) return out;
  bool has_sequences = false;
  for (const auto& [producer, of_producer] : all) {
    for (const auto& [partition, position] : of_producer.second)
      has_sequences = has_sequences || position.sequence != 0;
  }
  PutVarint(out, has_sequences ? kFormatWithSequences : kFormat);
  PutVarint(out, all.size());
  for (const auto& [producer, of_producer] : all) {
    const auto& [epoch, positions] = of_producer;
    PutSigned(out, producer);
    PutSigned(out, epoch);
    PutVarint(out, positions.size());
    for (const auto& [partition, position] : positions) {
      PutPartition(out, partition);
      PutSigned(out, position.offset);
      PutSigned(out, position.epoch);
      PutLengthPrefixed(out, position.metadata);
      PutSigned(out, position.committed_ms);
      if (has_sequences) PutVarint(out, position.sequence);
    }
  }
  return out;
}

std::optional<OpenPositions> DecodePositions(std::string_view bytes) {
  OpenPositions all;
  if (bytes.empty()) return all;
  RowFields in{{bytes}};
  const std::uint64_t format = in.Number();
  if (format != kFormat && format != kFormatWithSequences) return std::nullopt;
  for (std::uint64_t left = in.Number(); left > 0 && in.ok; --left) {
    auto& [epoch, positions] = all[in.Signed()];
    epoch = static_cast<std::int16_t>(in.Signed());
    for (std::uint64_t more = in.Number(); more > 0 && in.ok; --more) {
      node::Streams::Position& position = positions[in.Partition()];
      position.offset = in.Signed();
      position.epoch = static_cast<std::int32_t>(in.Signed());
      position.metadata = in.Text();
      position.committed_ms = in.Signed();
      position.sequence = format == kFormatWithSequences ? in.Number() : 0;
    }
  }
  if (!in.ok || !in.left.empty()) return std::nullopt;
  return all;
}

std::string RowOfTransaction(std::string_view id) {
  return std::string(streams::kTransactionRows).append(id);
}

std::optional<std::string> TransactionOf(std::string_view row) {
  if (!row.starts_with(streams::kTransactionRows)) return std::nullopt;
  return std::string(row.substr(streams::kTransactionRows.size()));
}

std::string RowOfPositions(std::string_view group) { return std::string(kPositions).append(group); }

}  // namespace coterie::door::kafka
