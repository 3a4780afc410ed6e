#include "model/streams/import.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "model/streams/applier.h"
#include "model/streams/contents.h"
#include "model/streams/layout.h"
#include "model/streams/producers.h"
#include "model/streams/relay_producer.h"

namespace coterie::streams {

namespace {
// No protobuf message begins so, nor does an append: a program that does not know it stops at it.
constexpr char kImport = 1;
}  // namespace

std::string EncodeImport(const ImportCommand& import) {
  std::string command(1, kImport);
  PutLengthPrefixed(command, import.partition);
  PutFixed64(command, import.at_ms);
  return command.append(import.rows);
}

std::optional<ImportCommand> ReadImport(std::string_view command) {
  if (command.empty() || command.front() != kImport) return std::nullopt;
  command.remove_prefix(1);
  const auto name = GetLengthPrefixed(command);
  const auto at_ms = GetFixed64(command);
  if (!name || !at_ms || name->size() <= sizeof(std::uint64_t)) return std::nullopt;
  return ImportCommand{std::string(*name), *at_ms, command};
}

Result<Reply> Applier::Run(const ImportCommand& import, Term term) {
  std::vector<ContentRow> rows;
  for (std::string_view rest = import.rows; !rest.empty();) {
    const auto row = NextRow(rest);
    if (!row) return Refused(ErrorCode::kMalformed, "rows of a backup");
    rows.push_back(*row);
  }
  const std::string& name = import.partition;
  PartitionRecord& partition = PartitionOf(name);
  partition.clear_declared_from();  // the backup may be of version 11
  changed_.insert(name);
  for (const ContentRow& row : rows) {
    if (row.space == layout::kBatches) {
      const BatchHead head = *ReadHead(row.value);
      if (head.base < partition.end()) continue;  // it is here already
      partition.set_end(head.base);
      Add(name, partition, Buffer::Copy(row.value), head, term, import.at_ms);
      // A restored database sends its stored batches again.
      if (IsRelayProducer(head.producer) && !head.control()) {
        ProducerRecord producer;
        Remember(producer, head, head.base);
        producer.set_seen_ms(import.at_ms);
        Put(layout::SlotKey(layout::kProducers, partition.slot(), head.producer), producer);
      }
    } else if (row.space == layout::kPartitions) {
      PartitionRecord extent;
      (void)extent.ParseFromArray(row.value.data(), static_cast<int>(row.value.size()));
      if (partition.written() == 0) {
        partition.set_start(extent.start());
        partition.set_first(extent.first());
      }
      partition.set_end(std::max(partition.end(), extent.end()));
    } else {
      ImportRow(partition.slot(), row);
    }
  }
  return Reply();
}

/// What queues know is in memory, too.
void Applier::ImportRow(std::uint64_t slot, const ContentRow& row) {
  std::string key(1, row.space);
  PutBigEndian64(key, slot);
  key += row.rest;
  const auto size = static_cast<int>(row.value.size());
  if (row.space == layout::kQueues) {
    (void)state_.queues[key].record.ParseFromArray(row.value.data(), size);
  } else if (row.space == layout::kGiven) {
    const std::int64_t offset = layout::OffsetOf(key);
    std::string queue = key.substr(0, key.size() - sizeof offset);
    queue.front() = layout::kQueues;
    DeliveryRecord delivery;
    (void)delivery.ParseFromArray(row.value.data(), size);
    Deliveries& all = state_.queues[queue];
    const bool there = all.given.Find(offset) != nullptr;
    if (!there) ++state_.given;
    all.given.Put(offset, {delivery.receipt(), delivery.count(), delivery.until_ms()});
    std::vector<Touched>& touched = touched_[queue];
    touched.push_back({offset, touched.size(), there});
    return;
  }
  rows_[std::move(key)] = std::string(row.value);
}

}  // namespace coterie::streams
