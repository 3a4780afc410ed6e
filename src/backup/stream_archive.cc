#include "backup/stream_archive.h"

#include <algorithm>
#include <iterator>

#include "base/varint_reader.h"
#include "model/streams/batch.h"
#include "model/streams/contents.h"
#include "model/streams/layout.h"
#include "model/streams/records.h"
#include "model/streams/relay_producer.h"
#include "model/streams/settings.h"

namespace coterie::cli {
namespace {

using storage::BackupKind;
using storage::BackupRecord;

// The keys of state rows begin with these, in the order of a restore.
constexpr char kStreamRowKey = '1';
constexpr char kPositionRowKey = '2';
constexpr char kPartitionRowKey = '3';

std::unexpected<Error> MalformedStreamRow() {
  return Fail(ErrorCode::kMalformed, "a record of streams");
}

/// service/backup/streams.cc has the layout of the records. The views point into one.
struct PartitionRow {
  std::string_view stream;
  std::uint64_t number = 0;
  std::string_view partition;  ///< both together
  streams::ContentRow row;
  std::string_view key;  ///< all but the value
};

std::optional<PartitionRow> ParsePartitionRow(std::string_view bytes) {
  VarintReader in(bytes);
  const auto taken = [&] { return bytes.substr(0, bytes.size() - in.rest().size()); };
  PartitionRow parsed{.stream = in.View(), .number = in.Varint(), .partition = taken()};
  if (in.rest().empty()) return std::nullopt;
  parsed.row.space = in.rest().front();
  in.rest().remove_prefix(1);
  parsed.row.rest = in.View();
  parsed.key = taken();
  parsed.row.value = in.View();
  return in.Finished() ? std::optional(parsed) : std::nullopt;
}

std::optional<streams::PartitionRecord> ExtentOf(const PartitionRow& row) {
  streams::PartitionRecord extent;
  const std::string_view value = row.row.value;
  if (row.row.space != streams::layout::kPartitions ||
      !extent.ParseFromArray(value.data(), static_cast<int>(value.size()))) {
    return std::nullopt;
  }
  return extent;
}

std::optional<std::pair<PartitionRow, streams::PartitionRecord>> ParseExtentRow(
    const StateRow& stored) {
  const auto row =
      stored.kind == BackupKind::kPartitionRow ? ParsePartitionRow(stored.bytes) : std::nullopt;
  auto extent = row ? ExtentOf(*row) : std::nullopt;
  if (!extent) return std::nullopt;
  return std::pair(*row, std::move(*extent));
}

std::int64_t FirstOmitted(const streams::PartitionRecord& extent) {
  std::int64_t first = INT64_MAX;
  for (const auto& transaction : extent.open()) first = std::min(first, transaction.first());
  return first;
}

bool IsLogSpace(char space) {
  return space == streams::layout::kBatches || space == streams::layout::kAborted;
}

std::optional<std::int64_t> OffsetOfLogRow(const PartitionRow& row) {
  std::string_view rest = row.row.rest;
  const auto offset = GetBigEndian64(rest);
  if (!offset) return std::nullopt;
  return static_cast<std::int64_t>(*offset);
}

/// Of a kStream, a kPosition or a kMetadataRow.
std::string KeyOfListRow(const BackupRecord& record) {
  VarintReader in(record.bytes);
  in.View();
  if (record.kind == BackupKind::kPosition) {
    in.View();
    in.Varint();
  }
  std::string key(1, record.kind == BackupKind::kStream ? kStreamRowKey : kPositionRowKey);
  return key.append(record.bytes.substr(0, record.bytes.size() - in.rest().size()));
}

struct ListedStream {
  std::uint64_t partitions = 0;
  bool compacts = false;
};

std::pair<std::string_view, ListedStream> ParseListedStream(std::string_view record) {
  VarintReader in(record);
  const std::string_view name = in.View();
  const std::uint64_t partitions = in.Varint();
  streams::Settings settings;
  while (!in.rest().empty()) {
    std::string& value = settings[in.Bytes()];
    value = in.Bytes();
  }
  return {name, {partitions, streams::LimitsOf(settings).compacts}};
}

}  // namespace

void AdvanceCursor(const BackupRecord& record, node::backup::StreamCursor& cursor) {
  if (record.kind != BackupKind::kPartitionRow) return;
  const auto row = ParsePartitionRow(record.bytes);
  const auto extent = row ? ExtentOf(*row) : std::nullopt;
  if (!extent) return;
  cursor[std::string(row->partition)] = {extent->slot(),
                                         std::min(extent->end(), FirstOmitted(*extent))};
}

// A log row is the partition's incarnation, whether all earlier batches have been written, and the
// record. An extent precedes each partition's log rows.
Status StreamArchiver::Take(const BackupRecord& record, StateDiff* state, const RecordSink& log) {
  if (record.kind == BackupKind::kStream || record.kind == BackupKind::kPosition ||
      record.kind == BackupKind::kMetadataRow) {
    if (state != nullptr) state->Add(KeyOfListRow(record), record);
    return Ok();
  }
  const auto row = ParsePartitionRow(record.bytes);
  if (record.kind != BackupKind::kPartitionRow || !row) return MalformedStreamRow();
  if (!IsLogSpace(row->row.space)) {
    if (const auto extent = ExtentOf(*row)) {
      settled_end_ = FirstOmitted(*extent);
      AdvanceCursor(record, cursor_);
    }
    if (state != nullptr) state->Add(kPartitionRowKey + std::string(row->key), record);
    return Ok();
  }
  const auto at = cursor_.find(row->partition);
  const auto offset = OffsetOfLogRow(*row);
  if (at == cursor_.end() || !offset) return MalformedStreamRow();
  const std::uint64_t incarnation = at->second.incarnation;
  const bool is_batch = row->row.space == streams::layout::kBatches;
  const auto head = is_batch ? streams::ReadHead(row->row.value) : std::nullopt;
  const std::pair<std::int64_t, std::uint64_t> id(*offset, head ? head->sum : UINT64_MAX);
  const bool settled = *offset < settled_end_;
  auto& repeated = repeated_[{at->first, incarnation}];
  if (settled ? repeated.contains(id) : !repeated.insert(id).second) return Ok();
  std::string bytes;
  PutVarint(bytes, incarnation);
  PutVarint(bytes, settled ? 1 : 0);
  return log({.kind = BackupKind::kLogRow, .bytes = bytes.append(record.bytes)});
}

std::string StreamArchiver::Finish() {
  for (auto each = repeated_.begin(); each != repeated_.end();) {
    auto& [partition, rows] = *each;
    const auto at = cursor_.find(partition.first);
    const bool exists = at != cursor_.end() && at->second.incarnation == partition.second;
    rows.erase(rows.begin(), exists ? rows.lower_bound({at->second.offset, 0}) : rows.end());
    each = rows.empty() ? repeated_.erase(each) : std::next(each);
  }
  return node::backup::EncodeStreamCursor(std::exchange(cursor_, {}));
}

StateRows WithLaterRecords(StateRows earlier, const StateRows& later) {
  std::set<std::string_view> recreated;
  for (const auto& [key, stored] : later) {
    const auto extent = ParseExtentRow(stored);
    const auto before = earlier.find(key);
    if (!extent || before == earlier.end()) continue;
    const auto old = ParseExtentRow(before->second);
    if (old && old->second.slot() != extent->second.slot()) recreated.insert(extent->first.stream);
  }
  for (const auto& [key, stored] : later) {
    if (stored.kind == BackupKind::kStream) {
      const auto [name, stream] = ParseListedStream(stored.bytes);
      if (recreated.contains(name)) continue;
      StateRow& kept = earlier.try_emplace(key, stored).first->second;
      if (ParseListedStream(kept.bytes).second.partitions < stream.partitions) kept = stored;
    }
    const auto extent = ParseExtentRow(stored);
    if (!extent || recreated.contains(extent->first.stream)) continue;
    StateRow& kept = earlier.try_emplace(key, stored).first->second;
    auto longer = ParseExtentRow(kept);
    if (!longer) continue;
    longer->second.set_end(extent->second.end());
    kept.bytes = extent->first.partition;
    streams::Append({streams::layout::kPartitions, {}, longer->second.SerializeAsString()},
                    kept.bytes);
  }
  return earlier;
}

Status LateBatchFilter::Take(const BackupRecord& record) {
  const auto row =
      record.kind == BackupKind::kPartitionRow ? ParsePartitionRow(record.bytes) : std::nullopt;
  const bool is_batch = row && row->row.space == streams::layout::kBatches;
  const auto head = is_batch ? streams::ReadHead(row->row.value) : std::nullopt;
  const auto last = head ? cut_.last_numbers.find(head->producer) : cut_.last_numbers.end();
  if (last == cut_.last_numbers.end() || head->control() ||
      streams::RelayBatchNumber(head->producer_epoch, head->sequence) <= last->second)
    return sink_(record);
  const auto consumed = cut_.consumed.find({std::string(row->stream), row->number});
  if (consumed != cut_.consumed.end() && consumed->second > head->base)
    overconsumed_.emplace(row->stream);
  // A consumer that reads up to the end waits for a batch that ends there, and skips a marker.
  std::string marker = streams::MakeMarker(head->producer, 0, /*committed=*/true, head->newest_ms);
  streams::PlaceBatch(marker, head->next() - 1, 0);
  std::string offset;
  PutBigEndian64(offset, static_cast<std::uint64_t>(head->next() - 1));
  std::string bytes(row->partition);
  streams::Append({streams::layout::kBatches, offset, marker}, bytes);
  return sink_({record.kind, record.passing, bytes});
}

Status StreamMerge::Begin() {
  std::map<std::string_view, ListedStream> listed;
  for (const auto& [key, stored] : state_) {
    if (stored.kind == BackupKind::kStream) listed.insert(ParseListedStream(stored.bytes));
    if (stored.kind != BackupKind::kPartitionRow) {
      COT_TRY(sink_(stored.record(/*passing=*/stored.kind == BackupKind::kMetadataRow)));
      continue;
    }
    const auto row = ParsePartitionRow(stored.bytes);
    if (!row) return MalformedStreamRow();
    const auto extent = ExtentOf(*row);
    // Another node may have read a partition that was added after the list was read.
    const auto stream = listed.find(row->stream);
    if (!extent || stream == listed.end() || row->number >= stream->second.partitions) continue;
    partitions_[std::string(row->partition)] = {.incarnation = extent->slot(),
                                                .start = extent->start(),
                                                .end = extent->end(),
                                                .compacts = stream->second.compacts};
  }
  return Ok();
}

Status StreamMerge::TakeLogRow(std::string_view bytes) {
  VarintReader in(bytes);
  const std::uint64_t incarnation = in.Varint();
  const bool settled = in.Flag();
  const auto row = ParsePartitionRow(in.rest());
  const auto offset = row ? OffsetOfLogRow(*row) : std::nullopt;
  if (!offset) return MalformedStreamRow();
  const auto found = partitions_.find(row->partition);
  if (found == partitions_.end() || found->second.incarnation != incarnation) return Ok();
  Partition& partition = found->second;
  if (*offset >= partition.end) return Ok();
  if (row->row.space == streams::layout::kAborted) {
    if (*offset >= partition.start) partition.aborted[*offset] = in.rest();
    return Ok();
  }
  const auto head = streams::ReadHead(row->row.value);
  if (!head) return MalformedStreamRow();
  if (head->next() <= partition.start || *offset < partition.next) return Ok();
  // This also replaces the marker that stood in for the batch while its transaction was open.
  partition.held.erase(partition.held.lower_bound(*offset),
                       partition.held.lower_bound(std::max(*offset, head->next())));
  partition.held[*offset] = {head->next(), std::string(in.rest())};
  if (settled) Release(partition, *offset);
  return ready_bytes_ > buffer_bytes_ ? Flush() : Ok();
}

void StreamMerge::Release(Partition& partition, std::int64_t up_to) {
  while (!partition.held.empty() && partition.held.begin()->first <= up_to) {
    auto batch = partition.held.extract(partition.held.begin());
    if (batch.key() < partition.next) continue;
    if (!partition.first) partition.first = batch.key();
    partition.next = batch.mapped().next;
    ready_bytes_ += batch.mapped().record.size();
    partition.ready.push_back(std::move(batch.mapped().record));
  }
}

Status StreamMerge::WriteExtent(const std::string& name, const Partition& partition,
                                std::int64_t end) {
  streams::PartitionRecord extent;
  extent.set_start(partition.start);
  extent.set_first(std::min(partition.start, partition.first.value_or(partition.end)));
  extent.set_end(end);
  std::string bytes = name;
  streams::Append({streams::layout::kPartitions, {}, extent.SerializeAsString()}, bytes);
  return sink_({.kind = BackupKind::kPartitionRow, .passing = true, .bytes = bytes});
}

Status StreamMerge::Flush() {
  for (auto& [name, partition] : partitions_) {
    if (partition.first && !std::exchange(partition.begun, true))
      COT_TRY(WriteExtent(name, partition, *partition.first));
    for (const std::string& record : std::exchange(partition.ready, {}))
      COT_TRY(sink_({BackupKind::kPartitionRow, partition.compacts, record}));
  }
  ready_bytes_ = 0;
  return Ok();
}

Status StreamMerge::End() {
  for (auto& [name, partition] : partitions_) Release(partition, INT64_MAX);
  COT_TRY(Flush());
  for (const auto& [name, partition] : partitions_) {
    COT_TRY(WriteExtent(name, partition, partition.end));
    for (const auto& [offset, record] : partition.aborted)
      COT_TRY(sink_({BackupKind::kPartitionRow, partition.compacts, record}));
    const std::string prefix = kPartitionRowKey + name;
    for (auto at = state_.lower_bound(prefix); at != state_.end() && at->first.starts_with(prefix);
         ++at) {
      if (at->first[prefix.size()] != streams::layout::kPartitions)
        COT_TRY(sink_(at->second.record(/*passing=*/true)));
    }
  }
  return Ok();
}

}  // namespace coterie::cli
