#include "node/control/records.h"

#include <fmt/format.h>

#include <string>
#include <string_view>
#include <utility>

#include "base/knob.h"
#include "node/control/codec_parts.h"
#include "node/control/delta.h"

namespace coterie::node {
namespace {

/// Holds the whole state or, beside a checkpoint, only the map's header. A program that knows no
/// checkpoints finds a newer active version there, and refuses to start.
constexpr char kDataKey[] = "data";

/// The keys that consist of `begin` and a number.
struct KeyRange {
  std::string_view begin;
  std::string_view end;

  std::string KeyOf(std::uint64_t number) const { return fmt::format("{}{:016x}", begin, number); }
};
constexpr KeyRange kCheckpoint{"checkpoint/", "checkpoint0"};  // its parts, by offset
constexpr KeyRange kDeltas{"delta/", "delta0"};                // by the version that they produce

/// Below this size, encoding the whole state costs less than the sync that follows.
constexpr Knob kWholeBytesMax("control_whole_bytes", 16u << 10, 64);
/// Keeps the chunks of a snapshot small.
constexpr Knob kRecordBytesMax("control_record_bytes", 1u << 20, 256);

Status Corrupt(std::string_view what) {
  return Fail(ErrorCode::kCorruptState, fmt::format("control: {}", what));
}

Result<ControlData> Decode(std::string_view bytes, std::uint32_t version) {
  auto data = DecodeControlData(bytes);
  if (!data) return std::unexpected(Corrupt("cluster map").error());
  if (data->map.active_version > version) {
    return Fail(ErrorCode::kNewerCommand, fmt::format("the cluster's version is {}, this one {}",
                                                      data->map.active_version, version));
  }
  return std::move(*data);
}

Result<std::string> ReadCheckpoint(const storage::Engine& engine) {
  std::string bytes;
  const auto part = engine.Iterate(std::string(kCheckpoint.begin), std::string(kCheckpoint.end));
  for (part->SeekToFirst(); part->Valid(); part->Next()) bytes += part->value();
  COT_TRY(part->status());
  return bytes;
}

}  // namespace

Status ControlRecords::Load(const storage::Engine& engine, std::uint32_t version) {
  COT_ASSIGN(const auto first, engine.Get(kDataKey));
  ControlData data;
  if (first) {
    COT_ASSIGN(data, Decode(*first, version));
  }
  COT_ASSIGN(const std::string checkpoint, ReadCheckpoint(engine));
  if (!checkpoint.empty()) {
    COT_ASSIGN(data, Decode(checkpoint, version));
  }
  std::size_t delta_bytes = 0;
  const auto record = engine.Iterate(std::string(kDeltas.begin), std::string(kDeltas.end));
  for (record->SeekToFirst(); record->Valid(); record->Next()) {
    const std::string_view bytes = record->value();
    control::Delta delta;
    if (!delta.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
      return Corrupt(record->key());
    }
    auto next = ApplyDelta(std::move(data), delta);
    if (!next) return Corrupt(record->key());
    data = std::move(*next);
    delta_bytes += bytes.size();
  }
  COT_TRY(record->status());
  data_ = std::move(data);
  checkpoint_bytes_ = checkpoint.size();
  delta_bytes_ = delta_bytes;
  return Ok();
}

void ControlRecords::Write(const ControlData& next, storage::Batch& batch) {
  if (!WriteDelta(next, batch)) WriteWhole(next, batch);
  data_ = next;
}

bool ControlRecords::WriteDelta(const ControlData& next, storage::Batch& batch) {
  // The header in kDataKey must show a raised version.
  if (!stores_deltas() || next.map.version <= data_.map.version ||
      next.map.active_version != data_.map.active_version) {
    return false;
  }
  std::string delta = DeltaOf(data_, next).SerializeAsString();
  // So checkpoints cost at most twice as much as the deltas between them.
  if (delta.size() > kRecordBytesMax.value() ||
      delta_bytes_ + delta.size() > checkpoint_bytes_ / 2) {
    return false;
  }
  delta_bytes_ += delta.size();
  batch.Put(kDeltas.KeyOf(next.map.version), std::move(delta));
  return true;
}

void ControlRecords::WriteWhole(const ControlData& next, storage::Batch& batch) {
  if (stores_deltas()) {
    batch.DeleteRange(std::string(kCheckpoint.begin), std::string(kCheckpoint.end));
    batch.DeleteRange(std::string(kDeltas.begin), std::string(kDeltas.end));
  }
  delta_bytes_ = 0;
  checkpoint_bytes_ = 0;
  std::string bytes = EncodeControlData(next);
  // A node that waits with an old map must stay readable for its earlier release.
  if (bytes.size() <= kWholeBytesMax.value() || next.map.active_version < 11) {
    batch.Put(kDataKey, std::move(bytes));
    return;
  }
  control::State header;
  EncodeMapHeader(next.map, header.mutable_map());
  batch.Put(kDataKey, header.SerializeAsString());
  const std::size_t part_bytes = kRecordBytesMax.value();
  for (std::size_t offset = 0; offset < bytes.size(); offset += part_bytes) {
    batch.Put(kCheckpoint.KeyOf(offset), bytes.substr(offset, part_bytes));
  }
  checkpoint_bytes_ = bytes.size();
}

}  // namespace coterie::node
